#include "engine/channel/feed_journal.h"

namespace ptwop::engine {
namespace {

constexpr size_t kJournalValueBytes = 3 * sizeof(uint64_t);

Bytes generation_prefix(uint32_t channel, uint64_t number) {
  return meta_key(Meta::feed_journal, channel, be64(number));
}

}  // namespace

Result<FeedGeneration> read_feed_generation(const StoreReader& store, uint32_t channel,
                                            uint64_t number) {
  FeedGeneration out{number};
  const Bytes prefix = generation_prefix(channel, number);
  PTWOP_CHECK(scan_prefix(store, Table::meta, prefix, [&](BytesView key, BytesView value) {
    if (key.size() != prefix.size() + list::ListId::kSize || value.size() != kJournalValueBytes)
      return true;
    out.before[list::ListId::from(key.substr(prefix.size()))] = {read_be64(value),
                                                                 read_be64(value.substr(8))};
    out.tag_sum = read_be64(value.substr(16));
    return true;
  }));
  return out;
}

Result<void> FeedJournal::load() {
  for (const auto& [id, state] : lists_.all()) tag_sum_ += state.saved.tag;
  const Bytes prefix = meta_key(Meta::feed_journal, core_.number);
  uint64_t last = 0;
  PTWOP_CHECK(world_.ports.store.scan(Table::meta, prefix, after_prefix(prefix), true,
                                      [&](BytesView key, BytesView) {
                                        if (key.size() >= prefix.size() + 8)
                                          last = read_be64(key.substr(prefix.size()));
                                        return last == 0;
                                      }));
  if (!last) return {};
  PTWOP_TRY(open_, read_feed_generation(world_.ports.store, core_.number, last));
  uint64_t expected = open_.tag_sum;
  for (const auto& [id, before] : open_.before) {
    const ListState* list = lists_.find(id);
    expected += (list ? list->saved.tag : 0) - before.tag;
  }
  // The lists have changed without the journal, as in a repair.
  if (open_.before.empty() || expected != tag_sum_) {
    turn_.txn.erase_prefix(Table::meta, prefix);
    open_ = {};
  }
  core_.feed.set_generation(open_.number);
  return {};
}

void FeedJournal::record(const std::vector<ListMove>& moves) {
  const types::Type* type = core_.view->type;
  if (!open_.number && lists_.present().size() > kListsMin && type && type->is_crdt()) {
    open_ = {1, tag_sum_};
    add({}, {});  // A generation exists only through its rows.
  }
  for (const ListMove& move : moves) {
    if (open_.number && !open_.before.contains(move.list)) add(move.list, move.from);
    tag_sum_ += move.to.tag - move.from.tag;
  }
  core_.feed.set_generation(open_.number);
}

void FeedJournal::add(const list::ListId& list, const list::Position& before) {
  if (open_.before.size() >= kGenerationLists) {
    open_ = {open_.number + 1, tag_sum_};
    if (open_.number > kGenerationsKept)
      turn_.txn.erase_prefix(Table::meta,
                             generation_prefix(core_.number, open_.number - kGenerationsKept));
  }
  open_.before[list] = before;
  turn_.txn.put(Table::meta, generation_prefix(core_.number, open_.number) + Bytes(list.view()),
                be64(before.number) + be64(before.tag) + be64(open_.tag_sum));
}

}  // namespace ptwop::engine
