// Indexes and totals of a channel's lists. A fleet has tens of thousands of lists, so no write may
// visit them all.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "engine/common/records.h"

namespace ptwop::engine {

class ListIndex {
 public:
  using Ids = std::set<list::ListId>;
  /// Numbers of nodes, including compacted ones.
  struct Totals {
    uint64_t held = 0, applied = 0;
    uint64_t unread = 0;  ///< Applied control nodes, and all valid data nodes.
  };

  /// Call after each change of a record. The list is then present, until `remove_from_present`.
  void update(const list::ListId& id, const ListRecord& record) {
    const auto [found, is_new] = entries_.try_emplace(id);
    Entry& entry = found->second;
    if (is_new) {
      entry.writer = record.name.writer;
      by_writer_[entry.writer].insert(id);
      if (record.name.control) controls_.insert(id);
    }
    if (present_.insert(id).second || entry.time != record.time) {
      newest_.erase({entry.time, id});
      newest_.emplace(entry.time = record.time, id);
    }
    const uint64_t applied = record.applied.number;
    set_nodes(entry,
              {record.held.number, applied, record.name.control ? applied : record.countable()});
  }
  void remove_from_present(const list::ListId& id) {
    present_.erase(id);
    newest_.erase({entries_.at(id).time, id});
  }
  void erase(const list::ListId& id) {
    remove_from_present(id);
    Entry& entry = entries_.at(id);
    set_nodes(entry, {});
    by_writer_[entry.writer].erase(id);
    controls_.erase(id);
    entries_.erase(id);
  }

  const Ids& present() const { return present_; }
  /// The present lists with the times of their last nodes, the newest first.
  const auto& newest() const { return newest_; }
  const Ids& controls() const { return controls_; }
  const Ids& of_writer(const list::PublicKey& writer) const {
    static const Ids kNone;
    const auto found = by_writer_.find(writer);
    return found == by_writer_.end() ? kNone : found->second;
  }
  const Totals& totals() const { return totals_; }

 private:
  struct Entry {
    list::PublicKey writer;
    uint64_t time = 0;
    Totals nodes;
  };

  void set_nodes(Entry& entry, const Totals& nodes) {
    totals_.held += nodes.held - entry.nodes.held;
    totals_.applied += nodes.applied - entry.nodes.applied;
    totals_.unread += nodes.unread - entry.nodes.unread;
    entry.nodes = nodes;
  }

  std::map<list::ListId, Entry> entries_;
  Ids present_, controls_;
  std::set<std::pair<uint64_t, list::ListId>, std::greater<>> newest_;
  std::map<list::PublicKey, Ids> by_writer_;
  Totals totals_;
};

}  // namespace ptwop::engine
