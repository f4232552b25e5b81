#include "engine/sensor/kept_lists.h"

#include <algorithm>
#include <ranges>

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr size_t kMarksMax = 16;
/// So many ended lists are offered at a time. A carrier can request them in one message.
constexpr size_t kOfferedListsMax = 48;
/// A carrier confirms a write unasked, so the first request waits.
constexpr uint64_t kConfirmPauseMsMin = 5'000, kConfirmPauseMsMax = 3'600'000;
/// Without a stream, a carrier counts if it was heard at most this long before the latest one.
constexpr uint64_t kHeardTogetherMs = 60'000;
/// The store takes a while to free the space of deleted lists.
constexpr uint64_t kMeasureEveryMs = 60'000;

}  // namespace

// The row is empty up to format 8. Marks only save traffic, so unreadable ones are dropped.
void KeptLists::load(BytesView row) {
  ipld::CborReader in(row);
  for (size_t left = in.array_up_to(kMarksMax); in.ok() && left > 0; --left) {
    in.array(3);
    Mark& mark = marks_[list::read_octets<list::PublicKey>(in)];
    mark = {in.unsigned_integer(), in.unsigned_integer()};
  }
  if (!in.finish("marks")) marks_.clear();
}

void KeptLists::save() const {
  ipld::CborWriter out;
  out.array(marks_.size());
  for (const auto& [carrier, mark] : marks_)
    out.array(3).bytes(carrier.view()).unsigned_integer(mark.boot).unsigned_integer(mark.time);
  turn_.txn.put(Table::meta, meta_key(Meta::own_lists_only, core_.number), out.take());
}

// A carrier that has restarted or joined again may have lost what it had confirmed.
void KeptLists::on_clock(const list::PublicKey& sender) {
  const sync::Peer& peer = *talk_.replicator().find_peer(sender);
  is_stale_ |= !peer.is_sensor;
  const auto mark = marks_.find(sender);
  if (mark == marks_.end() ||
      (peer.clock_boot == mark->second.boot && peer.is_carrier() && !peer.is_partial))
    return;
  marks_.erase(mark);
  is_stale_ = true;
  save();
}

// Times need not rise from list to list, because the clock may have been wrong.
void KeptLists::on_extended(const list::ListId& id) {
  const ListRecord& list = lists_.record_or_empty(id);
  if (list.name.control) return;
  bool is_lowered = false;
  for (Mark& mark : marks_ | std::views::values) {
    is_lowered |= mark.time >= list.time;
    mark.time = std::min(mark.time, list.time - 1);
  }
  if (is_lowered) save();
  is_stale_ |= is_lowered || !talk_.replicator().offered().contains(id);
  if (ask_at_ms_ == UINT64_MAX) ask_at_ms_ = world_.now_ms() + kConfirmPauseMsMin;
}

bool KeptLists::has_confirmed(std::string_view peer, const list::At& at) const {
  const ListRecord* list = lists_.record(at.list);
  if (!list || list->name.control || list->cut || at.position.number > list->countable())
    return false;
  return std::ranges::any_of(marks_, [&](const auto& item) {
    const auto& [carrier, mark] = item;
    return list->time <= mark.time && core_.keeps_copy(carrier) &&
           (peer == "any" || peer == access::did_from(carrier));
  });
}

std::vector<list::ListId> KeptLists::data_lists() const {
  std::vector<list::ListId> ids;
  for (const auto& [time, id] : lists_.index().newest() | std::views::reverse)
    if (!lists_.record(id)->name.control) ids.push_back(id);
  return ids;
}

bool KeptLists::is_current(const list::ListId& id) const {
  return lists_.record(id)->name == core_.own_list(false);
}

// A list without valid nodes needs no confirmation.
bool KeptLists::holds(const list::PublicKey& carrier, const list::ListId& id) const {
  const ListRecord& list = *lists_.record(id);
  const auto mark = marks_.find(carrier);
  if (list.countable() == 0 || (mark != marks_.end() && list.time <= mark->second.time))
    return true;
  // A tag is known only for the last node. Any other end follows from a fork or a revocation.
  const bool is_whole = list.countable() == list.held.number;
  return talk_.replicator().peer_has(
      carrier, {id, is_whole ? list.held : list::Position{list.countable(), 0}});
}

bool KeptLists::is_confirmed(const Carriers& carriers, const list::ListId& id) const {
  return lists_.record(id)->countable() == 0 ||
         std::ranges::any_of(carriers, [&](const auto& carrier) { return holds(carrier, id); });
}

// A carrier that is away may be gone for good, so it counts only while no other is there.
KeptLists::Carriers KeptLists::witnesses(const Carriers& hubs) const {
  if (!hubs.empty()) return hubs;
  std::multimap<uint64_t, list::PublicKey, std::greater<>> heard;
  for (const auto& [key, peer] : talk_.replicator().peers())
    if (core_.is_carrier(key)) heard.emplace(peer.last_seen_ms, key);
  Carriers carriers;
  for (const auto& [seen_ms, key] : heard)
    if (seen_ms + kHeardTogetherMs >= heard.begin()->first) carriers.push_back(key);
  if (heard.empty()) std::ranges::copy(marks_ | std::views::keys, std::back_inserter(carriers));
  return carriers;
}

