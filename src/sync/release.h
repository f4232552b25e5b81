// Which release a peer runs, and what each release supports. Released daemons refuse a message with
// an unknown field, so the release travels in the high bits of Message::count.
#pragma once
#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

namespace ptwop::sync {

class Release {
 public:
  /// Does not compile unless `text` is a version whose parts fit into 7, 7 and 5 bits.
  consteval explicit Release(std::string_view text) {
    std::array<uint64_t, 3> parts{};
    size_t part = 0;
    for (const char c : text) {
      if (c == '.')
        ++part;
      else
        parts.at(part) = parts.at(part) * 10 + static_cast<uint64_t>(c - '0');
    }
    if (parts[0] >= 128 || parts[1] >= 128 || parts[2] >= 32) std::abort();
    code_ = parts[0] << 12 | parts[1] << 5 | parts[2];
  }

  /// Returns the release of a message's sender. 0.1.0 to 0.3.0 count from 0, 2^49 and 2^50.
  static Release of(uint64_t count);
  /// The counter's starting value, from 0.4.0 on.
  constexpr uint64_t first_count() const { return code_ << kCounterBits; }
  std::string text() const {
    return fmt::format("{}.{}.{}", code_ >> 12, (code_ >> 5) % 128, code_ % 32);
  }
  auto operator<=>(const Release&) const = default;

 private:
  static constexpr unsigned kCounterBits = 44;
  uint64_t code_ = 0;
};

inline constexpr Release kThisRelease{PTWOP_VERSION};

/// The first release with each capability.
namespace since {
inline constexpr Release kFirst{"0.1.0"};
inline constexpr Release kCompaction{"0.2.0"};  ///< Knows compaction and excerpts.
inline constexpr Release kQuiet{"0.3.0"};       ///< Does not need regular messages from its peers.
inline constexpr Release kNumbered{"0.4.0"};    ///< Sends its version number.
inline constexpr Release kWriteQueue{"0.4.0"};  ///< As a leader, grants write leases.
/// Responds to the requests of engine/channel/head_queries.h.
inline constexpr Release kHeadQueries{"0.4.0"};
/// Knows `require_upgrade` and `journal`.
inline constexpr Release kUpgradeSettings{"0.7.0"};
}  // namespace since

inline Release Release::of(uint64_t count) {
  if (count < uint64_t{1} << 49) return since::kFirst;
  if (count < uint64_t{1} << 50) return since::kCompaction;
  if (count < since::kNumbered.first_count()) return since::kQuiet;
  Release release = since::kNumbered;
  release.code_ = count >> kCounterBits;
  return release;
}

}  // namespace ptwop::sync
