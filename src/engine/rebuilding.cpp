// Engine::rebuild: derives the state of a salvaged store again (engine/repair/README.md).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/phrases.h"
#include "engine/impl.h"
#include "engine/repair/row_repair.h"
#include "engine/replica/raft_channel.h"
#include "types/doc_conflicts.h"

namespace ptwop::engine {
namespace {

/// Rebuilds one channel. A turn that fails replaces all Channel objects, so none is kept.
class ChannelRebuild {
 public:
  /// `turn` runs one turn in which the channel takes part.
  ChannelRebuild(Channels& channels, StateStore& store, const RepairedChannel& repaired,
                 const Rebuild& input, std::function<Result<void>()> turn)
      : channels_(channels),
        store_(store),
        repaired_(repaired),
        input_(input),
        turn_(std::move(turn)) {}

  /// Returns the outcome, for the operator. `old` is the store before the repair changed any row.
  Result<std::string> run(const StoreReader& old) {
    std::string text = "repaired";
    if (repaired_.fetched_nodes > 0)
      text += fmt::format(", with {} batches from Kubo", repaired_.fetched_nodes);
    for (const Meta kind : repaired_.lost_data) recovery().note_lost_state(kind);
    PTWOP_CHECK(settle());
    if (repaired_.has_old_state) PTWOP_CHECK(salvage_values(old, text));
    if (input_.attended) PTWOP_CHECK(resume_groups(text));
    if (channel().quarantine()) return channel().quarantine()->message;
    PTWOP_CHECK(check_databases(text));
    if (const auto problem = recovery().problem()) text += "; " + problem->cause;
    return text + minor_losses(old);
  }

 private:
  Channel& channel() const { return *channels_.at(repaired_.number); }
  Recovery& recovery() const { return channel().recovery(); }

  Result<void> settle() {
    const std::string step = "applying the batches of " + repaired_.record.name;
    do {
      PTWOP_CHECK(input_.progress(step, channel().view()->nodes, 0));
      PTWOP_CHECK(turn_());
    } while (!channel().quarantine() && channel().has_local_work());
    return {};
  }

  Result<void> salvage_values(const StoreReader& old, std::string& text) {
    Bytes from;
    for (bool more = true; more;) {
      PTWOP_CHECK(input_.progress("salvaging values", recovery().saved_values(), 0));
      PTWOP_TRY(more, recovery().save_lost_values(StateView(old, repaired_.number), from));
      PTWOP_CHECK(turn_());
    }
    if (!recovery().is_only_replica() || !recovery().can_write() || repaired_.loss.uncertain)
      return {};
    text += fmt::format("; part of its history is lost, so the repair wrote {} again",
                        counted(recovery().saved_values(), "value"));
    recovery().accept_loss();
    return settle();
  }

  /// Only a compacted list can hide a conflict from the rebuild. The rest return with their nodes.
  bool has_lost_conflicts(const StoreReader& old) const {
    const auto is_compacted = [](const auto& list) { return list.second.record.compacted.number; };
    if (!repaired_.may_lose_conflicts ||
        std::ranges::none_of(channel().lists().all(), is_compacted))
      return false;
    const auto before = types::count_conflicts(StateView(old, repaired_.number));
    const auto now = types::count_conflicts(StateView(store_, repaired_.number));
    return !before || !now || *before > *now ||
           input_.damage.touches(Table::index, state_key(repaired_.number, types::kConflictPrefix));
  }

  /// Describes the losses that are no problem of the running daemon.
  std::string minor_losses(const StoreReader& old) const {
    std::vector<std::string_view> names;
    names.reserve(repaired_.lost_notes.size());
    for (const Meta kind : repaired_.lost_notes) names.push_back(row_kind(kind)->name);
    if (has_lost_conflicts(old)) names.emplace_back("conflicts whose writes are compacted");
    if (repaired_.may_keep_old_pin) names.emplace_back("the record of its pins in Kubo");
    if (repaired_.lacks_spare_copy) names.emplace_back("local state that had no spare copy");
    return names.empty() ? "" : fmt::format("; it may have lost {}", fmt::join(names, ", "));
  }

