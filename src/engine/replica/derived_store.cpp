#include "engine/replica/derived_store.h"

#include "base/mutant.h"

namespace ptwop::engine {

DerivedHead DerivedStore::read_head() {
  const auto row = turn_.txn.get(Table::index, derived_head_key(core_.number));
  auto head = row ? decode_derived_head(*row) : row.error();
  return core_.ok_or_break(head) ? std::move(*head) : DerivedHead();
}

std::string DerivedStore::newest_token() const {
  std::pair<uint64_t, list::At> newest;
  for (const auto& [id, state] : lists_.all())
    if (state.record.applied.number > 0)
      newest = std::max(newest, {state.record.time, {id, state.record.applied}});
  return newest.second.token();
}

void DerivedStore::write(DerivedHead head, PageUpdate update) {
  const DerivedStatus old = std::exchange(head.status, std::move(update.status));
  if (update.replaces && old.count > 0) {
    if (const auto last = pending_large_commit())
      update.notes.emplace_back(kLargeCommitNote, last->encode());
    for (const Bytes& prefix : {derived_pages_prefix(core_.number), derived_note_key(core_.number)})
      turn_.txn.erase_prefix(Table::index, prefix);
  }
  for (auto& [key, note] : update.notes)
    note.empty()
        ? turn_.txn.erase(Table::index, derived_note_key(core_.number, key))
        : turn_.txn.put(Table::index, derived_note_key(core_.number, key), std::move(note));
  for (uint32_t page = old.count; !update.replaces && page > head.status.count; --page)
    turn_.txn.erase(Table::index, derived_page_key(core_.number, page));
  for (auto& [number, page] : update.pages)
    turn_.txn.put(Table::index, derived_page_key(core_.number, number), std::move(page));
  for (uint64_t entry = old.position + 1; entry <= head.status.position; ++entry)
    turn_.txn.erase(Table::index, journal_key(core_.number, entry));
  head.version = update.version;
  head.at = newest_token();
  turn_.txn.put(Table::index, derived_head_key(core_.number), encode(head));
}

void DerivedStore::discard(DerivedHead head) {
  PageUpdate nothing{
      .version = world_.random(), .status = {.position = head.status.position}, .replaces = true};
  write(std::move(head), std::move(nothing));
  turn_.sync_with_commit();
  journal_.has_news = true;
}

// A new record makes the pages partial, so complete pages always follow the stored record.
Result<bool> DerivedStore::discard_if_schema_is_lost() {
  const StoreReader& store = world_.ports.store;
  PTWOP_TRY(const auto note,
            store.get(Table::index, derived_note_key(core_.number, {&kSchemaNote, 1})));
  if (!note) return false;
  PTWOP_TRY(const auto record, core_.load_row(Meta::own_schema));
  if (*note == BytesView(ipld::sha256(record.value_or(Bytes())))) return false;
  PTWOP_TRY(const auto row, store.get(Table::index, derived_head_key(core_.number)));
  PTWOP_TRY(DerivedHead head, decode_derived_head(row));
  if (record && head.status.stage != DerivedStatus::Stage::complete) return false;
  discard(std::move(head));
  return true;
}

bool DerivedStore::update(PageUpdate update) {
  DerivedHead head = read_head();
  if (head.version != update.base) return false;
  for (const auto& [id, moot] : update.moot_conflicts) {
    ChannelState state = applier_.state();
    core_.break_if_failed(applier_.conflicts().tracker().erase(state, id, moot));
  }
  write(std::move(head), std::move(update));
  return true;
}

// All parts are written in one turn, so they reach the disk together.
bool DerivedStore::write_ops(RowCommit& commit, Done<std::string> done) {
  if (const auto admitted =
          commit.admit ? commit.admit(applier_.state(), commit.ops) : Result<void>();
      !admitted) {
    turn_.reply(std::move(done), admitted.error());
    return false;
  }
  const auto pending = std::make_shared<Done<std::string>>(std::move(done));
  commit.splits.push_back(commit.ops.size());
  const auto first = std::make_move_iterator(commit.ops.begin());
  for (ptrdiff_t from = 0; const size_t until : commit.splits) {
    const auto respond = [pending,
                          is_last = until == commit.ops.size()](const Result<Written>& part) {
      if (*pending && (is_last || !part))
        std::exchange(*pending, nullptr)(part ? Result<std::string>(part->at) : part.error());
    };
    std::vector<Bytes> ops(first + from, first + static_cast<ptrdiff_t>(until));
    if (!writer_.write({*core_.type(), std::move(ops), {}, respond})) {
      if (from > 0) core_.break_turn(fail(Code::internal, "a part of a transaction was refused"));
      return false;
    }
    from = static_cast<ptrdiff_t>(until);
  }
  return true;
}

// The new version of the head voids any derivation step that has not seen the note.
bool DerivedStore::write_large(DerivedHead& head, RowCommit& commit, Done<std::string> done) {
  bool is_written = false;
  writer_.write_unapplied(commit.ops, [&] { is_written = write_ops(commit, std::move(done)); });
  if (!is_written) return false;
  const list::ListId own = list::list_id(record_.cid, core_.own_list(false));
  PageUpdate outdated{.version = world_.random(), .status = head.status};
  outdated.status.stage = std::min(head.status.stage, DerivedStatus::Stage::partial);
  outdated.notes.emplace_back(kLargeCommitNote,
                              LastNode{own, lists_.find(own)->record.held.number}.encode());
  write(std::move(head), std::move(outdated));
  head = read_head();
  journal_.has_news = true;
  return true;
}

std::optional<LastNode> DerivedStore::pending_large_commit() {
  if (lists_.unapplied().empty()) return std::nullopt;
  const auto note = turn_.txn.get(Table::index, derived_note_key(core_.number, kLargeCommitNote));
  const auto last = core_.ok_or_break(note) ? LastNode::decode(*note) : std::nullopt;
  return last && last->is_pending(lists_.record_or_empty(last->list)) ? last : std::nullopt;
}

void DerivedStore::write_own_schema(DerivedHead head, Bytes schema) {
  turn_.txn.put(Table::meta, meta_key(Meta::own_schema, core_.number), std::move(schema));
  PageUpdate outdated{.version = world_.random(), .status = head.status};
  outdated.status.stage = std::min(head.status.stage, DerivedStatus::Stage::partial);
  write(std::move(head), std::move(outdated));
  turn_.sync_with_commit();
  journal_.has_news = true;
}

void DerivedStore::commit(RowCommit commit, Done<std::string> done) {
  if (!commit.ops.empty() && pending_large_commit())
    return turn_.reply(std::move(done),
                       fail(Code::other_version,
                            "A large transaction has just changed the channel, so nothing was "
                            "written. Try again."));
  DerivedHead head = read_head();
  const bool defers = is_large(commit);
  const bool has_pages = !defers && commit.update &&
                         (commit.update->base == head.version || PTWOP_MUTANT(any_page_base));
  std::string at = newest_token();
  if (commit.ops.empty()) {
    turn_.reply(std::move(done), at);
  } else {
    journal_.is_paused = has_pages;
    const bool is_written =
        defers ? write_large(head, commit, std::move(done)) : write_ops(commit, std::move(done));
    journal_.is_paused = false;
    if (!is_written) return;
    writer_.close_node();
    const list::ListId own = list::list_id(record_.cid, core_.own_list(false));
    at = list::At{own, lists_.find(own)->record.held}.token();
  }
  if (has_pages) {
    write(std::move(head), std::move(*commit.update));
  } else if (!commit.own_schema.empty()) {
    const auto present = turn_.txn.get(Table::meta, meta_key(Meta::own_schema, core_.number));
    if (core_.ok_or_break(present) && !(commit.is_first_schema && *present))
      write_own_schema(std::move(head), std::move(commit.own_schema));
  }
  if (commit.request.empty()) return;
  turn_.txn.put(Table::meta, request_key(core_.number, commit.request),
                encode(RequestRecord{world_.trusted_clock.latest_ms(),
                                     {std::move(at), std::move(commit.response)}}));
  turn_.sync_with_commit();
}

void DerivedStore::purge(uint64_t purged_ms) {
  if (std::exchange(purged_ms_, purged_ms) == purged_ms) return;
  DerivedHead head = read_head();
  if (std::exchange(head.purged_ms, purged_ms) >= purged_ms) return;
  discard(std::move(head));
  const auto drop_rows = [this](BytesView key, BytesView row) -> Result<void> {
    PTWOP_TRY(RequestRecord record, decode_request(row));
    types::OpResult& response = record.written.result;
    if (content_of(response) == ResponseContent::no_rows) return {};
    response.id = "";
    turn_.txn.put(Table::meta, Bytes(key), encode(record));
    return {};
  };
  const Bytes requests = meta_key(Meta::request, core_.number);
  core_.break_if_failed(each_row(world_.ports.store, Table::meta, requests, drop_rows));
  world_.reclaim(Table::meta, requests);
}

}  // namespace ptwop::engine