void KeptLists::advance(const Carriers& hubs) {
  const uint64_t now = world_.now_ms();
  if (now < due_ms()) return;
  is_stale_ = false;
  if (std::erase_if(marks_, [this](const auto& item) { return !core_.keeps_copy(item.first); }))
    save();
  const Carriers carriers = witnesses(hubs);
  std::vector<list::ListId> lists = data_lists();
  raise_marks(lists);
  delete_lists(lists, carriers);
  std::erase_if(lists, [this](const list::ListId& id) { return !lists_.find(id); });
  choose_offers(lists, carriers);
  ask_if_due();
}

uint64_t KeptLists::due_ms() const { return is_stale_ ? 0 : std::min(ask_at_ms_, measure_at_ms_); }

// The current list raises no mark, so that a write does not also cost a change of this row.
void KeptLists::raise_marks(const std::vector<list::ListId>& lists) {
  for (const auto& [carrier, peer] : talk_.replicator().peers()) {
    if (!core_.is_carrier(carrier) || peer.is_partial) continue;
    uint64_t time = 0;
    for (const list::ListId& id : lists) {
      const uint64_t its_time = lists_.record(id)->time;
      if (!holds(carrier, id)) {
        time = std::min(time, its_time - 1);
        break;
      }
      if (!is_current(id)) time = its_time;
    }
    const auto known = marks_.find(carrier);
    if (time <= (known == marks_.end() ? 0 : known->second.time)) continue;
    marks_[carrier] = {peer.clock_boot, time};
    if (marks_.size() > kMarksMax)
      marks_.erase(
          std::ranges::min_element(marks_, {}, [](const auto& item) { return item.second.time; }));
    save();
  }
}

// A fork is always announced, because a carrier may lack its proof.
void KeptLists::choose_offers(const std::vector<list::ListId>& lists, const Carriers& carriers) {
  sync::Replicator& replicator = talk_.replicator();
  std::set<list::ListId> offered;
  size_t unconfirmed = 0;
  bool has_news = false;
  for (const list::ListId& id : lists) {
    // A carrier that has not heard of the revocation yet may name a list without valid nodes.
    if (lists_.record(id)->countable() == 0) replicator.ignore(id);
    const bool is_always_named = is_current(id) || lists_.record(id)->cut || id == pursued_;
    const bool waits = !is_confirmed(carriers, id);
    unconfirmed += waits;
    if (!is_always_named && (!waits || unconfirmed > kOfferedListsMax)) continue;
    offered.insert(id);
    has_news |= waits && !is_current(id) && !replicator.offered().contains(id);
  }
  replicator.set_offered(std::move(offered));
  if (unconfirmed == 0 || has_news) ask_pause_ms_ = 0;
  if (unconfirmed == 0)
    ask_at_ms_ = UINT64_MAX;
  else if (has_news)
    ask_at_ms_ = 0;
  else if (ask_at_ms_ == UINT64_MAX)
    ask_at_ms_ = world_.now_ms() + kConfirmPauseMsMin;
}

void KeptLists::ask_if_due() {
  const uint64_t now = world_.now_ms();
  if (now < ask_at_ms_) return;
  talk_.replicator().ask(now);
  ask_pause_ms_ = std::clamp(2 * ask_pause_ms_, 2 * kConfirmPauseMsMin, kConfirmPauseMsMax);
  ask_at_ms_ = now + ask_pause_ms_;
}

// The current list stays even if it has ended, because the writer would continue it from node 1.
void KeptLists::delete_lists(const std::vector<list::ListId>& lists, const Carriers& carriers) {
  const auto bytes_of = [this](const list::ListId& id) {
    return std::max<uint64_t>(lists_.stored_bytes(id), kListBytesMin);
  };
  const uint64_t now = world_.now_ms();
  uint64_t excess = 0;
  if (now >= measure_at_ms_) {
    measure_at_ms_ = now + kMeasureEveryMs;
    uint64_t bytes = 0;
    for (const list::ListId& id : lists) bytes += is_current(id) ? 0 : bytes_of(id);
    const uint64_t free_bytes = bytes > 0 ? world_.ports.free_bytes() : kFreeBytesMin;
    excess = std::max(bytes - std::min(bytes, kBytesMax),
                      kFreeBytesMin - std::min(kFreeBytesMin, free_bytes));
  }
  const auto& compactions = membership_->compactions();
  for (const list::ListId& id : lists) {
    const ListRecord& list = *lists_.record(id);
    const auto compaction = compactions.find(id);
    const bool is_compacted =
        compaction != compactions.end() && compaction->second.op.number >= list.countable();
    const bool is_spare = excess > 0 || is_compacted;
    if (!is_spare || is_current(id) || list.cut || !is_confirmed(carriers, id) ||
        cut_off_.has_undecided(id))
      continue;
    excess -= std::min(excess, bytes_of(id));
    lists_.forget(id, false);
    talk_.replicator().ignore(id);
    talk_.replicator().ask(now);  // Its next clock makes the carriers stop counting this copy.
  }
}

}  // namespace ptwop::engine
