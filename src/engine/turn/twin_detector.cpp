#include "engine/turn/twin_detector.h"

#include <algorithm>

#include "base/log.h"
#include "engine/turn/world.h"

namespace ptwop::engine {
namespace {

constexpr size_t kStampBytes = TwinDetector::kInstanceBytes + 8;
constexpr uint64_t kNoteIntervalMs = 1'000;
/// A proof holds for kProofMs plus twice its age on arrival, because notes that members pass on
/// can take long. One older than kProofAgeMsMax is ignored.
constexpr uint64_t kProofMs = 8'000, kProofAgeMsMax = 120'000;

}  // namespace

bool TwinDetector::present() const { return world_.now_ms() < present_until_ms_; }

void TwinDetector::suspect(const ipld::Cid& channel) {
  topic_ = channel;
  wanted_ = true;
}

bool TwinDetector::on_note(BytesView note, const ipld::Cid& channel) {
  if (note.size() != kNoteBytes) return false;
  const BytesView body = note.substr(0, 2 * kStampBytes);
  if (note.substr(body.size()) != mac(body)) return false;
  if (body.starts_with(instance())) return true;
  suspect(channel ? channel : topic_);
  echo_ = Bytes(body.substr(0, kStampBytes));
  const BytesView echoed = body.substr(kStampBytes);
  const uint64_t now = world_.now_ms(), then = read_be64(echoed.substr(kInstanceBytes));
  if (!echoed.starts_with(instance()) || then <= proven_ms_ || now - then > kProofAgeMsMax)
    return true;
  if (!present())
    log::error("engine", "another daemon is running with this identity; run ptwopctl doctor");
  proven_ms_ = then;
  present_until_ms_ = std::max(present_until_ms_, now + kProofMs + 2 * (now - then));
  return true;
}

Bytes TwinDetector::note() const {
  const Bytes body = instance() + be64(world_.now_ms()) + echo_;
  return body + mac(body);
}

uint64_t TwinDetector::due_ms() const { return wanted_ || present() ? send_at_ms_ : UINT64_MAX; }

void TwinDetector::on_sent() {
  wanted_ = false;
  send_at_ms_ = world_.now_ms() + kNoteIntervalMs;
}

/// Copies of one data folder get the same boot number if their clocks are behind, so the random
/// `stamp_tail` is included.
Bytes TwinDetector::instance() const { return be64(world_.boot) + be64(world_.stamp_tail); }

Bytes TwinDetector::mac(BytesView body) const {
  const access::Secret secret = world_.me.derive("twin", body);
  return Bytes(BytesView(secret).substr(0, kNoteBytes - body.size()));
}

}  // namespace ptwop::engine
