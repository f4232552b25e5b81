#include "engine/rescue/rescue.h"

#include <algorithm>
#include <cassert>

#include "access/admin_list.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/channel/summed_range.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

/// An offer holds one piece of nodes, or a single node of up to 1 MiB with its claims.
constexpr size_t kPieceSize = 256 << 10, kPiecesMax = 40, kStrangersPiecesMax = 5;
constexpr size_t kOffersMax = 4;  ///< Being received at once.
constexpr uint64_t kRescuedKeptMs = 3'600'000;
constexpr uint64_t kRoundMsMin = 2'000, kRoundMsMax = 60'000;
/// An admin waits this long per senior admin, up to two.
constexpr uint64_t kSeniorAdminMs = 30'000;
constexpr uint64_t kSilentMsMax = 600'000;  ///< A member that is silent for longer gets no offers.
/// How long an orphan applies after an admin's receipt. An admin that goes offline meanwhile stops
/// being a receiver before that, which extends the wait.
constexpr uint64_t kCopyWaitMs = 2 * kSilentMsMax;

/// The writer of all these nodes, or null if they have several.
const list::PublicKey* only_writer(const std::vector<access::Repeated>& nodes) {
  const list::PublicKey& first = nodes.front().node.list.writer;
  const auto is_same = [&](const access::Repeated& one) { return one.node.list.writer == first; };
  return std::ranges::all_of(nodes, is_same) ? &first : nullptr;
}

}  // namespace

bool Rescue::has_work() const {
  return (again_.orphan_count() > 0 && membership_->readable()) ||
         !eraser_.unconfirmed_lists().empty();
}

uint64_t Rescue::due_ms() const {
  if (!membership_ || eraser_.is_busy()) return UINT64_MAX;
  const auto complete = [](const auto& offer) { return offer.second.is_complete(); };
  if (std::ranges::any_of(received_, complete)) return 0;
  return std::min(delivery_.due_ms(), has_work() ? next_round_ms_ : UINT64_MAX);
}

// It waits for the eraser, because the order of erasure can make a node look needed for a moment.
void Rescue::advance() {
  if (!imported_.empty()) core_.ok_or_break(keep_needed(std::exchange(imported_, {})));
  core_.break_if_failed(take_receipt());
  if (eraser_.is_busy() || turn_.broken) return;
  std::erase_if(received_, [this](const auto& offer) {
    if (!offer.second.is_complete()) return false;
    core_.break_if_failed(take_offer(offer.first, offer.second));
    return true;
  });
  core_.break_if_failed(delivery_.advance(std::bind_front(&Rescue::send_offer, this)));
  // Other members relay nodes, but not offers.
  const bool delivers = delivery_.is_due() && !delivery_.is_complete();
  core_.reach.lane.seek(record_.cid, (has_work() || delivers) &&
                                         !membership_->is_admin(world_.me.key()) &&
                                         receivers(nullptr).empty());
  const uint64_t now = world_.now_ms();
  if (now >= prune_at_ms_) {
    prune_at_ms_ = now + kRescuedKeptMs;
    applier_.rescue_guard().forget_until(eraser_.since_ms());
  }
  if (known_orphans_ == 0) waiting_since_ms_ = now;
  if (again_.orphan_count() > known_orphans_) copy_due_ms_ = UINT64_MAX;
  if (!has_work() || again_.orphan_count() != known_orphans_) next_round_ms_ = interval_ms_ = 0;
  known_orphans_ = again_.orphan_count();
  if (!has_work() || now < next_round_ms_ || turn_.broken) return;
  core_.break_if_failed(run_round());
  interval_ms_ = std::clamp(2 * interval_ms_, kRoundMsMin, kRoundMsMax);
  next_round_ms_ = again_.orphan_count() == known_orphans_ ? now + interval_ms_ : now;
}

