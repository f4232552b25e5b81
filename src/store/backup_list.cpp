#include "store/backup_list.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "base/parsing.h"
#include "ipld/cid.h"

namespace ptwop::store {
namespace {

constexpr std::string_view kFormatWords = "ptwopdb backup ", kFirstLine = "ptwopdb backup 1\n";
constexpr std::string_view kOlderPrefix = "BACKUP-", kAsidePrefix = "ASIDE-";
constexpr size_t kListBytesMax = 64 << 20;

/// Returns the first word of the file's line in the list.
std::string_view list_word(std::string_view name) {
  if (name == kOpenChannels) return "gateway";
  if (name == kMemberNames) return "names";
  if (name == kKubo) return "kubo";
  return name == kHttpTokens ? "extra" : "file";
}

bool is_hash(std::string_view text) {
  return text.size() == 64 && text.find_first_not_of("0123456789abcdef") == text.npos;
}

/// Validates the characters too, because the identity is displayed to users.
bool is_did(std::string_view text) {
  return text.starts_with("did:key:") && text.size() <= 256 &&
         std::all_of(text.begin() + 8, text.end(),
                     [](unsigned char c) { return std::isalnum(c) != 0; });
}

/// True if a backup may contain a file with this name, and so a restore may write it.
bool is_name(std::string_view name) {
  for (const StoredFile& file : kStoredFiles)
    if (file.name == name) return file.is_in_backup() || file.backup == StoredFile::Backup::packed;
  if (!name.starts_with("rocksdb/")) return false;
  name.remove_prefix(8);
  return !name.empty() && name.size() <= 64 && name[0] != '.' &&
         std::ranges::all_of(name, [](unsigned char c) {
           return std::isalnum(c) || c == '.' || c == '-' || c == '_';
         });
}

Error damaged(const std::string& path) { return fail(Code::corrupt, "{} is damaged", path); }

/// Returns the list without its last line, or an empty string unless that line is its checksum.
std::string_view checked_part(std::string_view text) {
  const std::string_view part = text.substr(0, text.rfind("sha256 "));
  const bool is_intact =
      text.substr(part.size()) == fmt::format("sha256 {}\n", hex(ipld::sha256(part)));
  return is_intact ? part : std::string_view();
}

/// Returns the version that wrote the list if it is later than this one, or else an empty string.
std::string later_release_in(std::string_view text) {
  constexpr std::string_view kMaker = "\nmade by ptwopd ";
  const size_t at = text.find(kMaker);
  if (at == text.npos) return "";
  text.remove_prefix(at + kMaker.size());
  const auto parts_of = [](std::string_view version) {
    std::array<uint32_t, 3> parts{};
    for (uint32_t& part : parts)
      part = parse_integer<uint32_t>(take_until(version, '.')).value_or(0);
    return parts;
  };
  const auto parts = parts_of(text.substr(0, text.find_first_not_of("0123456789.")));
  return parts > parts_of(PTWOP_VERSION) ? fmt::format("{}", fmt::join(parts, ".")) : "";
}

/// Reads a line that names no file. Returns false if it has an unknown word or value.
bool read_field(std::string_view word, std::string_view value, BackupList& list) {
  const auto read_number = [](std::string_view text, uint64_t& to) {
    const auto number = parse_integer<uint64_t>(text);
    to = number.value_or(to);
    return number.has_value();
  };
  if (word == "time_ms") return read_number(value, list.made_ms);
  if (word == "generation") return read_number(value, list.generation);
  if (word == "keep") return read_number(value, list.keep);
  if (word == "channel" && list.channels) {
    BackupChannel& channel = (*list.channels)[std::string(take_until(value, ' '))];
    const bool has_nodes = read_number(take_until(value, ' '), channel.nodes);
    const std::string_view state = take_until(value, ' ');
    channel.sound = state == "sound";
    return has_nodes && (channel.sound || state == "flawed") && value.empty();
  }
  if (word == "identity") list.identity = value;
  if (word == "channels") list.channels.emplace();
  return word == "identity" || word == "channels" || word == "made";
}

}  // namespace

std::string backup_channel_id(std::string_view address) { return hex(ipld::sha256(address)); }

const BackupFile* BackupList::find(std::string_view name) const {
  const auto found = std::ranges::find(files, name, &BackupFile::name);
  return found == files.end() ? nullptr : &*found;
}

const char* BackupList::missing_file() const {
  for (const char* name : {"FORMAT", "store.key", "rocksdb/CURRENT"})
    if (!find(name)) return name;
  return nullptr;
}

std::string encode_backup_list(const BackupList& list) {
  std::string out(kFirstLine);
  out += fmt::format("made by ptwopd {}\nidentity {}\ntime_ms {}\n", PTWOP_VERSION, list.identity,
                     list.made_ms);
  out += fmt::format("generation {}\nkeep {}\n", list.generation, list.keep);
  if (list.channels) {
    out += "channels\n";
    for (const auto& [id, channel] : *list.channels)
      out +=
          fmt::format("channel {} {} {}\n", id, channel.nodes, channel.sound ? "sound" : "flawed");
  }
  for (const BackupFile& file : list.files)
    out += fmt::format("{} {} {} {}\n", list_word(file.name), file.hash, file.size, file.name);
  return out + fmt::format("sha256 {}\n", hex(ipld::sha256(out)));
}

Error later_backup(const std::string& path, std::string_view release, std::string_view unknown) {
  std::string shown(unknown.substr(0, 64));
  std::ranges::replace_if(
      shown, [](unsigned char c) { return !std::isprint(c); }, '?');
  return fail(Code::outdated,
              "{} was made by a later release of PtwopDB{}, and this ptwopd {} does not know {}",
              path, release.empty() ? "" : fmt::format(" ({})", release), PTWOP_VERSION, shown);
}

Result<BackupList> read_backup_list(const std::string& path) {
  PTWOP_TRY(auto input, files::Input::open(path, false));
  if (input.size() > kListBytesMax) return damaged(path);
  std::string text(input.size(), '\0');
  PTWOP_TRY(const size_t size, input.read(text.data(), text.size()));
  text.resize(size);
  std::string_view rest = checked_part(text);
  if (!rest.starts_with(kFormatWords)) return damaged(path);
  BackupList list;
  list.later_release = later_release_in(rest);
  if (!rest.starts_with(kFirstLine))
    return later_backup(path, list.later_release, "its format, which is another version");
  rest.remove_prefix(kFirstLine.size());
  const bool is_later = !list.later_release.empty();
  const auto unknown = [&](std::string_view what) {
    return is_later ? later_backup(path, list.later_release, what) : damaged(path);
  };
  std::set<std::string_view> names;
  while (!rest.empty()) {
    std::string_view line = take_until(rest, '\n');
    const std::string_view word = take_until(line, ' ');
    if (word != "file" && word != "extra" && word != "gateway" && word != "names" &&
        word != "kubo") {
      // A restore that skipped a later release's line could silently leave out a file.
      if (!read_field(word, line, list) && is_later)
        return unknown(fmt::format("its field {}", word));
      continue;
    }
    const std::string_view hash = take_until(line, ' ');
    const auto bytes = parse_integer<uint64_t>(take_until(line, ' '));
    if (!is_hash(hash) || !bytes || !is_name(line) || !names.insert(line).second)
      return unknown(fmt::format("its file {}", line));
    list.files.push_back({std::string(line), std::string(hash), *bytes});
  }
  if (!is_did(list.identity)) return unknown("its kind of identity");
  if (is_later && list.missing_file()) return unknown("its set of files");
  return list;
}

std::string older_list_name(uint64_t made_ms, uint64_t generation) {
  return fmt::format("{}{:%FT%H%M%S}Z-{}", kOlderPrefix,
                     fmt::gmtime(static_cast<std::time_t>(made_ms / 1000)), generation);
}

std::optional<uint64_t> generation_in(std::string_view name) {
  const size_t at = name.rfind("Z-");
  if (!name.starts_with(kOlderPrefix) || at == name.npos) return std::nullopt;
  return parse_integer<uint64_t>(name.substr(at + 2));
}

std::string aside_list_name(const BackupList& list) {
  return std::string(kAsidePrefix) +
         older_list_name(list.made_ms, list.generation).substr(kOlderPrefix.size());
}

bool is_aside_list(std::string_view name) { return name.starts_with(kAsidePrefix); }

bool is_system_file(std::string_view name) {
  constexpr auto kNames = std::to_array<std::string_view>({"lost+found",
                                                           ".DS_Store",
                                                           ".fseventsd",
                                                           ".localized",
                                                           ".TemporaryItems",
                                                           ".VolumeIcon.icns",
                                                           ".com.apple.timemachine.donotpresent",
                                                           ".metadata_never_index",
                                                           ".directory",
                                                           ".hidden",
                                                           "System Volume Information",
                                                           "$RECYCLE.BIN",
                                                           "Thumbs.db",
                                                           "desktop.ini",
                                                           "@eaDir",
                                                           "#recycle",
                                                           "#snapshot",
                                                           ".zfs",
                                                           ".stfolder",
                                                           "aquota.user",
                                                           "aquota.group"});
  constexpr auto kPrefixes = std::to_array<std::string_view>(
      {"._", ".Spotlight-", ".DocumentRevisions-", ".Trash", ".snapshot", ".nfs", ".fuse_hidden"});
  return std::ranges::count(kNames, name) > 0 ||
         std::ranges::any_of(kPrefixes,
                             [&](std::string_view one) { return name.starts_with(one); });
}

Result<files::Fd> lock_backup(const std::string& path, int how) {
  files::Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd) return files::system_error("open", path);
  if (::flock(fd.get(), how | LOCK_NB) != 0)
    return fail(Code::exists, "another backup or restore is using {}", path);
  return fd;
}

}  // namespace ptwop::store
