#include "engine/consensus/forwarder.h"

#include <algorithm>

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kCallMsMax = 600'000;
/// Who cannot answer in time is to say why: so much earlier, and so much later it may come.
constexpr uint64_t kWhyMs = 500;
constexpr size_t kQuestionBytesMax = 768 << 10;
/// So long a stream to one who votes there is awaited, and how often that is looked for.
constexpr uint64_t kMeetMs = 1'000, kMeetLookMs = 20;
constexpr uint64_t kSilentMs = 60'000;
/// Of questions that are being answered here: all together, and of one member.
constexpr size_t kTakenMax = 256, kTakenOfOneMax = 64;
constexpr size_t kPartBytes = 256 << 10;
/// Of one answer; and of all that wait here for one member's stream.
constexpr size_t kCallAnswerMax = 8 << 20, kPartsBytesMax = 16 << 20;

}  // namespace

Forwarder::~Forwarder() {
  for (Asking& its : asking_) give_up(its);
  for (auto& [whose, left] : taken_) *left = true;
}

// --- what we ask ---------------------------------------------------------------------------------

void Forwarder::ask(ForwardRequest question, const std::vector<list::PublicKey>& voters,
                    Done<Response> done) {
  if (question.bytes.size() > kQuestionBytesMax)
    return turn_.reply<Response>(std::move(done), Response());
  const uint64_t now = world_.now_ms();
  Asking its;
  its.number = ++numbers_;
  its.until_ms = now + std::min(question.timeout_ms, kCallMsMax);
  if (!core_.reach.lane.own_id().empty()) its.meet_ms = now + kMeetMs;
  its.question = std::move(question);
  if (its.question.only)
    its.may.insert(*its.question.only);
  else
    its.may.insert(voters.begin(), voters.end());
  its.done = std::move(done);
  if (ask_next(its)) asking_.push_back(std::move(its));
}

std::optional<list::PublicKey> Forwarder::nearest(const Asking& its) const {
  std::optional<std::tuple<bool, uint64_t, list::PublicKey>> best;
  for (const list::PublicKey& id : its.may) {
    const auto ms = core_.reach.lane.round_trip_ms(id, record_.cid);
    if (!ms || its.were.contains(id) || !access::reads(membership_->role(id))) continue;
    const std::tuple one(silent_.contains(id), *ms, id);
    if (!best || one < *best) best = one;
  }
  return best ? std::optional(std::get<2>(*best)) : std::nullopt;
}

/// False: there is nobody left, and that was said.
bool Forwarder::ask_next(Asking& its) {
  const uint64_t now = world_.now_ms();
  its.to = nearest(its);
  its.answer.clear();
  if (!its.to) {
    its.look_ms = now + kMeetLookMs;
    if (now < its.meet_ms && its.were.size() < its.may.size()) return true;
    turn_.reply<Response>(std::move(its.done),
                          its.busy ? Result<Response>(fail(Code::overloaded,
                                                           "Who has this partition has too much to "
                                                           "do: ask again soon."))
                                   : Response());
    return false;
  }
  its.were.insert(*its.to);
  const uint64_t left_ms = its.until_ms - std::min(now, its.until_ms);
  ipld::CborWriter out;
  out.array(4).unsigned_integer(its.number).text(its.question.partition);
  out.unsigned_integer(left_ms - std::min(left_ms / 4, kWhyMs)).bytes(its.question.bytes);
  core_.reach.lane.send(*its.to, record_.cid, 'q' + out.take(), true);
  return true;
}

void Forwarder::give_up(Asking& its) {
  turn_.reply<Response>(
      std::move(its.done),
      its.question.writes && its.to
          ? fail(Code::outcome_unknown,
                 "The daemon that was asked to write it has not answered: "
                 "it may be written.")
          : fail(Code::timed_out, "Nobody who has this partition answered in time: ask again."));
}