Result<void> Rescue::run_round() {
  ++rounds_;
  const auto lists = eraser_.unconfirmed_lists();
  const bool has_orphans = again_.orphan_count() > 0 && membership_->readable();
  if (!lists.empty() && (!has_orphans || rounds_ % 2)) {
    PTWOP_TRY(Nodes nodes,
              eraser_.unconfirmed_nodes(lists[rounds_ / 2 % lists.size()], kPieceSize));
    offer(std::move(nodes));
    return {};
  }
  Nodes batch, needed;
  while (batch.empty()) {
    PTWOP_TRY(batch, again_.orphans(cursor_, kPieceSize));
  }
  NodeCheck check = make_check();
  for (access::Repeated& orphan : batch) {
    const bool valid = !cut_off_.is_beyond_revocation(orphan.node);
    if (!valid) PTWOP_CHECK(cut_off_.put(orphan.node));
    PTWOP_TRY(const bool waits, waits_in_list(orphan.node));
    // A node without a valid signature of its own cannot be re-appended for the other replicas.
    PTWOP_TRY(const bool stays,
              check.remove_orphan(orphan, valid && !waits && signature_ok(orphan.node)));
    if (stays) needed.push_back(std::move(orphan));
  }
  const size_t rank = membership_->rank(world_.me.key());
  reappend(needed,
           rank != SIZE_MAX &&
               world_.now_ms() >= waiting_since_ms_ + std::min<size_t>(rank, 2) * kSeniorAdminMs);
  if (needed.empty() || rank != SIZE_MAX) return {};
  if (!membership_->compactions().contains(needed.front().node.id)) return offer_as_cut_off(needed);
  if (!receivers(nullptr).empty()) PTWOP_CHECK(add_other_orphans(needed));
  offer(std::move(needed));
  return {};
}

Result<bool> Rescue::waits_in_list(const list::Node& orphan) const {
  if (membership_->is_compacted(orphan.at())) return false;
  const ListRecord& list = lists_.record_or_empty(orphan.id);
  const uint64_t next = std::max(list.applied.number, list.compacted.number) + 1;
  if (orphan.number <= next || orphan.number > list.countable()) return false;
  PTWOP_TRY(const list::Node held, lists_.node(orphan.id, orphan.number));
  PTWOP_TRY(const list::Node blocking, lists_.node(orphan.id, next));
  return held.cid == orphan.cid && !applier_.open_ops(blocking);
}

// An orphan may matter only together with another one. It is all or none, because an unchecked
// orphan may be a value that only another one deletes.
Result<void> Rescue::add_other_orphans(Nodes& nodes) const {
  Nodes others;
  size_t bytes = 0;
  Bytes cursor;
  do {
    PTWOP_TRY(Nodes batch, again_.orphans(cursor, kPieceSize));
    for (access::Repeated& one : batch) {
      bytes += one.block.size();
      if (bytes > kPieceSize || !membership_->compactions().contains(one.node.id) ||
          cut_off_.is_beyond_revocation(one.node))
        return {};
      if (one.node.id != nodes.front().node.id) others.push_back(std::move(one));
    }
  } while (!cursor.empty());
  std::ranges::move(others, std::back_inserter(nodes));
  return {};
}

// An orphan that waits for `channel.adopt` on an admin must not apply here either. Admins re-append
// the others themselves, once their time has come. If no copy follows, it was refused or discarded.
Result<void> Rescue::offer_as_cut_off(const Nodes& orphans) {
  // An orphan of a validly compacted list applies until it is re-appended or dead.
  assert(!orphans.empty() && !membership_->compactions().contains(orphans.front().node.id));
  for (const access::Repeated& orphan : orphans) PTWOP_CHECK(cut_off_.add_orphan(orphan.node));
  const list::Node& first = orphans.front().node;
  const bool vouches =
      membership_->may_write(world_.me.key()) && !access::is_admin_list(first.list);
  const uint64_t now = world_.now_ms();
  const ListRecord& list = lists_.record_or_empty(first.id);
  if (list.compacted.number || now < waiting_since_ms_ + kRoundMsMax) return {};
  // An admin that returns gets time to act, but less than it stays a receiver after one message.
  if (receivers(nullptr).empty()) copy_due_ms_ = std::max(copy_due_ms_, now + kSilentMsMax / 2);
  NodeCheck check = make_check();
  for (const access::Repeated& orphan : orphans) {
    const bool awaits_adoption = !vouches && delivery_.is_complete() &&
                                 !cut_off_.is_beyond_doubt(orphan.node, check.horizon_ms());
    if ((awaits_adoption || now >= copy_due_ms_) &&
        orphan.node.time_ms() + kRoundMsMax <= world_.wall_ms())
      PTWOP_CHECK(check.remove_orphan(orphan, false));
  }
  return {};
}

