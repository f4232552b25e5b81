#include "sql/tables/versions/version_log.h"

#include <fmt/format.h>

#include <charconv>
#include <ranges>

#include "base/limits.h"
#include "ipld/cid.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/documents/row_writes.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

constexpr size_t kNumberDigits = 8, kTimeDigits = 12;

uint64_t hex_number(std::string_view digits) {
  uint64_t number = 0;
  std::from_chars(digits.begin(), digits.end(), number, 16);
  return number;
}

}  // namespace

const Version* VersionLog::intern(const Steps& steps) {
  return &versions_.try_emplace(steps, steps, links_).first->second;
}

// Without a report, only conversions are known to change data.
const Run& VersionLog::add_run(Run run, bool has_changes) {
  std::optional<Report>& report = run.upgrade.report;
  for (const auto& [prefix, columns] : std::exchange(run.upgrade.conversions, {}))
    for (const auto& [member, steps] : columns)
      for (const auto& [step, has_changed] : steps) {
        conversions_[prefix][member][step] |= has_changed;
        if (!has_changes) changes_.insert({step, {prefix, member}});
        if (!report) data_steps_[step].insert(run.to);
      }
  if (!report) return runs_.emplace_back(std::move(run));
  for (const auto& [prefix, columns] : std::exchange(report->uses, {}))
    for (const auto& [member, steps] : columns)
      for (const auto& [step, uses] : steps) {
        uses_[prefix][member][step] |= uses;
        if (!has_changes && member.empty() && (uses & kWritten))
          changes_.insert({step, {prefix, member}});
      }
  for (auto& [table, dependency] : std::exchange(report->dependencies, {}))
    dependencies_.try_emplace(table, dependency).first->second.read.merge(dependency.read);
  for (const Step step : report->data_steps) data_steps_[step].insert(run.to);
  const Run& added = runs_.emplace_back(std::move(run));
  for (const auto& [prefix, seeds] : added.upgrade.report->results)
    writing_runs_[prefix].push_back(&added);
  return added;
}

// A new device that replays a step offline lacks all writes. That does no harm if it has written
// no result, and a device with more of the channel has also been the first to run the step.
void VersionLog::find_first_runs() {
  const auto weight = [](const Run& run) {
    if (run.from->recorded().empty()) return size_t{0};
    return run.has_ops ? SIZE_MAX : 1 + run.upgrade.examined.size();
  };
  for (const Run& run : runs_) {
    if (!run.lists_tables()) continue;
    const Report& report = *run.upgrade.report;
    for (const Step step : *report.first_steps) {
      const auto has_seeds = [step](const auto& table) { return table.second.contains(step); };
      const auto is_independent = [&](const Run& other) {
        return weight(other) > weight(run) && other.includes(step) &&
               !other.has_received(run.entry) &&
               (!other.lists_tables() ||
                std::ranges::count(*other.upgrade.report->first_steps, step) > 0);
      };
      if (std::ranges::any_of(report.results, has_seeds) ||
          std::ranges::none_of(runs_, is_independent))
        first_runs_[step].push_back(&run);
    }
  }
}

void VersionLog::drop_withdrawn_steps() {
  Steps converting;
  for (const auto& [prefix, columns] : conversions_)
    for (const auto& [member, steps] : columns)
      for (const auto& [step, has_changed] : steps)
        if (has_changed) converting.insert(step);
  std::erase_if(data_steps_, [&](const auto& data_step) {
    const auto has_step = [&](const auto& writer) {
      return writer.second.back().version->has(data_step.first);
    };
    return !converting.contains(data_step.first) && std::ranges::none_of(entries_, has_step);
  });
}

