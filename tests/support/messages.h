// What others say, signed as they would sign it.
#pragma once
#include "access/identity.h"
#include "sync/message.h"
#include "sync/release.h"

namespace ptwop::test {

using MessageBody = decltype(sync::Message::body);

/// As it goes over the wire. `in_whose_name`: a forgery. `count` is added to the first count of
/// `release`, because a daemon refuses the counters of old releases.
inline Bytes signed_message(const access::Identity& by, const ipld::Cid& channel, uint64_t boot,
                            uint64_t count, MessageBody body,
                            const list::PublicKey* in_whose_name = nullptr,
                            sync::Release release = sync::kThisRelease) {
  sync::Message m{channel,
                  in_whose_name ? *in_whose_name : by.key(),
                  boot,
                  release.first_count() + count,
                  std::move(body),
                  {}};
  m.signature = by.sign("message", sync::encode_unsigned(m));
  return sync::encode_signed(m);
}

}  // namespace ptwop::test
