# Merging of `tables` channels. Random statements are compared with plain SQLite.
test('unit tables', executable('unit_tables', 'conflicts_test.cpp', 'duplicates_test.cpp', 'full_text_test.cpp', 'keys_test.cpp',
  'merge_test.cpp', 'own_schema_test.cpp', 'plain_sqlite_test.cpp', 'transaction_test.cpp', 'untrusted_test.cpp', 'upgrades_test.cpp',
  'app_behind_test.cpp', 'default_rows_test.cpp', 'late_writes_test.cpp', 'listed_tables_test.cpp', 'migration_record_test.cpp',
  'migration_rules_test.cpp', 'unseen_test.cpp', 'large_transaction_test.cpp',
  '../../sim/disk.cpp', '../../sim/tables_replicas.cpp',
  kwargs: unit_program, dependencies: [replicas_dep, sqldb_dep, sqlite_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'], timeout: 300)