void Rescue::reappend(Nodes& orphans, bool as_admin) {
  if (!membership_->may_write(world_.me.key()) || PTWOP_MUTANT(orphans_not_adopted)) return;
  const uint64_t time = stamps_.next_time(0);
  const auto rest = std::ranges::stable_partition(orphans, [&](const access::Repeated& orphan) {
    const list::Node& node = orphan.node;
    return node.time >= time || !core_.may_reappend(node) ||
           !(as_admin || node.list.writer == world_.me.key());
  });
  const Nodes ours(std::make_move_iterator(rest.begin()), std::make_move_iterator(rest.end()));
  orphans.erase(rest.begin(), rest.end());
  if (ours.empty()) return;
  log::warn("engine", "re-appending writes that a compaction did not cover",
            {{"channel", core_.view->address},
             {"list", hex(ours.front().node.id.view())},
             {"nodes", ours.size()}});
  for (const access::Repeated& orphan : ours)
    if (orphan.node.time < core_.marks.dropped_stamp) applier_.note_late(orphan.node);
  writer_.write_copies(ours);
}

std::vector<list::PublicKey> Rescue::receivers(const list::PublicKey* writer) const {
  std::vector<list::PublicKey> members;
  for (const auto& [key, peer] : talk_.replicator().peers())
    if (key != world_.me.key() &&
        (membership_->is_admin(key) || (writer && key == *writer && membership_->may_write(key))) &&
        (core_.reaches(key) || world_.now_ms() < peer.last_seen_ms + kSilentMsMax))
      members.push_back(key);
  return members;
}

// The choice is random, because rounds alternate between lists and orphans.
void Rescue::offer(Nodes nodes) {
  std::vector<list::PublicKey> members = receivers(only_writer(nodes));
  if (PTWOP_MUTANT(kept_not_offered)) return;
  // An admin is silent while others send the same version vector, but responds to an empty offer.
  if (members.empty()) {
    nodes.clear();
    for (const access::Member& member : membership_->members())
      if (member.role == access::Role::admin && member.id != world_.me.key())
        members.push_back(member.id);
  }
  if (members.empty()) return;
  const bool is_retry =
      !nodes.empty() && !offered_.empty() && nodes.front().node.cid == offered_.front().node.cid;
  if (is_retry && members.size() > 1) std::erase(members, offered_to_);
  offered_to_ = members[read_be64(world_.ports.entropy.bytes(8)) % members.size()];
  std::vector<Bytes> blocks;
  blocks.reserve(nodes.size());
  for (const access::Repeated& one : nodes) blocks.push_back(one.block);
  offer_id_ = send_offer(offered_to_, blocks);
  offered_ = std::move(nodes);
  receipt_.reset();
}

uint64_t Rescue::send_offer(const list::PublicKey& to, const std::vector<Bytes>& blocks) {
  ipld::CborWriter joined;
  joined.array(blocks.size());
  for (const Bytes& block : blocks) joined.bytes(block);
  const BytesView all = joined.out();
  const uint64_t id = read_be64(ipld::sha256(all));
  const size_t count = (all.size() + kPieceSize - 1) / kPieceSize;
  for (size_t index = 0; index < count; ++index) {
    ipld::CborWriter message;
    message.array(5).text("offer").unsigned_integer(id);
    message.unsigned_integer(index).unsigned_integer(count);
    outgoing_.emplace_back(to, message.bytes(all.substr(index * kPieceSize, kPieceSize)).take());
  }
  return id;
}

void Rescue::on_message(const list::PublicKey& from, BytesView bytes) {
  if (!membership_ || !core_.type()) return;
  ipld::CborReader in(bytes);
  in.array();
  const std::string_view kind = in.text();
  const uint64_t id = in.unsigned_integer();
  if (kind == "receipt") {
    auto copies = in.array_of(SIZE_MAX, list::read_at);
    auto discarded = in.array_of(SIZE_MAX, [](auto& r) { return r.unsigned_integer(); });
    if (!in.finish("receipt")) return world_.refuse("malformed_message");
    core_.break_if_failed(delivery_.on_receipt(from, id, discarded));
    if (membership_->is_admin(from))
      copy_due_ms_ = std::min(copy_due_ms_, world_.now_ms() + kCopyWaitMs);
    if (offered_.empty() || id != offer_id_) return;
    const list::PublicKey* writer = only_writer(offered_);
    if (!membership_->is_admin(from) &&
        !(writer && from == *writer && membership_->may_write(from)))
      return;
    receipt_ = {std::move(copies), std::move(discarded)};
    core_.break_if_failed(take_receipt());
    return;
  }
  const uint64_t index = in.unsigned_integer(), count = in.unsigned_integer();
  const BytesView piece = in.bytes();
  if (kind != "offer" || !in.finish("offer") || index >= count ||
      count > (core_.is_member(from) ? kPiecesMax : kStrangersPiecesMax) ||
      piece.size() > kPieceSize)
    return world_.refuse("malformed_message");
  if (!membership_->readable() || !membership_->may_write(world_.me.key())) return;
  // Only a member may displace an offer that is still incomplete.
  if (received_.size() >= kOffersMax && !received_.contains(from)) {
    if (!core_.is_member(from)) return;
    received_.erase(received_.begin());
  }
  Offer& offer = received_[from];
  if (offer.id != id || offer.pieces.size() != count) offer = {id, std::vector<Bytes>(count)};
  offer.pieces[index] = piece;
}

