#include "sql/tables/documents/row_writes.h"

#include "engine/common/roster.h"
#include "ipld/json_pointer.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

constexpr size_t kRowBatchBytes = 256 << 10;

/// Leaves RowWrites::patches empty.
Result<std::optional<RowWrites>> row_of(const types::StateReader& state, std::string id,
                                        BytesView stored, bool has_seeds) {
  PTWOP_TRY(types::DocRow row, types::doc_row_from(stored));
  PTWOP_TRY(auto object, types::row_object(state, id, row, has_seeds));
  if (!object) return std::optional<RowWrites>();
  return std::optional(RowWrites{std::move(id), std::move(row), std::move(*object), {}});
}

/// `rows` must be sorted by id. The store groups their patches by the length of the id.
Result<void> read_patches(const types::StateReader& state, std::vector<RowWrites>& rows) {
  std::map<size_t, std::vector<RowWrites*>> by_length;
  for (RowWrites& row : rows)
    if (row.stored.places > 0) by_length[row.id.size()].push_back(&row);
  for (const auto& [length, group] : by_length) {
    auto next = group.begin();
    const auto add = [&next](std::string_view id, BytesView path, const types::Rank& write) {
      while ((*next)->id < id) ++next;
      if ((*next)->id == id) (*next)->patches.emplace_hint((*next)->patches.end(), path, write);
    };
    PTWOP_CHECK(types::Document::each_patch(state, group.front()->id, group.back()->id, add));
  }
  return {};
}

types::Path path_of(std::string_view outer, std::string_view inner) {
  return types::member_path(types::member_path({}, outer), inner);
}

}  // namespace

Result<std::optional<RowWrites>> RowWrites::read(const types::StateReader& state, std::string id,
                                                 bool has_seeds) {
  PTWOP_TRY(const auto stored, state.get(types::Space::state, id));
  if (!stored) return std::optional<RowWrites>();
  PTWOP_TRY(auto row, row_of(state, std::move(id), *stored, has_seeds));
  if (!row) return row;
  PTWOP_TRY(row->patches, types::Document::patch_ranks(state, row->id, row->stored));
  return row;
}

types::Rank RowWrites::insertion() const {
  if (types::has_put(stored)) return stored.root;
  const auto seed = patches.find(path_of(types::first_seed(object), types::kWeakPrefix));
  return seed == patches.end() ? stored.shown : seed->second;
}

types::Rank RowWrites::of_cell(const Column& column, const StoredCell& cell) const {
  const auto patch = patches.find(cell.shows_weak(column) ? path_of(cell.weak_name, column.member)
                                                          : types::member_path({}, column.member));
  return patch == patches.end() ? insertion() : patch->second;
}

types::Rank RowWrites::of_member(const Definition& table, std::string_view member) const {
  if (const Column* const column = table.column_stored_as(member))
    return of_cell(*column, stored_cells(table, object)[table.index_of(*column)]);
  const auto patch = patches.find(types::member_path({}, member));
  return patch == patches.end() ? insertion() : patch->second;
}

types::Rank RowWrites::of_weak(std::string_view name, std::string_view member) const {
  const auto patch = patches.find(path_of(name, member));
  return patch == patches.end() ? insertion() : patch->second;
}

std::set<types::Rank> RowWrites::edits() const {
  std::set<types::Rank> out{insertion()};
  // A patch of a whole weak value withdraws a seed, and leaves nothing of its own in the row.
  for (const auto& [path, rank] : patches)
    if (const std::string member = member_at(path);
        !member.empty() && !is_weak(member) && !member.starts_with(types::kKeepPrefix))
      out.insert(rank);
  return out;
}

std::set<types::Rank> RowWrites::equal_moves() const {
  std::set<types::Rank> moves;
  std::set<BytesView> origins;
  each_member(object, [&](std::string_view name, BytesView values) {
    if (!patches.contains(path_of(name, types::kWeakPrefix))) return;
    origins.insert(member_in(values, kOriginMember));
    moves.insert(of_weak(name, types::kWeakPrefix));
  });
  if (origins.size() != 1 || origins.begin()->empty() || stored.over != types::Rank{})
    moves.clear();
  return moves;
}

