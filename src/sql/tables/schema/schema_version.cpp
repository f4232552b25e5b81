#include "sql/tables/schema/schema_version.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/parsing.h"
#include "ipld/cid.h"
#include "sql/tables/schema/generated_keys.h"

namespace ptwop::tables {
namespace {

constexpr Step kFirstHash = Step{1} << 63;
constexpr size_t kLabelBytesMax = 200;

/// Returns the columns that name a migration. The others, such as times, differ between devices.
std::vector<size_t> naming_columns(const SchemaObject& journal) {
  const std::string name = lower(journal.name);
  const auto text = split_table(journal.sql);
  // Some tools keep such a table beside their journal. A journal that the channel names is none.
  const bool is_auxiliary = std::ranges::count(sql::kJournals, name) > 0 &&
                            (name.ends_with("lock") || name.ends_with("metadata"));
  if (!text || is_auxiliary) return {};
  std::vector<size_t> columns;
  for (size_t i = 0; i < text->columns.size(); ++i) {
    std::string_view column = text->columns[i];
    if (sql::Token{.source = name_of(sql::take_token(column))}.is(
            {"app", "name", "version", "version_num", "version_id", "hash", "migration",
             "migration_name", "migrationid", "filename"}))
      columns.push_back(i);
  }
  return columns.empty() ? std::vector<size_t>{0} : columns;
}

}  // namespace

Steps steps_in(const std::vector<SchemaObject>& objects, const std::vector<std::string>& state,
               const Journals& journals, StepLabels* labels) {
  constexpr std::string_view kPragma = "PRAGMA user_version = ";
  std::map<std::string, std::vector<size_t>> columns;
  for (const SchemaObject& object : objects)
    if (object.type == "table" && journals.contains(object.name))
      columns[object.name] = naming_columns(object);
  Steps steps;
  const auto add = [&](Step step, const std::string& label) {
    steps.insert(step);
    if (labels) labels->try_emplace(step, label.substr(0, kLabelBytesMax));
  };
  for (const std::string_view sql : state) {
    if (sql.starts_with(kPragma))
      if (const auto number = parse_integer<uint32_t>(sql.substr(kPragma.size())); number > 0U)
        add(*number, "user_version " + std::to_string(*number));
    const auto terms = terms_of(sql);
    const auto journal = columns.find(parse_insert(terms).name);
    if (journal == columns.end() || journal->second.empty() || !is_group(terms.back())) continue;
    const auto values = items_of(terms.back());
    std::string name = lower(journal->first);
    for (const size_t i : journal->second)
      if (i < values.size()) name.append(" ").append(values[i]);
    add(read_be64(ipld::sha256(name)) | kFirstHash, name);
  }
  return steps;
}

Version::Version(Steps recorded, const StepLinks& links)
    : recorded_(std::move(recorded)), all_(recorded_) {
  for (std::vector<Step> open(all_.begin(), all_.end()); !open.empty();) {
    const Step step = open.back();
    open.pop_back();
    for (auto at = links.lower_bound({step, 0}); at != links.end() && at->first == step; ++at)
      if (all_.insert(at->second).second) open.push_back(at->second);
  }
}

bool Version::has(Step step) const {
  const auto found = all_.lower_bound(step);
  return found != all_.end() && (*found == step || *found < kFirstHash);
}

bool Version::includes(const Version& other) const {
  return std::ranges::all_of(other.recorded_, [this](Step step) { return has(step); });
}

// A step that its predecessor replaces is a downgrade.
Steps StepTracker::observe(Steps now) {
  std::ranges::set_difference(steps_, now, std::inserter(removed_, removed_.end()));
  Steps added;
  for (const Step step : now)
    if (!steps_.contains(step) && removed_.erase(step) == 0) added.insert(step);
  steps_ = std::move(now);
  if (added.empty()) return added;
  for (const Step earlier : std::exchange(removed_, {}))
    for (const Step step : added)
      if (std::min(step, earlier) >= kFirstHash && !Version({earlier}, links_).has(step) &&
          links_.emplace(step, earlier).second)
        new_links_.emplace(step, earlier);
  return added;
}

}  // namespace ptwop::tables
