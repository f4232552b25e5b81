#include "store/scan.h"

#include <rocksdb/perf_context.h>
#include <rocksdb/snapshot.h>

#include <algorithm>
#include <utility>

#include "store/rocks_options.h"

namespace ptwop::store {
namespace {

/// A range is worth remembering if crossing it took this many steps. A jump over a known gap needs
/// a new iterator, which takes about as long as kJumpSteps.
constexpr uint64_t kGapStepsMin = 256, kJumpSteps = 32;
constexpr uint64_t kCancelCheckRows = 4096;
/// A range is not examined further once this many rows have appeared in it.
constexpr size_t kNewRowsMax = 256;

/// One pass over the range of a scan, in one view of the database.
class Pass {
 public:
  Pass(const Database& database, Gaps& gaps, const Scan& scan)
      : database_(database), gaps_(gaps), scan_(scan) {}

  Result<void> run(const engine::StoreReader::Visit& visit) {
    Gap rest{Bytes(scan_.from), upper_bound(), scan_.omit ? scan_.omit->now_ms : 0};
    if (rest.from >= rest.until) return {};
    const bool reverse = scan_.reverse;
    std::optional<rocksdb::ManagedSnapshot> own;  // the ranges between gaps need one view
    if (!scan_.snapshot) {
      scan_.epoch = gaps_.epoch();
      if (gaps_.find(scan_.table, rest, reverse, scan_.epoch))
        scan_.snapshot = own.emplace(&database_.db()).snapshot();
    }
    edge_ = reverse ? rest.until : rest.from;
    while (const auto gap = scan_.snapshot ? gaps_.find(scan_.table, rest, reverse, scan_.epoch)
                                           : std::nullopt) {
      PTWOP_TRY(const bool more, reverse ? iterate(gap->until, rest.until, visit)
                                         : iterate(rest.from, gap->from, visit));
      if (!more) return {};
      (reverse ? rest.until : rest.from) = reverse ? gap->from : gap->until;
      steps_ += kJumpSteps;
      gone_ms_ = std::max(gone_ms_, gap->gone_ms);
    }
    PTWOP_TRY(const bool more, iterate(rest.from, rest.until, visit));
    if (more) end_gap(reverse ? Bytes(scan_.from) : upper_bound());
    return {};
  }

  /// The ranges between the visited rows that took many steps.
  const std::vector<Gap>& found() const { return found_; }

 private:
  Bytes upper_bound() const {
    return scan_.until.empty() ? Bytes(kKeyBytesMax + 1, '\xff') : Bytes(scan_.until);
  }

  /// Visits the rows in [from, until). Returns false if `visit` stopped the scan.
  Result<bool> iterate(BytesView from, BytesView until, const engine::StoreReader::Visit& visit) {
    if (from >= until) return true;
    const rocksdb::Slice lower = slice(from), upper = slice(until);
    rocksdb::ReadOptions options;
    options.snapshot = scan_.snapshot;
    options.iterate_lower_bound = &lower;
    options.iterate_upper_bound = &upper;
    const std::unique_ptr<rocksdb::Iterator> at(
        database_.db().NewIterator(options, database_.family(scan_.table)));
    const uint64_t& markers = rocksdb::get_perf_context()->internal_delete_skipped_count;
    for (bool first = true;; first = false) {
      const uint64_t before = markers;
      if (scan_.reverse)
        first ? at->SeekToLast() : at->Prev();
      else
        first ? at->SeekToFirst() : at->Next();
      steps_ += markers - before;
      if (!at->Valid()) break;
      const BytesView key = view(at->key()), value = view(at->value());
      if (omits(value)) {
        if (++omitted_ % kCancelCheckRows == 0 && scan_.omit->cancelled && scan_.omit->cancelled())
          return fail(Code::timed_out, "the scan was cancelled");
        continue;
      }
      if (steps_ >= kGapStepsMin) end_gap(scan_.reverse ? Bytes(key) + '\0' : Bytes(key));
      steps_ = gone_ms_ = 0;
      edge_.assign(key);
      if (!scan_.reverse) edge_ += '\0';
      if (!visit(key, value)) return false;
    }
    if (!at->status().ok()) return read_error(at->status());
    return true;
  }

  bool omits(BytesView value) {
    if (!scan_.omit) return false;
    const uint64_t gone_ms = scan_.omit->gone_ms(value);
    if (gone_ms > scan_.omit->now_ms) return false;
    ++steps_;
    gone_ms_ = std::max({gone_ms_, gone_ms, uint64_t{1}});
    return true;
  }

  /// Notes the range between `edge_` and `end`, if it took many steps.
  void end_gap(Bytes end) {
    if (steps_ < kGapStepsMin || end == edge_ || found_.size() == Gaps::kPerTableMax) return;
    found_.push_back(scan_.reverse ? Gap{std::move(end), edge_, gone_ms_}
                                   : Gap{edge_, std::move(end), gone_ms_});
  }

  const Database& database_;
  Gaps& gaps_;
  Scan scan_;
  /// Where the range after the last visited row begins, and what was passed since.
  Bytes edge_;
  uint64_t steps_ = 0, gone_ms_ = 0;
  uint64_t omitted_ = 0;
  std::vector<Gap> found_;
};

}  // namespace

Result<void> run_scan(const Database& database, Gaps& gaps, const Scan& scan,
                      const engine::StoreReader::Visit& visit) {
  Pass pass(database, gaps, scan);
  PTWOP_CHECK(pass.run(visit));
  // Rows may have been written since the scan began, so each range is read again under a watch.
  for (const Gap& range : pass.found()) {
    if (!gaps.watch(scan.table, range)) break;
    Pass again(database, gaps, {scan.table, range.from, range.until, scan.reverse, scan.omit});
    size_t rows = 0;
    const bool read = again.run([&](BytesView, BytesView) { return ++rows < kNewRowsMax; }).ok();
    gaps.add_watched(again.found());
    if (!read) break;  // the caller has its rows already
  }
  return {};
}

}  // namespace ptwop::store
