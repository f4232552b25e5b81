#include "sql/tables/derivation/starting_schema.h"

#include "base/limits.h"
#include "engine/common/roster.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/row.h"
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
  Bytes op = types::doc_put_op(
      id, ipld::CborWriter().map(1).key("record").bytes(schema->own->record).take(), {});
  if (op.size() <= limits::kValueBytesMax) return op;
  return fail(Code::too_large,
              "A schema of more than 900 KiB cannot be shared. The tables were created, and no row "
              "was imported. Repeat the import with replace=true, and without share_schema.");
}

Result<Bytes> find_starting_schema(const View& view) {
  const auto roster = view.channel()->roster();
  std::map<types::Rank, Bytes, std::greater<>> records;
  const auto add = [&](BytesView, const types::DocRow& row, BytesView document) {
    ipld::CborReader in(document);
    in.map();
    const BytesView record = in.expect_key("record").bytes();
    if (in.ok() && row.root == row.shown && roster && roster->admins.contains(row.shown_writer))
      records[row.root] = record;
    return true;
  };
  PTWOP_CHECK(each_stored_row(view.state(), metadata_id(Metadata::starting_schema), {}, add));
  for (auto& [rank, record] : records)
    if (check_foreign_record(record)) return std::move(record);
  return Bytes();
}

}  // namespace ptwop::tables
