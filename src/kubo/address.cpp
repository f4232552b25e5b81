#include "kubo/address.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "base/bytes.h"
#include "base/files.h"
#include "base/parsing.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kFileBytesMax = 4096;

Error unreadable_address(std::string_view text) {
  return fail(Code::invalid_params,
              "not an address of Kubo's API: \"" + std::string(text.substr(0, 100)) +
                  "\" (use http://127.0.0.1:5001, /ip4/127.0.0.1/tcp/5001 or /unix/<path>)");
}

bool valid_port(std::string_view text) { return parse_integer<uint16_t>(text).value_or(0) > 0; }

// Letters, digits, dots, dashes (and colons inside brackets): nothing that could end the host part
// of a URL.
bool valid_host(std::string_view host, bool ip6) {
  if (host.empty() || host.size() > 253) return false;
  return std::ranges::all_of(host, [ip6](char c) {
    const bool word = (c >= '0' && c <= '9') || (lower(c) >= 'a' && lower(c) <= 'z') || c == '.';
    return word || (ip6 ? c == ':' : c == '-' || c == '_');
  });
}

Result<ApiAddress> parse_url(std::string_view text) {
  std::string_view rest = text.substr(std::string_view("http://").size());
  if (rest.ends_with('/')) rest.remove_suffix(1);
  const bool ip6 = rest.starts_with('[');
  const size_t host_end = ip6 ? rest.find(']') : rest.find(':');
  std::string_view host =
      rest.substr(ip6 ? 1 : 0, host_end == std::string_view::npos ? host_end : host_end - ip6);
  std::string_view port = host_end == std::string_view::npos ? "" : rest.substr(host_end + ip6);
  if (ip6 && host_end == std::string_view::npos) return unreadable_address(text);
  if (port.empty()) port = ":80";
  if (port.front() != ':' || !valid_port(port.substr(1)) || !valid_host(host, ip6))
    return unreadable_address(text);
  const std::string name = ip6 ? "[" + std::string(host) + "]" : std::string(host);
  return ApiAddress{"http://" + name + std::string(port), "", std::string(text)};
}

Result<ApiAddress> parse_multiaddr(std::string_view text) {
  std::string_view rest = text;
  if (rest.ends_with("/http")) rest.remove_suffix(5);
  constexpr std::string_view kUnix = "/unix/";
  if (rest.starts_with(kUnix)) {
    // `/unix//run/api` and `/unix/run/api` both mean /run/api.
    std::string path(rest.substr(kUnix.size() - 1));
    if (path.starts_with("//")) path.erase(0, 1);
    if (path.size() < 2 || path.size() > 107) return unreadable_address(text);
    return ApiAddress{"http://localhost", std::move(path), std::string(text)};
  }
  take_until(rest, '/');
  const std::string_view kind = take_until(rest, '/');
  std::string host(take_until(rest, '/'));
  const std::string_view transport = take_until(rest, '/'), port = rest;
  const bool ip6 = kind == "ip6";
  const bool known = ip6 || kind == "ip4" || kind == "dns" || kind == "dns4" || kind == "dns6";
  if (!known || !valid_host(host, ip6) || transport != "tcp" || !valid_port(port))
    return unreadable_address(text);
  // What a Kubo that listens everywhere writes down; one connects to the machine itself.
  if (ip6 && host == "::") host = "::1";
  if (kind == "ip4" && host == "0.0.0.0") host = "127.0.0.1";
  if (ip6) host = "[" + host + "]";
  return ApiAddress{"http://" + host + ":" + std::string(port), "", std::string(text)};
}

struct File {
  std::string text;
  struct stat info = {};
  bool is_private = false;
};

Result<File> read_small_file(const std::string& path) {
  const files::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd) return fail(Code::not_found, "cannot read " + path);
  File file{.text = std::string(kFileBytesMax, '\0'), .is_private = files::is_private(fd.get())};
  const bool regular = ::fstat(fd.get(), &file.info) == 0 && S_ISREG(file.info.st_mode);
  const ssize_t size = regular ? ::read(fd.get(), file.text.data(), file.text.size()) : -1;
  if (size < 0) return fail(Code::not_found, "cannot read " + path);
  if (size == static_cast<ssize_t>(kFileBytesMax))
    return fail(Code::invalid_params, path + " is too large");
  file.text.resize(static_cast<size_t>(size));
  file.text.erase(file.text.find_last_not_of(" \t\r\n") + 1);
  return file;
}

