#include "rpc/access_tokens.h"

#include <fmt/format.h>
#include <sodium.h>

#include <filesystem>

#include "base/files.h"
#include "base/json.h"
#include "base/json_value.h"
#include "base/log.h"
#include "base/phrases.h"
#include "base/spare_file.h"

namespace ptwop::rpc {
namespace {

using TokenKind = AccessToken::Kind;

constexpr size_t kSecretBytes = 32;
constexpr std::string_view kPrefix = "ptwop_";        ///< Makes a leaked token easy to recognize.
constexpr uint64_t kSessionMs = 12ull * 3600 * 1000;  ///< Lifetime of a browser session.

/// Follows the hash of a token with prefixes. The hash then matches no token in a reader that
/// ignores `prefixes`.
constexpr char kConfinedMark = '\1';

Bytes hash_of(std::string_view secret) {
  Bytes out(crypto_generichash_BYTES, '\0');
  crypto_generichash(u8(out), out.size(), u8(secret), secret.size(), nullptr, 0);
  return out;
}

Result<AccessToken> token_from(const json::Value& stored) {
  AccessToken token{.name = std::string(json::member_text(stored, "name"))};
  const auto role = role_from(json::member_text(stored, "role"));
  const json::Value* channels = stored.find("channels");
  const json::Value* expires = stored.find("expires_ms");
  if (token.name.empty() || !role || !channels || !expires) return fail(Code::corrupt, "");
  token.role = *role;
  for (const json::Value& channel : channels->items) token.channels.push_back(channel.text);
  for (const json::Value& prefix : json::member(stored, "prefixes").items)
    token.prefixes.push_back(prefix.text);
  token.expires_ms = static_cast<uint64_t>(expires->integer);
  return token;
}

/// If the file cannot be replaced, as on a full disk, it is deleted: it may list an ended session.
Result<void> write_sessions(const std::string& path, std::string_view text) {
  const auto written = files::write_unsynced(path, text);
  if (written) return {};
  std::error_code error;
  std::filesystem::remove(path, error);
  if (error) return written.error();
  log::warn("http", "cannot save the console's sessions, so they end when the daemon stops",
            {{"why", written.error().message}});
  return {};
}

}  // namespace

std::string describe_stored_token(const json::Value& stored) {
  const auto as_json = [&](std::string_view name) { return to_json(json::member(stored, name)); };
  const auto token = token_from(stored);
  if (!token) return fmt::format("token {}: damaged", as_json("name"));
  return fmt::format("token {}: role {} in {}{}{}", as_json("name"), role_name(token->role),
                     token->channels.empty() ? "all channels" : as_json("channels"),
                     token->prefixes.empty() ? "" : ", prefixes " + as_json("prefixes"),
                     token->expires_ms == 0 ? "" : ", until " + utc_time(token->expires_ms));
}

Result<void> AccessTokens::open(std::string path) {
  const MutexLock lock(mutex_);
  const Error damaged = fail(Code::corrupt, "{} is damaged: make new tokens", path);
  PTWOP_TRY(const json::Value all, file_.read(std::move(path), damaged));
  for (const json::Value& stored : all.items) {
    auto token = token_from(stored);
    auto hash = from_hex(json::member_text(stored, "hash"));
    if (!token || !hash) return damaged;
    // The file was rewritten under a format without prefixes, which dropped this token's.
    if (hash->size() > crypto_generichash_BYTES && token->prefixes.empty()) continue;
    by_hash_[std::move(*hash)] = std::make_shared<const AccessToken>(std::move(*token));
  }
  return {};
}

void AccessTokens::open_sessions(std::string path, uint64_t wall_ms) {
  sessions_path_ = std::move(path);
  const auto text = files::read_all(sessions_path_);
  if (!text) return;
  const auto all = json::parse(*text);
  if (!all) return;
  const MutexLock lock(mutex_);
  for (const json::Value& stored : all->items) {
    auto token = token_from(stored);
    auto hash = from_hex(json::member_text(stored, "hash"));
    if (!token || !hash || token->expires_ms <= wall_ms) continue;
    token->kind = TokenKind::session;
    by_hash_[std::move(*hash)] = std::make_shared<const AccessToken>(std::move(*token));
  }
}

Result<void> AccessTokens::save(ByHash tokens, TokenKind changed) {
  std::string text;
  json::Writer w(text);
  w.array();
  for (const auto& [hash, token] : tokens) {
    if (token->kind != changed) continue;
    w.object().key("name").string(token->name).key("hash").string(hex(hash));
    w.key("role").string(role_name(token->role)).key("expires_ms").number(token->expires_ms);
    w.members("channels", token->channels, "prefixes", token->prefixes).end_object();
  }
  w.end_array();
  if (changed == TokenKind::named) PTWOP_CHECK(file_.write(text));
  if (changed == TokenKind::session) PTWOP_CHECK(write_sessions(sessions_path_, text));
  by_hash_ = std::move(tokens);
  return {};
}

Result<void> AccessTokens::erase(ByHash::const_iterator entry) {
  const auto token = entry->second;
  ByHash next = by_hash_;
  next.erase(entry->first);
  PTWOP_CHECK(save(std::move(next), token->kind));
  *token->removed = true;
  return {};
}

Result<std::string> AccessTokens::add(AccessToken token) {
  const MutexLock lock(mutex_);
  for (const auto& [hash, other] : by_hash_)
    if (other->name == token.name)
      return fail(Code::exists,
                  "A token named \"{}\" already exists. Remove it first, or choose another name.",
                  token.name);
  const TokenKind kind = token.kind;
  ByHash next = by_hash_;
  std::string secret = put(next, std::move(token));
  PTWOP_CHECK(save(std::move(next), kind));
  return secret;
}

/// Inserts `token` under the hash of a new random secret, and returns the secret.
std::string AccessTokens::put(ByHash& tokens, AccessToken token) {
  Bytes random(kSecretBytes, '\0');
  randombytes_buf(random.data(), random.size());
  std::string secret = std::string(kPrefix) + base64url(random);
  Bytes hash = hash_of(secret);
  if (!token.prefixes.empty()) hash += kConfinedMark;
  tokens[hash] = std::make_shared<const AccessToken>(std::move(token));
  return secret;
}

std::optional<std::string> AccessTokens::exchange(std::string_view secret, uint64_t wall_ms) {
  const MutexLock lock(mutex_);
  std::erase_if(by_hash_, [&](const auto& item) {
    return item.second->kind != TokenKind::named && !item.second->valid(wall_ms);
  });
  const auto found = by_hash_.find(hash_of(secret));
  if (found == by_hash_.end() || found->second->kind != TokenKind::link) return std::nullopt;
  AccessToken token = *found->second;
  by_hash_.erase(found);
  token.kind = TokenKind::session;
  token.expires_ms = wall_ms + kSessionMs;
  std::string session = put(by_hash_, std::move(token));
  if (const auto saved = save(by_hash_, TokenKind::session); !saved)
    log::warn("http", "cannot save a console session, so it ends when the daemon stops",
              {{"why", saved.error().message}});
  return session;
}

Result<bool> AccessTokens::end_session(std::string_view secret) {
  const MutexLock lock(mutex_);
  const auto found = by_hash_.find(hash_of(secret));
  if (found == by_hash_.end() || found->second->kind != TokenKind::session) return false;
  PTWOP_CHECK(erase(found));
  return true;
}

Result<void> AccessTokens::sync_sessions() const {
  // The file's content need not be durable: a power cut may empty it, which ends all sessions.
  const std::string folder = std::filesystem::path(sessions_path_).parent_path();
  if (!files::sync_folder(folder)) return files::system_error("sync", folder);
  return {};
}

Result<void> AccessTokens::remove(std::string_view name) {
  const MutexLock lock(mutex_);
  const auto found =
      std::ranges::find_if(by_hash_, [&](const auto& item) { return item.second->name == name; });
  if (found == by_hash_.end())
    return fail(Code::not_found, "There is no token named \"{}\".", name);
  const bool is_session = found->second->kind == TokenKind::session;
  PTWOP_CHECK(erase(found));
  return is_session ? sync_sessions() : Result<void>();
}

std::vector<AccessToken> AccessTokens::all() const {
  const MutexLock lock(mutex_);
  std::vector<AccessToken> out;
  for (const auto& [hash, token] : by_hash_) out.push_back(*token);
  std::ranges::sort(out, {}, &AccessToken::name);
  return out;
}

std::shared_ptr<const AccessToken> AccessTokens::find(std::string_view secret,
                                                      uint64_t wall_ms) const {
  const Bytes hash = hash_of(secret);
  const MutexLock lock(mutex_);
  auto found = by_hash_.find(hash);
  if (found == by_hash_.end()) found = by_hash_.find(hash + kConfinedMark);
  return found != by_hash_.end() && found->second->valid(wall_ms) &&
                 found->second->kind != TokenKind::link
             ? found->second
             : nullptr;
}

}  // namespace ptwop::rpc
