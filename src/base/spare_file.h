// Spare copies of small files. The spare of PATH is PATH.spare, and has a checksum. It shows that
// the file is damaged or missing, and what it should hold. Safe from any thread.
#pragma once
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"

namespace ptwop::files {

/// Returns a whole file. Errors: not_found, or an I/O error.
Result<Bytes> read_all(const std::string& path);

/// Replaces a file atomically, but does not wait for the disk. A power cut may leave it empty.
Result<void> write_unsynced(const std::string& path, BytesView bytes);

/// Replaces a file atomically and durably. Its spare is removed first, so that a crash cannot look
/// like damage.
Result<void> replace(const std::string& path, BytesView bytes);

/// Durably removes the spare, so that the file counts as intact in its present state.
Result<void> remove_spare(const std::string& path);

/// Returns the spare's content if the file differs from it or cannot be read. Creates the spare if
/// that is missing or damaged itself.
std::optional<Bytes> spare_if_damaged(const std::string& path);

}  // namespace ptwop::files
