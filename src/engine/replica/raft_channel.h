// A `raft` or `sql` channel, whose writes go through a Raft log (consensus/group.h). Its membership
// and keys replicate as CRDTs, as in every other channel. Engine thread only.
#pragma once
#include "engine/consensus/confirmations.h"
#include "engine/consensus/forwarder.h"
#include "engine/consensus/group.h"
#include "engine/consensus/health_probe.h"
#include "engine/consensus/partitions.h"
#include "engine/consensus/rebalancer.h"
#include "engine/replica/member_channel.h"

namespace ptwop::engine {

class RaftChannel final : public MemberChannel {
 public:
  using MemberChannel::MemberChannel;

  void begin(access::Manifest manifest) override;
  Result<void> load() override;
  void begin_anew(Origin origin) override {
    MemberChannel::begin_anew(origin);
    group_.begin_anew(origin);
    partitions_.each([origin](Group& its) { its.begin_anew(origin); });
  }
  Result<void> hand_over(const list::PublicKey& next) override {
    group_.hand_over(next);
    partitions_.each([&](Group& its) { its.hand_over(next); });
    return MemberChannel::hand_over(next);
  }
  /// Lets a sole voter that was restored from a backup continue without the other members: forces a
  /// new main group, and a new group for each partition in the same state. Does nothing unless the
  /// main group waits for this (Group::awaits_resume).
  Result<void> resume_from_backup();
  /// Returns the groups that `resume_from_backup` would force.
  std::vector<Group*> groups_to_resume();
  /// Deletes the discarded writes and the kept databases.
  Result<void> dismiss_discarded();
  Group& group() { return group_; }
  const Group& group() const { return group_; }
  /// Returns the group with this log id, if it is loaded.
  const Group* loaded(const list::ListId& log) const {
    return log == home_.order ? &group_ : partitions_.loaded(log);
  }
  Partitions& partitions() { return partitions_; }
  Forwarder& forwarder() { return forwarder_; }
  HealthProbe& probe() { return probe_; }
  std::vector<uint32_t> numbers() const override;

  void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) override;
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block) override;
  void on_stored(const std::vector<sync::LargeNode>& large) override;
  void tick() override;
  uint64_t due_ms() const override {
    return std::min({MemberChannel::due_ms(), group_.due_ms(), partitions_.due_ms(),
                     forwarder_.due_ms(), rebalancer_.due_ms()});
  }
  void apply() override;
  void show() override;
  void publish() override;
  bool apply_deferred() override;

  Result<bool> reached(const list::At& at) const override;
  bool peer_has(std::string_view peer, const list::At& at) const override;
  void pursue(std::string_view peer, const list::At& at) override;
  std::vector<list::At> clock() const override;
  bool differs(const list::ClockMap& since) const override;
  std::unique_ptr<History> make_history() const override;
  std::optional<uint64_t> last_write_ms(const list::PublicKey& member) override {
    return group_.state_machine().last_write_ms(member);
  }
  uint64_t only_here() const override { return group_.only_here() + partitions_.only_here(); }

 private:
  void add_sync_facts(ChannelInfo& to) const override;
  void on_direct(const list::PublicKey& from, BytesView bytes) override;
  void on_notice(const list::PublicKey& from, const Notice& notice);
  void on_group_notice(const list::PublicKey& from, const Notice& notice);

  GroupLocation home_{core_.number, core_.number, raft_log_id(core_.record.cid), {}};
  Group group_{core_, home_};
  Partitions partitions_{core_, group_};
  Forwarder forwarder_{core_, partitions_};
  Confirmations confirmations_{core_, group_, partitions_};
  Rebalancer rebalancer_{core_, group_};
  HealthProbe probe_{core_, group_, partitions_};
  uint32_t stored_ = core_.number;  ///< `home_.state` as last written to the store.
  /// The applied index at the last `show`, and the number of writes up to that index.
  uint64_t shown_ = 0, written_ = 0;
};

/// Returns null if `channel` is null or has no Raft group.
inline RaftChannel* as_raft(Channel* channel) { return dynamic_cast<RaftChannel*>(channel); }
inline const RaftChannel* as_raft(const Channel* channel) {
  return dynamic_cast<const RaftChannel*>(channel);
}

}  // namespace ptwop::engine
