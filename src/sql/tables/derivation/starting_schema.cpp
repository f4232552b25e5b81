#include "sql/tables/derivation/starting_schema.h"

#include "base/limits.h"
#include "engine/common/roster.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/documents/row_writes.h"
#include "sql/tables/schema/own_schema.h"
#include "types/doc.h"

namespace ptwop::tables {

Result<void> check_may_share_schema(const engine::ChannelView& channel) {
  const auto roster = channel.roster();
  if (roster && roster->admins.contains(roster->me) && channel.writable) return {};
  return fail(Code::not_admin,
              "Only an admin of the channel can share a schema, because other devices run its "
              "triggers. Nothing was imported. Import the file on an admin's device.");
}

// Each admin has a document of its own, so that no write replaces another's.
Result<Bytes> starting_schema_op(const View& view) {
  PTWOP_CHECK(check_may_share_schema(*view.channel()));
  PTWOP_TRY(const auto schema, view.schema());
  const std::string id =
      metadata_id(Metadata::starting_schema, hex(view.channel()->roster()->me.view()));
  ipld::CborWriter document;
  document.map(2).key("record").bytes(schema->own->record);
  document.key("sqlite").unsigned_integer(sql::own_version());
  Bytes op = types::doc_put_op(id, document.take(), {});
  if (op.size() <= limits::kValueBytesMax) return op;
  return fail(Code::too_large,
              "A schema of more than 900 KiB cannot be shared. The tables were created, and no row "
              "was imported. Repeat the import with replace=true, and without share_schema.");
}

Result<Bytes> find_starting_schema(const View& view) {
  const auto roster = view.channel()->roster();
  struct Shared {
    Bytes record;
    uint32_t sqlite_version;  ///< 0 if it was published under format 7.
  };
  std::map<types::Rank, Shared, std::greater<>> records;
  const auto add = [&](const RowWrites& document) {
    const types::DocRow& row = document.stored;
    ipld::CborReader in(document.object);
    in.map();
    const BytesView record = in.expect_key("record").bytes();
    if (!in.ok() || row.root != row.shown || !roster || !roster->admins.contains(row.shown_writer))
      return true;
    const uint64_t version = in.at_end() ? 0 : in.expect_key("sqlite").unsigned_integer();
    records[row.root] = {Bytes(record), in.ok() ? static_cast<uint32_t>(version) : 0};
    return true;
  };
  PTWOP_CHECK(each_row_writes(view.state(), metadata_id(Metadata::starting_schema), {}, add));
  for (auto& [rank, shared] : records)
    if (check_foreign_record(shared.record)) return std::move(shared.record);
  for (const auto& [rank, shared] : records)
    PTWOP_CHECK(check_sqlite_version(shared.record, shared.sqlite_version,
                                     "let the admin who shared the schema drop that definition, "
                                     "and import a file without it with share_schema=true"));
  return Bytes();
}

Result<bool> has_rows_without_schema(const View& view) {
  PTWOP_TRY(const Bytes own, view.own_record());
  if (!own.empty()) return false;
  PTWOP_TRY(const Bytes shared, find_starting_schema(view));
  return shared.empty() ? has_stored_rows(view.state(), {}) : false;
}

}  // namespace ptwop::tables
