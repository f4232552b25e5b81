#include "engine/consensus/leases.h"

#include "access/identity.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kLeaseRenewMs = 400;
/// A ticket lasts this long, plus some round trips, or for a shorter time once its stream closes.
constexpr uint64_t kLeaseMs = 3'000, kLeaseRoundTrips = 2, kLeaseAfterDisconnectMs = 1'200;

}  // namespace

Leases::~Leases() {
  if (own_)
    turn_.reply(own_->request.on_change, fail(Code::starting, "the Raft group was unloaded"));
}

void Leases::request(LeaseRequest wanted) {
  if (*wanted.released) return;
  if (own_) send_request(own_->ticket, false);
  own_ = Own{std::move(wanted), world_.random() / 2};
}

void Leases::advance(const raft::Core& core, uint64_t applied) {
  const uint64_t now = world_.now_ms();
  follow(core);
  if (own_ && *own_->request.released) {
    send_request(own_->ticket, false);
    own_.reset();
  }
  if (own_ && now >= own_->send_at_ms) {
    own_->send_at_ms = now + kLeaseRenewMs;
    send_request(own_->ticket, true);
  }
  for (const WriteQueue::Reply& reply : queue_.advance(now, core.log().last_index()))
    send_reply(reply);
  if (!own_) return;
  if (const LeaseStatus current = status(applied); current != own_->reported) {
    own_->reported = current;
    turn_.reply(own_->request.on_change, current);
  }
}

/// Starts over if the leader has changed.
void Leases::follow(const raft::Core& core) {
  if (term_ == core.persistent().term && leader_ == core.leader()) return;
  term_ = core.persistent().term;
  leader_ = core.leader();
  constexpr uint64_t kGenerationsPerTerm = 37;
  queue_ = WriteQueue(static_cast<uint8_t>(term_ * kGenerationsPerTerm));
  if (!own_) return;
  own_->reply.reset();
  own_->send_at_ms = 0;
}

LeaseStatus Leases::status(uint64_t applied) const {
  if (!own_->reply || world_.now_ms() >= own_->reply_until_ms) return {};
  const WriteQueue::Reply& reply = *own_->reply;
  if (reply.holder != reply.to) return {.holder = access::did_from(reply.holder.daemon)};
  if (applied < reply.index) return {};
  return {LeaseStatus::State::held, {}, reply.others_wait, reply.generation};
}

uint64_t Leases::expiry_for(const list::PublicKey& peer) const {
  return world_.now_ms() + kLeaseMs +
         kLeaseRoundTrips * core_.reach.lane.round_trip_ms(peer, record_.cid).value_or(0);
}

void Leases::on_disconnected(const list::PublicKey& peer) {
  queue_.shorten(peer, world_.now_ms() + kLeaseAfterDisconnectMs);
}

// --- messages ------------------------------------------------------------------------------------

void Leases::send_request(uint64_t ticket, bool wanted) {
  if (!leader_) return;
  if (*leader_ == world_.me.key()) return on_request({*leader_, ticket}, wanted);
  const Bytes payload = ipld::CborWriter().array(2).unsigned_integer(ticket).boolean(wanted).take();
  Notice{Notice::Kind::lease_request, home_.order, payload}.send(core_, *leader_);
}

void Leases::send_reply(const WriteQueue::Reply& reply) {
  if (reply.to.daemon == world_.me.key()) return on_reply(reply);
  ipld::CborWriter out;
  out.array(6).unsigned_integer(reply.to.number);
  out.bytes(reply.holder.daemon.view()).unsigned_integer(reply.holder.number);
  out.unsigned_integer(reply.index).unsigned_integer(reply.generation).boolean(reply.others_wait);
  Notice{Notice::Kind::lease_reply, home_.order, out.take()}.send(core_, reply.to.daemon);
}

void Leases::on_reply(const WriteQueue::Reply& reply) {
  if (!own_ || own_->ticket != reply.to.number) return send_request(reply.to.number, false);
  own_->reply = reply;
  own_->reply_until_ms = expiry_for(*leader_);
}

void Leases::on_notice(const list::PublicKey& from, const Notice& notice) {
  ipld::CborReader in(notice.payload);
  if (notice.kind == Notice::Kind::lease_request) {
    in.array(2);
    const uint64_t ticket = in.unsigned_integer();
    const bool wanted = in.boolean();
    if (!in.finish("lease request")) return world_.refuse("malformed_message");
    if (!membership_->may_write(from)) return world_.refuse("no_role");
    if (leader_ == world_.me.key()) on_request({from, ticket}, wanted);
    return;
  }
  in.array(6);
  WriteQueue::Reply reply{.to = {world_.me.key(), in.unsigned_integer()}};
  reply.holder = {list::read_octets<list::PublicKey>(in), in.unsigned_integer()};
  reply.index = in.unsigned_integer();
  reply.generation = static_cast<uint8_t>(in.unsigned_integer());
  reply.others_wait = in.boolean();
  if (!in.finish("lease reply")) return world_.refuse("malformed_message");
  if (leader_ == from) on_reply(reply);
}

}  // namespace ptwop::engine
