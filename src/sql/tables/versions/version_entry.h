// With `schema=own`, each writer publishes its schema version before it writes under it, and what
// each of its upgrades has done. This file has the format of one such entry.
//
// The entry's member "v" is a sequence of DAG-CBOR values. Only an upgrade has the second line, and
// entries written under format 7 lack the third:
//   [step]…   [step, earlier step]…   whether a migration begins
//   [step before]…   [prefix, member, step, has changed]…   [list, number]…   [cell]…
//   [prefix, [member, step, use]…]…   [data step]…   [prefix, [step, seeds]…]…   [known run]…
// Since 0.7.0, which ignores it, a migration's entries also have the member "w". Again, only an
// upgrade has the second line:
//   [step, prefix, member]…
//   [first step]…   [step, written prefix, label, [read prefix]…]…
#pragma once
#include <map>

#include "ipld/dag_cbor.h"
#include "sql/tables/schema/schema_version.h"
#include "types/operation.h"

namespace ptwop::tables {

using ColumnId = std::pair<std::string, std::string>;  ///< A prefix and a member.
/// The steps that convert a column's values. Each is true if it is known to have changed one.
using ColumnSteps = std::map<Step, bool>;
using TableConversions = std::map<std::string, ColumnSteps, std::less<>>;    ///< By member.
using ConversionMap = std::map<std::string, TableConversions, std::less<>>;  ///< By prefix.

/// The ways in which a step uses a column, as bits.
using Uses = uint8_t;
inline constexpr Uses kRead = 1, kWritten = 2, kDropped = 4;
using ColumnUses = std::map<Step, Uses>;
/// By member. The empty member stands for the rows, which a step can count or delete.
using TableUses = std::map<std::string, ColumnUses, std::less<>>;
using UseMap = std::map<std::string, TableUses, std::less<>>;  ///< By prefix.

/// Identifies an upgrade: a hash of its entry's id.
using RunId = uint64_t;
using SeedCounts = std::map<Step, uint64_t>;

/// The columns in which steps have changed values. An empty member stands for deleted rows.
using StepChanges = std::set<std::pair<Step, ColumnId>>;

/// A step, and the prefix of a table that it writes.
using StepTable = std::pair<Step, std::string>;
/// The step's result in that table may depend on other rows than the one that it writes.
struct Dependency {
  std::string label;           ///< Of the step, for people.
  std::set<std::string> read;  ///< Prefixes.
};
using Dependencies = std::map<StepTable, Dependency>;

/// The number of the last node in each list.
using ListPositions = std::map<list::ListId, uint64_t>;
inline bool covers(const ListPositions& positions, const types::OpId& op) {
  const auto list = positions.find(op.list);
  return list != positions.end() && op.number <= list->second;
}

/// What the steps of an upgrade have read and written.
struct Report {
  UseMap uses;            ///< It may omit those that another entry has.
  Steps data_steps = {};  ///< Those that convert, copy or delete users' values.
  /// The tables in which it has written weak values, each with the number of seeds by step.
  std::map<std::string, SeedCounts, std::less<>> results = {};
  std::set<RunId> known_runs = {};  ///< The later runs with results that its device had received.
  /// The steps that it knew no completed run of, in their order. Missing for an upgrade by 0.7.0.
  std::optional<std::vector<Step>> first_steps = {};
  Dependencies dependencies = {};  ///< It may omit those that another entry has.
};

/// What a migration that has committed has done to the old values.
struct Upgrade {
  Steps from;
  ConversionMap conversions = {};
  /// It has seen the values that each list has written up to this node, and has left those as they
  /// are that needed no change...
  ListPositions examined = {};
  std::set<std::string> skipped = {};  ///< ...except for these, by cell_name().
  /// Missing for an upgrade under format 7, and for an import, which does not run its steps.
  std::optional<Report> report = {};
};

/// An empty `member` names the row.
inline std::string cell_name(std::string_view id, std::string_view member) {
  return std::string(id).append(1, '\0').append(member);
}

struct VersionEntry {
  Steps steps;
  StepLinks links = {};       ///< Those that its writer has found.
  bool is_migrating = false;  ///< The operations up to the writer's next entry are a migration's.
  std::optional<Upgrade> upgrade = {};
  /// Those of the migration that begins or ends. Missing if 0.7.0 has written the entry.
  std::optional<StepChanges> changes = {};
};

void write_steps(ipld::CborWriter& out, const Steps& steps);
Steps read_steps(ipld::CborReader& in);
void write_positions(ipld::CborWriter& out, const ListPositions& positions);
ListPositions read_positions(ipld::CborReader& in);

Bytes entry_document(const VersionEntry& entry);
/// Returns nullopt if the document is malformed. Ignores what a later release may append.
std::optional<VersionEntry> read_entry(BytesView document);

}  // namespace ptwop::tables
