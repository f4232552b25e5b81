#include "engine/channel/head_queries.h"

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr size_t kHeadNonceBytes = 16;
/// These limits keep a query from flooding the topic of a large group.
constexpr size_t kHeadRequestsPerRound = 16;
constexpr uint64_t kHeadRoundMs = 400;

}  // namespace

std::shared_ptr<const HeadQuery> HeadQueries::begin(const list::PublicKey& writer) {
  std::erase_if(queries_, [](const auto& query) { return query.expired(); });
  auto query = std::make_shared<HeadQuery>();
  query->writer = writer;
  query->nonce = world_.ports.entropy.bytes(kHeadNonceBytes);
  queries_.push_back(query);
  return query;
}

void HeadQueries::on_member_clock() {
  for (const auto& kept : queries_)
    if (const auto query = kept.lock(); query && world_.now_ms() >= query->retry_at_ms)
      request(*query);
}

void HeadQueries::request(HeadQuery& query) {
  query.retry_at_ms = world_.now_ms() + kHeadRoundMs;
  ipld::CborWriter out;
  out.array(3).boolean(true).bytes(query.nonce).bytes(query.writer.view());
  size_t sent = 0;
  for (const access::Member& member : membership_->members()) {
    const list::PublicKey& id = member.id;
    if (id == world_.me.key() || id == query.writer || query.responses.contains(id)) continue;
    send(id, out.out());
    if (++sent == kHeadRequestsPerRound) return;
  }
}

void HeadQueries::on_message(const list::PublicKey& from, BytesView message) {
  if (!core_.is_member(from)) return;
  const auto body = world_.me.open(message.substr(1));
  if (!body) return world_.refuse("malformed_message");
  ipld::CborReader in(*body);
  in.array(3);
  const bool is_request = in.boolean();
  const BytesView nonce = in.bytes(kHeadNonceBytes);
  if (is_request) {
    const auto writer = list::read_octets<list::PublicKey>(in);
    if (!in.finish("head query")) return world_.refuse("malformed_message");
    return respond(from, nonce, writer);
  }
  const std::vector<list::At> heads = in.array_of(SIZE_MAX, list::read_at);
  if (!in.finish("heads")) return world_.refuse("malformed_message");
  for (const auto& kept : queries_)
    if (const auto query = kept.lock(); query && query->nonce == nonce)
      query->responses.emplace(from, heads);
}

void HeadQueries::respond(const list::PublicKey& to, BytesView nonce,
                          const list::PublicKey& writer) {
  list::ClockMap heads = roles_.accepted_of(writer);
  // The control lists may name members that the requester does not know yet.
  for (const auto& [list, held] : lists_.holdings())
    if (held.control) heads.emplace(list, held.position);
  ipld::CborWriter out;
  out.array(3).boolean(false).bytes(nonce).array(heads.size());
  for (const auto& [list, position] : heads) list::write_at(out, {list, position});
  send(to, out.out());
}

}  // namespace ptwop::engine
