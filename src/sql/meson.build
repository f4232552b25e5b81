# What ptwopctl needs too. It does not use SQLite.
sql_text_dep = declare_dependency(link_with: static_library('sql_text', 'sqlite/tokens.cpp', dependencies:
  [base_dep]))
# For ptwopctl, which writes plain SQLite files. It shares value.cpp with sql_lib, so no program links both.
sql_file_dep = declare_dependency(link_with: static_library('sql_file', 'sqlite/json_database.cpp', 'sqlite/value.cpp',
  dependencies: [ipld_dep, sqlite_dep]))

sql_lib = static_library('sql', 'sqlite/blocks.cpp', 'sqlite/changed_rows.cpp', 'sqlite/client_functions.cpp',
  'sqlite/connection.cpp', 'sqlite/django_functions.cpp', 'sqlite/django_values.cpp', 'sqlite/files.cpp', 'sqlite/flag_state.cpp',
  'sqlite/export_mark.cpp', 'sqlite/free_memory.cpp', 'sqlite/free_pages.cpp', 'sqlite/functions.cpp', 'sqlite/dangling_rows.cpp',
  'sqlite/overlay.cpp', 'sqlite/page_cache.cpp', 'sqlite/patterns.cpp', 'sqlite/plain.cpp',
  'sqlite/newer_definition.cpp', 'sqlite/regexp.cpp', 'sqlite/rights.cpp', 'sqlite/schema_calls.cpp', 'sqlite/statement.cpp',
  'sqlite/stored_like.cpp', 'sqlite/value.cpp', 'sqlite/unreported_reads.cpp', 'sqlite/watchdog.cpp',
  dependencies: [cctz_dep, ipld_dep, re2_dep, sodium_dep, sqlite_dep, sql_text_dep])
sql_dep = declare_dependency(link_with: sql_lib, dependencies: [ipld_dep, sql_text_dep])

tables_lib = static_library('tables',
  'tables/text/cell.cpp', 'tables/text/ddl.cpp', 'tables/text/sqlite.cpp',
  'tables/schema/constraints.cpp', 'tables/schema/definition.cpp', 'tables/schema/full_text.cpp',
  'tables/schema/full_text_rule.cpp', 'tables/schema/generated_keys.cpp', 'tables/schema/own_schema.cpp',
  'tables/schema/row.cpp', 'tables/schema/row_query.cpp', 'tables/schema/schema.cpp',
  'tables/schema/schema_version.cpp', 'tables/schema/storage_names.cpp', 'tables/schema/trigger_replay.cpp',
  'tables/schema/triggers.cpp',
  'tables/documents/admission.cpp', 'tables/documents/feed.cpp', 'tables/documents/flagged_rows.cpp',
  'tables/documents/op_batch.cpp', 'tables/documents/purge.cpp', 'tables/documents/row_writes.cpp',
  'tables/versions/cell_versions.cpp', 'tables/versions/doubts.cpp', 'tables/versions/version_change.cpp',
  'tables/versions/version_entry.cpp', 'tables/versions/version_log.cpp', 'tables/versions/app_behind.cpp',
  'tables/versions/listed_tables.cpp', 'tables/versions/table_audit.cpp',
  'tables/conflicts/conflicts.cpp', 'tables/conflicts/conflicts_table.cpp',
  'tables/conflicts/deleted_rows.cpp', 'tables/conflicts/duplicates.cpp', 'tables/conflicts/moved_references.cpp',
  'tables/derivation/broken_rows.cpp', 'tables/derivation/derivation.cpp', 'tables/derivation/hidden_rows.cpp',
  'tables/derivation/starting_schema.cpp',
  'tables/derivation/unconverted_rows.cpp', 'tables/derivation/upkeep.cpp',
  'tables/writes/full_text_writes.cpp', 'tables/writes/key_generator.cpp',
  'tables/writes/own_schema_change.cpp', 'tables/writes/present_time.cpp',
  'tables/writes/row_changes.cpp', 'tables/writes/row_changes_choices.cpp', 'tables/writes/shared_schema_change.cpp',
  'tables/migration/backfill.cpp', 'tables/migration/conversions.cpp',
  'tables/migration/data_flow.cpp', 'tables/migration/foreign_values.cpp', 'tables/migration/late_writes.cpp',
  'tables/migration/migration.cpp', 'tables/migration/migration_statements.cpp',
  'tables/migration/seed_references.cpp', 'tables/migration/seeds.cpp',
  'tables/migration/migration_record.cpp', 'tables/migration/upgrade_report.cpp',
  'tables/import/import_plan.cpp', 'tables/import/table_import.cpp',
  'tables/transaction.cpp', 'tables/transaction_migration.cpp',
  cpp_args: '-DSQLITE_ENABLE_PREUPDATE_HOOK',  # sqlite3.h declares its functions only with this.
  dependencies: [engine_dep, sql_dep, sqlite_dep])
tables_dep = declare_dependency(link_with: tables_lib, dependencies: [engine_dep, sql_dep])

sqldb_lib = static_library('sqldb',
  'common/attempts.cpp', 'common/callbacks.cpp', 'common/cursor_places.cpp', 'common/cursors.cpp', 'common/database_writer.cpp',
  'databases/databases.cpp', 'derived/deriver.cpp', 'remote/forwarding.cpp', 'common/integrity.cpp', 'partitions/write_arbiter.cpp',
  'common/migrations.cpp', 'common/pages.cpp', 'databases/readers.cpp',
  'databases/read_transactions.cpp', 'common/rows_now.cpp',
  'remote/served_rows.cpp', 'partitions/staging.cpp',
  'common/statements.cpp', 'remote/table_kind.cpp', 'derived/read_ahead.cpp', 'derived/tables_writer.cpp', 'partitions/advisory_lock.cpp',
  'partitions/writer.cpp', 'partitions/writer_interactive.cpp', 'partitions/writer_proposals.cpp',
  dependencies: [sqlite_dep, tables_dep])
sqldb_dep = declare_dependency(link_with: sqldb_lib, dependencies: [tables_dep])

query_lib = static_library('query',
  'query/channel_table.cpp', 'query/key_ranges.cpp', 'query/partition_table.cpp',
  'query/partitions.cpp', 'query/path_columns.cpp', 'query/query.cpp', 'query/sql_text.cpp',
  'query/channel_scan.cpp', 'query/members_table.cpp',
  dependencies: [sqldb_dep, sqlite_dep])
query_dep = declare_dependency(link_with: query_lib, dependencies: [sqldb_dep])
