// Queries which nodes of a writer the members hold now. Version vectors cannot show that: one may
// have been delayed since before the last write, a digest names no positions, and a member stays
// silent if another has sent the same vector.
//
// Both messages are "H" and then a DAG-CBOR array, sealed to the recipient:
//   request:  [true, nonce, writer]
//   response: [false, nonce, [position, ...]]
#pragma once
#include <memory>

#include "engine/channel/roles.h"

namespace ptwop::engine {

struct HeadQuery {
  list::PublicKey writer;
  Bytes nonce;
  uint64_t retry_at_ms = 0;
  std::map<list::PublicKey, std::vector<list::At>> responses;  ///< By member.
};

class HeadQueries : ChannelPart {
 public:
  HeadQueries(ChannelCore& core, const Roles& roles) : ChannelPart(core), roles_(roles) {}

  /// The query collects responses for as long as the caller keeps it. The caller must request
  /// version vectors, because they trigger the requests and their retries.
  std::shared_ptr<const HeadQuery> begin(const list::PublicKey& writer);
  void on_member_clock();

  static bool is_for(BytesView message) { return message.starts_with('H'); }
  void on_message(const list::PublicKey& from, BytesView message);

 private:
  void request(HeadQuery& query);
  void respond(const list::PublicKey& to, BytesView nonce, const list::PublicKey& writer);
  void send(const list::PublicKey& to, BytesView body) {
    if (const auto sealed = access::seal(to, body)) talk_.send_signed(to, 'H' + *sealed);
  }

  const Roles& roles_;
  std::vector<std::weak_ptr<HeadQuery>> queries_;
};

}  // namespace ptwop::engine
