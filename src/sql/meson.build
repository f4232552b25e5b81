# What ptwopctl needs too. It does not use SQLite.
sql_text_dep = declare_dependency(link_with: static_library('sql_text', 'sqlite/tokens.cpp', dependencies:
  [base_dep]))

sql_lib = static_library('sql', 'sqlite/blocks.cpp', 'sqlite/changed_rows.cpp', 'sqlite/client_functions.cpp',
  'sqlite/connection.cpp', 'sqlite/django_functions.cpp', 'sqlite/django_values.cpp', 'sqlite/files.cpp', 'sqlite/flag_state.cpp',
  'sqlite/free_pages.cpp', 'sqlite/functions.cpp', 'sqlite/dangling_rows.cpp', 'sqlite/overlay.cpp', 'sqlite/patterns.cpp', 'sqlite/plain.cpp',
  'sqlite/regexp.cpp', 'sqlite/rights.cpp', 'sqlite/schema_calls.cpp', 'sqlite/statement.cpp',
  'sqlite/stored_like.cpp', 'sqlite/value.cpp', 'sqlite/watchdog.cpp',
  dependencies: [cctz_dep, ipld_dep, re2_dep, sodium_dep, sqlite_dep, sql_text_dep])
sql_dep = declare_dependency(link_with: sql_lib, dependencies: [ipld_dep, sql_text_dep])

tables_lib = static_library('tables',
  'tables/cell.cpp', 'tables/conflicts.cpp', 'tables/conflicts_table.cpp', 'tables/ddl.cpp', 'tables/definition.cpp',
  'tables/derivation.cpp', 'tables/feed.cpp', 'tables/generated_keys.cpp', 'tables/import_plan.cpp', 'tables/table_import.cpp',
  'tables/row.cpp', 'tables/row_changes.cpp', 'tables/schema.cpp', 'tables/sqlite.cpp',
  'tables/transaction.cpp', 'tables/op_batch.cpp', 'tables/shared_schema_change.cpp',
  'tables/backfill.cpp', 'tables/migration.cpp', 'tables/migration_statements.cpp',
  'tables/own_schema.cpp', 'tables/own_schema_change.cpp', 'tables/storage_names.cpp', 'tables/triggers.cpp',
  'tables/full_text.cpp', 'tables/full_text_rule.cpp', 'tables/full_text_writes.cpp', 'tables/key_generator.cpp', 'tables/seed_references.cpp',
  'tables/admission.cpp', 'tables/broken_rows.cpp', 'tables/cell_versions.cpp', 'tables/conflict_context.cpp', 'tables/constraints.cpp',
  'tables/conversions.cpp', 'tables/duplicates.cpp', 'tables/flagged_rows.cpp', 'tables/foreign_values.cpp',
  'tables/moved_references.cpp', 'tables/present_time.cpp',
  'tables/repeated_seeds.cpp', 'tables/row_writes.cpp',
  'tables/schema_version.cpp', 'tables/starting_schema.cpp', 'tables/transaction_migration.cpp',
  'tables/unconverted_rows.cpp', 'tables/upkeep.cpp', 'tables/version_change.cpp', 'tables/version_log.cpp',
  cpp_args: '-DSQLITE_ENABLE_PREUPDATE_HOOK',  # sqlite3.h declares its functions only with this.
  dependencies: [engine_dep, sql_dep, sqlite_dep])
tables_dep = declare_dependency(link_with: tables_lib, dependencies: [engine_dep, sql_dep])

sqldb_lib = static_library('sqldb',
  'common/attempts.cpp', 'common/callbacks.cpp', 'common/cursor_places.cpp', 'common/cursors.cpp', 'common/database_writer.cpp',
  'databases/databases.cpp', 'derived/deriver.cpp', 'remote/forwarding.cpp', 'common/integrity.cpp', 'partitions/write_arbiter.cpp',
  'common/migrations.cpp', 'common/pages.cpp', 'databases/readers.cpp',
  'databases/read_transactions.cpp', 'common/rows_now.cpp',
  'remote/served_rows.cpp', 'partitions/staging.cpp',
  'common/statements.cpp', 'remote/table_kind.cpp', 'derived/tables_writer.cpp', 'partitions/advisory_lock.cpp',
  'partitions/writer.cpp', 'partitions/writer_interactive.cpp', 'partitions/writer_proposals.cpp',
  dependencies: [sqlite_dep, tables_dep])
sqldb_dep = declare_dependency(link_with: sqldb_lib, dependencies: [tables_dep])

query_lib = static_library('query',
  'query/channel_table.cpp', 'query/key_ranges.cpp', 'query/partition_table.cpp',
  'query/partitions.cpp', 'query/path_columns.cpp', 'query/query.cpp', 'query/sql_text.cpp',
  'query/channel_scan.cpp',
  dependencies: [sqldb_dep, sqlite_dep])
query_dep = declare_dependency(link_with: query_lib, dependencies: [sqldb_dep])
