// A sensor's data lists: which carriers have confirmed them, which of them the sensor offers in its
// clocks, and when it deletes them. See "Kept lists" in README.md.
#pragma once
#include <map>
#include <vector>

#include "engine/rescue/cut_off_nodes.h"

namespace ptwop::engine {

class KeptLists : ChannelPart {
 public:
  static constexpr uint64_t kBytesMax = 64 << 20;
  /// A list also costs memory and a block in Kubo, so it counts as at least this large.
  static constexpr uint64_t kListBytesMin = 4 << 10;
  /// With less free space than this, the disk is short.
  static constexpr uint64_t kFreeBytesMin = 128 << 20;

  KeptLists(ChannelCore& core, const CutOffNodes& cut_off) : ChannelPart(core), cut_off_(cut_off) {}

  /// `row` is the value of Meta::own_lists_only.
  void load(BytesView row);
  /// Call when the replica stops being a sensor.
  void clear() { marks_.clear(); }

  /// Call when the replicator has handled a clock of `sender`.
  void on_clock(const list::PublicKey& sender);
  /// Call when a list has more valid nodes than before, in the same transaction.
  void on_extended(const list::ListId& id);
  /// Call when the members, the compactions or the streams to carriers have changed.
  void look_again() { is_stale_ = true; }
  /// Also offers this list, whoever has confirmed it. An empty value ends that.
  void set_pursued(const std::optional<list::ListId>& id) {
    is_stale_ |= std::exchange(pursued_, id) != id;
  }

  /// `hubs` are the carriers that have a stream to this sensor.
  void advance(const std::vector<list::PublicKey>& hubs);
  uint64_t due_ms() const;  ///< Monotonic time.

  /// True if a stored mark shows that `peer` (a did:key, or "any") has confirmed the position.
  bool has_confirmed(std::string_view peer, const list::At& at) const;

 private:
  /// In one run, a carrier has confirmed all lists whose last node is not later than `time`.
  struct Mark {
    uint64_t boot = 0, time = 0;
  };
  using Carriers = std::vector<list::PublicKey>;

  void save() const;
  /// The data lists, the oldest first.
  std::vector<list::ListId> data_lists() const;
  bool is_current(const list::ListId& id) const;
  bool holds(const list::PublicKey& carrier, const list::ListId& id) const;
  bool is_confirmed(const Carriers& carriers, const list::ListId& id) const;
  /// The carriers whose confirmations count now.
  Carriers witnesses(const Carriers& hubs) const;
  void raise_marks(const std::vector<list::ListId>& lists);
  void choose_offers(const std::vector<list::ListId>& lists, const Carriers& carriers);
  void delete_lists(const std::vector<list::ListId>& lists, const Carriers& carriers);
  void ask_if_due();

  const CutOffNodes& cut_off_;
  std::map<list::PublicKey, Mark> marks_;
  std::optional<list::ListId> pursued_;
  bool is_stale_ = true;
  uint64_t ask_at_ms_ = UINT64_MAX, ask_pause_ms_ = 0;
  uint64_t measure_at_ms_ = 0;  ///< When to compare the lists' size with the limits.
};

}  // namespace ptwop::engine
