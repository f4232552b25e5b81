#include "sql/tables/documents/feed.h"

#include "ipld/dag_cbor.h"
#include "sql/tables/schema/row.h"

namespace ptwop::tables {
namespace {

/// See engine::PartReader::read.
std::string members_of(const Definition& table, const Cells& key,
                       const std::optional<types::VisibleValue>& shown) {
  std::string out = R"(,"table":)";
  json::append_string(out, table.name());
  out += R"(,"key":)" + key_json(key);
  if (!shown || shown->value.size() > kMergedRowBytesMax) return out += R"(,"deleted":true)";
  append_row_json(out += R"(,"value":)", table, row_from(table, key, shown->value));
  return out;
}

}  // namespace

Result<std::vector<engine::PlaceChange>> as_row_changes(
    const View& view, const std::vector<engine::PlaceChange>& changes) {
  std::vector<engine::PlaceChange> out;
  if (changes.empty()) return out;
  PTWOP_TRY(const auto schema, view.schema());
  const Bytes size = ipld::CborWriter()
                         .map(1)
                         .key("bytes")
                         .unsigned_integer(view.count() * sql::kPageBytes)
                         .take();
  bool has_partition = false;
  for (const engine::PlaceChange& change : changes) {
    engine::PlaceChange row{.place = "main",
                            .writer = change.writer,
                            .time_ms = change.time_ms,
                            .conflicts = change.conflicts};
    const Definition* const table = schema->table_of(change.place);
    if (const auto key = table ? key_of(*table, change.place) : std::nullopt)
      row.part = members_of(*table, *key, change.shown);
    else if (!schema->own && change.place.starts_with(kSchemaId) &&
             !std::exchange(has_partition, true))
      row.shown = {.value = size};
    else
      continue;
    out.push_back(std::move(row));
  }
  return out;
}

}  // namespace ptwop::tables
