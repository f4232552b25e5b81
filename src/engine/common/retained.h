// Why a list that is due for removal is still stored. These are the values of `why` in
// channel.info, whose schema describes them, and ScanRecord stores them.
#pragma once
#include <string_view>

namespace ptwop::engine::retained {

inline constexpr std::string_view kAdminAway = "admin_away";
inline constexpr std::string_view kCopiesMissing = "copies_missing";
inline constexpr std::string_view kUnread = "unread";
inline constexpr std::string_view kManyKeys = "many_keys";
inline constexpr std::string_view kFork = "fork";
inline constexpr std::string_view kRevoked = "revoked";
inline constexpr std::string_view kFutureCompaction = "future_compaction";
inline constexpr std::string_view kUnconfirmed = "unconfirmed";
inline constexpr std::string_view kWriterAway = "writer_away";
inline constexpr std::string_view kPending = "pending";
inline constexpr std::string_view kSumDiffers = "sum_differs";
inline constexpr std::string_view kUnsigned = "unsigned";
/// Only in the result of a purge.
inline constexpr std::string_view kFutureWrites = "future_writes";

/// A report names at most this many lists.
inline constexpr size_t kReportedMax = 10;

}  // namespace ptwop::engine::retained
