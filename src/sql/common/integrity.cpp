#include "sql/common/integrity.h"

#include "base/json_value.h"
#include "sql/common/pages.h"
#include "sql/sqlite/connection.h"

namespace ptwop::sqldb {

Result<IntegrityFindings> check_integrity(const std::shared_ptr<const sql::Pages>& pages,
                                          const Clock& clock, const std::function<bool()>& ending) {
  constexpr size_t kFindingsMax = 100;  // SQLite's default
  constexpr size_t kResultBytesMax = 1 << 20;
  IntegrityFindings found;
  if (pages->count() == 0) return found;
  std::string text;
  const auto ran = sql::run_query(pages, "PRAGMA integrity_check", nullptr,
                                  {kFindingsMax, kResultBytesMax, UINT64_MAX, ending}, clock, text);
  if (!ran && ran.error().code != Code::corrupt) return ran.error();
  if (!ran) return IntegrityFindings{.fault = ran.error().message};
  PTWOP_TRY(const json::Value result, json::parse(text));
  for (const json::Value& row : json::member(result, "rows").items) {
    std::string_view line = row.items.at(0).text;
    if (line == "ok") continue;
    if (line.starts_with("*** ")) line.remove_prefix(line.find('\n') + 1);  // a heading
    const bool is_violation = line.starts_with("CHECK ") || line.starts_with("NULL ");
    std::string& first = is_violation ? found.violation : found.fault;
    if (first.empty()) first = line.empty() ? "unreadable" : line.substr(0, line.find('\n'));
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
