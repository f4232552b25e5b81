// Detects a twin: a second running daemon with this daemon's identity.
//
// A message under our key proves nothing, because it may be a replay from an earlier start. So
// twins exchange notes, authenticated with a secret derived from the private key. A note carries
// the sender's instance and monotonic time, and echoes the last note that it saw from another
// instance. A note that echoes our instance proves that a twin was running at the echoed time.
//
// Note: instance (16 bytes), time (8), echoed instance (16), echoed time (8), MAC (16).
// Notes travel on a channel's topic (talk/talk.h). Twins have no stream to each other, so members
// also pass notes between the streams of one identity (talk/lane.h).
#pragma once
#include <optional>

#include "access/identity.h"
#include "ipld/cid.h"

namespace ptwop::engine {

struct World;

class TwinDetector {
 public:
  static constexpr size_t kInstanceBytes = 16, kNoteBytes = 64;

  explicit TwinDetector(const World& world) : world_(world) {}

  /// True if a twin was running recently.
  bool present() const;
  /// Call when the channel's topic carries a message under our key that this process did not send.
  void suspect(const ipld::Cid& channel);
  /// Handles a note. `channel` is the topic that carried it, or empty for a stream. Returns false
  /// if the bytes are not a note of this identity.
  bool on_note(BytesView note, const ipld::Cid& channel);

  Bytes note() const;
  /// Monotonic time at which a note should be sent on `topic()` and on all streams.
  uint64_t due_ms() const;
  void on_sent();
  /// The channel on whose topic a twin was last suspected, or empty.
  const ipld::Cid& topic() const { return topic_; }

 private:
  Bytes instance() const;
  Bytes mac(BytesView body) const;

  const World& world_;
  ipld::Cid topic_;
  Bytes echo_ = Bytes(kInstanceBytes + 8, '\0');
  bool wanted_ = false;
  uint64_t send_at_ms_ = 0;
  uint64_t proven_ms_ = 0, present_until_ms_ = 0;
};

}  // namespace ptwop::engine
