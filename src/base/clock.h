// Time and randomness come in through these two, so that the domain can run under a simulator.
#pragma once
#include <cstdint>

#include "base/bytes.h"

namespace ptwop {

class Clock {
 public:
  virtual ~Clock() = default;
  virtual uint64_t wall_ms() const = 0;  ///< Unix time; may jump.
  virtual uint64_t mono_ms() const = 0;  ///< Never goes back; for time-outs.
  /// Reports a time from the data folder. A clock that is not set counts on from the latest one.
  virtual void note_passed(uint64_t /*wall_ms*/) const {}
  /// Reports another member's current time, which a clock that is not set then follows.
  virtual void note_heard(uint64_t /*wall_ms*/) const {}
  /// True while the clock is not set and follows no member. It is then behind by an unknown time.
  virtual bool is_guess() const { return false; }
  /// How far that estimate is ahead of the machine's clock. 0 if the machine's clock is used.
  virtual uint64_t estimated_lead_ms() const { return 0; }
};

class Entropy {
 public:
  virtual ~Entropy() = default;
  virtual void fill(unsigned char* out, size_t size) = 0;
  Bytes bytes(size_t size) {
    Bytes out(size, '\0');
    fill(u8(out), size);
    return out;
  }
};

}  // namespace ptwop
