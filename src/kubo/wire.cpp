#include "kubo/wire.h"

#include <algorithm>
#include <charconv>

#include "base/json.h"
#include "base/json_value.h"
#include "base/limits.h"
#include "base/parsing.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kDepthMax = 8;
constexpr size_t kWordBytesMax = 128;

Error odd(std::string_view what) {
  return fail(Code::kubo_refused, "Kubo's response to " + std::string(what) + " is malformed");
}

std::string text_of(const json::Value& value, std::string_view name) {
  return std::string(json::member_text(value, name));
}

std::vector<std::string> texts_of(const json::Value& value, std::string_view name) {
  std::vector<std::string> out;
  for (const json::Value& item : json::member(value, name).items)
    if (item.is(json::Kind::string)) out.push_back(item.text);
  return out;
}

// A short word of printable ASCII, so that it may be logged and shown as it is.
Result<std::string> word_of(std::string_view body, std::string_view name, std::string_view what) {
  const auto parsed = json::parse(body, kDepthMax);
  std::string word = parsed ? text_of(*parsed, name) : "";
  if (word.empty() || word.size() > kWordBytesMax ||
      std::ranges::any_of(word, [](char c) { return c <= ' ' || c > '~'; }))
    return odd(what);
  return word;
}

// Of go-libp2p's core/routing/query.go.
enum class QueryEvent : int64_t { error = 3, provider = 4 };

void each_event(std::string_view body, QueryEvent wanted,
                const std::function<void(const json::Value& event)>& use) {
  LineSplitter lines(kLineBytesMax);
  const auto take = [&](std::string_view line) {
    const auto event = json::parse(line, kDepthMax);
    if (event && json::member_integer(*event, "Type") == static_cast<int64_t>(wanted)) use(*event);
    return true;
  };
  (void)lines.feed(body, take);
  (void)lines.feed("\n", take);
}

}  // namespace

std::string multibase(BytesView bytes) { return "u" + base64url(bytes); }

Result<Bytes> from_multibase(std::string_view text) {
  auto bytes = text.starts_with('u') ? from_base64url(text.substr(1)) : std::nullopt;
  if (!bytes) return odd("pubsub/sub");
  return std::move(*bytes);
}

Result<std::string> parse_version(std::string_view body) {
  return word_of(body, "Version", "version");
}
Result<std::string> parse_peer_id(std::string_view body) { return word_of(body, "ID", "id"); }

bool version_at_least(std::string_view version, unsigned major, unsigned minor) {
  unsigned numbers[2] = {};
  const char* at = version.data();
  const char* end = at + version.size();
  for (unsigned& number : numbers) {
    auto [next, error] = std::from_chars(at, end, number);
    if (error != std::errc()) return false;
    at = next == end ? next : next + 1;
  }
  return numbers[0] != major ? numbers[0] > major : numbers[1] >= minor;
}

std::string printable(std::string_view text, size_t bytes_max) {
  std::string out(text.substr(0, bytes_max));
  for (char& c : out) {
    if (c < ' ' || c > '~') c = '?';
  }
  return out;
}

std::string error_text(int status, std::string_view body, size_t bytes_max) {
  auto parsed = json::parse(body, kDepthMax);
  const json::Value* message = parsed ? parsed->find("Message") : nullptr;
  if (!message || !message->is(json::Kind::string))
    return "Kubo answered HTTP " + std::to_string(status);
  return printable(message->text, bytes_max);
}

Result<void> check_stored(std::string_view body, const std::vector<engine::Block>& blocks) {
  size_t count = 0;
  bool equal = true;
  LineSplitter lines(kWordBytesMax * 4);
  const bool cut = lines.feed(body, [&](std::string_view line) {
    auto key = word_of(line, "Key", "block/put");
    equal = key && count < blocks.size() && *key == blocks[count].cid.text();
    ++count;
    return equal;
  });
  if (!cut || !equal || count != blocks.size()) return odd("block/put");
  return {};
}

Result<PubsubMessage> parse_message(std::string_view line) {
  auto parsed = json::parse(line, kDepthMax);
  if (!parsed) return odd("pubsub/sub");
  std::string from = text_of(*parsed, "from");
  if (from.empty() || from.size() > kWordBytesMax) return odd("pubsub/sub");
  PTWOP_TRY(Bytes bytes, from_multibase(json::member_text(*parsed, "data")));
  if (bytes.size() > limits::kMessageBytesMax)
    return fail(Code::too_large, "a pubsub message is too large");
  return PubsubMessage{std::move(from), std::move(bytes)};
}

std::vector<std::string> parse_own_addresses(std::string_view body, std::string_view peer_id) {
  const auto parsed = json::parse(body, kDepthMax);
  if (!parsed) return {};
  std::vector<std::string> addresses = texts_of(*parsed, "Addresses");
  std::erase_if(addresses, [&](const std::string& address) { return peer_of(address) != peer_id; });
  return best_addresses(std::move(addresses));
}