  /// A salvaged database may mix pages of different ages.
  Result<void> check_databases(std::string& text) {
    RaftChannel* raft = as_raft(&channel());
    const ChannelView& view = *channel().view();
    if (!raft || !input_.check || !view.has(types::Feature::tables) || !view.readable) return {};
    std::vector<std::string> partitions = raft->partitions().names();
    partitions.insert(partitions.begin(), "main");
    for (size_t i = 0; i < partitions.size(); ++i) {
      PTWOP_CHECK(input_.progress("checking the databases of " + view.name, i, partitions.size()));
      PTWOP_TRY(const Integrity checked, input_.check(view.number, partitions[i]));
      PTWOP_CHECK(store_.commit({integrity_row(view.number, checked)}, false));
      if (!checked.fault.empty())
        text += fmt::format("; partition {} fails SQLite's integrity check", partitions[i]);
    }
    return {};
  }

  /// Applies the rule for a restore, unless that would replace a reader's state with a partial one.
  Result<void> resume_groups(std::string& text) {
    RaftChannel* raft = as_raft(&channel());
    if (!raft || raft->quarantine() ||
        (repaired_.has_partial_state && !recovery().is_only_replica()))
      return {};
    bool forced = false;
    const auto resume = [&](Group& group) {
      if (!group.awaits_resume()) return;
      group.begin_anew(Origin::backup, !repaired_.loss.uncertain);
      forced |= !group.lost_log();
    };
    resume(raft->group());
    raft->partitions().each(resume);
    if (forced) text += "; this daemon is its only voter, and continues with a new Raft group";
    return turn_();
  }

  Channels& channels_;
  StateStore& store_;
  const RepairedChannel& repaired_;
  const Rebuild& input_;
  const std::function<Result<void>()> turn_;
};

}  // namespace

Result<std::vector<std::string>> Engine::rebuild(const Rebuild& input) {
  Impl& e = *impl_;
  World& world = e.world;
  const auto old = world.ports.store.as_now();
  PTWOP_TRY(const auto repaired, RowRepair(world, input).run());
  world.rebuilding = true;
  PTWOP_CHECK(open());
  std::vector<std::string> report;
  for (const RepairedChannel& one : repaired) {
    const auto run_turn = [&]() -> Result<void> {
      // A partition applies its log only while it is loaded.
      if (RaftChannel* raft = as_raft(&e.seize(*e.channels.at(one.number)));
          raft && !raft->quarantine())
        raft->partitions().each([](Group&) {});
      turn();
      if (e.reload_due) return fail(Code::corrupt, "the new store cannot be read");
      return world.failed_commit ? *world.failed_commit : Result<void>();
    };
    PTWOP_TRY(const std::string outcome,
              ChannelRebuild(e.channels, world.ports.store, one, input, run_turn).run(*old));
    report.push_back(fmt::format("{}: {}", one.record.name, outcome));
  }
  for (const Meta kind : meta_kinds(RowOwner::daemon))
    if (row_kind(kind)->is_reported() && input.damage.touches(Table::meta, meta_key(kind)))
      report.push_back(fmt::format("The daemon may have lost {}", row_kind(kind)->name));
  PTWOP_CHECK(world.ports.store.sync());
  return report;
}

void Engine::accept_losses(bool force, Done<std::vector<std::string>> done) {
  for (const auto& [number, channel] : impl_->channels) {
    if (channel->quarantine() || !channel->recovery().awaits_members()) continue;
    const Loss loss{fmt::format("A member of {} has not synced yet, and may have the missing "
                                "writes, which would then apply twice.",
                                channel->view()->name),
                    "Connect that member, or revoke it if it is gone for good.", Code::not_reached};
    if (const auto may = refuse_loss(loss, force); !may) return impl_->refuse(done, may.error());
  }
  std::vector<std::string> names;
  for (const auto& [number, channel] : impl_->channels) {
    if (channel->quarantine()) continue;
    ChannelInfo losses;
    if (channel->membership()) channel->add_losses(losses);
    if (losses.lost.empty() && !channel->recovery().has_loss() &&
        !channel->recovery().has_lost_state())
      continue;
    impl_->seize(*channel).recovery().accept_lost_lists_and_state();
    channel->recovery().accept_loss();
    names.push_back(channel->view()->name);
  }
  impl_->world.turn.reply(std::move(done), std::move(names));
}

}  // namespace ptwop::engine
