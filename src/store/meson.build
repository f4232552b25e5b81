store_lib = static_library('store',
  'backup.cpp', 'backup_list.cpp', 'backup_order.cpp', 'kubo_repository.cpp', 'restore.cpp',
  'data_folder.cpp', 'database.cpp', 'encryption.cpp', 'file_system.cpp', 'gaps.cpp', 'memory_reads.cpp', 'origin.cpp', 'rocks_options.cpp',
  'rocks_commits.cpp', 'rocks_maintenance.cpp', 'rocks_reads.cpp', 'rocks_store.cpp', 'scan.cpp', 'store_key.cpp', 'value_cache.cpp',
  'database_files.cpp', 'salvage.cpp', 'spare_ends.cpp', 'spare_rows.cpp', 'sync_ledger.cpp',
  dependencies: [engine_dep, rocksdb_dep, sodium_dep, zlib_dep, boost_dep])
store_dep = declare_dependency(link_with: store_lib, dependencies: [engine_dep])