void Forwarder::hear(const list::PublicKey& from, BytesView message) {
  ipld::CborReader in(message);
  in.array(3);
  const uint64_t number = in.unsigned_integer(), kind = in.unsigned_integer();
  const BytesView bytes = in.bytes();
  if (!in.finish("answer") || kind > static_cast<uint64_t>(Kind::busy))
    return world_.refuse("malformed_message");
  silent_.erase(from);
  const auto found = std::ranges::find(asking_, number, &Asking::number);
  if (found == asking_.end() || found->to != from) return;  // nobody waits for it any more
  Asking& its = *found;
  if (kind >= static_cast<uint64_t>(Kind::elsewhere)) {
    its.busy |= kind == static_cast<uint64_t>(Kind::busy);
    for (size_t at = 0; at + list::PublicKey::kSize <= bytes.size(); at += list::PublicKey::kSize)
      if (const auto id = list::PublicKey::from(bytes.substr(at, list::PublicKey::kSize));
          core_.is_member(id) && !its.question.only)
        its.may.insert(id);
    if (!ask_next(its)) asking_.erase(found);
    return;
  }
  its.answer += bytes;
  if (its.answer.size() > kCallAnswerMax) {
    world_.refuse("oversized");
    give_up(its);
  } else if (kind == static_cast<uint64_t>(Kind::last)) {
    turn_.reply<Response>(std::move(its.done), Response({from, std::move(its.answer)}));
  } else {
    return;
  }
  asking_.erase(found);
}

void Forwarder::on_disconnected(const list::PublicKey& peer) {
  std::erase_if(asking_, [&](Asking& its) {
    if (its.to != peer) return false;
    if (its.question.again) return !ask_next(its);
    give_up(its);
    return true;
  });
  std::erase_if(taken_, [&](const auto& item) {
    if (item.first.first == peer) *item.second = true;
    return item.first.first == peer;
  });
  std::erase_if(parts_, [&](const Part& part) { return part.to == peer; });
  parts_bytes_.erase(peer);
}

void Forwarder::tick() {
  const uint64_t now = world_.now_ms();
  std::erase_if(silent_, [now](const auto& item) { return now >= item.second; });
  std::erase_if(asking_, [&](Asking& its) {
    if (now < its.until_ms + (its.to ? kWhyMs : 0))
      return !its.to && now >= its.look_ms && !ask_next(its);
    if (its.to) silent_[*its.to] = now + kSilentMs;
    give_up(its);
    return true;
  });
}

uint64_t Forwarder::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Asking& its : asking_)
    due = std::min(due, its.to ? its.until_ms + kWhyMs : std::min(its.until_ms, its.look_ms));
  return due;
}

// --- what others ask -----------------------------------------------------------------------------

void Forwarder::on_message(const list::PublicKey& from, BytesView message) {
  if (!membership_) return;
  if (!access::reads(membership_->role(from))) return world_.refuse("no_role");
  message[0] == 'q' ? take(from, message.substr(1)) : hear(from, message.substr(1));
}

void Forwarder::take(const list::PublicKey& from, BytesView message) {
  ipld::CborReader in(message);
  in.array(4);
  const uint64_t number = in.unsigned_integer();
  const std::string partition(in.text());
  const uint64_t timeout_ms = std::min(in.unsigned_integer(), kCallMsMax);
  const BytesView question = in.bytes();
  if (!in.finish("question") || taken_.contains({from, number}))
    return world_.refuse("malformed_message");
  if (parts_bytes_[from] > kPartsBytesMax) return;  // it takes no answers
  const auto theirs =
      std::ranges::count_if(taken_, [&](const auto& item) { return item.first.first == from; });
  if (!world_.ports.called || !membership_->readable() || !partitions_.holds(partition))
    return cannot_say(from, number, partition);
  if (taken_.size() >= kTakenMax || static_cast<size_t>(theirs) >= kTakenOfOneMax)
    return queue(from, number, Kind::busy, {});
  const auto left = std::make_shared<std::atomic<bool>>(false);
  taken_.emplace(std::pair(from, number), left);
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
  if (taken_.erase({call.from, call.number}) == 0) return;
  if (!answer) {
    cannot_say(call.from, call.number, call.partition);
  } else if (parts_bytes_[call.from] + answer->size() > kPartsBytesMax) {
    queue(call.from, call.number, Kind::busy, {});
  } else {
    BytesView left = *answer;
    for (; left.size() > kPartBytes; left.remove_prefix(kPartBytes))
      queue(call.from, call.number, Kind::part, left.substr(0, kPartBytes));
    queue(call.from, call.number, Kind::last, left);
  }
}

/// Who asks goes on with those whom it does not know yet.
void Forwarder::cannot_say(const list::PublicKey& to, uint64_t number,
                           const std::string& partition) {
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
