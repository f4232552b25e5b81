#include "sql/tables/versions/version_entry.h"

#include "ipld/dag_cbor.h"

namespace ptwop::tables {
namespace {

void write_steps(ipld::CborWriter& out, const Steps& steps) {
  out.array(steps.size());
  for (const Step step : steps) out.unsigned_integer(step);
}

Steps read_steps(ipld::CborReader& in) {
  Steps steps;
  for (size_t left = in.array(); left > 0; --left) steps.insert(in.unsigned_integer());
  return steps;
}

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
  out.array(2 * upgrade.examined.size());
  for (const auto& [list, number] : upgrade.examined)
    out.bytes(list.view()).unsigned_integer(number);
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
  for (size_t left = in.array() / 2; left > 0; --left) {
    const BytesView list = in.bytes(list::ListId::kSize);
    const uint64_t number = in.unsigned_integer();
    if (in.ok()) upgrade.examined[list::ListId::from(list)] = number;
  }
  for (size_t left = in.array(); left > 0; --left) upgrade.skipped.emplace(in.bytes());
  if (!in.at_end()) upgrade.report = read_report(in);
  return upgrade;
}

}  // namespace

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

}  // namespace ptwop::tables