bool Rescue::is_suspect(const list::Node& node) const {
  const auto compacted = membership_->compactions().find(node.id);
  return compacted == membership_->compactions().end() ||
         node.time_ms() < eraser_.pending().horizon_ms() ||
         lists_.limit(node.id, node.list, compacted->second.op.grant, *membership_).number !=
             UINT64_MAX;
}

bool Rescue::has_admin_rights(const list::Node& node) const {
  const auto compacted = membership_->compactions().find(node.id);
  return core_.is_signed() && compacted != membership_->compactions().end() &&
         membership_->settles(node.list.writer, compacted->second.op.grant);
}

Result<Rescue::Taken> Rescue::take_cut_off(BytesView bytes, const list::PublicKey* from) {
  const auto item = decode_item(bytes);
  if (!item) world_.refuse("forged");
  // The sender tries again, so a role that has not arrived yet loses nothing.
  if (!item ||
      (from && !(item->claims.empty() ? core_.is_member(*from) : membership_->may_write(*from))))
    return Taken::refused;
  PTWOP_TRY(const bool wanted, cut_off_.take(*item, from, eraser_.pending().horizon_ms()));
  return wanted ? Taken::accepted : Taken::discarded;
}

Result<Rescue::Taken> Rescue::take_node(BytesView block, const list::PublicKey* from,
                                        Nodes& parts) {
  if (is_cut_off_item(block)) return take_cut_off(block, from);
  const auto node = list::decode_copy(block);
  if (!node || node->channel != record_.cid || node->list.control || !signature_ok(*node) ||
      node->time_ms() > world_.wall_ms() + limits::kFutureMs) {
    world_.refuse("forged");
    return Taken::refused;
  }
  if (!membership_->compactions().contains(node->id)) return Taken::refused;
  const auto ops = applier_.open_ops(*node);
  auto opened = applier_.parts_of(*node, ops.value_or(std::vector<Bytes>()));
  // A key that an admin lacks may be lost everywhere, so both sides set the node aside.
  if (!ops || !opened) {
    if (!from || !membership_->may_write(*from) || !membership_->is_admin(world_.me.key()))
      return Taken::refused;
    PTWOP_CHECK(cut_off_.take({*node}, from, 0));
    return Taken::discarded;
  }
  if (will_be_summed(core_, *node)) {
    if (!from || core_.is_member(*from)) PTWOP_CHECK(cut_off_.take({*node}, from, 0));
    return Taken::accepted;
  }
  // A member that may write gains nothing from a replay: it could write the value anyway. That
  // does not hold for a former admin's list.
  const bool from_writer = from && membership_->may_write(*from) && !has_admin_rights(*node);
  NodeCheck check = make_check();
  const uint64_t keep_from_ms = from_writer || PTWOP_MUTANT(old_offer_accepted) ? 0
                                : is_suspect(*node)                             ? UINT64_MAX
                                                    : check.horizon_ms();
  // `keep_needed` checks plain nodes once all of them apply.
  if (!access::is_again(*ops) && node->time_ms() >= keep_from_ms && !again_.is_orphan(*node))
    PTWOP_CHECK(check.add_unchecked(*opened));
  PTWOP_TRY(const bool all, check.add(*node, *opened, keep_from_ms));
  const bool is_kept =
      !all && node->time_ms() >= check.horizon_ms() && (!from || core_.is_member(*from));
  const uint64_t version = cut_off_.version();
  if (is_kept) PTWOP_CHECK(cut_off_.take({*node}, from, 0));
  if (!all && (!is_kept || cut_off_.version() != version)) applier_.note_late(*node);
  for (Applier::Part& part : *opened) parts.push_back(access::with_block(std::move(part.node)));
  return all ? Taken::accepted : Taken::discarded;
}

