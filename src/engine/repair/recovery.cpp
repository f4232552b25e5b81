#include "engine/repair/recovery.h"

#include <cassert>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/log.h"
#include "base/phrases.h"
#include "engine/common/row_kinds.h"
#include "engine/compaction/node_check.h"
#include "engine/lists/side_list.h"
#include "types/past.h"
#include "types/restate.h"

namespace ptwop::engine {
namespace {

constexpr size_t kRecoveryRows = 2'000;  ///< In one turn.
constexpr size_t kRowHashBytes = 32;

}  // namespace

Result<void> Recovery::load() {
  PTWOP_TRY(const auto accepted, core_.load_row(Meta::loss_accepted));
  if (accepted && accepted->size() == sizeof accepted_ms_) accepted_ms_ = read_be64(*accepted);
  PTWOP_TRY(const auto lost_state, core_.load_row(Meta::lost_state));
  lost_state_ = lost_state.value_or(Bytes());
  PTWOP_TRY(const auto row, core_.load_row(Meta::loss));
  if (!row) return {};
  PTWOP_TRY(loss_, decode_loss(*row));
  has_detached_ = busy_ = true;
  return {};
}

void Recovery::advance() {
  if (!loss_ || applier_.behind() || turn_.broken) return;
  busy_ = false;
  core_.break_if_failed(step());
}

Result<void> Recovery::step() {
  if (has_detached_ && membership_) {
    PTWOP_TRY(busy_, adopt_detached());
  }
  if (!busy_ && loss_->accepted) {
    PTWOP_TRY(busy_, write_saved_values());
  }
  if (busy_) return {};
  // A member re-appends its detached nodes once it has the key.
  const bool awaits_key = has_detached_ && core_.is_member(world_.me.key());
  if (!loss_->accepted && (awaits_key || loss_->uncertain || missing_nodes() > 0)) return {};
  loss_.reset();
  turn_.txn.erase(Table::meta, meta_key(Meta::loss, core_.number));
  for (const Meta kind : {Meta::detached, Meta::salvage})
    turn_.txn.erase_prefix(Table::meta, meta_key(kind, core_.number));
  return {};
}

void Recovery::confirm() {
  if (!loss_ || !std::exchange(loss_->uncertain, false)) return;
  save();
  busy_ = true;
}

void Recovery::accept_loss() {
  if (!loss_) return;
  loss_->accepted = busy_ = true;
  save();
  turn_.sync_with_commit();
}

void Recovery::note_lost_state(Meta kind) {
  if (lost_state_.find(static_cast<char>(kind)) != Bytes::npos) return;
  lost_state_ += static_cast<char>(kind);
  turn_.txn.put(Table::meta, meta_key(Meta::lost_state, core_.number), lost_state_);
  turn_.sync_with_commit();
}

void Recovery::accept_lost_lists_and_state() {
  lost_state_.clear();
  turn_.txn.erase(Table::meta, meta_key(Meta::lost_state, core_.number));
  turn_.txn.put(Table::meta, meta_key(Meta::loss_accepted, core_.number),
                be64(accepted_ms_ = world_.wall_ms()));
  turn_.sync_with_commit();
}

Result<std::vector<std::pair<Bytes, Bytes>>> Recovery::first_rows(Meta kind) const {
  std::vector<std::pair<Bytes, Bytes>> rows;
  size_t bytes = 0;
  const Bytes prefix = meta_key(kind, core_.number);
  PTWOP_CHECK(scan_prefix(turn_.txn, Table::meta, prefix, [&](BytesView key, BytesView value) {
    rows.emplace_back(key, value);
    bytes += value.size();
    return bytes < kPieceBytes && rows.size() < kRecoveryRows;
  }));
  return rows;
}

// A copy applies only while its original does not, so it is harmless if a member fills the gap.
Result<bool> Recovery::adopt_detached() {
  const list::PublicKey& me = world_.me.key();
  PTWOP_TRY(auto rows, first_rows(Meta::detached));
  has_detached_ = !rows.empty();
  if (!membership_->has_key_to_write(me)) return false;
  std::vector<access::Repeated> own;
  for (auto& [key, block] : rows) {
    turn_.txn.erase(Table::meta, key);
    PTWOP_TRY(list::Node node, list::decode_copy(block));
    const bool is_orphan =
        key != meta_key(Meta::detached, node_key(core_.number, node.id, node.number));
    if (!is_orphan && (membership_->is_compacted(node.at()) || !membership_->may_write(me) ||
                       !core_.may_reappend(node) || node.list.control))
      continue;
    stamps_.note_time(node.time);
    const auto ops = applier_.open_ops(node);
    if (!is_orphan && !is_side_list(node.list, node.time) && !(ops && access::is_again(*ops))) {
      own.push_back({std::move(node), std::move(block)});
    } else if (ops) {  // Rescue re-appends these.
      if (const auto parts = applier_.parts_of(node, *ops))
        PTWOP_CHECK(NodeCheck(core_, applier_, 0, 0).add_unchecked(*parts));
    }
  }
  if (!own.empty()) writer_.write_again(own);
  return has_detached_;
}

Result<Bytes> Recovery::hash_of_row(BytesView row) const {
  PTWOP_TRY(const auto stored, applier_.state().get(types::Space::state, row));
  return Bytes(ipld::sha256(stored.value_or(Bytes())));
}

Result<bool> Recovery::save_lost_values(const types::StateReader& old, Bytes& from) {
  if (!loss_ || !core_.type()) return false;
  loss_->missing_when_saved = missing_nodes();
  size_t rows = 0, bytes = 0;
  bool more = false;
  const auto compare = [&](const Bytes& row) -> Result<bool> {
    PTWOP_TRY(const Bytes op,
              types::restate_row(*core_.type(), old, applier_.state(), row, world_.wall_ms()));
    if (!op.empty()) {
      PTWOP_TRY(const Bytes hash, hash_of_row(row));
      turn_.txn.put(Table::meta, meta_key(Meta::salvage, core_.number, row), hash + op);
      ++loss_->saved_values;
    }
    from = row + '\0';
    bytes += op.size();
    more = ++rows == kRecoveryRows || bytes >= kPieceBytes;
    return !more;
  };
  PTWOP_CHECK(types::each_row(old, Bytes(from), {}, false, compare));
  save();
  return more;
}

bool Recovery::can_write() const { return core_.type() && membership_->can_write(world_.me.key()); }

// A row that has changed since has its node back, or a later write. A later addition does not
// replace a sum, so a sum is corrected anyway unless nodes have come back.
Result<bool> Recovery::write_saved_values() {
  assert(loss_ && loss_->accepted);  // These writes could hide later ones, so the operator decides.
  if (!can_write()) return false;
  const bool always = core_.type()->is_sum() && missing_nodes() == loss_->missing_when_saved;
  const auto on_written = [name = record_.name](const Result<Written>& written) {
    if (!written)
      log::warn("engine", "cannot write a salvaged value again",
                {{"channel", name}, {"why", written.error().message}});
  };
  PTWOP_TRY(const auto rows, first_rows(Meta::salvage));
  for (const auto& [key, value] : rows) {
    turn_.txn.erase(Table::meta, key);
    PTWOP_TRY(const Bytes hash, hash_of_row(key.substr(1 + kNumberBytes)));
    if (always || value.starts_with(hash))
      writer_.write({*core_.type(), {value.substr(kRowHashBytes)}, {}, on_written});
  }
  writer_.close_node();
  return !rows.empty();
}

uint64_t Recovery::missing_nodes() const {
  uint64_t sum = 0;
  for (const list::At& at : loss_->missing)
    if (const uint64_t held = lists_.record_or_empty(at.list).held.number; !lists_.met(at))
      sum += at.position.number - std::min(at.position.number, held);
  return sum;
}

// A version vector with a digest may name no list. The next one names those that differ.
bool Recovery::may_have_missing_nodes(const sync::Peer& peer) const {
  return peer.clock.empty() || std::ranges::any_of(loss_->missing, [&](const list::At& at) {
           const auto theirs = peer.clock.find(at.list);
           return theirs != peer.clock.end() && !lists_.met(at) && !lists_.met(theirs->second.at);
         });
}

bool Recovery::awaits_members() const {
  if (saved_values() == 0) return false;
  const sync::Replicator& replicator = talk_.replicator();
  return std::ranges::any_of(membership_->members(), [&](const access::Member& member) {
    const auto peer = replicator.peers().find(member.id);
    return member.id != world_.me.key() &&
           (peer == replicator.peers().end() || may_have_missing_nodes(peer->second));
  });
}

bool Recovery::is_only_replica() const {
  return membership_ && !membership_->manifest().is_public &&
         std::ranges::all_of(membership_->members(), [this](const access::Member& member) {
           return member.id == world_.me.key();
         });
}

std::optional<HealthProblem> Recovery::problem() const {
  std::optional<HealthProblem> out = missing_writes();
  if (lost_state_.empty()) return out;
  std::vector<std::string_view> names;
  for (const char byte : lost_state_)
    if (const auto kind = row_kind(Meta{byte})) names.push_back(kind->name);
  const std::string cause =
      fmt::format("disk damage may have destroyed state that only this daemon held: {}",
                  fmt::join(names, ", "));
  if (out)
    out->cause += "; " + cause;
  else
    out = {.kind = HealthProblem::Kind::data_missing,
           .channel = record_.name,
           .cause = cause,
           .advice =
               "Restore a backup if you need that state. Otherwise run: ptwopctl system "
               "repair accept_loss=true."};
  if (lost_state_.find(static_cast<char>(Meta::own_schema)) != Bytes::npos)
    out->advice +=
        " The app's migrations create the schema again. Then check this device's "
        "latest writes.";
  return out;
}

std::optional<HealthProblem> Recovery::missing_writes() const {
  if (!loss_ || loss_->accepted) return std::nullopt;
  const uint64_t missing = missing_nodes();
  HealthProblem out{.kind = HealthProblem::Kind::data_missing, .channel = record_.name};
  out.cause = missing > 0 ? fmt::format(
                                "disk damage has destroyed writes: {} of the channel's "
                                "batches of writes are missing or follow a gap",
                                missing)
                          : "disk damage may have destroyed writes that only this daemon held";
  out.advice = is_only_replica()
                   ? "No other member has this channel. Restore a backup, or check the data and"
                   : "Connect the other members, which send what they have. If this problem stays,";
  out.advice += " run: ptwopctl system repair accept_loss=true.";
  if (loss_->saved_values > 0 && can_write())
    out.advice +=
        fmt::format(" That also writes {} again.", counted(loss_->saved_values, "salvaged value"));
  if (awaits_members())
    out.advice +=
        " Until each member has been online at the same time as this daemon, it needs force=true: "
        "if an absent member returns, counts and log entries are doubled, and salvaged values "
        "replace its newer writes.";
  return out;
}

}  // namespace ptwop::engine
