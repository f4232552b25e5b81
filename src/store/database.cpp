#include "store/database.h"

#include <fmt/format.h>
#include <rocksdb/convenience.h>
#include <rocksdb/version.h>

#include <filesystem>

#include "base/log.h"
#include "store/encryption.h"
#include "store/log_space.h"
#include "store/rocks_options.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using engine::Change;

/// Returns an exclusive upper bound for all keys that start with `prefix`.
Bytes prefix_end(BytesView prefix) {
  Bytes end(prefix);
  while (!end.empty() && end.back() == '\xff') end.pop_back();
  if (end.empty()) return Bytes(kKeyBytesMax + 1, '\xff');
  end.back() = static_cast<char>(end.back() + 1);
  return end;
}

}  // namespace

Result<void> set_torn_aside(const std::string& database, const std::string& aside) {
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(database, error)) {
    const std::string name = entry.path().filename();
    if (!entry.is_regular_file(error)) continue;
    if (name.ends_with(".log")) trim_log(entry.path());
    if (fs::file_size(entry.path(), error) >= kNonceBytes) continue;
    if (name == "LOCK" || name == "SYNCED") continue;
    fs::rename(entry.path(), fs::path(aside) / name, error);
    if (error) return fail(Code::internal, "cannot quarantine {}: {}", name, error.message());
    log::warn("store", "quarantined a truncated file", {{"file", name}});
  }
  return {};
}

Result<std::unique_ptr<Database>> Database::open(
    const rocksdb::DBOptions& options, const std::vector<rocksdb::ColumnFamilyDescriptor>& tables,
    const std::string& folder, bool read_only) {
  std::unique_ptr<Database> out(new Database);
#if ROCKSDB_MAJOR >= 11
  std::unique_ptr<rocksdb::DB>& db = out->db_;
#else
  rocksdb::DB* db = nullptr;
#endif
  const auto status =
      read_only ? rocksdb::DB::OpenForReadOnly(options, folder, tables, &out->families_, &db)
                : rocksdb::DB::Open(options, folder, tables, &out->families_, &db);
  if (!status.ok()) return read_error(status, fmt::format("open the database in {}", folder));
#if ROCKSDB_MAJOR < 11
  out->db_.reset(db);
#endif
  return out;
}

Database::~Database() {
  if (!db_) return;
  rocksdb::CancelAllBackgroundWork(db_.get(), true);
  for (auto* handle : families_) db_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
}

std::vector<rocksdb::LiveFileMetaData> Database::table_files() const {
  std::vector<rocksdb::LiveFileMetaData> files;
  db_->GetLiveFilesMetaData(&files);
  return files;
}

void Database::set_automatic_compactions(bool on) const {
  for (auto* family : families_)
    db_->SetOptions(family, {{"disable_auto_compactions", on ? "false" : "true"}})
        .PermitUncheckedError();
}

Result<void> Database::collect(rocksdb::WriteBatch& batch, const engine::Changes& changes) const {
  for (const Change& change : changes) {
    if (change.key.size() > kKeyBytesMax)
      return fail(Code::too_large, "a stored key must not exceed {} bytes", kKeyBytesMax);
    auto* in = family(change.table);
    rocksdb::Status status;
    switch (change.kind) {
      case Change::Kind::put:
        status = batch.Put(in, slice(change.key), slice(change.value));
        break;
      case Change::Kind::erase:
        status = batch.Delete(in, slice(change.key));
        break;
      case Change::Kind::erase_prefix:
        status = batch.DeleteRange(in, slice(change.key), slice(prefix_end(change.key)));
        if (status.ok())
          status = batch.Put(families_[0], slice(note_of(change.table, change.key)), {});
        break;
    }
    if (!status.ok()) return error_from(status, "collect the changes");
  }
  return {};
}

std::vector<Bytes> Database::erased() const {
  std::vector<Bytes> notes;
  const std::unique_ptr<rocksdb::Iterator> at(
      db_->NewIterator(rocksdb::ReadOptions(), families_[0]));
  for (at->SeekToFirst(); at->Valid(); at->Next()) notes.emplace_back(view(at->key()));
  at->status().PermitUncheckedError();
  return notes;
}

bool Database::reclaim(BytesView note, std::atomic<bool>& cancel) const {
  const Bytes prefix(note.substr(1)), end = prefix_end(prefix);
  const rocksdb::Slice first = slice(prefix), last = slice(end);
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;  // let automatic compactions continue
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.canceled = &cancel;
  return db_->CompactRange(options, family(static_cast<engine::Table>(note[0])), &first, &last)
      .ok();
}

rocksdb::Status Database::forget(const std::vector<Bytes>& notes) const {
  rocksdb::WriteBatch batch;
  for (const Bytes& note : notes)
    if (auto status = batch.Delete(families_[0], slice(note)); !status.ok()) return status;
  return db_->Write(rocksdb::WriteOptions(), &batch);
}

}  // namespace ptwop::store
