# The RocksDB store: encryption, backups, and full or slow disks.
test('unit store', executable('unit_store',
  'backup_test.cpp', 'data_folder_test.cpp', 'disk_full_test.cpp', 'encryption_test.cpp', 'file_system_test.cpp', 'log_space_test.cpp',
  'memory_reads_test.cpp', 'origin_test.cpp', 'rocks_store_test.cpp', 'scan_test.cpp', 'slow_disk_test.cpp', 'store_key_test.cpp', 'thread_sanitizer.cpp',
  'value_cache_test.cpp',
  kwargs: unit_program, dependencies: [store_dep, rocksdb_dep, sodium_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'])
