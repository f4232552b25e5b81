#include "store/salvage.h"

#include <fcntl.h>
#include <rocksdb/cache.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <boost/crc.hpp>
#include <boost/endian/conversion.hpp>
#include <filesystem>

#include "base/spare_file.h"
#include "engine/repair/row_writer.h"
#include "store/database.h"
#include "store/database_files.h"
#include "store/file_system.h"
#include "store/rocks_options.h"
#include "store/sync_ledger.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using engine::RowRange;
using engine::Table;

/// Copies a file with zeros in place of unreadable pages, so that a bad sector is read only once.
Result<void> copy_readable(const std::string& from, const std::string& to) {
  constexpr size_t kPageBytes = 4096;
  std::error_code missing;
  const uint64_t size = fs::file_size(from, missing);
  Bytes bytes(missing ? 0 : size, '\0');
  const files::Fd fd(::open(from.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd && (errno == EACCES || errno == EMFILE)) return files::system_error("open", from);
  for (size_t at = 0; at < bytes.size(); at += kPageBytes)
    std::ignore = ::pread(fd.get(), &bytes[at], std::min(kPageBytes, bytes.size() - at),
                          static_cast<off_t>(at));
  return files::write_unsynced(to, bytes);
}

/// Returns a key after `key` at which `rows` can be read again, trying ever larger jumps. Returns
/// nothing if the damage reaches the end of the table.
std::optional<Bytes> find_readable(rocksdb::Iterator& rows, Bytes key) {
  constexpr size_t kProbeBytes = 64;
  for (key.resize(kProbeBytes); !key.empty(); key.pop_back())
    for (unsigned first = static_cast<uint8_t>(key.back()), step = 1; first + step <= UINT8_MAX;
         step *= 2) {
      key.back() = static_cast<char>(first + step);
      rows.Seek(slice(key));
      if (rows.status().ok()) return key;
    }
  return std::nullopt;
}

constexpr size_t kLogBlockBytes = 32 << 10;
/// A fragment starts with a checksum (4 bytes), its length (2) and its type (1).
constexpr size_t kLengthAt = 4, kTypeAt = 6, kFragmentHeadBytes = 7;
enum FragmentType : char { kWhole = 1, kFirst, kMiddle, kLast };

uint32_t masked_crc32c(BytesView bytes) {
  boost::crc_optimal<32, 0x1edc6f41, 0xffffffff, 0xffffffff, true, true> crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return std::rotr(static_cast<uint32_t>(crc.checksum()), 15) + 0xa282ead8;
}

/// Returns the payload of the fragment with which `block` starts, if that is intact.
std::optional<BytesView> payload_in(BytesView block) {
  const size_t size = boost::endian::load_little_u16(u8(block) + kLengthAt);
  if (block[kTypeAt] < kWhole || block[kTypeAt] > kLast ||
      kFragmentHeadBytes + size > block.size() ||
      masked_crc32c(block.substr(kTypeAt, 1 + size)) != boost::endian::load_little_u32(u8(block)))
    return std::nullopt;
  return block.substr(kFragmentHeadBytes, size);
}

/// Reads a damaged write-ahead log. RocksDB's own reader is not public, and gives up the rest of a
/// 32 KiB block after an error.
/// Format: https://github.com/facebook/rocksdb/wiki/Write-Ahead-Log-File-Format
class LogReader {
 public:
  /// `log` is the decrypted file, and must outlive the reader.
  explicit LogReader(BytesView log) : log_(log) {}

  /// Returns the next intact record, which is a rocksdb::WriteBatch, or nothing at the end.
  std::optional<Bytes> next() {
    std::optional<Bytes> record;
    while (offset_ < log_.size()) {
      const BytesView block = log_.substr(offset_, kLogBlockBytes - offset_ % kLogBlockBytes);
      if (block.size() < kFragmentHeadBytes) {  // Padding.
        offset_ += block.size();
        continue;
      }
      const auto payload = payload_in(block);
      if (!payload) {
        skipped_ = true;
        record.reset();
        ++offset_;
        continue;
      }
      offset_ += kFragmentHeadBytes + payload->size();
      const char type = block[kTypeAt];
      if (type == kWhole || type == kFirst) record.emplace();
      if (!record) continue;
      *record += *payload;
      if (type == kWhole || type == kLast) return record;
    }
    return std::nullopt;
  }

  /// True once the reader has passed bytes that belong to no intact record.
  bool has_skipped() const { return skipped_; }

 private:
  BytesView log_;
  size_t offset_ = 0;
  bool skipped_ = false;
};

/// Collects the changes in a batch of a write-ahead log.
class Replay final : public rocksdb::WriteBatch::Handler {
 public:
  engine::Changes changes;
  std::vector<Bytes> notes;  ///< See Database::note_of.

  rocksdb::Status PutCF(uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    if (family == 0) notes.emplace_back(view(key));
    return add(engine::Change::Kind::put, family, key, value);
  }
  rocksdb::Status DeleteCF(uint32_t family, const rocksdb::Slice& key) override {
    return add(engine::Change::Kind::erase, family, key, {});
  }
  rocksdb::Status DeleteRangeCF(uint32_t family, const rocksdb::Slice& from,
                                const rocksdb::Slice&) override {
    return add(engine::Change::Kind::erase_prefix, family, from, {});
  }

 private:
  rocksdb::Status add(engine::Change::Kind kind, uint32_t family, const rocksdb::Slice& key,
                      const rocksdb::Slice& value) {
    if (family > 0 && family <= engine::kTables)
      changes.push_back({kind, static_cast<Table>(family - 1), key.ToString(), value.ToString()});
    return rocksdb::Status::OK();
  }
};

class Salvage {
 public:
  Salvage(const std::string& from, BytesView key, const std::string& work, engine::StateStore& to,
          const engine::RepairProgress& progress)
      : from_(from + '/'),
        work_(work + '/'),
        to_(to),
        progress_(progress),
        env_(rocksdb::NewCompositeEnv(
            std::make_shared<FileSystem>(rocksdb::FileSystem::Default(), key))),
        unsound_(SyncLedger(rocksdb::FileSystem::Default(), from).find_damaged()) {
    options_.paranoid_checks = false;  // Open without the missing files.
    for (auto& family : families_) family.options.force_consistency_checks = false;
  }

  Result<engine::Damage> run() {
    PTWOP_CHECK(link_tables());
    PTWOP_TRY(const bool has_manifest, copy_manifest());
    damage_ = engine::Damage::everywhere();
    if (has_manifest) {
      PTWOP_TRY(damage_.ranges, copy_tables(damage_.ranges));
    }
    // A damaged block also hides the rows that other files have in its range. RepairDB writes a
    // manifest of only the intact files. Their rows may be outdated, so the ranges stay damaged.
    if (!damage_.ranges.empty() && !files_of(work_, FileKind::table).empty()) {
      const auto status = rocksdb::RepairDB(work_, options_, families_);
      if (!status.ok()) return error_from(status, "list the intact table files");
      PTWOP_CHECK(copy_tables(damage_.ranges));
    }
    PTWOP_CHECK(replay_logs());
    PTWOP_CHECK(rows_.flush());
    return damage_;
  }

 private:
  Result<void> link_tables() {
    const auto names = files_of(from_, FileKind::table);
    for (size_t i = 0; i < names.size(); ++i) {
      PTWOP_CHECK(progress_("checking table files", i, names.size()));
      const std::string from = from_ + names[i], to = work_ + names[i];
      if (!check_table(*env_, from).ok() || ::link(from.c_str(), to.c_str()) != 0)
        PTWOP_CHECK(copy_readable(from, to));
    }
    return {};
  }

  /// Returns false if there is no manifest that can be trusted.
  Result<bool> copy_manifest() {
    const auto names = files_of(from_, FileKind::manifest);
    if (std::ranges::count(unsound_, FileKind::manifest, kind_of) > 0) return false;
    for (const std::string& name : names) PTWOP_CHECK(copy_readable(from_ + name, work_ + name));
    PTWOP_CHECK(copy_readable(from_ + "CURRENT", work_ + "CURRENT"));
    return is_current_intact(*env_, work_) ||
           (names.size() == 1 &&
            rocksdb::WriteStringToFile(env_.get(), names[0] + '\n', work_ + "CURRENT").ok());
  }

  /// Copies the rows in `ranges` from the database in `work_`. Returns the unreadable ranges.
  Result<std::vector<RowRange>> copy_tables(const std::vector<RowRange>& ranges) {
    std::vector<RowRange> unreadable;
    for (const RowRange& range : ranges) {
      // One table at a time, because RepairDB omits those without a file.
      const auto table = static_cast<size_t>(range.table);
      const auto database =
          Database::open(options_, {families_[0], families_[1 + table]}, work_, true);
      if (!database) {
        unreadable.push_back(range);
        continue;
      }
      for (const auto& file : (*database)->table_files())
        if (file.column_family_name == families_[1 + table].name)
          flushed_[table] = std::max(flushed_[table], file.largest_seqno);
      PTWOP_CHECK(copy_range(**database, range, unreadable));
    }
    return unreadable;
  }

  Result<void> copy_range(const Database& database, const RowRange& range,
                          std::vector<RowRange>& unreadable) {
    const std::unique_ptr<rocksdb::Iterator> at(
        database.db().NewIterator(rocksdb::ReadOptions(), database.families()[1]));
    const auto copy = [&]() -> Result<void> {
      PTWOP_CHECK(rows_.put(range.table, view(at->key()), view(at->value())));
      return ++copied_ % 4096 == 0 ? progress_("copying rows", copied_, 0) : Result<void>();
    };
    for (std::optional<Bytes> from = range.from; from && range.contains(*from);) {
      RowRange gap{range.table, *from, {}};
      for (at->Seek(slice(*from)); at->Valid() && range.contains(view(at->key())); at->Next()) {
        PTWOP_CHECK(copy());
        gap.from.assign(view(at->key())) += '\0';
      }
      if (at->status().ok()) break;
      from = find_readable(*at, gap.from);
      gap.until = from.value_or(Bytes());
      // The jump may have passed readable rows.
      if (from)
        for (at->SeekForPrev(slice(*from)); at->Valid() && view(at->key()) >= gap.from;
             at->Prev()) {
          if (range.contains(view(at->key()))) PTWOP_CHECK(copy());
          gap.until = view(at->key());
        }
      unreadable.push_back(std::move(gap));
    }
    return {};
  }

  /// No table file is ahead of the newest log. If only that has a hole, the commits before the hole
  /// are a consistent state. Of the later ones only new nodes are kept, which can be verified.
  Result<void> replay_logs() {
    auto names = files_of(from_, FileKind::log);
    for (const std::string& name : unsound_)
      if (kind_of(name) == FileKind::log && std::ranges::count(names, name) == 0)
        names.push_back(name);
    std::ranges::sort(names, is_older);
    bool older_hole = false;
    std::optional<uint64_t> expected;
    for (const std::string& name : names) {
      older_hole = damage_.commits_lost;
      PTWOP_CHECK(copy_readable(from_ + name, work_ + "log"));
      Bytes log;
      rocksdb::ReadFileToString(env_.get(), work_ + "log", &log).PermitUncheckedError();
      LogReader reader(log);
      while (auto record = reader.next()) {
        if (record->size() < rocksdb::WriteBatch().GetDataSize()) continue;
        const uint64_t sequence = boost::endian::load_little_u64(u8(*record));
        const rocksdb::WriteBatch batch(std::move(*record));
        older_hole |= !reader.has_skipped() && sequence != expected.value_or(sequence);
        damage_.commits_lost |= older_hole || reader.has_skipped();
        expected = sequence + batch.Count();
        PTWOP_CHECK(
            replay(batch, *expected, damage_.commits_lost && !older_hole && name == names.back()));
      }
      damage_.commits_lost |= std::ranges::count(unsound_, name) > 0;
    }
    if (older_hole) damage_.ranges = engine::Damage::everywhere().ranges;
    return {};
  }

  /// `end` is the sequence number that follows the batch.
  Result<void> replay(const rocksdb::WriteBatch& batch, uint64_t end, bool only_new_nodes) {
    Replay replay;
    if (const auto status = batch.Iterate(&replay); !status.ok())
      return error_from(status, "read the write-ahead log");
    if (only_new_nodes) PTWOP_CHECK(rows_.flush());
    for (engine::Change& change : replay.changes) {
      if (end <= flushed_[static_cast<size_t>(change.table)] &&
          !damage_.touches(change.table, change.key))
        continue;
      if (only_new_nodes) {
        if (change.table != Table::nodes || change.kind != engine::Change::Kind::put) continue;
        PTWOP_TRY(const auto known, to_.get(Table::nodes, change.key));
        if (known) continue;
      }
      PTWOP_CHECK(rows_.add(std::move(change)));
    }
    for (const Bytes& note : replay.notes) {
      PTWOP_CHECK(rows_.flush());
      to_.reclaim(static_cast<Table>(note[0]), note.substr(1));
    }
    return {};
  }

  const std::string from_, work_;
  engine::StateStore& to_;
  const engine::RepairProgress& progress_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::vector<std::string> unsound_;  ///< The damaged logs and manifests.
  const std::shared_ptr<rocksdb::Cache> cache_ = rocksdb::NewLRUCache(kMemoryBytesMax);
  rocksdb::DBOptions options_ = database_options(env_.get(), cache_);
  std::vector<rocksdb::ColumnFamilyDescriptor> families_ = column_families(cache_);
  engine::RowWriter rows_{to_};
  engine::Damage damage_;
  std::array<uint64_t, engine::kTables> flushed_{};  ///< The last sequence number in each table.
  uint64_t copied_ = 0;
};

}  // namespace

Result<engine::Damage> salvage(const std::string& from, BytesView key, const std::string& work,
                               engine::StateStore& to, const engine::RepairProgress& progress) {
  std::error_code ignored;
  fs::create_directory(work, ignored);
  auto damage = Salvage(from, key, work, to, progress).run();
  fs::remove_all(work, ignored);
  return damage;
}

}  // namespace ptwop::store
