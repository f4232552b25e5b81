#include "engine/consensus/forwarder.h"

#include <algorithm>

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kCallMsMax = 600'000;
/// The remote timeout is shortened, and the local wait extended, by up to this much, so that the
/// remote daemon's more specific error arrives before the local timeout.
constexpr uint64_t kErrorMarginMs = 500;
constexpr size_t kRequestBytesMax = 768 << 10;
/// How long to wait for a stream to one of the partition's voters, and how often to check.
constexpr uint64_t kConnectMs = 1'000, kConnectPollMs = 20;
constexpr uint64_t kAbandonedPollMs = 100, kCancelNumber = 0;
constexpr uint64_t kUnresponsiveMs = 60'000;
/// Limits on concurrent incoming requests: in total, and per member.
constexpr size_t kIncomingMax = 256, kIncomingPerMemberMax = 64;
constexpr size_t kPartBytes = 256 << 10;
/// Size limits for one response, and for all responses queued for one member.
constexpr size_t kResponseBytesMax = 8 << 20, kPartsBytesMax = 16 << 20;

}  // namespace

Forwarder::~Forwarder() {
  for (Pending& pending : pending_) give_up(pending);
  for (auto& [whose, left] : incoming_) *left = true;
}

// --- outgoing requests ---------------------------------------------------------------------------

void Forwarder::ask(ForwardRequest question, const std::vector<list::PublicKey>& voters,
                    Done<Response> done) {
  if (question.bytes.size() > kRequestBytesMax) return turn_.reply(std::move(done), Response());
  const uint64_t now = world_.now_ms();
  const uint64_t until_ms = now + std::min(question.timeout_ms, kCallMsMax);
  Pending pending{.number = ++last_number_, .question = std::move(question), .until_ms = until_ms};
  if (!core_.reach.lane.own_id().empty()) pending.connect_until_ms = now + kConnectMs;
  if (pending.question.only)
    pending.candidates.insert(*pending.question.only);
  else
    pending.candidates.insert(voters.begin(), voters.end());
  for (const list::PublicKey& id : pending.candidates) core_.reach.lane.require(id);
  pending.done = std::move(done);
  if (try_next(pending)) pending_.push_back(std::move(pending));
}

std::optional<list::PublicKey> Forwarder::nearest(const Pending& pending) const {
  std::optional<std::tuple<bool, uint64_t, list::PublicKey>> best;
  for (const list::PublicKey& id : pending.candidates) {
    const auto ms = core_.reach.lane.round_trip_ms(id, record_.cid);
    if (!ms || pending.tried.contains(id) || !access::reads(membership_->role(id))) continue;
    const std::tuple one(unresponsive_.contains(id), *ms, id);
    if (!best || one < *best) best = one;
  }
  return best ? std::optional(std::get<2>(*best)) : std::nullopt;
}

/// Sends the request to the nearest untried candidate, or keeps waiting for a stream. Returns false
/// if no candidate is left, in which case the request has been completed.
bool Forwarder::try_next(Pending& pending) {
  const uint64_t now = world_.now_ms();
  pending.to = nearest(pending);
  pending.answer.clear();
  if (!pending.to) {
    pending.check_at_ms = now + kConnectPollMs;
    if (now < pending.connect_until_ms && pending.tried.size() < pending.candidates.size())
      return true;
    turn_.reply(std::move(pending.done),
                pending.busy ? Result<Response>(fail(Code::overloaded,
                                                     "The daemons that hold this partition "
                                                     "are overloaded. Retry later."))
                             : Response());
    return false;
  }
  pending.tried.insert(*pending.to);
  pending.check_at_ms = pending.question.abandoned ? now + kAbandonedPollMs : UINT64_MAX;
  const uint64_t left_ms = pending.until_ms - std::min(now, pending.until_ms);
  ipld::CborWriter out;
  out.array(4).unsigned_integer(pending.number).text(pending.question.partition);
  out.unsigned_integer(left_ms - std::min(left_ms / 4, kErrorMarginMs))
      .bytes(pending.question.bytes);
  core_.reach.lane.send(*pending.to, record_.cid, 'q' + out.take(), true);
  return true;
}

void Forwarder::give_up(Pending& pending) {
  turn_.reply(
      std::move(pending.done),
      pending.question.writes && pending.to
          ? fail(Code::outcome_unknown,
                 "The daemon that holds this partition did not respond. "
                 "The write may have been committed.")
          : fail(Code::timed_out, "No daemon that holds this partition responded in time. Retry."));
}

/// Returns true if the request was cancelled, and thereby completed. It must have been sent.
bool Forwarder::cancel_if_abandoned(Pending& pending) {
  pending.check_at_ms = world_.now_ms() + kAbandonedPollMs;
  if (!pending.question.abandoned()) return false;
  queue(*pending.to, kCancelNumber, Kind::last, be64(pending.number));
  give_up(pending);
  return true;
}

void Forwarder::on_response(const list::PublicKey& from, BytesView message) {
  ipld::CborReader in(message);
  in.array(3);
  const uint64_t number = in.unsigned_integer(), kind = in.unsigned_integer();
  const BytesView bytes = in.bytes();
  if (!in.finish("response") || kind > static_cast<uint64_t>(Kind::busy))
    return world_.refuse("malformed_message");
  unresponsive_.erase(from);
  if (number == kCancelNumber && bytes.size() == sizeof number) {
    if (const auto call = incoming_.find({from, read_be64(bytes)}); call != incoming_.end())
      *call->second = true;
    return;
  }
  const auto found = std::ranges::find(pending_, number, &Pending::number);
  if (found == pending_.end() || found->to != from) return;  // late response
  Pending& pending = *found;
  if (kind >= static_cast<uint64_t>(Kind::elsewhere)) {
    pending.busy |= kind == static_cast<uint64_t>(Kind::busy);
    for (size_t at = 0; at + list::PublicKey::kSize <= bytes.size(); at += list::PublicKey::kSize)
      if (const auto id = list::PublicKey::from(bytes.substr(at, list::PublicKey::kSize));
          core_.is_member(id) && !pending.question.only)
        pending.candidates.insert(id);
    if (!try_next(pending)) pending_.erase(found);
    return;
  }
  pending.answer += bytes;
  if (pending.answer.size() > kResponseBytesMax) {
    world_.refuse("oversized");
    give_up(pending);
  } else if (kind == static_cast<uint64_t>(Kind::last)) {
    turn_.reply(std::move(pending.done), Response({from, std::move(pending.answer)}));
  } else {
    return;
  }
  pending_.erase(found);
}

