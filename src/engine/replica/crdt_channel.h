// An eventually consistent channel. Writers need no coordination, and replicas converge by the CRDT
// rules of the channel's type (types/type.h).
#pragma once
#include <algorithm>

#include "engine/channel/ephemerals.h"
#include "engine/compaction/compactor.h"
#include "engine/lists/periods.h"
#include "engine/replica/derived_store.h"
#include "engine/replica/indexer.h"
#include "engine/replica/member_channel.h"

namespace ptwop::engine {

class CrdtChannel final : public MemberChannel {
 public:
  using MemberChannel::MemberChannel;

  Result<void> load() override {
    PTWOP_CHECK(MemberChannel::load());
    PTWOP_CHECK(compactor_.start());
    PTWOP_CHECK(writer_.redating().load());
    if (core_.is_derived()) {
      // After a read error, the store reports its damage.
      const auto is_lost = derived_.discard_if_schema_is_lost();
      if (is_lost && *is_lost) recovery().note_lost_state(Meta::own_schema);
    }
    return indexer_.load();
  }

  void tick() override {
    MemberChannel::tick();
    if (!core_.quarantine) ephemerals_.tick();
  }

  uint64_t due_ms() const override {
    if (core_.quarantine) return UINT64_MAX;
    return std::min({MemberChannel::due_ms(), ephemerals_.due_ms(), indexer_.due_ms(),
                     writer_.redating().due_ms(), applier_.conflicts().due_ms(),
                     core_.carries() ? compactor_.due_ms() : UINT64_MAX});
  }

  void apply() override {
    writer_.close_node();
    if (!core_.quarantine) core_.break_if_failed(writer_.redating().advance());
    MemberChannel::apply();
    if (!core_.quarantine) indexer_.advance();
    if (core_.quarantine || !core_.is_derived()) return;
    const uint64_t purged_ms = last_purge_ms(*core_.membership, core_.world.trusted_ms());
    if (compactor_.has_swept(purged_ms)) derived_.purge(purged_ms);
  }

  void show() override {
    MemberChannel::show();
    // Once a bulk fetch is applied in full, the rows can be derived in key order, which is faster.
    if (core_.bulk.jobs() == 0 && !applier_.behind() &&
        std::exchange(applier_.journal().has_news, false))
      core_.world.on_journal_news(core_.view);
  }

  Result<void> hand_over(const list::PublicKey& next) override {
    // Release ephemeral documents owned under the old key: their connections are closed.
    ephemerals_.release_unowned();
    return MemberChannel::hand_over(next);
  }

  bool peer_has(std::string_view peer, const list::At& at) const override {
    const auto has = [&](const auto& end) {
      return MemberChannel::peer_has(peer, {end.first, end.second});
    };
    const auto replacements = writer_.redating().replacements(at);
    return MemberChannel::peer_has(peer, at) && replacements &&
           std::ranges::all_of(*replacements, has);
  }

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
  uint64_t purge_awaiting_admin_ms() const { return compactor_.purge_awaiting_admin_ms(); }

  /// Returns the time for a purge that covers every write on this replica.
  /// Nodes from a member whose clock is ahead are covered too.
  uint64_t purge_time_ms() const {
    const uint64_t wall_ms = core_.world.wall_ms();
    return std::clamp(stamps_.time_max() >> 16, wall_ms, wall_ms + limits::kFutureMs) + 1;
  }

  /// True if this replica has no work left for the purge at `before_ms`, so that `staying` and
  /// `add_losses` name all that remains.
  bool has_erased(uint64_t before_ms) const {
    return compactor_.has_swept(before_ms) && applier_.conflicts().is_purged(before_ms) &&
           !applier_.behind() && has_reviewed_cut_off_nodes(before_ms);
  }

  /// The same, once other writers have had time to do their part.
  bool is_purged(uint64_t before_ms) const {
    // Writers that are online need a moment for their excerpts, which are then scanned in turn.
    constexpr uint64_t kExcerptWaitMs = 15'000;
    const auto goes_soon = [](const RetainedList& list) {
      return list.why == retained::kWriterAway || list.why == retained::kPending;
    };
    return has_erased(before_ms) &&
           (!core_.talk.online() || core_.world.wall_ms() >= before_ms + kExcerptWaitMs ||
            std::ranges::none_of(staying(), goes_soon));
  }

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
