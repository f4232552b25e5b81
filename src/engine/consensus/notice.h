// Notices: optional messages about one Raft log. Only those about leases and copies load its group.
// The format is 'P', the log's id, a kind byte and the payload. That is the envelope of a
// partition's messages (partitions.h). An unknown kind or log is ignored.
#pragma once
#include <optional>

#include "engine/channel/core.h"

namespace ptwop::engine {

struct Notice {
  /// The payloads are strict DAG-CBOR.
  enum class Kind : char {
    time = 'T',     ///< [term, index, time_ms]: the sender's last entry and its group time
    query = 'Q',    ///< [index, tag]: asks the recipient to confirm this position
    confirm = 'C',  ///< [index, tag]: the sender has reached this position
    probe = 'h',    ///< Asks for a `report`. Both are defined in health_probe.h.
    report = 'H',
    lease_request = 'l',  ///< Both are defined in leases.h.
    lease_reply = 'L',
    copy_query = 'k',  ///< Both are defined in copies.h.
    copy_report = 'K',
    move_confirmed = 'M',  ///< No payload. See Group::confirm_move.
  };
  Kind kind = Kind::time;
  list::ListId log;
  BytesView payload;

  static bool is_about_lease(Kind of) {
    return of == Kind::lease_request || of == Kind::lease_reply;
  }
  static bool is_about_copies(Kind of) {
    return of == Kind::copy_query || of == Kind::copy_report || of == Kind::move_confirmed;
  }
  /// Returns nullopt if `message` is not a notice. The payload points into `message`.
  static std::optional<Notice> from(BytesView message) {
    constexpr size_t kKindAt = 1 + list::ListId::kSize;
    if (message.size() <= kKindAt || message[0] != 'P') return std::nullopt;
    const auto found = static_cast<Kind>(message[kKindAt]);
    if (found != Kind::time && found != Kind::query && found != Kind::confirm &&
        found != Kind::probe && found != Kind::report && !is_about_lease(found) &&
        !is_about_copies(found))
      return std::nullopt;
    return Notice{found, list::ListId::from(message.substr(1)), message.substr(kKindAt + 1)};
  }

  /// Sends the notice. It may be lost.
  void send(ChannelCore& core, const list::PublicKey& to) const {
    if (!core.reaches(to)) core.reach.topics.use(core.record.cid, core.world.now_ms());
    const Bytes head = 'P' + Bytes(log.view()) + static_cast<char>(kind);
    core.talk.direct({to, head + Bytes(payload), head,
                      kind == Kind::probe || kind == Kind::report || is_about_copies(kind)});
  }
};

}  // namespace ptwop::engine
