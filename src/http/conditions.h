// Entity tags, If-Match and If-None-Match (RFC 9110, 8.8.3 and 13).
//
// The tag of a value is "VERSION-chCHANNEL", followed by suffixes for the representation. CHANNEL
// is taken from the channel's address, so it is the same on every replica.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "http/message.h"
#include "ipld/cid.h"

namespace ptwop::http {

/// The part of an entity tag that identifies a channel.
std::string channel_suffix(const ipld::Cid& channel);

/// The value of If-Match or If-None-Match.
struct TagList {
  struct Tag {
    std::string text;  ///< Without quotes.
    bool weak = false;
  };
  bool any = false;  ///< The header's value is `*`.
  std::vector<Tag> tags;
};
/// Parses If-Match or If-None-Match. Returns nullopt if the header is absent. Errors:
/// invalid_params.
Result<std::optional<TagList>> tag_list(const Message& message, Field field);

/// The conditions of a write, as a test on the version of its key. Version 0 is a missing key.
class WriteConditions {
 public:
  /// Tags of other channels match no version. A tag without a channel matches its version.
  /// Errors: invalid_params.
  static Result<WriteConditions> of(const Message& message, const ipld::Cid& channel,
                                    std::optional<int64_t> if_version);

  bool hold_for(int64_t version) const {
    return std::ranges::count(forbidden_, version) == 0 &&
           (!allowed_ || std::ranges::count(*allowed_, version) > 0);
  }
  /// The version to send as `if_version`, if the conditions hold for at most one version.
  std::optional<int64_t> only_version() const {
    if (!allowed_ || allowed_->size() > 1) return std::nullopt;
    return allowed_->empty() ? kImpossible : allowed_->front();
  }

  /// No key ever has this version.
  static constexpr int64_t kImpossible = INT64_MAX;

 private:
  /// The versions for which the conditions hold; nullopt allows all that are not in `forbidden_`.
  std::optional<std::vector<int64_t>> allowed_;
  std::vector<int64_t> forbidden_;
};

}  // namespace ptwop::http