Result<Rescue::Nodes> Rescue::keep_needed(const Nodes& parts) {
  Nodes needed;
  NodeCheck check = make_check();
  for (const access::Repeated& part : parts) {
    if (!again_.is_orphan(part.node)) continue;
    PTWOP_TRY(const bool stays, check.remove_orphan(part, true));
    if (stays) needed.push_back(part);
  }
  return needed;
}

bool Rescue::on_imported(BytesView block) {
  if (!membership_->readable() || !core_.type()) return true;
  const auto taken = take_node(block, nullptr, imported_);
  return core_.ok_or_break(taken) && *taken != Taken::refused;
}

Result<void> Rescue::take_offer(const list::PublicKey& from, const Offer& offer) {
  assert(offer.is_complete());  // The receipt lets the sender erase its nodes.
  if (!membership_->readable()) return {};
  Bytes all;
  for (const Bytes& piece : offer.pieces) all += piece;
  ipld::CborReader in(all);
  Nodes parts;
  bool settled = true;
  std::vector<uint64_t> discarded;
  for (size_t index = 0, count = in.array(); index < count && settled; ++index) {
    PTWOP_TRY(const Taken taken, take_node(in.bytes(), &from, parts));
    settled = taken != Taken::refused;
    if (taken == Taken::discarded) discarded.push_back(index);
  }
  PTWOP_TRY(Nodes needed, keep_needed(parts));
  if (!PTWOP_MUTANT(receipt_without_copy)) reappend(needed, membership_->is_admin(world_.me.key()));
  if (!settled || !in.finish("offer") || (!needed.empty() && !PTWOP_MUTANT(receipt_without_copy)))
    return {};
  std::map<list::ListId, uint64_t> copies;
  for (const access::Repeated& part : parts) {
    PTWOP_TRY(const auto carriers, again_.writers(part.node));
    if (carriers.empty()) continue;
    uint64_t& number = copies[carriers.back().list];
    number = std::max(number, carriers.back().position.number);
  }
  ipld::CborWriter receipt;
  receipt.array(4).text("receipt").unsigned_integer(offer.id).array(copies.size());
  for (const auto& [list, number] : copies) list::write_at(receipt, {list, {number, 0}});
  receipt.array(discarded.size());
  for (const uint64_t index : discarded) receipt.unsigned_integer(index);
  outgoing_.emplace_back(from, receipt.take());
  return {};
}

// The receiver's disk may be rolled back too, so this replica first waits for the copies.
Result<void> Rescue::take_receipt() {
  if (!receipt_) return {};
  for (const list::At& at : receipt_->copies)
    if (const ListState* list = lists_.find(at.list);
        !list || list->record.countable() < at.position.number)
      return {};
  assert(!offered_.empty());  // A receipt is kept only for the last offer.
  const Nodes nodes = std::exchange(offered_, {});
  const std::vector<uint64_t> discarded = std::move(receipt_->discarded);
  receipt_.reset();
  if (std::ranges::count(eraser_.unconfirmed_lists(), nodes.front().node.id)) {
    for (const uint64_t index : discarded)
      if (index < nodes.size() && membership_->may_write(world_.me.key()))
        PTWOP_CHECK(cut_off_.add(nodes[index].node));
    eraser_.confirm(nodes);
    next_round_ms_ = interval_ms_ = 0;
  }
  // An orphan normally ends when its copy or a superseding write arrives. Neither will if the
  // receiver has discarded it.
  const bool may_write = membership_->may_write(world_.me.key());
  if (may_write && !core_.is_signed()) return {};
  writer_.close_node();
  NodeCheck check = make_check();
  for (const uint64_t index : discarded) {
    if (index >= nodes.size()) continue;
    const access::Repeated& one = nodes[index];
    if (!again_.is_orphan(one.node) || !is_suspect(one.node) ||
        (may_write && !has_admin_rights(one.node)))
      continue;
    PTWOP_CHECK(check.remove_orphan(one, false));
    applier_.note_late(one.node);
  }
  return {};
}

void Rescue::publish() {
  for (auto& [to, message] : std::exchange(outgoing_, {}))
    talk_.send_signed(to, std::move(message));
}

}  // namespace ptwop::engine
