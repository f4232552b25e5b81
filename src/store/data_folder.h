// The daemon's data folder: one process at a time, one format version, small files written whole.
// stored_files.h lists its content.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/files.h"
#include "base/result.h"
#include "base/spare_file.h"
#include "store/stored_files.h"

namespace ptwop::store {

/// What this program reads and writes below the data folder. A change of any stored structure
/// raises it.
inline constexpr int kFormatVersion = 9;
/// Data of this format needs no conversion. Opening it only raises the version, because later
/// formats only add to what may be stored: compaction's copies and a `raft` state that a
/// snapshot has replaced (format 4), DocRow::removed_bytes (format 5), a device's own schema, an
/// unfinished first sync and kept databases (format 6), the feed's journal, the record of lost
/// local state and a device's migration history (format 7), that history's entries for a named
/// journal, withdrawn steps and lost triggers (format 8), and the rows of senders' deletions in a
/// log (format 9).
inline constexpr int kOldestFormatVersion = 3;

/// Holds the folder's lock until destroyed.
class DataFolder {
 public:
  /// Makes the folder (0700) if it is missing, and locks it. Errors: `exists`: another process
  /// holds it (the daemon exits 73); `disk_full`; `internal`.
  static Result<DataFolder> lock(std::string path);

  const std::string& path() const { return path_; }
  std::string in(FileName name) const { return path_ + '/' + std::string(name.text()); }

  /// The whole file; nothing if there is none. Refuses more than 1 MiB.
  Result<std::optional<Bytes>> read(FileName name) const;
  /// Replaces the file durably or not at all: a temporary file (0600), fsync, rename, fsync of the
  /// folder.
  Result<void> write(FileName name, BytesView bytes) const {
    return files::replace(in(name), bytes);
  }
  bool has(FileName name) const;
  /// Durably; fine if there is none.
  Result<void> remove(FileName name) const;
  /// True if the folder was deleted or moved since it was locked. Another may be in its place.
  bool is_gone() const;
  /// Call after `lock`. A fresh folder gets `FORMAT`. Errors: `corrupt`: another format version, or
  /// a folder with data and no `FORMAT`: nothing was changed; `disk_full`; `internal`.
  Result<void> check_format() const;

 private:
  DataFolder(std::string path, files::Fd lock) : path_(std::move(path)), lock_(std::move(lock)) {}
  std::string path_;
  files::Fd lock_;
};

/// Returns the database's folder or one of its files, if this process lacks the permission for it.
std::optional<std::string> denied_database_file(const std::string& folder);

}  // namespace ptwop::store
