#include "sql/common/integrity.h"

#include "base/json_value.h"
#include "base/parsing.h"
#include "sql/common/pages.h"
#include "sql/sqlite/connection.h"
#include "sql/sqlite/newer_definition.h"

namespace ptwop::sqldb {
namespace {

bool has_newer_writer(const sql::Pages& pages) {
  const auto header = pages.count() > 0 ? pages.page(1) : Bytes();
  return header && sql::writer_version(*header) > sql::own_version();
}

/// Whether SQLite reports this for an intact table or index whose definition it has skipped.
bool is_of_skipped_definition(std::string_view finding) {
  return finding.ends_with(" never used") || finding.starts_with("max rootpage ");
}

Result<std::string> run_check(const std::shared_ptr<const sql::Pages>& pages, bool skips,
                              const Clock& clock, const std::function<bool()>& ending) {
  constexpr size_t kFindingsMax = 100;  // SQLite's default
  constexpr size_t kResultBytesMax = 1 << 20;
  const sql::Bounds bounds{kFindingsMax, kResultBytesMax, UINT64_MAX, ending};
  sql::Connection connection(clock, false);
  if (skips) connection.skip_unreadable_definitions();
  PTWOP_CHECK(connection.begin(pages, false));
  std::string text;
  auto ran = connection.run_query("PRAGMA integrity_check", nullptr, bounds, text);
  // An index can call a function that this SQLite lacks. The quick check computes no index keys.
  if (!ran && ran.error().code == Code::invalid_params && has_newer_writer(*pages))
    ran = connection.run_query("PRAGMA quick_check", nullptr, bounds, text);
  if (!ran) return ran.error();
  return text;
}

}  // namespace

Result<void> check_definitions(const std::shared_ptr<const sql::Pages>& pages, const Clock& clock) {
  if (!has_newer_writer(*pages)) return {};
  const auto begun = sql::Connection(clock, false, true).begin(pages, false);
  return !begun && begun.error().code == Code::outdated ? begun : Result<void>();
}

Result<IntegrityFindings> check_integrity(const std::shared_ptr<const sql::Pages>& pages,
                                          const Clock& clock, const std::function<bool()>& ending) {
  IntegrityFindings found;
  if (pages->count() == 0) return found;
  const bool skips = !check_definitions(pages, clock);
  const auto text = run_check(pages, skips, clock, ending);
  if (!text && text.error().code != Code::corrupt) return text.error();
  if (!text) return IntegrityFindings{.fault = text.error().message};
  PTWOP_TRY(const json::Value result, json::parse(*text));
  for (const json::Value& row : json::member(result, "rows").items) {
    std::string_view lines = row.items.at(0).text;
    if (lines == "ok") continue;
    if (lines.starts_with("*** ")) take_until(lines, '\n');  // a heading
    std::string_view line = take_until(lines, '\n');
    while (skips && is_of_skipped_definition(line) && !lines.empty())
      line = take_until(lines, '\n');
    if (skips && is_of_skipped_definition(line)) continue;
    const bool is_violation = line.starts_with("CHECK ") || line.starts_with("NULL ");
    std::string& first = is_violation ? found.violation : found.fault;
    if (first.empty()) first = line.empty() ? "unreadable" : line;
  }
  return found;
}

Result<CheckedPartition> check_partition(const std::shared_ptr<const engine::StoreReader>& store,
                                         uint32_t channel, const std::string& partition,
                                         const Clock& clock, const std::function<bool()>& ending) {
  PTWOP_TRY(Bytes copy, engine::copy_id(*store, channel, partition));
  const auto pages = stored_pages(store, channel, partition);
  if (!pages && pages.error().code != Code::corrupt) return pages.error();
  PTWOP_TRY(IntegrityFindings found, pages ? check_integrity(*pages, clock, ending)
                                           : IntegrityFindings{.fault = pages.error().message});
  return CheckedPartition{{partition, std::move(copy), std::move(found.fault)},
                          std::move(found.violation)};
}

}  // namespace ptwop::sqldb
