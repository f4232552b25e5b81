#include "engine/replica/derived_store.h"

#include "base/mutant.h"
#include "engine/channel/source.h"

namespace ptwop::engine {

DerivedHead DerivedStore::read_head() {
  const auto row = turn_.txn.get(Table::index, derived_head_key(core_.number));
  auto head = row ? decode_derived_head(*row) : row.error();
  if (head) return std::move(*head);
  core_.break_turn(head.error());
  return {};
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
  if (update.replaces && old.count > 0)
    turn_.txn.erase_prefix(Table::index, derived_pages_prefix(core_.number));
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

bool DerivedStore::update(PageUpdate update) {
  DerivedHead head = read_head();
  if (head.version != update.base) return false;
  write(std::move(head), std::move(update));
  return true;
}

void DerivedStore::commit(RowCommit commit, Done<std::string> done) {
  DerivedHead head = read_head();
  const bool has_pages =
      commit.update && (commit.update->base == head.version || PTWOP_MUTANT(any_page_base));
  std::string at = newest_token();
  if (commit.ops.empty()) {
    turn_.reply<std::string>(std::move(done), at);
  } else {
    const auto respond = [done = std::move(done)](const Result<Written>& written) {
      written ? done(written->at) : done(written.error());
    };
    journal_.is_paused = has_pages;
    const bool is_written =
        writer_.write({*core_.type(), std::move(commit.ops), {}, respond, std::move(commit.admit)});
    journal_.is_paused = false;
    if (!is_written) return;
    writer_.close_node();
    const list::ListId own = list::list_id(record_.cid, core_.own_list(false));
    at = list::At{own, lists_.find(own)->record.held}.token();
  }
  if (has_pages) write(std::move(head), std::move(*commit.update));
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
  PageUpdate nothing{.version = read_be64(world_.ports.entropy.bytes(8)),
                     .status = {.position = head.status.position},
                     .replaces = true};
  write(std::move(head), std::move(nothing));
  const auto drop_rows = [this](BytesView key, BytesView row) -> Result<void> {
    PTWOP_TRY(RequestRecord record, decode_request(row));
    std::optional<std::string>& response = record.written.result.id;
    if (!response || response->find(R"("rows":[[)") == std::string::npos) return {};
    response->clear();
    turn_.txn.put(Table::meta, Bytes(key), encode(record));
    return {};
  };
  const Bytes requests = meta_key(Meta::request, core_.number);
  core_.break_if_failed(each_row(world_.ports.store, Table::meta, requests, drop_rows));
  world_.ports.store.reclaim(Table::meta, requests);
  turn_.sync_with_commit();
  journal_.has_news = true;
}

void DerivedStore::publish_keys() {
  const Epochs& epochs = membership_->epochs();
  const auto count = static_cast<size_t>(
      std::ranges::count_if(epochs, [](const auto& one) { return !one.second.secret.empty(); }));
  if (std::exchange(published_keys_, count) == count) return;
  core_.view->set_source([epochs, number = core_.number](std::shared_ptr<const StoreReader> store) {
    return std::make_unique<DecryptingSource>(load_from(std::move(store), number), epochs);
  });
}

}  // namespace ptwop::engine
