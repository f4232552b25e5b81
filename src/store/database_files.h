// Lists and checks the files in RocksDB's folder. Internal to the store module.
#pragma once
#include <rocksdb/env.h>

#include <string>
#include <string_view>
#include <vector>

namespace ptwop::store {

enum class FileKind : uint8_t { table, log, manifest, other };
FileKind kind_of(std::string_view name);
/// Compares the names of two files of the same kind.
bool is_older(std::string_view name, std::string_view other);
/// Returns the names of the files of one kind, oldest first.
std::vector<std::string> files_of(const std::string& folder, FileKind kind);

/// Makes the next read of a file come from the disk.
void drop_cached_pages(const std::string& path);
/// Reads a table file from the disk and verifies all its checksums.
rocksdb::Status check_table(rocksdb::Env& env, const std::string& path);
/// Checks that the file CURRENT names a manifest that exists.
bool is_current_intact(rocksdb::Env& env, const std::string& folder);

/// True if the failure of a read means that a file is damaged, missing or unreadable.
bool is_damage(const rocksdb::Status& status);

}  // namespace ptwop::store