std::optional<uint64_t> parse_received_bytes(std::string_view body) {
  const auto parsed = json::parse(body, kDepthMax);
  const int64_t total = parsed ? json::member_integer(*parsed, "TotalIn", -1) : -1;
  return total < 0 ? std::nullopt : std::optional<uint64_t>(total);
}

Result<std::vector<Peering>> parse_peerings(std::string_view body) {
  const auto parsed = json::parse(body, kDepthMax);
  if (!parsed || !parsed->find("Peers")) return odd("swarm/peering/ls");
  std::vector<Peering> out;
  for (const json::Value& one : json::member(*parsed, "Peers").items)
    if (std::string id = text_of(one, "ID"); is_peer_id(id))
      out.push_back({std::move(id), texts_of(one, "Addrs")});
  return out;
}

Result<std::vector<Listener>> parse_listeners(std::string_view body) {
  auto parsed = json::parse(body, kDepthMax);
  const json::Value* all = parsed ? parsed->find("Listeners") : nullptr;
  if (!all || !(all->is(json::Kind::array) || all->is(json::Kind::null))) return odd("p2p/ls");
  std::vector<Listener> out;
  for (const json::Value& one : all->items) {
    Listener l{text_of(one, "Protocol"), text_of(one, "ListenAddress"),
               text_of(one, "TargetAddress")};
    if (!l.protocol.empty() && !l.listen.empty() && !l.target.empty()) out.push_back(std::move(l));
  }
  return out;
}

static std::string best_address(const SwarmPeer& peer, const json::Value& addresses) {
  const size_t host_end = peer.address.find('/', peer.address.find('/', 1) + 1);
  const std::string_view host = std::string_view(peer.address).substr(0, host_end + 1);
  std::string best = peer.address;
  for (const json::Value& one : addresses.items) {
    if (!one.is(json::Kind::string) || !is_address_of(one.text, peer.peer)) continue;
    if (one.text == peer.address) return one.text;
    if (best == peer.address && one.text.starts_with(host)) best = one.text;
  }
  return best;
}

Result<std::vector<SwarmPeer>> parse_swarm_peers(std::string_view body) {
  auto parsed = json::parse(body, kDepthMax);
  const json::Value* all = parsed ? parsed->find("Peers") : nullptr;
  if (!all || !(all->is(json::Kind::array) || all->is(json::Kind::null))) return odd("swarm/peers");
  std::vector<SwarmPeer> out;
  for (const json::Value& one : all->items) {
    SwarmPeer peer{.peer = text_of(one, "Peer")};
    peer.address = text_of(one, "Addr") + "/p2p/" + peer.peer;
    if (!is_peer_id(peer.peer)) continue;
    peer.is_relayed = scope_of(peer.address) == AddressScope::relayed;
    if (!is_address_of(peer.address, peer.peer)) peer.address.clear();
    peer.is_outbound = json::member_integer(one, "Direction") == 2;
    const json::Value& identify = json::member(one, "Identify");
    for (const json::Value& protocol : json::member(identify, "Protocols").items)
      peer.streams |= protocol.is(json::Kind::string) && protocol.text == "/x/";
    // Where it listens rather than where it called from, which nobody can call.
    peer.address = best_address(peer, json::member(identify, "Addresses"));
    out.push_back(std::move(peer));
  }
  return out;
}

RoutingCalls routing_calls(std::string_view version) {
  const std::string family = version_at_least(version, 0, 14) ? "routing/" : "dht/";
  return {version_at_least(version, 0, 42) ? "provide/once" : family + "provide",
          family + "findprovs"};
}

std::vector<std::string> parse_providers(std::string_view body) {
  std::vector<std::string> out;
  each_event(body, QueryEvent::provider, [&](const json::Value& event) {
    for (const json::Value& one : json::member(event, "Responses").items)
      if (std::string id = text_of(one, "ID"); is_peer_id(id)) out.push_back(std::move(id));
  });
  return out;
}

Result<void> check_provided(std::string_view body) {
  Result<void> out;
  each_event(body, QueryEvent::error, [&](const json::Value& event) {
    out = fail(Code::kubo_refused, printable(text_of(event, "Extra")));
  });
  return out;
}

constexpr std::string_view kLoopback = "/ip4/127.0.0.1/tcp/";

uint16_t loopback_port(std::string_view address) {
  if (!address.starts_with(kLoopback)) return 0;
  return parse_integer<uint16_t>(address.substr(kLoopback.size())).value_or(0);
}

std::string loopback_address(uint16_t port) {
  return std::string(kLoopback) + std::to_string(port);
}

bool LineSplitter::feed(BytesView data, const std::function<bool(std::string_view)>& take) {
  while (!data.empty()) {
    const size_t end = data.find('\n');
    const BytesView piece = data.substr(0, end);
    if (rest_.size() + piece.size() > bytes_max_) return false;
    if (end == BytesView::npos) {
      rest_ += piece;
      return true;
    }
    data.remove_prefix(end + 1);
    std::string joined;
    joined.swap(rest_);
    if (!joined.empty()) joined += piece;
    const std::string_view line = joined.empty() ? piece : std::string_view(joined);
    if (!line.empty() && !take(line)) return true;
  }
  return true;
}

}  // namespace ptwop::kubo
