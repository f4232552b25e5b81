#include "store/rocks_options.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/flush_block_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <utility>

#include "base/log.h"
#include "engine/common/ports.h"
#include "store/database_files.h"

namespace ptwop::store {
namespace {

/// RocksDB's errors go where ours go; its warnings are about its own pace. It writes no LOG file:
/// that one would not be encrypted.
class LogLines final : public rocksdb::Logger {
 public:
  LogLines() : Logger(rocksdb::InfoLogLevel::WARN_LEVEL) {}
  void LogHeader(const char*, va_list) override {}
  void Logv(const rocksdb::InfoLogLevel level, const char* format, va_list values) override {
    const bool error = level >= rocksdb::InfoLogLevel::ERROR_LEVEL;
    const auto ours = error ? log::Level::warn : log::Level::debug;
    if (level < GetInfoLogLevel() || !log::enabled(ours)) return;
    char line[512];
    std::vsnprintf(line, sizeof line, format, values);
    log::write(ours, "store", "rocksdb", {{"says", std::string_view(line)}});
  }
};

/// Gives each large value a block of its own. RocksDB would add it to a block that is not full yet.
/// The cache has no room for such a block while the memtables are full, so every read of a small
/// row in it would decrypt and decompress the large value too.
class LargeValuesApart final : public rocksdb::FlushBlockPolicyFactory {
 public:
  const char* Name() const override { return "LargeValuesApart"; }
  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new Policy(rocksdb::FlushBlockBySizePolicyFactory().NewFlushBlockPolicy(options, block));
  }

 private:
  class Policy final : public rocksdb::FlushBlockPolicy {
   public:
    explicit Policy(rocksdb::FlushBlockPolicy* by_size) : by_size_(by_size) {}
    /// Returns true if this row starts a new block.
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      const bool is_first = std::exchange(is_first_, false);
      return by_size_->Update(key, value) || (!is_first && value.size() > kLargeBytes);
    }

   private:
    static constexpr size_t kLargeBytes = 16 << 10;
    const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    bool is_first_ = true;
  };
};

rocksdb::CompressionType compression() {
  const auto there = rocksdb::GetSupportedCompressions();
  for (const auto type : {rocksdb::kLZ4Compression, rocksdb::kSnappyCompression})
    if (std::find(there.begin(), there.end(), type) != there.end()) return type;
  return rocksdb::kNoCompression;
}

rocksdb::ColumnFamilyOptions table_options(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions blocks;
  blocks.block_cache = cache;
  blocks.flush_block_policy_factory = std::make_shared<LargeValuesApart>();
  blocks.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // Everything that is in memory counts against the cache's size.
  blocks.cache_index_and_filter_blocks = true;
  blocks.metadata_cache_options.unpartitioned_pinning = rocksdb::PinningTier::kAll;
  blocks.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  blocks.block_restart_interval = 4;  // fewer neighbours to read past; our keys are short
  // RocksDB 8.6 has a newer one, which Debian 12's cannot read: a backup opens on either.
  blocks.format_version = 5;

  rocksdb::ColumnFamilyOptions options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(blocks));
  options.compression = compression();
  options.write_buffer_size = kMemtableBytesMax;
  options.max_write_buffer_number = 3;
  // A table with a few rows takes a whole one: all memtables together are full sooner by that.
  options.arena_block_size = 64 << 10;
  options.memtable_prefix_bloom_size_ratio = 0.02;  // most keys asked for are not in there
  options.memtable_whole_key_filtering = true;
  options.target_file_size_base = 16 << 20;
  options.max_bytes_for_level_base = 64 << 20;
  options.level_compaction_dynamic_level_bytes = true;
  return options;
}

}  // namespace

rocksdb::DBOptions database_options(rocksdb::Env* env,
                                    const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::DBOptions options;
  options.env = env;
  options.info_log = std::make_shared<LogLines>();
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  // Stops without an error at the first bad record. The stricter modes refuse a log that a power
  // cut has torn, so SyncLedger checks first that no synced record is bad.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options.write_buffer_manager =
      std::make_shared<rocksdb::WriteBufferManager>(kMemtablesBytesMax, cache);
  options.max_total_wal_size = 2 * kMemtablesBytesMax;
  options.max_background_jobs = 2;
  options.max_open_files = 256;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.skip_stats_update_on_db_open = true;
  options.recycle_log_file_num = 0;  // list/README.md: no offset is encrypted twice
  options.allow_mmap_reads = false;
  options.allow_mmap_writes = false;  // the encryption has no way into a mapping
  options.allow_data_in_errors = false;
  options.avoid_flush_during_shutdown = true;  // the log has it all
  return options;
}

std::vector<rocksdb::ColumnFamilyDescriptor> column_families(
    const std::shared_ptr<rocksdb::Cache>& cache) {
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : {"default", "nodes", "state", "index", "meta", "outbox"})
    families.emplace_back(name, table_options(cache));
  families[1].options.compression = rocksdb::kNoCompression;  // most nodes are ciphertext
  // Lists that are compacted go in order: files of such deletions are merged with what they delete.
  families[1].options.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(1024, 512));
  // Rows of the index are tiny, so little is flushed at a time, and merged with all of the first
  // level: that has to be small.
  families[3].options.max_bytes_for_level_base = 4 << 20;
  families[3].options.target_file_size_base = 4 << 20;
  return families;
}

rocksdb::Status enable_file_deletions(rocksdb::DB& db) {
#if ROCKSDB_MAJOR >= 9
  return db.EnableFileDeletions();
#else
  return db.EnableFileDeletions(false);
#endif
}

Error error_from(const rocksdb::Status& status, std::string_view what) {
  const std::string text = status.ToString();
  const bool full = status.IsNoSpace() || text.find("No space left") != std::string::npos ||
                    text.find("quota exceeded") != std::string::npos;
  const bool passes = status.IsIncomplete() || text.find("Too many open files") != text.npos;
  const Code code = full                    ? Code::disk_full
                    : status.IsCorruption() ? Code::corrupt
                    : passes                ? Code::overloaded
                                            : Code::internal;
  return fail(code, "cannot {}: {}", what, text);
}

Error read_error(const rocksdb::Status& status, std::string_view what) {
  Error error = error_from(status, what);
  if (is_damage(status)) error.code = Code::corrupt;
  return error;
}

}  // namespace ptwop::store
