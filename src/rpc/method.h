// The method table: one row a method, made from rpc-schema/ by its generate.py. Dispatcher and
// ptwopctl read it from here.
#pragma once
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace ptwop::rpc {

enum class ParamType : uint8_t {
  string,
  integer,
  boolean,
  value,
  object,
  array,
  tokens, /* string or array of strings */
  secret, /* string: may be one that others should not see among a program's arguments */
  path,   /* string: absolute, on the daemon's machine */
  moment, /* integer: ms since 1970 */
  span    /* integer: ms */
};

/// What a user of this machine may ask for; each includes those before it.
enum class ClientRole : uint8_t {
  read,  /* what changes nothing */
  write, /* what changes data in channels */
  admin  /* channels and their members, files, the identity, the daemon itself */
};

inline constexpr std::array<std::string_view, 3> kRoleNames = {"read", "write", "admin"};
inline std::string_view role_name(ClientRole role) { return kRoleNames[static_cast<size_t>(role)]; }
inline std::optional<ClientRole> role_from(std::string_view name) {
  const auto* const found = std::ranges::find(kRoleNames, name);
  if (found == kRoleNames.end()) return std::nullopt;
  return static_cast<ClientRole>(found - kRoleNames.begin());
}

struct Param {
  std::string_view name;
  ParamType type;
  bool required;
  std::string_view fallback;  ///< The default as JSON text; "" = none.
  std::string_view summary;
  bool open = false;  ///< A visitor of an open channel may give it.
};

/// Where a method is over HTTP.
struct Route {
  std::string_view verb;  ///< "GET"; empty: it has no route of its own.
  std::string_view path;  ///< "/kv/{channel}/{key}"
  std::string_view body;  ///< The parameter that the body is; "*": a JSON object of parameters.
  bool value = false;     ///< Only the result's `value` is answered.
};

struct Method {
  std::string_view name;  ///< "kv.put"
  ClientRole role;        ///< Who may call it.
  std::string_view summary;
  std::span<const Param> params;  ///< In positional order.
  bool local;                     ///< Only over the unix socket.
  Route http;
  bool open;  ///< A visitor of an open channel may call it.
  /// The parameter that names its keys; empty if it touches none. Absent if the method cannot be
  /// limited to key prefixes.
  std::optional<std::string_view> keys;
  bool first_sync;  ///< It may wait for a channel's first sync, unless `stale` is true.
};

/// Sorted by name.
std::span<const Method> methods();
/// Null when there is none.
inline const Method* find_method(std::string_view name) {
  const std::span<const Method> rows = methods();
  const auto row = std::ranges::lower_bound(rows, name, {}, &Method::name);
  return row != rows.end() && row->name == name ? &*row : nullptr;
}

}  // namespace ptwop::rpc
