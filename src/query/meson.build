query_lib = static_library('query',
  'channel_table.cpp', 'condition.cpp', 'key_ranges.cpp', 'partition_table.cpp',
  'partitions.cpp', 'path_columns.cpp', 'query.cpp', 'rows.cpp', 'sql_text.cpp',
  'view_columns.cpp', 'channel_scan.cpp', 'lookup.cpp',
  dependencies: [sqldb_dep, sqlite_dep])
query_dep = declare_dependency(link_with: query_lib, dependencies: [sqldb_dep])
