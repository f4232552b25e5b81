#include "store/kubo_repository.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sodium.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "base/json_value.h"
#include "base/multiaddr.h"
#include "base/parsing.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using access::Secret;

struct KuboFile {
  const char* name;
  bool is_required;
};

/// What Kubo reads when it opens a repository (repo/fsrepo/fsrepo.go). It creates the rest.
/// `config` is written last, because Kubo and kubo-init take a folder with that file for a
/// repository.
constexpr auto kKuboFiles = std::to_array<KuboFile>({
    {"version", true},
    {"datastore_spec", true},
    {"swarm.key", false},
    {"libp2p-resource-limit-overrides.json", false},
    {"config", true},
});
constexpr size_t kKuboFileBytesMax = 1 << 20;
constexpr int kMovedKubosMax = 1000;
constexpr size_t kKuboNonceBytes = crypto_secretbox_NONCEBYTES;
constexpr size_t kKuboOverheadBytes = kKuboNonceBytes + crypto_secretbox_MACBYTES;

Secret kubo_key(BytesView store_key) {
  return Secret::derived(crypto_secretbox_KEYBYTES, "ptwop/backup/kubo/key", store_key);
}

Result<Secret> read_kubo_file(const std::string& path) {
  PTWOP_TRY(auto input, files::Input::open(path));
  if (input.size() == 0) return fail(Code::corrupt, "{} is empty", path);
  if (input.size() > kKuboFileBytesMax) return fail(Code::corrupt, "{} is larger than 1 MiB", path);
  Secret content(input.size());
  PTWOP_TRY(const size_t size, input.read(reinterpret_cast<char*>(content.data()), content.size()));
  content.shrink(size);
  return content;
}

/// Returns the peer ID in a configuration, or an empty string unless it also has a private key.
std::string peer_id_in(BytesView config) {
  const auto parsed = json::parse(config);
  if (!parsed) return "";
  const json::Value& identity = json::member(*parsed, "Identity");
  const std::string_view id = json::member_text(identity, "PeerID");
  return is_peer_id(id) && !json::member_text(identity, "PrivKey").empty() ? std::string(id) : "";
}

bool is_missing_or_empty(const std::string& folder) {
  std::error_code error;
  return fs::symlink_status(folder, error).type() == fs::file_type::not_found ||
         (fs::is_directory(folder, error) && fs::is_empty(folder, error));
}