Result<std::shared_ptr<const VersionLog>> VersionLog::load(const View& view) {
  const auto log = std::make_shared<VersionLog>();
  std::vector<std::tuple<list::PublicKey, Entry, RunId, VersionEntry>> found;
  const auto add = [&](const RowWrites& writes) {
    const auto& [full_id, row, document, patches] = writes;
    BytesView id = full_id;
    const std::string prefix = metadata_id(Metadata::version, hex(row.shown_writer.view()));
    auto entry = read_entry(document);
    if (!entry) log->listed_tables_.add(document);
    if (!entry || row.root != row.shown || !id.starts_with(prefix) ||
        id.size() != prefix.size() + kNumberDigits + kTimeDigits)
      return true;
    const RunId run_id = read_be64(ipld::sha256(id));
    id.remove_prefix(prefix.size());
    log->links_.merge(entry->links);
    found.emplace_back(
        row.shown_writer,
        Entry{row.root.id, static_cast<uint32_t>(hex_number(id.substr(0, kNumberDigits))),
              hex_number(id.substr(kNumberDigits)), entry->is_migrating,
              entry->is_migrating && !entry->changes},
        run_id, std::move(*entry));
    return true;
  };
  PTWOP_CHECK(each_row_writes(view.state(), metadata_id(Metadata::version), {}, add));
  for (auto& [writer, entry, run_id, content] : found) {
    entry.version = log->intern(content.steps);
    std::vector<Entry>& earlier = log->entries_[writer];
    if (!entry.is_migrating) log->completed_.insert(entry.version);
    // A first entry that is no migration's may stand for runs under format 6.
    const bool is_unreported =
        content.upgrade ? !content.upgrade->report : earlier.empty() && !entry.is_migrating;
    const Version* const from = log->intern(content.upgrade ? content.upgrade->from : Steps());
    if (is_unreported) log->unreported_.push_back({from, entry.version, entry.wall_ms});
    if (content.upgrade) {
      const bool has_ops = !earlier.empty() && earlier.back().is_migrating;
      const Run& run = log->add_run({{from, entry.version, entry.wall_ms},
                                     run_id,
                                     entry.op,
                                     has_ops,
                                     std::move(*content.upgrade)},
                                    content.changes.has_value());
      if (has_ops) earlier.back().run = &run;
    }
    for (const auto& change : content.changes.value_or(StepChanges())) {
      log->data_steps_[change.first].insert(entry.version);
      log->changes_.insert(change);
    }
    if (!earlier.empty() && !entry.version->includes(*earlier.back().version) &&
        earlier.back().version->includes(*entry.version))
      log->downgrades_[earlier.back().version] = entry.version;
    earlier.push_back(entry);
  }
  log->find_first_runs();
  if (!log->downgrades_.empty()) log->drop_withdrawn_steps();
  PTWOP_TRY(const auto restored,
            view.documents()->get(engine::Table::meta, engine::meta_key(engine::Meta::restored)));
  if (restored && restored->size() == sizeof(uint64_t)) log->restored_ms_ = read_be64(*restored);
  return std::shared_ptr<const VersionLog>(log);
}

// Only the order within a list is exact. is_published() covers the cases in which times mislead.
VersionLog::Dating VersionLog::date(const list::PublicKey& writer, const types::OpId& op) const {
  const auto entries = entries_.find(writer);
  if (entries == entries_.end()) return {};
  const Entry *in_list = nullptr, *by_time = nullptr;
  for (const Entry& entry : entries->second) {
    if (entry.op.list == op.list) {
      if (entry.op < op && (!in_list || in_list->op < entry.op)) in_list = &entry;
    } else if (entry.wall_ms <= op.time >> 16 && (!by_time || by_time->wall_ms <= entry.wall_ms)) {
      by_time = &entry;
    }
  }
  const Entry* const entry = in_list ? in_list : by_time;
  return entry ? Dating{entry->version, false, entry->is_migrating, entry->run}
               : Dating{entries->second.front().version};
}

std::map<list::PublicKey, const Version*> VersionLog::first_versions() const {
  std::map<list::PublicKey, const Version*> out;
  for (const auto& [writer, entries] : entries_) out[writer] = entries.front().version;
  return out;
}

bool VersionLog::has_run(Step step) const {
  return std::ranges::any_of(versions_ | std::views::values,
                             [step](const Version& version) { return version.has(step); });
}

bool VersionLog::has_completed(Step step) const {
  return std::ranges::any_of(completed_,
                             [step](const Version* version) { return version->has(step); });
}

uint64_t VersionLog::unreported_ms(Step step) const {
  uint64_t last_ms = 0;
  for (const Advance& advance : unreported_)
    if (advance.includes(step)) last_ms = std::max(last_ms, advance.wall_ms);
  return last_ms;
}

// A new device never runs a step that was squashed away. No run of that step leads to its version.
Steps VersionLog::missed_steps(const Steps& steps) const {
  Steps missed;
  std::optional<Version> own;
  for (const auto& [step, versions] : data_steps_) {
    if (steps.empty() || steps.contains(step)) continue;
    if (!own) own.emplace(steps, links_);
    const auto follows = [&own](const Version* later) { return later->includes(*own); };
    if (!own->has(step) && std::ranges::any_of(versions, follows)) missed.insert(step);
  }
  return missed;
}

