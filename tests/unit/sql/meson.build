# SQLite on supplied pages: transactions, the authorizer and damaged pages.
test('unit sql', executable('unit_sql', 'beside_test.cpp', 'changed_rows_test.cpp', 'connection_test.cpp', 'damaged_test.cpp', 'foreign_keys_test.cpp',
  'free_memory_test.cpp', 'overlay_test.cpp', 'patterns_test.cpp', 'rights_test.cpp',
  kwargs: unit_program, dependencies: [sql_dep, sqlite_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'])
