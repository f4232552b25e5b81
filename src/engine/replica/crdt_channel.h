// An eventually consistent channel. Writers need no coordination, and replicas converge by the CRDT
// rules of the channel's type (types/type.h).
#pragma once
#include "engine/channel/ephemerals.h"
#include "engine/compaction/compactor.h"
#include "engine/replica/derived_store.h"
#include "engine/replica/indexer.h"
#include "engine/replica/member_channel.h"

namespace ptwop::engine {

class CrdtChannel final : public MemberChannel {
 public:
  using MemberChannel::MemberChannel;

  Result<void> load() override;
  void tick() override;
  uint64_t due_ms() const override;
  void apply() override;
  void show() override;
  Result<void> hand_over(const list::PublicKey& next) override;
  bool peer_has(std::string_view peer, const list::At& at) const override;

  /// Submits a local write. The caller has checked the channel, type and role. The reply is queued
  /// in Turn::replies.
  void submit(Write write) {
    if (write.owner) ephemerals_.check_soon();
    writer_.write(std::move(write));
  }
  /// Called when a client connection has closed that may have owned ephemeral documents here.
  void check_ephemerals() {
    if (!core_.quarantine) ephemerals_.check_now();
  }
  /// Starts to create the index on `path` in a `doc` channel, or drops it.
  Result<void> change_index(const std::string& path, bool drop) {
    return indexer_.change(path, drop);
  }
  DerivedStore& derived() { return derived_; }
  IndexStatus index_status() const { return indexer_.status(); }
  std::vector<RetainedList> staying() const override { return compactor_.staying(); }
  /// Returns the time for a purge that covers every write on this replica.
  uint64_t purge_time_ms() const;
  /// True once this replica has done all that it can for the purge at `before_ms`.
  bool is_purged(uint64_t before_ms) const;

 private:
  void compact_lists() override { compactor_.advance(); }
  void on_validity_changed() override { compactor_.look_again(); }
  void on_list_grown(const ListRecord& list) override { ephemerals_.on_grown(list); }
  void on_nodes_applied() override { ephemerals_.check_soon(); }

  Ephemerals ephemerals_{core_, applier_, writer_};
  Indexer indexer_{core_, applier_};
  DerivedStore derived_{core_, writer_, applier_};
  Compactor compactor_{core_, stamps_, applier_, writer_, eraser_};
};

/// Returns null if `channel` is null or has a Raft group.
inline CrdtChannel* as_crdt(Channel* channel) { return dynamic_cast<CrdtChannel*>(channel); }
inline const CrdtChannel* as_crdt(const Channel* channel) {
  return dynamic_cast<const CrdtChannel*>(channel);
}

}  // namespace ptwop::engine
