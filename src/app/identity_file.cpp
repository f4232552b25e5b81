#include "app/identity_file.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "base/files.h"
#include "base/log.h"

namespace ptwop::app {
namespace {

using access::Secret;

constexpr const char* kFile = "identity";
constexpr const char* kNext = "identity.next";
constexpr const char* kSuccessor = "identity.successor";
constexpr const char* kReplaced = "replaced";  // the database of who the folder was
constexpr const char* kBeforeImport = "before-import";
constexpr const char* kCredential = "ptwop-identity";
constexpr const char* kStored = "the file `identity` in the data folder";

Result<std::optional<Secret>> credential() {
  const char* const folder = std::getenv("CREDENTIALS_DIRECTORY");
  if (!folder) return std::optional<Secret>();
  return read_key(std::string(folder) + '/' + kCredential);
}

/// The folder's own file says who it is.
Result<void> check_no_credential() {
  PTWOP_TRY(const auto passed, credential());
  if (passed)
    return fail(Code::invalid_params,
                "The identity is passed as the credential ptwop-identity: change it there.");
  return {};
}

/// The key in a file's bytes. `name`: how the file is called in what is said.
Result<access::Identity> open_key(BytesView file, const std::string& name,
                                  const AskPassphrase& ask) {
  const auto open = [&]() -> Result<access::Identity> {
    PTWOP_TRY(const auto owner, access::owner_of(file));
    if (!access::has_passphrase(file)) return access::open_key_file(file, "");
    PTWOP_TRY(const Secret passphrase, ask(access::did_from(owner)));
    return access::open_key_file(file, passphrase);
  };
  auto identity = open();
  if (!identity && identity.error().code == Code::corrupt)
    return fail(Code::corrupt, "{} is damaged: nothing was changed; restore it from your copy",
                name);
  if (!identity)
    return fail(identity.error().code, "cannot unlock {}: {}; nothing was changed", name,
                identity.error().message);
  return identity;
}

/// The key in the file `identity` of a data folder that no daemon is to serve now.
Result<access::Identity> open_stored(const std::string& folder, const AskPassphrase& ask) {
  PTWOP_TRY(const auto stored, read_key(folder + '/' + kFile));
  if (!stored)
    return fail(Code::not_found, "there is no private key in {}: nothing was changed", folder);
  return open_key(*stored, kStored, ask);
}

Result<void> check_new_file(const std::string& to, const std::string& folder) {
  if (!files::is_outside(to, folder))
    return fail(Code::invalid_params, "{} is inside the data folder: choose a path outside it", to);
  struct stat info {};
  if (::lstat(to.c_str(), &info) == 0)
    return fail(Code::exists, "{} already exists: choose a new file name", to);
  return {};
}

Result<void> write_new_file(const std::string& to, BytesView bytes) {
  PTWOP_TRY(auto file, files::NewFile::make(to, ".ptwop-part"));
  PTWOP_CHECK(file.write(bytes));
  return file.finish();
}

/// Copies the key that an import replaces, because it may have roles in others' channels. Only it
/// and the store key can open what a repair has left in the folder.
Result<void> set_key_aside(const store::DataFolder& folder, BytesView imported) {
  PTWOP_TRY(const auto file, read_key(folder.in(kFile)));
  const auto owner = file ? access::owner_of(*file) : fail(Code::not_found, "");
  if (!owner || BytesView(*file) == imported) return {};
  const std::string did = access::did_from(*owner);
  const std::string aside =
      fmt::format("{}/{}/", folder.in(kBeforeImport), did.substr(did.rfind(':') + 1));
  std::error_code ignored;  // The write below reports it.
  std::filesystem::create_directories(aside, ignored);
  PTWOP_TRY(const auto store_key, folder.read("store.key"));
  if (store_key) PTWOP_CHECK(files::replace(aside + "store.key", *store_key));
  log::info("app", "keeping the replaced private key", {{"file", aside + kFile}});
  return files::replace(aside + kFile, *file);
}

/// What an import left for this start. Every step can be done again after a crash: `identity.next`
/// goes last. The folder had no channels.
Result<void> take_place(const store::DataFolder& folder, BytesView file) {
  PTWOP_CHECK(set_key_aside(folder, file));
  std::error_code error;
  std::filesystem::remove_all(folder.in(kReplaced), error);
  std::filesystem::rename(folder.in("rocksdb"), folder.in(kReplaced), error);
  if (error && error != std::errc::no_such_file_or_directory)
    return fail(Code::internal, "cannot move {} away: {}", folder.in("rocksdb"), error.message());
  PTWOP_CHECK(folder.remove("store.key"));
  PTWOP_CHECK(folder.write(kFile, file));
  std::filesystem::remove_all(folder.in(kReplaced), error);
  return folder.remove(kNext);
}

}  // namespace

Result<std::optional<Secret>> read_key(const std::string& path) {
  auto file = files::Input::open(path);
  if (!file && file.error().code == Code::not_found) return std::optional<Secret>();
  if (!file) return file.error();
  Secret bytes(access::kKeyFileBytesMax + 1);
  PTWOP_TRY(const size_t size,
            file->read(reinterpret_cast<char*>(bytes.data()), access::kKeyFileBytesMax + 1));
  bytes.shrink(size);
  return std::optional<Secret>(std::move(bytes));
}

Result<std::optional<access::Identity>> unlock_backup_identity(const std::optional<Bytes>& key_file,
                                                               const AskPassphrase& ask) {
  PTWOP_TRY(const auto passed, credential());
  if (!key_file && !passed) return std::optional<access::Identity>();
  auto identity = key_file ? open_key(*key_file, "the backup's private key", ask)
                           : open_key(*passed, fmt::format("the credential {}", kCredential), ask);
  if (identity) return std::optional(std::move(*identity));
  if (identity.error().code == Code::invalid_params) return std::optional<access::Identity>();
  return identity.error();
}

Result<access::Identity> load_identity(const store::DataFolder& folder, Entropy& entropy,
                                       const AskPassphrase& ask) {
  PTWOP_TRY(const auto next, read_key(folder.in(kNext)));
  if (next) {
    auto identity = open_key(*next, fmt::format("the imported key {}", folder.in(kNext)), ask);
    if (!identity)
      return fail(
          identity.error().code,
          identity.error().message + " (remove that file to keep the folder's current identity)");
    PTWOP_CHECK(take_place(folder, *next));
    return identity;
  }
  PTWOP_TRY(const auto stored, read_key(folder.in(kFile)));
  PTWOP_TRY(const auto secret, credential());
  if (secret) {
    if (stored && !access::has_passphrase(*stored) && BytesView(*stored) != BytesView(*secret))
      return fail(
          Code::corrupt,
          "the credential ptwop-identity is not this data folder's identity: nothing was changed; "
          "use the folder that belongs to it, or remove the credential");
    return open_key(*secret, "the credential ptwop-identity", ask);
  }
  if (stored) {
    struct stat info {};
    if (::stat(folder.in(kFile).c_str(), &info) == 0 && (info.st_mode & 0077))
      log::warn("app", "other users can read the private key: run chmod 600 on the file",
                {{"file", folder.in(kFile)}});
    return open_key(*stored, kStored, ask);
  }
  if (folder.has("store.key"))
    return fail(Code::corrupt,
                "the data folder's identity is missing: nothing was changed; put back the file "
                "`identity`, or pass the credential ptwop-identity");
  auto identity = access::Identity::make(entropy);
  PTWOP_CHECK(folder.write(kFile, identity.seed()));
  return identity;
}

Result<void> change_passphrase(const store::DataFolder& folder, Entropy& entropy,
                               const AskPassphrase& ask, const AskNewPassphrase& fresh) {
  if (folder.has(kNext))
    return fail(Code::exists,
                "a key import is pending: start ptwopd once to complete it; nothing was changed");
  PTWOP_TRY(const auto identity, open_stored(folder.path(), ask));
  if (!fresh) return folder.write(kFile, identity.seed());
  PTWOP_TRY(const Secret passphrase, fresh());
  PTWOP_TRY(const Bytes sealed, access::seal_key_file(identity, passphrase, entropy));
  return folder.write(kFile, sealed);
}

Result<void> export_identity(const store::DataFolder& folder, const access::Identity& identity,
                             const std::optional<Secret>& stored, const std::string& to,
                             bool clear) {
  PTWOP_CHECK(check_new_file(to, folder.path()));
  if (clear) return write_new_file(to, identity.seed());
  if (!stored || !access::has_passphrase(*stored))
    return fail(Code::invalid_params,
                "The private key has no passphrase. Export it with one (ptwopctl identity "
                "passphrase export FILE), or request an unencrypted export (clear=true).");
  return write_new_file(to, *stored);
}

Result<void> export_identity_under(const std::string& folder, const std::string& to,
                                   Entropy& entropy, const AskPassphrase& ask,
                                   const AskNewPassphrase& fresh) {
  PTWOP_CHECK(check_new_file(to, folder));
  PTWOP_TRY(const auto identity, open_stored(folder, ask));
  PTWOP_TRY(const Secret passphrase, fresh());
  PTWOP_TRY(const Bytes sealed, access::seal_key_file(identity, passphrase, entropy));
  return write_new_file(to, sealed);
}

Result<NewIdentity> read_new_identity(const std::string& from) {
  PTWOP_CHECK(check_no_credential());
  PTWOP_TRY(auto file, read_key(from));
  if (!file) return fail(Code::not_found, "There is no file {}.", from);
  const auto owner = access::owner_of(*file);
  if (!owner) return fail(Code::invalid_params, "{}: {}.", from, owner.error().message);
  return NewIdentity{std::move(*file), access::did_from(*owner)};
}

Result<void> keep_for_next_start(const store::DataFolder& folder, const NewIdentity& identity) {
  return folder.write(kNext, identity.file);
}

Result<std::string> make_successor(const store::DataFolder& folder,
                                   const access::Identity& identity, Entropy& entropy) {
  PTWOP_CHECK(check_no_credential());
  PTWOP_TRY(const auto made, read_successor(folder, identity));
  if (made) return made->did();
  const auto fresh = access::Identity::make(entropy);
  PTWOP_TRY(const Bytes sealed, access::seal(identity.key(), fresh.seed()));
  PTWOP_CHECK(folder.write(kSuccessor, sealed));
  files::spare_if_damaged(folder.in(kSuccessor));  // Creates the spare copy.
  return fresh.did();
}

Result<std::optional<access::Identity>> read_successor(const store::DataFolder& folder,
                                                       const access::Identity& identity) {
  std::optional<access::Identity> out;
  // The roles may have moved to this key already, so a damaged file must not count as a used one.
  std::optional<Bytes> sealed = files::spare_if_damaged(folder.in(kSuccessor));
  if (!sealed) {
    PTWOP_TRY(sealed, folder.read(kSuccessor));
  }
  if (!sealed) return out;
  if (const auto seed = identity.open(*sealed)) {
    PTWOP_TRY(out, access::Identity::from_seed(*seed));
  } else {
    PTWOP_CHECK(folder.remove(kSuccessor));  // it is in place: only this was left to do
  }
  return out;
}

Result<void> put_in_place(const store::DataFolder& folder, const access::Identity& successor,
                          const std::optional<Secret>& passphrase, Entropy& entropy) {
  if (passphrase) {
    PTWOP_TRY(const Bytes sealed, access::seal_key_file(successor, *passphrase, entropy));
    PTWOP_CHECK(folder.write(kFile, sealed));
  } else {
    PTWOP_CHECK(folder.write(kFile, successor.seed()));
  }
  return folder.remove(kSuccessor);
}

}  // namespace ptwop::app