// A writer keeps its old version until its migration has committed.
std::set<list::PublicKey> VersionLog::writers_behind() const {
  std::set<list::PublicKey> writers;
  if (data_steps_.empty()) return writers;
  std::map<const Version*, bool> verdicts;
  for (const auto& [writer, entries] : entries_) {
    const auto last =
        std::ranges::find(entries.rbegin(), entries.rend(), false, &Entry::is_migrating);
    if (last == entries.rend()) continue;
    const auto [verdict, is_new] = verdicts.try_emplace(last->version);
    if (is_new) verdict->second = is_behind(last->version->recorded());
    if (verdict->second) writers.insert(writer);
  }
  return writers;
}

std::set<ColumnId> VersionLog::missed_changes(const Steps& steps) const {
  std::set<ColumnId> columns;
  const Steps missed = missed_steps(steps);
  for (const auto& [step, column] : changes_)
    if (missed.contains(step)) columns.insert(column);
  for (const auto& [writer, entries] : entries_) {
    if (steps.empty() || !entries.back().hides_changes) continue;
    const Version own(steps, links_), &later = *entries.back().version;
    if (later.includes(own) && !own.includes(later)) columns.emplace();
  }
  return columns;
}

bool VersionLog::has_reports_between(const Version& earlier, const Version& later) const {
  const auto is_reported = [](const Run& run) { return run.upgrade.report.has_value(); };
  auto reported = runs_ | std::views::filter(is_reported);
  // A value of `user_version` stands for all smaller ones, which may have been imported.
  const auto leaves_earlier = [&](const Run& run) {
    return earlier.includes(*run.from) && !earlier.includes(*run.to);
  };
  const auto is_known = [&](Step step) {
    return earlier.has(step) ||
           std::ranges::any_of(reported, [step](const Run& run) { return run.includes(step); });
  };
  return std::ranges::any_of(reported, leaves_earlier) &&
         std::ranges::all_of(later.recorded(), is_known);
}

Steps VersionLog::pending_steps(const ColumnId& column, const Version& version) const {
  Steps steps;
  for (const auto& [step, has_changed] : steps_of(column.first, column.second))
    if (!version.has(step)) steps.insert(step);
  return steps;
}

std::vector<const Run*> VersionLog::runs_of(Step step) const {
  std::vector<const Run*> out;
  for (const Run& run : runs_)
    if (run.includes(step)) out.push_back(&run);
  return out;
}

// A restored replica may lack its later entries, and a clock that was set back dates writes before
// the last one.
bool VersionLog::is_published(const list::PublicKey& me, const Steps& steps,
                              uint64_t wall_ms) const {
  if (!has_entry(me) || is_migrating(me)) return false;
  const Entry& last = entries_.at(me).back();
  return last.version->recorded() == steps && last.wall_ms <= wall_ms + limits::kOwnLeadMs &&
         (last.wall_ms >= restored_ms_ || wall_ms < restored_ms_);
}

Bytes VersionLog::entry_op(const list::PublicKey& me, const VersionEntry& entry, uint64_t wall_ms,
                           uint32_t unlogged) const {
  const uint32_t number = unlogged + (has_entry(me) ? entries_.at(me).back().number + 1 : 0);
  const std::string id = metadata_id(
      Metadata::version,
      fmt::format("{}{:0{}x}{:0{}x}", hex(me.view()), number, kNumberDigits, wall_ms, kTimeDigits));
  return types::doc_put_op(id, entry_document(entry), {});
}

Result<ListPositions> list_positions(const View& view,
                                     const std::optional<list::PublicKey>& writer) {
  ListPositions positions;
  const Bytes lists = engine::meta_key(engine::Meta::list, view.channel()->number);
  const auto add = [&](BytesView key, BytesView stored) -> Result<void> {
    PTWOP_TRY(const engine::ListRecord list, engine::decode_list(stored));
    if ((!writer || list.name.writer == *writer) && !list.name.control &&
        key.size() == lists.size() + list::ListId::kSize)
      positions[list::ListId::from(key.substr(lists.size()))] = list.applied.number;
    return {};
  };
  PTWOP_CHECK(engine::each_row(*view.documents(), engine::Table::meta, lists, add));
  return positions;
}

Result<std::shared_ptr<const VersionLog>> versions_of(const View& view) {
  PTWOP_TRY(const Bytes key, view.note({&kVersionsNote, 1}));
  return view.schemas().get_versions(key, [&view] { return VersionLog::load(view); });
}

}  // namespace ptwop::tables
