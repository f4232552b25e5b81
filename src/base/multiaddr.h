// The text form of libp2p addresses (multiaddrs), as far as this project inspects them.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace ptwop {

/// True for at most 128 letters and digits. Such an ID needs no escaping in a URL.
bool is_peer_id(std::string_view text);
/// True if `address` ends with "/p2p/<peer>" and needs no escaping in a URL.
bool is_address_of(std::string_view address, std::string_view peer);
/// Returns the peer that an IP or DNS address leads to. Empty if `address` is anything else.
std::string_view peer_of(std::string_view address);

/// Returns the address without its final "/p2p/<peer>".
std::string_view location_of(std::string_view address);
/// True for TCP without a further transport on top.
bool is_plain_tcp(std::string_view address);

/// From where an address can be reached, widest first.
enum class AddressScope : uint8_t { global, private_network, relayed, loopback };
AddressScope scope_of(std::string_view address);

inline constexpr size_t kPeerAddressesMax = 6;
/// Selects the addresses of one peer that are worth passing on, best first.
std::vector<std::string> best_addresses(std::vector<std::string> addresses);

/// Returns the direct addresses among `addresses`, with `host` in place of their own hosts. `host`
/// is an IP address or a DNS name. Fails with invalid_params if it is neither.
Result<std::vector<std::string>> at_host(const std::vector<std::string>& addresses,
                                         std::string_view host);

inline constexpr size_t kListedAddressesMax = 16;
/// Splits a comma-separated list of at most 16 addresses. Fails with invalid_params.
Result<std::vector<std::string>> split_addresses(std::string_view text);

}  // namespace ptwop