std::string base64_padded(std::string_view text) {
  std::string out = base64(text);
  while (out.size() % 4) out += '=';
  return out;
}

// As Kubo's ConvertAuthSecret (config/api.go): it compares this with the header, byte by byte.
std::optional<std::string> authorization_of(std::string_view secret) {
  const size_t colon = secret.find(':');
  if (colon == std::string_view::npos) {
    // A header that was copied is none: Kubo would want its first word twice.
    const bool header = secret.starts_with("Bearer ") || secret.starts_with("Basic ");
    if (secret.empty() || header) return std::nullopt;
    return "Bearer " + std::string(secret);
  }
  const std::string_view type = secret.substr(0, colon), value = secret.substr(colon + 1);
  if (value.empty()) return std::nullopt;
  if (type == "bearer") return "Bearer " + std::string(value);
  if (type != "basic") return std::nullopt;
  const bool encoded = value.find(':') == std::string_view::npos;
  return "Basic " + (encoded ? std::string(value) : base64_padded(value));
}

std::optional<std::string> users_repository() {
  if (const char* repo = std::getenv("IPFS_PATH"); repo && *repo) return repo;
  if (const char* home = std::getenv("HOME"); home && *home) return std::string(home) + "/.ipfs";
  return std::nullopt;
}

bool has_ipfs_on_path() {
  const char* path = std::getenv("PATH");
  for (std::string_view rest = path ? path : ""; !rest.empty();)
    if (::access((std::string(take_until(rest, ':')) + "/ipfs").c_str(), X_OK) == 0) return true;
  return false;
}

}  // namespace

Result<ApiAddress> parse_api_address(std::string_view text) {
  if (std::ranges::any_of(text, [](char c) { return c <= ' ' || c == 0x7f; }))
    return unreadable_address("(it contains whitespace or control characters)");
  if (text.starts_with("http://")) return parse_url(text);
  if (text.starts_with('/')) return parse_multiaddr(text);
  return unreadable_address(text);
}

Result<ApiAddress> discover_api_address() {
  const auto repository = users_repository();
  if (!repository)
    return fail(Code::kubo_offline, "no Kubo found: neither IPFS_PATH nor HOME is set");
  const std::string path = *repository + "/api";
  auto file = read_small_file(path);
  if (!file) return fail(Code::kubo_offline, "no running Kubo found: there is no " + path);
  return parse_api_address(file->text);
}

bool seems_missing(std::string_view address) {
  if (!address.empty()) {
    const auto given = parse_api_address(address);
    if (!given || given->url != "http://127.0.0.1:5001") return false;
  }
  const auto repository = users_repository();
  if (repository && ::access((*repository + "/config").c_str(), F_OK) == 0) return false;
  return !has_ipfs_on_path();
}

Result<std::string> read_authorization(const std::string& path) {
  PTWOP_TRY(const File file, read_small_file(path));
  if (!file.is_private) {
    return fail(Code::not_permitted, path + " can be read by others: run `chmod 600 " + path + "`");
  }
  if (file.info.st_uid != ::geteuid() && file.info.st_uid != 0) {
    return fail(Code::not_permitted, path + " belongs to another user");
  }
  std::string_view text = file.text;
  if (constexpr std::string_view kMark = "\xef\xbb\xbf"; text.starts_with(kMark))
    text.remove_prefix(kMark.size());
  if (std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }))
    return fail(Code::invalid_params, path + " must hold one line of plain characters");
  if (auto header = authorization_of(text)) return std::move(*header);
  return fail(Code::invalid_params,
              path +
                  " must contain a secret in the format of Kubo's API.Authorizations: "
                  "bearer:TOKEN, basic:USER:PASSWORD, basic:BASE64, or a bare token");
}

}  // namespace ptwop::kubo