void Forwarder::on_disconnected(const list::PublicKey& peer) {
  std::erase_if(pending_, [&](Pending& pending) {
    if (pending.to != peer) return false;
    if (pending.question.again) return !try_next(pending);
    give_up(pending);
    return true;
  });
  std::erase_if(incoming_, [&](const auto& item) {
    if (item.first.first == peer) *item.second = true;
    return item.first.first == peer;
  });
  std::erase_if(parts_, [&](const Part& part) { return part.to == peer; });
  parts_bytes_.erase(peer);
}

void Forwarder::tick() {
  const uint64_t now = world_.now_ms();
  std::erase_if(unresponsive_, [now](const auto& item) { return now >= item.second; });
  std::erase_if(pending_, [&](Pending& pending) {
    if (now < pending.until_ms + (pending.to ? kErrorMarginMs : 0))
      return now >= pending.check_at_ms &&
             (pending.to ? cancel_if_abandoned(pending) : !try_next(pending));
    if (pending.to) unresponsive_[*pending.to] = now + kUnresponsiveMs;
    give_up(pending);
    return true;
  });
}

uint64_t Forwarder::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Pending& pending : pending_)
    due =
        std::min({due, pending.until_ms + (pending.to ? kErrorMarginMs : 0), pending.check_at_ms});
  return due;
}

// --- incoming requests ---------------------------------------------------------------------------

void Forwarder::on_message(const list::PublicKey& from, BytesView message) {
  if (!membership_) return;
  if (!access::reads(membership_->role(from))) return world_.refuse("no_role");
  message[0] == 'q' ? on_request(from, message.substr(1)) : on_response(from, message.substr(1));
}

void Forwarder::on_request(const list::PublicKey& from, BytesView message) {
  ipld::CborReader in(message);
  in.array(4);
  const uint64_t number = in.unsigned_integer();
  const std::string partition(in.text());
  const uint64_t timeout_ms = std::min(in.unsigned_integer(), kCallMsMax);
  const BytesView question = in.bytes();
  if (!in.finish("request") || incoming_.contains({from, number}))
    return world_.refuse("malformed_message");
  if (parts_bytes_[from] > kPartsBytesMax) return;  // the sender is not reading responses
  const auto theirs =
      std::ranges::count_if(incoming_, [&](const auto& item) { return item.first.first == from; });
  const bool is_here = partitions_.holds(partition) ||
                       (partition == "main" && core_.view->has(types::Feature::tables));
  if (!world_.ports.called || !membership_->readable() || !is_here)
    return redirect(from, number, partition);
  if (incoming_.size() >= kIncomingMax || static_cast<size_t>(theirs) >= kIncomingPerMemberMax)
    return queue(from, number, Kind::busy, {});
  const auto left = std::make_shared<std::atomic<bool>>(false);
  incoming_.emplace(std::pair(from, number), left);
  world_.ports.called({.channel = core_.view,
                       .from = from,
                       .number = number,
                       .partition = partition,
                       .question = Bytes(question),
                       .timeout_ms = timeout_ms,
                       .may_write = membership_->may_write(from),
                       .left = left});
}

void Forwarder::answer(const IncomingRequest& call, const std::optional<Bytes>& answer) {
  if (incoming_.erase({call.from, call.number}) == 0) return;
  if (!answer) {
    redirect(call.from, call.number, call.partition);
  } else if (parts_bytes_[call.from] + answer->size() > kPartsBytesMax) {
    queue(call.from, call.number, Kind::busy, {});
  } else {
    BytesView left = *answer;
    for (; left.size() > kPartBytes; left.remove_prefix(kPartBytes))
      queue(call.from, call.number, Kind::part, left.substr(0, kPartBytes));
    queue(call.from, call.number, Kind::last, left);
  }
}

/// Responds with the partition's known voters, so that the requester can try those instead.
void Forwarder::redirect(const list::PublicKey& to, uint64_t number, const std::string& partition) {
  Bytes keys;
  const auto known = partitions_.voters_of(partition);
  if (!known) return core_.break_turn(known.error());
  for (const list::PublicKey& voter : *known) keys += voter.view();
  queue(to, number, Kind::elsewhere, keys);
}

void Forwarder::queue(const list::PublicKey& to, uint64_t number, Kind kind, BytesView bytes) {
  ipld::CborWriter out;
  out.array(3).unsigned_integer(number).unsigned_integer(static_cast<uint64_t>(kind)).bytes(bytes);
  parts_.push_back({to, 'a' + out.take()});
  parts_bytes_[to] += parts_.back().message.size();
}

void Forwarder::publish() {
  std::erase_if(parts_, [this](const Part& part) {
    if (!core_.reach.lane.room(part.to, record_.cid)) return false;
    core_.reach.lane.send(part.to, record_.cid, part.message, false);
    parts_bytes_[part.to] -= part.message.size();
    return true;
  });
}

}  // namespace ptwop::engine
