// The tables in which migration tools record what they have applied. With `schema=own`, they are
// local to a device. The daemon and the shell's .dump must agree on them.
#pragma once
#include <array>
#include <string_view>

namespace ptwop::sql {

/// In lower case.
inline constexpr auto kJournals = std::to_array<std::string_view>({"__diesel_schema_migrations",
                                                                   "__drizzle_migrations",
                                                                   "__efmigrationshistory",
                                                                   "__efmigrationslock",
                                                                   "_prisma_migrations",
                                                                   "_sqlx_migrations",
                                                                   "alembic_version",
                                                                   "ar_internal_metadata",
                                                                   "django_migrations",
                                                                   "flyway_schema_history",
                                                                   "goose_db_version",
                                                                   "gorp_migrations",
                                                                   "knex_migrations",
                                                                   "knex_migrations_lock",
                                                                   "kysely_migration",
                                                                   "kysely_migration_lock",
                                                                   "migratehistory",
                                                                   "migration_history",
                                                                   "refinery_schema_history",
                                                                   "schema_migrations",
                                                                   "schema_version",
                                                                   "seaql_migrations",
                                                                   "sequelizemeta"});

}  // namespace ptwop::sql
