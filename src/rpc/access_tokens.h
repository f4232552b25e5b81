// Bearer tokens that authenticate HTTP clients. Only the hashes of their secrets are stored, in the
// data folder.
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
  enum class Kind : uint8_t {
    named,    ///< From token.add. Saved in the tokens' file.
    link,     ///< Can only be exchanged for a session, once. Not saved.
    session,  ///< Of the web console. Saved in the sessions' file.
  };

  std::string name;
  ClientRole role = ClientRole::read;
  /// Addresses of the channels that the token may access. Empty means all channels, and also the
  /// methods that take no channel.
  std::vector<std::string> channels;
  /// The token may only access keys that start with one of these. Empty means all keys.
  std::vector<std::string> prefixes;
  uint64_t expires_ms = 0;  ///< Unix time; 0 means never.
  Kind kind = Kind::named;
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
  /// Loads the unexpired sessions from `path`, and saves later changes there. A missing or damaged
  /// file means no sessions. Call it once, before any request.
  void open_sessions(std::string path, uint64_t wall_ms);
  /// Adds `token` and returns its newly generated secret, which is not stored. Error: exists, if
  /// the name is taken.
  Result<std::string> add(AccessToken token);
  /// Consumes a link and returns the secret of a session of 12 hours. Returns nullopt if `secret`
  /// is not that of a valid link. Does not wait for the disk. If the session cannot be saved, it
  /// ends with this process.
  std::optional<std::string> exchange(std::string_view secret, uint64_t wall_ms);
  /// Ends the session with this secret, or returns false if there is none. Does not wait for the
  /// disk, so a power cut can undo it until sync_sessions() has returned. After an I/O error, the
  /// session goes on.
  Result<bool> end_session(std::string_view secret);
  /// Waits until the ends of sessions are durable.
  Result<void> sync_sessions() const;
  /// Durably removes a token of any kind. Errors: not_found, or an I/O error.
  Result<void> remove(std::string_view name);
  std::vector<AccessToken> all() const;  ///< Sorted by name.
  /// Returns the token with this secret, or null if it is unknown, expired or a link.
  std::shared_ptr<const AccessToken> find(std::string_view secret, uint64_t wall_ms) const;

 private:
  using ByHash = std::map<std::string, std::shared_ptr<const AccessToken>, std::less<>>;
  /// Saves those of `tokens` that are of the kind `changed`, then makes `tokens` the current set.
  Result<void> save(ByHash tokens, AccessToken::Kind changed) PTWOP_REQUIRES(mutex_);
  Result<void> erase(ByHash::const_iterator entry) PTWOP_REQUIRES(mutex_);
  static std::string put(ByHash& tokens, AccessToken token);

  mutable Mutex mutex_;
  JsonFile file_ PTWOP_GUARDED_BY(mutex_);
  std::string sessions_path_;  ///< Does not change after open_sessions().
  ByHash by_hash_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::rpc
