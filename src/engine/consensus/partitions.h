// The partitions of a channel that have an order, and voters, of their own: the channel's order
// says which (types/placement.h), and is there for all else. A daemon holds those in which it
// votes, and those that somebody asked for here lately. Of them only those are in memory in which
// something happens.
//
// Their messages are those of group.h, behind 'P' and the order's id.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "engine/consensus/group.h"
#include "types/placement.h"

namespace ptwop::engine {

class Partitions : ChannelPart {
 public:
  Partitions(ChannelCore& core, Group& main) : ChannelPart(core), main_(main) {}

  Result<void> load();
  /// With each that is held.
  void each(const std::function<void(Group&)>& use);
  /// With each in which something happens.
  void each_awake(const std::function<void(Group&)>& use) {
    for (const std::string& name : awake_) use(*held_.at(name).group);
  }

  /// It is held from now on. Null: the channel's order knows none of this name.
  Result<Group*> find(const std::string& name);
  bool holds(const std::string& name) const { return held_.contains(name); }
  Result<std::vector<PartitionStatus>> status(const std::string& after, size_t limit);
  /// Those who vote in the channel: we, and then the nearest.
  std::vector<list::PublicKey> nearest() const;
  /// Three of them at most.
  std::vector<list::PublicKey> best_voters() const {
    auto out = nearest();
    if (out.size() > kVoters) out.resize(kVoters);
    return out;
  }
  /// Who votes in this one, as far as the channel's order says; nobody: there is none.
  Result<std::vector<list::PublicKey>> voters_of(const std::string& name) const;
  /// What begins it.
  Bytes begin_op(const std::string& name) const {
    return types::placement_op(name, {.voters = best_voters()});
  }
  /// What ends it. Empty: there is none.
  Result<Bytes> end_op(const std::string& name) const;
  /// Whether it stays where it is, or may move for others' sake. Empty: that is so.
  Result<Bytes> keep_op(const std::string& name, bool kept) const;
  /// The channel's order said something about these.
  void follow(const StateMachine::PlacementChanges& placed);

  void on_message(const list::PublicKey& from, BytesView message);
  bool on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  bool on_stored(const list::ListId& order);
  void tick();
  void advance();
  uint64_t due_ms() const;

  /// Nothing: it is none of these orders.
  std::optional<Result<bool>> reached(const list::At& at) const;
  std::vector<list::At> clock() const;
  /// Under which anything of theirs lies.
  std::vector<uint32_t> all_numbers() const;
  /// Under which their logs lie, by their orders.
  std::map<list::ListId, uint32_t> numbers() const;
  uint64_t only_here() const;

 private:
  static constexpr size_t kVoters = 3;

  struct Held {
    GroupLocation home;
    uint64_t made = 0;                  ///< types::Placement::made
    uint64_t used_ms = 0;               ///< When somebody last asked for it (mono).
    std::vector<list::PublicKey> told;  ///< Who votes, as we told the channel's order.
    uint32_t stored = 0;                ///< home.state, as the store has it.
    list::Position applied;
    std::unique_ptr<Group> group;  ///< None: nothing happens there.
  };
  using Item = std::map<std::string, Held>::value_type;

  GroupLocation home_of(const std::string& name, uint64_t made, uint32_t number) const;
  Held& hold(const std::string& name, const types::Placement& placement, bool lost_log);
  static std::set<uint32_t> numbers_of(const Held& held);
  void save(const std::string& name, Held& held);
  Result<Group*> wake(Held& held);
  void rest(Held& held);
  void drop(const std::string& name);
  void drop_unused();
  void meet(const list::ListId& order);
  /// Nothing: the channel's order knows none that has this one.
  Result<std::optional<std::pair<std::string, types::Placement>>> whose(
      const list::ListId& order) const;
  void maintain(const std::string& name, Held& held, bool again);
  bool go_on_moving(Group& group, const types::Placement::Move& move);

  Group& main_;
  std::map<std::string, Held> held_;
  std::map<list::ListId, std::string> names_;
  std::set<std::string> awake_;     ///< With a group.
  std::set<list::ListId> unknown_;  ///< Orders that others spoke of, and the channel's does not.
  uint64_t look_at_ms_ = 0;
};

}  // namespace ptwop::engine
