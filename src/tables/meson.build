tables_lib = static_library('tables',
  'cell.cpp', 'conflicts.cpp', 'conflicts_table.cpp', 'ddl.cpp', 'definition.cpp', 'derivation.cpp', 'feed.cpp', 'generated_keys.cpp',
  'row.cpp', 'row_changes.cpp', 'schema.cpp', 'schema_change.cpp', 'sqlite.cpp', 'transaction.cpp', 'view.cpp',
  cpp_args: '-DSQLITE_ENABLE_PREUPDATE_HOOK',  # sqlite3.h declares its functions only with this.
  dependencies: [engine_dep, sql_dep, sqlite_dep])
tables_dep = declare_dependency(link_with: tables_lib, dependencies: [engine_dep, sql_dep])
