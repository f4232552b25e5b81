// What channels of all types have in common. Members and keys are replicated in signed lists, so
// this class receives and applies lists, and handles what forks and revocations cut off.
#pragma once
#include "engine/channel/arrivals.h"
#include "engine/channel/channel.h"
#include "engine/channel/feed_journal.h"
#include "engine/repair/recovery.h"
#include "engine/rescue/adoption.h"
#include "engine/rescue/rescue.h"
#include "engine/sensor/sensor.h"

namespace ptwop::engine {

class MemberChannel : public Channel {
 public:
  MemberChannel(const Shared& shared, uint32_t number, ChannelRecord record)
      : Channel(shared, number, std::move(record)),
        writer_(core_, roles_, stamps_, applier_, shared.owners) {}

  Result<void> load() override;
  void save() override;
  void begin_anew(Origin) override { writer_.begin_anew(); }
  Recovery& recovery() override { return recovery_; }
  bool has_local_work() const override {
    return applier_.behind() || eraser_.is_busy() || recovery_.is_busy();
  }

  void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) override {
    arrivals_.on_message(from, peer, bytes);
  }
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block) override {
    arrivals_.on_block(cid, block);
  }
  void on_stored(const std::vector<sync::LargeNode>& large) override { arrivals_.on_stored(large); }
  void tick() override;
  uint64_t due_ms() const override;
  void apply() override;
  void show() override;
  void publish() override;

  bool spares_topic() const override { return sensor_.spares_topic(); }
  void become_sensor() override { sensor_.begin(); }
  bool peer_has(std::string_view peer, const list::At& at) const override {
    return Channel::peer_has(peer, at) || sensor_.kept().has_confirmed(peer, at);
  }
  void pursue(std::string_view peer, const list::At& at) override { sensor_.pursue(peer, at); }

  void take_manifest(BytesView block) override { roles_.take_manifest(block); }
  list::At govern(const std::vector<Bytes>& ops) override { return writer_.write_control(ops); }
  HeadQueries& head_queries() override { return head_queries_; }
  Result<std::vector<Bytes>> revocation_of(const list::PublicKey& id) override;
  std::vector<list::ListId> limited_of(const list::PublicKey& writer, bool as_admin) const override;
  Result<void> adopt_writes(const AdoptRequest& request, Adopted& state) override {
    return adoption_.adopt(request, state);
  }
  void add_losses(ChannelInfo& to) const override;
  bool will_never_arrive(const list::ListId& id) const override { return cut_off_.is_void(id); }
  void set_ticket(std::optional<access::Ticket> ticket) override {
    invitations_.set_ticket(std::move(ticket));
  }
  const access::Ticket* unredeemed_ticket() const override {
    return invitations_.unredeemed_ticket();
  }
  Result<void> hand_over(const list::PublicKey& next) override {
    return invitations_.hand_over(next);
  }
  Result<Settled> settle(const list::ListId& id, uint64_t upto) override {
    return fork_recovery_.settle(id, upto);
  }

  Imported import_blocks(std::vector<Bytes> blocks) override;
  std::unique_ptr<types::NodeSource> make_source(
      std::shared_ptr<const StoreReader> store) const override {
    return applier_.make_source(std::move(store));
  }
  std::unique_ptr<History> make_history() const override;
  void add_to(EngineStats& stats) const override;

 protected:
  void add_sync_facts(ChannelInfo& to) const override {
    Channel::add_sync_facts(to);
    if (recovery_.problem()) to.checked = to.alone = false;  // A repair has lost some data.
  }
  bool is_confirmed_earlier(const list::ListId& id) const override {
    return sensor_.kept().has_confirmed("any", {id, {1, 0}});
  }
  bool has_undelivered_nodes(const list::ListId& id) const override {
    return cut_off_.has_undecided(id) && !rescue_.delivery().is_complete();
  }
  /// Handles a message that a member addressed to this daemon only.
  virtual void on_direct(const list::PublicKey& from, BytesView bytes) {
    rescue_.on_message(from, bytes);
  }
  /// Called in each turn in which this replica may compact lists.
  virtual void compact_lists() {}
  /// Called when the members or the re-appended nodes have changed.
  virtual void on_validity_changed() {}
  virtual void on_list_grown(const ListRecord& /*list*/) {}
  virtual void on_nodes_applied() {}
  /// True if `add_losses` reports the cut-off nodes as they were at the control node that this
  /// replica wrote at `written_ms`, or later. Such a node brings the next review forward.
  bool has_reviewed_cut_off_nodes(uint64_t written_ms) const {
    constexpr uint64_t kReviewDueMs = 1'100;
    const auto waits = [](const auto& of_writer) { return of_writer.second.writes > 0; };
    return adoption_.due_ms() > core_.world.now_ms() &&
           (core_.world.wall_ms() >= written_ms + kReviewDueMs ||
            std::ranges::none_of(adoption_.report(), waits));
  }

  Roles roles_{core_};
  Stamps stamps_{core_};
  Applier applier_{core_, roles_, stamps_};
  Writer writer_;
  ForkRecovery fork_recovery_{core_, stamps_, applier_, writer_};
  CutOffNodes cut_off_{core_, roles_, applier_};
  Eraser eraser_{core_, stamps_, applier_, writer_,
                 [this](const list::Node& node) { return cut_off_.add(node); }};

 private:
  /// Brings the state and its conflicts up to date with the stored nodes.
  void settle_state();
  /// Undoes the nodes that have become invalid, and applies those that are ready.
  void apply_ready();
  /// Offers the waiting nodes again, if that is due. Returns true if there were any.
  bool retry_waiting();
  /// Writes and erases what this replica must on its own: repairs, grants and compactions.
  void maintain();
  void compact();
  void follow_events();

  Adoption adoption_{core_, stamps_, applier_, writer_, eraser_, cut_off_};
  Rescue rescue_{core_, stamps_, applier_, writer_, eraser_, cut_off_};
  Recovery recovery_{core_, stamps_, applier_, writer_};
  Invitations invitations_{core_, roles_, writer_};
  Sensor sensor_{core_, writer_, invitations_, cut_off_, rescue_.delivery()};
  HeadQueries head_queries_{core_, roles_};
  FeedJournal feed_journal_{core_};
  Arrivals arrivals_{core_,
                     roles_,
                     writer_,
                     fork_recovery_,
                     invitations_,
                     contacts_,
                     head_queries_,
                     [this](const auto& from, BytesView bytes) { on_direct(from, bytes); },
                     [this](const auto& from) { sensor_.on_clock(from); }};
  uint64_t retry_at_ms_ = 0;
  bool members_changed_ = false;  ///< Since the last `maintain`.
};

}  // namespace ptwop::engine
