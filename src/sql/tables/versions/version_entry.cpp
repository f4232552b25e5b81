#include "sql/tables/versions/version_entry.h"

namespace ptwop::tables {
namespace {

void write_report(ipld::CborWriter& out, const Report& report) {
  out.array(2 * report.uses.size());
  for (const auto& [prefix, columns] : report.uses) {
    size_t count = 0;
    for (const auto& [member, steps] : columns) count += steps.size();
    out.bytes(prefix).array(3 * count);
    for (const auto& [member, steps] : columns)
      for (const auto& [step, uses] : steps)
        out.bytes(member).unsigned_integer(step).unsigned_integer(uses);
  }
  write_steps(out, report.data_steps);
  out.array(2 * report.results.size());
  for (const auto& [prefix, seeds] : report.results) {
    out.bytes(prefix).array(2 * seeds.size());
    for (const auto& [step, count] : seeds) out.unsigned_integer(step).unsigned_integer(count);
  }
  write_steps(out, report.known_runs);
}

Report read_report(ipld::CborReader& in) {
  Report report;
  for (size_t tables = in.array() / 2; tables > 0; --tables) {
    TableUses& table = report.uses[Bytes(in.bytes())];
    for (size_t left = in.array() / 3; left > 0; --left) {
      ColumnUses& column = table[Bytes(in.bytes())];
      const Step step = in.unsigned_integer();
      column[step] = static_cast<Uses>(in.unsigned_integer());
    }
  }
  report.data_steps = read_steps(in);
  for (size_t tables = in.array() / 2; tables > 0; --tables) {
    auto& seeds = report.results[Bytes(in.bytes())];
    for (size_t left = in.array() / 2; left > 0; --left) {
      const Step step = in.unsigned_integer();
      seeds[step] = in.unsigned_integer();
    }
  }
  report.known_runs = read_steps(in);
  return report;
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
  write_positions(out, upgrade.examined);
  out.array(upgrade.skipped.size());
  for (const std::string& cell : upgrade.skipped) out.bytes(cell);
  if (upgrade.report) write_report(out, *upgrade.report);
}

Upgrade read_upgrade(ipld::CborReader& in) {
  Upgrade upgrade{read_steps(in)};
  for (size_t left = in.array() / 4; left > 0; --left) {
    TableConversions& table = upgrade.conversions[Bytes(in.bytes())];
    ColumnSteps& column = table[Bytes(in.bytes())];
    const Step step = in.unsigned_integer();
    column[step] = in.boolean();
  }
  upgrade.examined = read_positions(in);
  for (size_t left = in.array(); left > 0; --left) upgrade.skipped.emplace(in.bytes());
  if (!in.at_end()) upgrade.report = read_report(in);
  return upgrade;
}

Bytes encode_extension(const StepChanges& changes, const std::optional<Upgrade>& upgrade) {
  ipld::CborWriter out;
  out.array(3 * changes.size());
  for (const auto& [step, column] : changes)
    out.unsigned_integer(step).bytes(column.first).bytes(column.second);
  if (!upgrade || !upgrade->report || !upgrade->report->first_steps) return out.take();
  const Report& report = *upgrade->report;
  out.array(report.first_steps->size());
  for (const Step step : *report.first_steps) out.unsigned_integer(step);
  out.array(4 * report.dependencies.size());
  for (const auto& [written, dependency] : report.dependencies) {
    out.unsigned_integer(written.first).bytes(written.second).bytes(dependency.label);
    out.array(dependency.read.size());
    for (const std::string& prefix : dependency.read) out.bytes(prefix);
  }
  return out.take();
}

bool read_extension(BytesView bytes, VersionEntry& entry) {
  ipld::CborReader in(bytes);
  StepChanges& changes = entry.changes.emplace();
  for (size_t left = in.array() / 3; left > 0; --left)
    changes.insert({in.unsigned_integer(), {Bytes(in.bytes()), Bytes(in.bytes())}});
  if (in.at_end() || !entry.upgrade || !entry.upgrade->report) return in.ok();
  Report& report = *entry.upgrade->report;
  std::vector<Step>& steps = report.first_steps.emplace();
  for (size_t left = in.array(); left > 0; --left) steps.push_back(in.unsigned_integer());
  for (size_t left = in.array() / 4; left > 0; --left) {
    Dependency& dependency = report.dependencies[{in.unsigned_integer(), Bytes(in.bytes())}];
    dependency.label = in.bytes();
    for (size_t tables = in.array(); tables > 0; --tables) dependency.read.emplace(in.bytes());
  }
  return in.ok();
}

}  // namespace

void write_steps(ipld::CborWriter& out, const Steps& steps) {
  out.array(steps.size());
  for (const Step step : steps) out.unsigned_integer(step);
}

Steps read_steps(ipld::CborReader& in) {
  Steps steps;
  for (size_t left = in.array(); left > 0; --left) steps.insert(in.unsigned_integer());
  return steps;
}

void write_positions(ipld::CborWriter& out, const ListPositions& positions) {
  out.array(2 * positions.size());
  for (const auto& [list, number] : positions) out.bytes(list.view()).unsigned_integer(number);
}

ListPositions read_positions(ipld::CborReader& in) {
  ListPositions positions;
  for (size_t left = in.array() / 2; left > 0; --left) {
    const BytesView list = in.bytes(list::ListId::kSize);
    const uint64_t number = in.unsigned_integer();
    if (in.ok()) positions[list::ListId::from(list)] = number;
  }
  return positions;
}

Bytes entry_document(const VersionEntry& entry) {
  ipld::CborWriter out;
  write_steps(out, entry.steps);
  out.array(2 * entry.links.size());
  for (const auto& [step, earlier] : entry.links)
    out.unsigned_integer(step).unsigned_integer(earlier);
  out.boolean(entry.is_migrating);
  if (entry.upgrade) write_upgrade(out, *entry.upgrade);
  ipld::CborWriter document;
  document.map(entry.changes ? 2 : 1).key("v").bytes(out.out());
  if (entry.changes) document.key("w").bytes(encode_extension(*entry.changes, entry.upgrade));
  return document.take();
}

std::optional<VersionEntry> read_entry(BytesView document) {
  ipld::CborReader outer(document);
  const size_t members = outer.map();
  ipld::CborReader in(outer.expect_key("v").bytes());
  VersionEntry entry{read_steps(in)};
  for (size_t left = in.array() / 2; left > 0; --left) {
    const Step step = in.unsigned_integer();
    entry.links.emplace(step, in.unsigned_integer());
  }
  entry.is_migrating = in.boolean();
  if (!in.at_end()) entry.upgrade = read_upgrade(in);
  if (members > 1 && !read_extension(outer.expect_key("w").bytes(), entry)) return std::nullopt;
  return in.ok() ? std::optional(std::move(entry)) : std::nullopt;
}

}  // namespace ptwop::tables
