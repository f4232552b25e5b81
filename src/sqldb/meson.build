sqldb_lib = static_library('sqldb',
  'attempts.cpp', 'callbacks.cpp', 'contention.cpp', 'cursors.cpp', 'databases.cpp', 'forwarding.cpp', 'lease.cpp',
  'migrations.cpp', 'pages.cpp', 'readers.cpp', 'remote_cursor.cpp', 'rows_now.cpp', 'served_rows.cpp', 'staging.cpp',
  'table_kind.cpp', 'value.cpp', 'write_lock.cpp', 'writer.cpp', 'writer_interactive.cpp', 'writer_proposals.cpp',
  dependencies: [engine_dep, sql_dep, sqlite_dep])
sqldb_dep = declare_dependency(link_with: sqldb_lib, dependencies: [engine_dep, sql_dep])
