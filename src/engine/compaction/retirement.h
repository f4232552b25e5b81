// What becomes of a node of a compacted list. See "The check before erasing" in README.md.
#pragma once
#include <cstdint>

namespace ptwop::engine {

struct RetiringNode {
  bool is_invalid = false;   ///< A revocation has cut it off.
  bool is_readable = false;  ///< This replica can decrypt and interpret all of its parts.
  bool is_applied = false;
  bool is_proven = false;         ///< It lies on the compacted branch.
  bool admin_is_trusted = false;  ///< No copy or superseding write of the compaction is lost.
  bool has_receipt = false;       ///< A member has confirmed that it is no longer needed.
  bool channel_is_readable = false;
};

enum class Retirement : uint8_t {
  set_aside_invalid,
  check,                ///< Its parts are erased, or kept as orphans if they change a row.
  check_since_horizon,  ///< The same, but parts that this replica cannot judge are erased.
  keep_as_orphan,
  erase_on_admins_word,
  erase_on_receipt,
  set_aside_unread,
  wait_for_receipt,
};

constexpr Retirement retirement_of(const RetiringNode& node) {
  if (node.is_invalid) return Retirement::set_aside_invalid;
  const bool trusted = node.is_proven && node.admin_is_trusted;
  if (node.is_readable) {
    if (trusted) return Retirement::check_since_horizon;
    // Unproven nodes come newest first, and one may matter only together with an older one. Rescue
    // checks them once all apply.
    return node.is_proven || node.is_applied ? Retirement::check : Retirement::keep_as_orphan;
  }
  if (trusted) return Retirement::erase_on_admins_word;
  if (node.has_receipt) return Retirement::erase_on_receipt;
  // A key that a reader lacks may be lost everywhere, so that no receipt would ever come.
  return node.channel_is_readable ? Retirement::set_aside_unread : Retirement::wait_for_receipt;
}

}  // namespace ptwop::engine
