sqldb_lib = static_library('sqldb',
  'attempts.cpp', 'callbacks.cpp', 'contention.cpp', 'cursors.cpp', 'database_writer.cpp', 'databases.cpp', 'deriver.cpp', 'forwarding.cpp', 'integrity.cpp', 'lease.cpp',
  'migrations.cpp', 'pages.cpp', 'readers.cpp', 'remote_cursor.cpp', 'rows_now.cpp', 'served_rows.cpp', 'staging.cpp',
  'statements.cpp', 'table_kind.cpp', 'tables_writer.cpp', 'value.cpp', 'write_lock.cpp', 'writer.cpp', 'writer_interactive.cpp', 'writer_proposals.cpp',
  dependencies: [sqlite_dep, tables_dep])
sqldb_dep = declare_dependency(link_with: sqldb_lib, dependencies: [tables_dep])