bool RowWrites::is_move(const types::Rank& write) const {
  const size_t head = path_of(kMarksMember, "").size();
  const types::Path marks = types::member_path({}, kMarksMember);
  for (auto at = patches.upper_bound(marks); at != patches.end() && at->first.starts_with(marks);
       ++at)
    if (at->second == write && at->first.size() >= head &&
        BytesView(at->first).substr(head).starts_with(mark_name(Mark::moved)))
      return true;
  return false;
}

bool RowWrites::is_mixed(const types::Rank& write, std::string_view member) const {
  const types::Path path = path_of(kMarksMember, mark_name(Mark::mixed).append(member));
  if (const auto mark = patches.find(path); mark != patches.end() && mark->second == write)
    return true;
  return write == stored.root && ipld::at_pointer(object, types::pointer_to(path));
}

Result<void> each_row_writes(const types::StateReader& state, std::string_view prefix,
                             std::string_view from,
                             const std::function<Result<bool>(const RowWrites&)>& visit) {
  for (Bytes next(std::max(prefix, from));;) {
    std::vector<std::pair<Bytes, Bytes>> rows;
    size_t bytes = 0;
    PTWOP_CHECK(state.scan(types::Space::state, next, types::after_prefix(prefix), false,
                           [&](BytesView id, BytesView stored) {
                             rows.emplace_back(id, stored);
                             return (bytes += stored.size()) < kRowBatchBytes;
                           }));
    std::vector<RowWrites> batch;
    batch.reserve(rows.size());
    for (const auto& [id, stored] : rows) {
      PTWOP_TRY(auto row, row_of(state, id, stored, true));
      if (row) batch.push_back(std::move(*row));
    }
    PTWOP_CHECK(read_patches(state, batch));
    for (const RowWrites& row : batch) {
      PTWOP_TRY(const bool more, visit(row));
      if (!more) return {};
    }
    if (bytes < kRowBatchBytes) return {};
    next = rows.back().first + '\0';
  }
}

Result<bool> has_stored_rows(const types::StateReader& state, std::string_view prefix) {
  bool is_found = false;
  const auto stop = [&is_found](const RowWrites&) { return !(is_found = true); };
  PTWOP_CHECK(each_row_writes(state, prefix, Bytes(1, kSchemaId + 1), stop));
  return is_found;
}

Result<History> history_of(const types::StateReader& state, std::string_view id) {
  History history;
  PTWOP_TRY(const auto row, types::Document::row(state, id));
  const auto add = [&history](auto rank, auto word) { return history.emplace(rank, word).second; };
  if (row) PTWOP_CHECK(types::Document::operations_after(state, id, *row, {}, add));
  return history;
}

Result<Bytes> value_written(const types::NodeSource& source, const types::OpId& op) {
  PTWOP_TRY(const Bytes bytes, source.operation(op));
  PTWOP_TRY(const types::Operation operation, types::doc_type().read(bytes));
  return Bytes(operation.value);
}

engine::DecryptingSource source_of(const View& view) {
  const auto roster = view.channel()->roster();
  return {engine::load_from(view.documents(), view.channel()->number),
          roster ? roster->epochs : engine::Epochs()};
}

Result<list::PublicKey> Writers::of(const types::DocRow& row, const types::OpId& op) {
  if (op.list == row.last.id.list) return row.last_writer;
  if (const auto known = known_.find(op.list); known != known_.end()) return known->second;
  const engine::ChannelView& channel = *view_.channel();
  PTWOP_TRY(const auto list, engine::read_list_record(*view_.documents(), channel.number, op.list));
  if (list) return known_[op.list] = list->name.writer;
  // Compaction has erased the list, and kept a copy of the node.
  PTWOP_TRY(const types::SourceNode node, source_of(view_).node(op));
  return known_[op.list] = node.writer;
}

}  // namespace ptwop::tables
