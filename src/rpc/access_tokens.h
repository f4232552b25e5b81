// Bearer tokens that authenticate HTTP clients. Only the hashes of their secrets are stored, in a
// file in the data folder.
#pragma once
#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/result.h"
#include "rpc/json_file.h"
#include "rpc/method.h"

namespace ptwop::rpc {

struct Visitor;

struct AccessToken {
  std::string name;
  ClientRole role = ClientRole::read;
  /// Addresses of the channels that the token may access. Empty means all channels, and also the
  /// methods that take no channel.
  std::vector<std::string> channels;
  /// The token may only access keys that start with one of these. Empty means all keys.
  std::vector<std::string> prefixes;
  uint64_t expires_ms = 0;  ///< Unix time; 0 means never.
  bool persistent = true;   ///< Saved to disk, so it survives a restart.
  bool once = false;        ///< Can only be exchanged for another token, once.
  /// Set when the token is removed. All copies share the flag, so requests in progress see it too.
  std::shared_ptr<std::atomic<bool>> removed = std::make_shared<std::atomic<bool>>(false);
  /// Set in the stand-in for a request without a token, which may only use open channels.
  std::shared_ptr<Visitor> visitor;

  /// True if the token may access this channel. Other channels must appear not to exist.
  bool sees(std::string_view address) const {
    return !visitor && (channels.empty() || std::ranges::find(channels, address) != channels.end());
  }
  bool valid(uint64_t wall_ms) const {
    return !*removed && (expires_ms == 0 || wall_ms < expires_ms);
  }
};

/// Describes an entry of the tokens' file on one line, without the hash of its secret.
std::string describe_stored_token(const json::Value& stored);

/// The daemon's set of access tokens. Thread-safe.
class AccessTokens {
 public:
  /// Loads the tokens from `path`, and saves later changes there. A missing file means no tokens.
  /// Error: corrupt, or an I/O error.
  Result<void> open(std::string path);
  /// Adds `token` and returns its newly generated secret, which is not stored. Error: exists, if
  /// the name is taken.
  Result<std::string> add(AccessToken token);
  /// Consumes a single-use token and returns the secret of a new one, for a browser session of 12
  /// hours. Returns nullopt if `secret` is not that of a valid single-use token.
  std::optional<std::string> exchange(std::string_view secret, uint64_t wall_ms);
  Result<void> remove(std::string_view name);  ///< Error: not_found.
  std::vector<AccessToken> all() const;        ///< Sorted by name.
  /// Returns the token with this secret, or null if it is unknown, expired or single-use.
  std::shared_ptr<const AccessToken> find(std::string_view secret, uint64_t wall_ms) const;

 private:
  using ByHash = std::map<std::string, std::shared_ptr<const AccessToken>, std::less<>>;
  /// Writes `tokens` to the file, then makes them the current set.
  Result<void> save(ByHash tokens) PTWOP_REQUIRES(mutex_);
  static std::string put(ByHash& tokens, AccessToken token);

  mutable Mutex mutex_;
  JsonFile file_ PTWOP_GUARDED_BY(mutex_);
  ByHash by_hash_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::rpc