/// Kubo holds a POSIX record lock on `repo.lock`.
bool is_kubo_running(const std::string& repository) {
  const files::Fd file(
      ::open((repository + "/repo.lock").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  struct flock lock {};
  lock.l_type = F_WRLCK;
  return file && ::fcntl(file.get(), F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/// Moves the repository to an unused name in `kReplaced`, and returns its new path.
Result<std::string> move_kubo_aside(const DataFolder& folder) {
  const std::string replaced = folder.in(kReplaced);
  if (::mkdir(replaced.c_str(), 0700) != 0 && errno != EEXIST)
    return files::system_error("make", replaced);
  std::string to = fmt::format("{}/{}", replaced, kKubo);
  for (int number = 2; number < kMovedKubosMax && !is_missing_or_empty(to); ++number)
    to = fmt::format("{}/{}-{}", replaced, kKubo, number);
  if (::rename(folder.in(kKubo).c_str(), to.c_str()) != 0)
    return files::system_error("move", folder.in(kKubo));
  files::sync_folder(replaced);
  return to;
}

Result<void> write_kubo(const DataFolder& folder, const KuboFiles& kubo) {
  const std::string repository = folder.in(kKubo);
  if (::mkdir(repository.c_str(), 0700) != 0 && errno != EEXIST)
    return files::system_error("make", repository);
  for (const KuboFile& file : kKuboFiles) {
    const auto content = kubo.by_name.find(file.name);
    if (content == kubo.by_name.end()) continue;
    PTWOP_TRY(auto output, files::NewFile::make(repository + '/' + file.name));
    PTWOP_CHECK(output.write(content->second));
    PTWOP_CHECK(output.finish());
  }
  if (!files::sync_folder(folder.path())) return files::system_error("sync", folder.path());
  return {};
}

}  // namespace

Result<std::optional<KuboFiles>> read_kubo(const DataFolder& folder) {
  const std::string repository = folder.in(kKubo);
  if (is_missing_or_empty(repository)) return std::optional<KuboFiles>();
  KuboFiles kubo;
  for (const KuboFile& file : kKuboFiles) {
    auto content = read_kubo_file(repository + '/' + file.name);
    if (content)
      kubo.by_name.emplace(file.name, std::move(*content));
    else if (file.is_required || content.error().code != Code::not_found)
      return content.error();
  }
  if (BytesView version = kubo.by_name["version"]; !parse_integer<int>(take_until(version, '\n')))
    return fail(Code::corrupt, "{}/version is damaged", repository);
  if (!json::parse(kubo.by_name["datastore_spec"]))
    return fail(Code::corrupt, "{}/datastore_spec is damaged", repository);
  kubo.peer_id = peer_id_in(kubo.by_name["config"]);
  if (kubo.peer_id.empty()) return fail(Code::corrupt, "{}/config is damaged", repository);
  return std::optional(std::move(kubo));
}

// The result is a nonce and a secretbox. In the box, each file is "NAME SIZE\n" and its content.
Bytes encrypt_kubo(const KuboFiles& kubo, BytesView store_key) {
  Bytes plain;
  for (const auto& [name, content] : kubo.by_name)
    plain.append(fmt::format("{} {}\n", name, content.size())).append(BytesView(content));
  const Secret nonce_key = Secret::derived(32, "ptwop/backup/kubo/nonce", store_key);
  const Secret nonce = Secret::derived(kKuboNonceBytes, plain, nonce_key);
  Bytes out{BytesView(nonce)};
  out.resize(kKuboOverheadBytes + plain.size());
  crypto_secretbox_easy(u8(out) + kKuboNonceBytes, u8(plain), plain.size(), nonce.data(),
                        kubo_key(store_key).data());
  sodium_memzero(plain.data(), plain.size());
  return out;
}

Result<KuboFiles> decrypt_kubo(BytesView encrypted, BytesView store_key) {
  const Error unreadable = fail(Code::corrupt, "cannot decrypt the backup's copy of Kubo's files");
  if (encrypted.size() <= kKuboOverheadBytes) return unreadable;
  Secret plain(encrypted.size() - kKuboOverheadBytes);
  if (crypto_secretbox_open_easy(plain.data(), u8(encrypted) + kKuboNonceBytes,
                                 encrypted.size() - kKuboNonceBytes, u8(encrypted),
                                 kubo_key(store_key).data()) != 0)
    return unreadable;
  KuboFiles kubo;
  for (std::string_view rest = plain; !rest.empty();) {
    const std::string_view name = take_until(rest, ' ');
    const auto size = parse_integer<size_t>(take_until(rest, '\n'));
    if (!size || *size > rest.size() || std::ranges::count(kKuboFiles, name, &KuboFile::name) == 0)
      return unreadable;
    kubo.by_name.emplace(name, Secret::copy_of(rest.substr(0, *size)));
    rest.remove_prefix(*size);
  }
  kubo.peer_id = peer_id_in(kubo.by_name["config"]);
  if (kubo.peer_id.empty()) return unreadable;
  return kubo;
}

Result<KuboRestored> restore_kubo(const DataFolder& folder, const KuboFiles& kubo) {
  const std::string repository = folder.in(kKubo);
  const auto present = read_kubo(folder);
  KuboRestored done{.peer_id = kubo.peer_id};
  done.was_present = present && *present && (*present)->peer_id == kubo.peer_id;
  if (done.was_present) return done;
  if (is_kubo_running(repository))
    return fail(Code::exists,
                "a Kubo is running on {}, which the backup's Kubo is to replace: stop it, and "
                "restore again; nothing was restored",
                repository);
  if (!is_missing_or_empty(repository)) {
    PTWOP_TRY(done.moved_to, move_kubo_aside(folder));
  }
  const auto written = write_kubo(folder, kubo);
  if (written) return done;
  std::error_code ignored;
  for (const KuboFile& file : kKuboFiles) fs::remove(repository + '/' + file.name, ignored);
  if (!done.moved_to.empty()) fs::rename(done.moved_to, repository, ignored);
  return written.error();
}

}  // namespace ptwop::store
