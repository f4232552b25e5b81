// Point reads, scans and snapshots for readers.
#include "store/memory_reads.h"
#include "store/rocks_store_impl.h"

namespace ptwop::store {

Result<std::optional<Bytes>> RocksStoreImpl::get(Table table, BytesView key,
                                                 engine::ReadMode mode) const {
  const bool memory = mode == engine::ReadMode::memory;
  const bool cached = table == Table::state;  // what clients ask for
  uint64_t version = 0;
  if (cached)
    if (auto found = values_.find(key, version)) return found;
  if (const auto ahead = this->ahead())
    if (const Change* change = ahead->find(table, key))
      return change->kind == Change::Kind::put ? std::optional(change->value) : std::nullopt;
  std::shared_lock lock(database_mutex_, std::defer_lock);
  if (memory && !lock.try_lock()) return fail(Code::overloaded, "the database is being reopened");
  if (!memory) lock.lock();
  if (!database_) return closed();
  auto value = get_locked(rocksdb::ReadOptions(), table, key, mode);
  if (cached && memory && value && *value) values_.insert(key, **value, version);
  return value;
}

Result<std::optional<Bytes>> RocksStoreImpl::get_locked(const rocksdb::ReadOptions& options,
                                                        Table table, BytesView key,
                                                        engine::ReadMode mode) const {
  std::optional<MemoryOnly> no_disk;
  if (mode == engine::ReadMode::memory) no_disk.emplace();
  rocksdb::PinnableSlice value;
  const auto status = database_->db().Get(options, database_->family(table), slice(key), &value);
  if (status.IsNotFound()) return std::optional<Bytes>();
  if (no_disk && status.IsAborted())
    return fail(Code::overloaded, "the data is not cached and requires a disk read");
  if (!status.ok()) return alarm_->on_read_error(read_error(status));
  return std::optional<Bytes>(view(value));
}

Result<void> RocksStoreImpl::scan_latest(const Scan& scan, const Visit& visit) const {
  if (!scan.until.empty() && scan.from >= scan.until) return {};
  if (const auto ahead = this->ahead(); ahead && ahead->affects(scan)) ahead->over.wait(false);
  const std::shared_lock lock(database_mutex_);
  if (!database_) return closed();
  return scan_locked(scan, visit);
}

Result<void> RocksStoreImpl::scan_locked(const Scan& scan, const Visit& visit) const {
  const auto scanned = run_scan(*database_, gaps_, scan, visit);
  return scanned ? scanned : alarm_->on_read_error(scanned.error());
}

/// By one of RocksDB's snapshots. After a failure the database is opened anew: then it is over.
class RocksStoreImpl::Now final : public engine::StoreReader {
 public:
  Now(const RocksStoreImpl& store, uint64_t opened, uint64_t epoch,
      const rocksdb::Snapshot* snapshot)
      : store_(store), opened_(opened), epoch_(epoch), snapshot_(snapshot) {}
  ~Now() override {
    const std::shared_lock lock(store_.database_mutex_);
    if (there()) store_.database_->db().ReleaseSnapshot(snapshot_);
  }
  Now(const Now&) = delete;
  Now& operator=(const Now&) = delete;

  Result<std::optional<Bytes>> get(Table table, BytesView key, engine::ReadMode) const override {
    const std::shared_lock lock(store_.database_mutex_);
    if (!there()) return over();
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_;
    return store_.get_locked(options, table, key, engine::ReadMode::any);
  }
  Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
    return run({table, from, until, reverse, nullptr, snapshot_, epoch_}, visit);
  }
  Result<void> scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                             const engine::Omit& omit, const Visit& visit) const override {
    return run({table, from, until, reverse, &omit, snapshot_, epoch_}, visit);
  }

 private:
  Result<void> run(const Scan& scan, const Visit& visit) const {
    const std::shared_lock lock(store_.database_mutex_);
    return there() ? store_.scan_locked(scan, visit) : over();
  }
  bool there() const { return store_.database_ && store_.opened_ == opened_; }
  static Error over() { return fail(Code::overloaded, "the database was reopened; try again"); }
  const RocksStoreImpl& store_;
  const uint64_t opened_, epoch_;
  const rocksdb::Snapshot* const snapshot_;
};

std::shared_ptr<const engine::StoreReader> RocksStoreImpl::as_now() const {
  if (const auto ahead = this->ahead()) ahead->over.wait(false);
  const std::shared_lock lock(database_mutex_);
  const uint64_t epoch = gaps_.epoch();
  return std::make_shared<Now>(*this, opened_, epoch,
                               database_ ? database_->db().GetSnapshot() : nullptr);
}

uint64_t RocksStoreImpl::bytes_in(Table table, BytesView from, BytesView until) const {
  const std::shared_lock lock(database_mutex_);
  if (!database_) return 0;
  rocksdb::SizeApproximationOptions options;
  options.include_memtables = true;
  const rocksdb::Range range(slice(from), slice(until));
  uint64_t size = 0;
  const auto status =
      database_->db().GetApproximateSizes(options, database_->family(table), &range, 1, &size);
  return status.ok() ? size : 0;
}

}  // namespace ptwop::store
