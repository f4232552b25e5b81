#include "sql/tables/versions/version_log.h"

#include <fmt/format.h>

#include <charconv>
#include <ranges>

#include "base/limits.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/schema/row.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

constexpr size_t kNumberDigits = 8, kTimeDigits = 12;

void write_steps(ipld::CborWriter& out, const Steps& steps) {
  out.array(steps.size());
  for (const Step step : steps) out.unsigned_integer(step);
}

Steps read_steps(ipld::CborReader& in) {
  Steps steps;
  for (size_t left = in.array(); left > 0; --left) steps.insert(in.unsigned_integer());
  return steps;
}

void write_upgrade(ipld::CborWriter& out, const Upgrade& upgrade) {
  write_steps(out, upgrade.from);
  size_t count = 0;
  for (const auto& [prefix, columns] : upgrade.conversions)
    for (const auto& [member, steps] : columns) count += steps.size();
  out.array(4 * count);
  for (const auto& [prefix, columns] : upgrade.conversions)
    for (const auto& [member, steps] : columns)
      for (const auto& [step, has_changed] : steps)
        out.bytes(prefix).bytes(member).unsigned_integer(step).boolean(has_changed);
  out.array(2 * upgrade.examined.size());
  for (const auto& [list, number] : upgrade.examined)
    out.bytes(list.view()).unsigned_integer(number);
  out.array(upgrade.skipped.size());
  for (const std::string& cell : upgrade.skipped) out.bytes(cell);
}

Upgrade read_upgrade(ipld::CborReader& in) {
  Upgrade upgrade{read_steps(in)};
  for (size_t left = in.array() / 4; left > 0; --left) {
    TableConversions& table = upgrade.conversions[Bytes(in.bytes())];
    ColumnSteps& column = table[Bytes(in.bytes())];
    const Step step = in.unsigned_integer();
    column[step] = in.boolean();
  }
  for (size_t left = in.array() / 2; left > 0; --left) {
    const BytesView list = in.bytes(list::ListId::kSize);
    const uint64_t number = in.unsigned_integer();
    if (in.ok()) upgrade.examined[list::ListId::from(list)] = number;
  }
  for (size_t left = in.array(); left > 0; --left) upgrade.skipped.emplace(in.bytes());
  return upgrade;
}

Bytes entry_document(const VersionEntry& entry) {
  ipld::CborWriter out;
  write_steps(out, entry.steps);
  out.array(2 * entry.links.size());
  for (const auto& [step, earlier] : entry.links)
    out.unsigned_integer(step).unsigned_integer(earlier);
  out.boolean(entry.is_migrating);
  if (entry.upgrade) write_upgrade(out, *entry.upgrade);
  return ipld::CborWriter().map(1).key("v").bytes(out.out()).take();
}

/// Ignores what a later release may append.
std::optional<VersionEntry> read_entry(BytesView document) {
  ipld::CborReader outer(document);
  outer.map();
  ipld::CborReader in(outer.expect_key("v").bytes());
  VersionEntry entry{read_steps(in)};
  for (size_t left = in.array() / 2; left > 0; --left) {
    const Step step = in.unsigned_integer();
    entry.links.emplace(step, in.unsigned_integer());
  }
  entry.is_migrating = in.boolean();
  if (!in.at_end()) entry.upgrade = read_upgrade(in);
  return in.ok() ? std::optional(std::move(entry)) : std::nullopt;
}

uint64_t hex_number(std::string_view digits) {
  uint64_t number = 0;
  std::from_chars(digits.begin(), digits.end(), number, 16);
  return number;
}

}  // namespace

const Version* VersionLog::intern(const Steps& steps) {
  return &versions_.try_emplace(steps, steps, links_).first->second;
}

Result<std::shared_ptr<const VersionLog>> VersionLog::load(const View& view) {
  const auto log = std::make_shared<VersionLog>();
  std::vector<std::tuple<list::PublicKey, Entry, VersionEntry>> found;
  const auto add = [&](BytesView id, const types::DocRow& row, BytesView document) {
    const std::string prefix = metadata_id(Metadata::version, hex(row.shown_writer.view()));
    auto entry = read_entry(document);
    if (!entry || row.root != row.shown || !id.starts_with(prefix) ||
        id.size() != prefix.size() + kNumberDigits + kTimeDigits)
      return true;
    id.remove_prefix(prefix.size());
    log->links_.merge(entry->links);
    found.emplace_back(
        row.shown_writer,
        Entry{row.root.id, static_cast<uint32_t>(hex_number(id.substr(0, kNumberDigits))),
              hex_number(id.substr(kNumberDigits)), entry->is_migrating},
        std::move(*entry));
    return true;
  };
  PTWOP_CHECK(each_stored_row(view.state(), metadata_id(Metadata::version), {}, add));
  for (auto& [writer, entry, content] : found) {
    entry.version = log->intern(content.steps);
    log->entries_[writer].push_back(entry);
    if (!content.upgrade) continue;
    for (const auto& [prefix, columns] : std::exchange(content.upgrade->conversions, {}))
      for (const auto& [member, steps] : columns)
        for (const auto& [step, has_changed] : steps)
          log->conversions_[prefix][member][step] |= has_changed;
    const Version* const from = log->intern(std::exchange(content.upgrade->from, {}));
    log->runs_.push_back({from, entry.version, entry.wall_ms, std::move(*content.upgrade)});
  }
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
  return entry ? Dating{entry->version, false, entry->is_migrating}
               : Dating{entries->second.front().version};
}

std::map<list::PublicKey, const Version*> VersionLog::first_versions() const {
  std::map<list::PublicKey, const Version*> out;
  for (const auto& [writer, entries] : entries_) out[writer] = entries.front().version;
  return out;
}

Steps VersionLog::all_steps() const {
  Steps all;
  for (const auto& [steps, version] : versions_) all.insert(steps.begin(), steps.end());
  return all;
}

bool VersionLog::has_run(Step step) const {
  return std::ranges::any_of(versions_ | std::views::values,
                             [step](const Version& version) { return version.has(step); });
}

const TableConversions* VersionLog::conversions(std::string_view prefix) const {
  const auto found = conversions_.find(prefix);
  return found == conversions_.end() ? nullptr : &found->second;
}

const ColumnSteps& VersionLog::steps_of(std::string_view prefix, std::string_view member) const {
  static const ColumnSteps kNoSteps;
  const TableConversions* const table = conversions(prefix);
  if (!table) return kNoSteps;
  const auto column = table->find(member);
  return column == table->end() ? kNoSteps : column->second;
}

std::vector<const VersionLog::Run*> VersionLog::runs_of(Step step) const {
  std::vector<const Run*> out;
  for (const Run& run : runs_)
    if (run.to->has(step) && !run.from->has(step)) out.push_back(&run);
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

Result<std::shared_ptr<const VersionLog>> versions_of(const View& view) {
  PTWOP_TRY(const Bytes key, view.note({&kVersionsNote, 1}));
  return view.schemas().get_versions(key, [&view] { return VersionLog::load(view); });
}

}  // namespace ptwop::tables
