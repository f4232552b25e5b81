#include "engine/replica/migrations.h"

#include <algorithm>
#include <map>
#include <set>

#include "access/excerpt.h"
#include "base/log.h"
#include "base/mutant.h"
#include "types/document.h"
#include "types/keys.h"
#include "types/log_deletions.h"
#include "types/lww.h"

namespace ptwop::engine {
namespace {

class Migrations : ChannelPart {
 public:
  Migrations(ChannelCore& core, Applier& applier) : ChannelPart(core), applier_(applier) {}

  Result<void> apply_skipped_stamps();
  Result<void> apply_skipped_excerpts();
  Result<void> restore_partly_erased_node();
  Result<void> record_conflicts(types::StateVersion from);
  /// Returns the version that the state has afterwards.
  Result<types::StateVersion> restrict_senders_deletions();

 private:
  Result<void> note_hinted_documents();
  Result<void> note_shared_documents();
  /// Like Applier::finish, but returns the error that would discard the turn.
  Result<void> finish() {
    applier_.finish();
    if (turn_.broken) return *std::exchange(turn_.broken, {});
    return {};
  }

  Applier& applier_;
};

// In format 2, a node with an explicit timestamp (channel/stamps.h) is stored but had no effect.
Result<void> Migrations::apply_skipped_stamps() {
  if (!membership_ || !membership_->readable()) return {};
  std::vector<list::Node> skipped;
  std::set<ipld::Cid> known;
  const auto collect = [&](list::Node node) {
    const auto ops = applier_.open_ops(node);
    if (ops && !access::is_again(*ops) &&
        std::ranges::any_of(*ops, [](const Bytes& op) { return types::read_stamp(op).stamp; }) &&
        known.insert(node.cid).second)
      skipped.push_back(std::move(node));
  };
  const auto collect_block = [&](BytesView, BytesView block) {
    if (auto node = list::decode(block)) collect(std::move(*node));
    return true;
  };
  for (const auto& [id, state] : lists_.all()) {
    if (state.record.name.control || !may_carry_stamps(state.record.name.incarnation)) continue;
    PTWOP_CHECK(world_.ports.store.scan(Table::nodes, node_key(core_.number, id, 1),
                                        node_key(core_.number, id, state.record.applied.number + 1),
                                        false, collect_block));
  }
  for (const list::ListId& id : again_.lists())
    PTWOP_CHECK(again_.each(id, [&](list::Node node) {
      if (node.list.control || !may_carry_stamps(node.list.incarnation)) return;
      if (const auto valid = core_.counted(Place(node));
          valid && *valid && (*valid)->cid == node.cid)
        collect(std::move(node));
    }));
  for (const list::Node& node : skipped)
    if (const auto ops = applier_.open_ops(node)) applier_.apply_ops(node, *ops);
  PTWOP_CHECK(finish());
  if (!skipped.empty())
    log::info("engine", "applied writes that an older version had skipped",
              {{"channel", core_.view->address}, {"nodes", skipped.size()}});
  return {};
}

// The same holds for excerpts.
Result<void> Migrations::apply_skipped_excerpts() {
  if (PTWOP_MUTANT(void_excerpts_stay)) return {};
  for (const auto& [id, list] : lists_.all())
    if (access::may_carry_excerpts(list.record.name))
      PTWOP_CHECK(applier_.apply_carriers_of(id, list.record));
  return finish();
}

// Up to format 6, a node was erased over several turns, and a row records how far that got. It
// names the first operation that was not undone. A bitmap of those that stayed follows.
Result<void> Migrations::restore_partly_erased_node() {
  PTWOP_TRY(const auto row, core_.load_row(Meta::partly_erased));
  const auto next = row ? types::op_id_from(row->substr(0, types::kOpIdBytes)) : std::nullopt;
  if (!next || !membership_) return {};
  turn_.txn.erase(Table::meta, meta_key(Meta::partly_erased, core_.number));
  PTWOP_TRY(const auto node, core_.counted(Place(*next)));
  auto ops = node ? applier_.open_ops(*node) : std::nullopt;
  if (!node || !ops) return {};
  const BytesView stayed = BytesView(*row).substr(types::kOpIdBytes);
  ops->resize(std::min<size_t>(ops->size(), next->index));
  for (size_t index = 0; index < std::min(ops->size(), 8 * stayed.size()); ++index)
    if (static_cast<uint8_t>(stayed[index / 8]) >> index % 8 & 1) (*ops)[index] = access::kLeftOut;
  applier_.apply_ops(*node, *ops);
  return finish();
}

// Conflicts are stored from format 6 on.
Result<void> Migrations::record_conflicts(types::StateVersion from) {
  if (!core_.type() || !core_.type()->lists_conflicts()) return {};
  PTWOP_CHECK(from == types::StateVersion::conflict_hints ? note_hinted_documents()
                                                          : note_shared_documents());
  types::ConflictContext context = applier_.conflicts().context();
  context.marks_additions = false;
  ChannelState state = applier_.state();
  return applier_.conflicts().tracker().update(state, *applier_.make_source(nullptr), context);
}

// Format 5 has an empty row for each document that may have a conflict. This erases those rows.
Result<void> Migrations::note_hinted_documents() {
  ChannelState state = applier_.state();
  PTWOP_TRY(const auto hints,
            types::scan_keys(
                state, types::Space::index,
                {types::conflicts_key({"\0", 1}), after_prefix(types::kConflictPrefix)}, SIZE_MAX));
  for (const Bytes& key : hints) {
    applier_.conflicts().tracker().note_concurrent(key.substr(types::kConflictPrefix.size()), {});
    PTWOP_CHECK(state.erase(types::Space::index, key));
  }
  return {};
}

// Without hints, any document that more than one list has written may have a conflict.
Result<void> Migrations::note_shared_documents() {
  const ChannelState state = applier_.state();
  return types::each_row(state, {}, {}, false, [&](const Bytes& id) -> Result<bool> {
    PTWOP_TRY(const auto row, types::Document::row(state, id));
    const auto until_other_list = [&](const types::Rank& rank, types::DocWord) {
      const bool is_other = rank.id.list != row->last.id.list;
      if (is_other) applier_.conflicts().tracker().note_concurrent(id, {});
      return !is_other;
    };
    PTWOP_CHECK(types::Document::operations(state, id, *row, {}, until_other_list));
    return true;
  });
}

// Up to format 8, a sender's `del` hid any entry of a private log. This reads one node header per
// deleting node, and visits no other entries.
Result<types::StateVersion> Migrations::restrict_senders_deletions() {
  using Sender = std::optional<list::PublicKey>;
  constexpr size_t kCachedNodesMax = 65'536;
  if (!core_.type() || !core_.type()->has(types::Feature::sequence) ||
      membership_->manifest().is_public)
    return types::StateVersion::current;
  std::map<types::OpId, Sender> senders;  // By the ID of a node's first operation.
  const auto sender_of = [&](types::OpId id) -> Result<Sender> {
    id.index = 0;
    if (const auto known = senders.find(id); known != senders.end()) return known->second;
    PTWOP_TRY(const auto node, core_.counted(Place(id)));
    if (!node) return fail(Code::corrupt, "an expected batch is missing from the store");
    if (senders.size() == kCachedNodesMax) senders.clear();
    return senders[id] = node->key.empty() ? Sender() : node->list.writer;
  };
  ChannelState state = applier_.state();
  PTWOP_TRY(const types::RestrictedDeletions done,
            types::log_restrict_deletions(state, *applier_.make_source(nullptr), sender_of));
  if (done.returned > 0) {
    applier_.reset_followers();
    log::warn("engine", "restored log entries that a sender had deleted, but not written",
              {{"channel", core_.view->address}, {"entries", done.returned}});
  }
  return done.unread > 0 ? types::StateVersion::conflicts : types::StateVersion::current;
}

}  // namespace

Result<void> migrate_channel(ChannelCore& core, Applier& applier, Stamps& stamps,
                             std::optional<types::StateVersion> stored) {
  using types::StateVersion;
  Migrations migrations(core, applier);
  const StateVersion from = stored.value_or(StateVersion::first);
  if (!stored) PTWOP_CHECK(migrations.apply_skipped_stamps());
  if (from < StateVersion::expiry_index && core.type()) {
    ChannelState state = applier.state();
    PTWOP_CHECK(core.type()->index_expiries(state));
  }
  if (from == StateVersion::first) PTWOP_CHECK(migrations.apply_skipped_excerpts());
  PTWOP_CHECK(migrations.restore_partly_erased_node());
  if (from < StateVersion::conflicts) PTWOP_CHECK(migrations.record_conflicts(from));
  if (from >= StateVersion::current) return {};
  PTWOP_TRY(const StateVersion reached, migrations.restrict_senders_deletions());
  stamps.set_state_version(reached);
  return {};
}

Result<void> resume_migration(ChannelCore& core, Applier& applier, Stamps& stamps) {
  if (stamps.state_version() == types::StateVersion::current) return {};
  PTWOP_TRY(const auto reached, Migrations(core, applier).restrict_senders_deletions());
  stamps.set_state_version(reached);
  return {};
}

}  // namespace ptwop::engine
