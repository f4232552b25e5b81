#include "sql/tables/derivation/broken_rows.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "sql/tables/schema/row.h"

namespace ptwop::tables {
namespace {

class BrokenRowQueries {
 public:
  BrokenRowQueries(sqlite3* connection, const Definition& table, std::string sum)
      : connection_(connection), table_(table), sum_(std::move(sum)) {}

  /// A constraint that fails on a row counts as broken.
  Result<uint64_t> count(const std::string& id) {
    const auto key = key_of(table_, id);
    if (!key) return uint64_t{0};
    if (!select_) {
      PTWOP_TRY(select_, sql::prepare(connection_, table_.select_by_key(sum_)));
    }
    const auto row = first_row(select_.get(), *key);
    if (row) return *row ? static_cast<uint64_t>(value_of((*row)->front()).integer) : 0;
    return is_refusal(connection_, row.error()) ? Result<uint64_t>(1) : row.error();
  }

  Result<void> scan(FlaggedRows& rows) {
    const auto done = scan_where(sum_, rows);
    return !done && is_refusal(connection_, done.error()) ? scan_where("1", rows) : done;
  }

 private:
  Result<void> scan_where(std::string_view condition, FlaggedRows& rows) {
    Result<uint64_t> broken = 0;
    PTWOP_CHECK(
        execute(connection_, table_.select(table_.key_list(), condition), [&](sqlite3_stmt* row) {
          const auto id = row_id(table_, cells_of(row));
          broken = id ? count(*id) : id.error();
          if (broken && *broken > 0) rows[*id] = *broken;
          return broken && rows.size() < kFlaggedMax;
        }));
    return broken ? Result<void>() : broken.error();
  }

  sqlite3* const connection_;
  const Definition& table_;
  const std::string sum_;
  sql::Statement select_;
};

/// Whether comparing the child's columns with a parent's values finds all that refer to it.
bool compares_alike(const Reference& reference) {
  const auto kind = [](const Column* column) {
    return column ? std::min(column->affinity, Affinity::numeric) : Affinity::real;
  };
  for (size_t i = 0; i < reference.from.size(); ++i)
    if (kind(reference.child->column_named(reference.from[i])) !=
        kind(reference.parent->column_named(reference.to[i])))
      return false;
  return reference.is_to_key() || !has_token(reference.parent->sql, {"collate"});
}

/// Returns a test without a `rule`. `table` must outlive it.
RowTest broken_row_test(sqlite3* connection, const Definition& table,
                        const std::vector<Constraint>& constraints) {
  std::string sum = "0";
  for (const Constraint& one : constraints) sum += fmt::format(" + ifnull({}, 0)", one.is_broken);
  const auto queries = std::make_shared<BrokenRowQueries>(connection, table, std::move(sum));
  return {.count = [queries](const std::string& id) { return queries->count(id); },
          .scan = [queries](FlaggedRows& rows) { return queries->scan(rows); }};
}

}  // namespace

BrokenRows::Changes& BrokenRows::changes_of(const Definition& table) {
  const auto [changes, is_new] = changes_.try_emplace(&table);
  if (is_new)
    for (const Definition* const child : schema_.children_of(table))
      for (Reference& reference : references_of(*child, find_))
        if (const bool is_to_key = reference.is_to_key(); reference.parent == &table)
          changes->second.incoming.push_back({std::move(reference), is_to_key});
  return changes->second;
}

void BrokenRows::note_created(const Definition& table) {
  for (const Definition* const child : schema_.children_of(table)) list_of(*child).invalidate();
}

Result<void> BrokenRows::note_row(const Definition& table, const std::string& id, const Cells& key,
                                  bool is_removal) {
  Changes& changes = changes_of(table);
  changes.ids.insert(id);
  for (Incoming& incoming : changes.incoming) {
    if (incoming.is_to_key) {
      if (is_removal) incoming.gone.push_back(key);
      continue;
    }
    if (!incoming.read_values) {
      PTWOP_TRY(
          incoming.read_values,
          sql::prepare(connection_, table.select_by_key(quoted_names(incoming.reference.to))));
    }
    PTWOP_TRY(auto values, first_row(incoming.read_values.get(), key));
    if (values) incoming.gone.push_back(std::move(*values));
  }
  return {};
}

void BrokenRows::postpone() {
  for (const auto& [table, changes] : changes_) {
    list_of(*table).invalidate();
    note_created(*table);
  }
}

// Without an index on the child's columns, one scan serves all parents.
Result<bool> BrokenRows::find_orphans(const Incoming& incoming, std::set<std::string>& ids) {
  const Reference& reference = incoming.reference;
  if (incoming.gone.empty()) return true;
  const Definition& child = *reference.child;
  const auto equal = [](const auto& names) { return quoted_names(names, " = ?", " AND "); };
  PTWOP_TRY(const auto find_parent,
            sql::prepare(connection_, reference.parent->select("1", equal(reference.to))));
  PTWOP_TRY(const auto find_children,
            sql::prepare(connection_, child.select(child.key_list(), equal(reference.from))));
  const bool is_exact = compares_alike(reference);
  size_t found = 0;
  for (const Cells& values : incoming.gone) {
    PTWOP_TRY(const auto parent, first_row(find_parent.get(), values));
    if (parent) continue;
    if (!is_exact || found > kFlaggedMax ||
        sqlite3_stmt_status(find_children.get(), SQLITE_STMTSTATUS_FULLSCAN_STEP, 0) > 0)
      return false;
    PTWOP_CHECK(run_with(find_children.get(), values, [&](sqlite3_stmt* row) {
      if (auto id = row_id(child, cells_of(row))) ids.insert(std::move(*id));
      return ++found <= kFlaggedMax;
    }));
  }
  return found <= kFlaggedMax;
}

/// The table's own definition needs no part in it, because a new one empties the table's notes.
Bytes BrokenRows::rule_of(const Definition& table) const {
  Bytes rule = "-";
  for (const ForeignKey& key : table.foreign_keys) rule += find_(lower(key.parent)) ? '1' : '0';
  return rule;
}

Result<void> BrokenRows::finish(const std::function<TableText(const Definition&)>& text_of) {
  std::map<const Definition*, std::set<std::string>> candidates;
  for (auto& [table, changes] : changes_) {
    candidates[table].merge(changes.ids);
    for (const Incoming& incoming : changes.incoming) {
      const Definition& child = *incoming.reference.child;
      PTWOP_TRY(const bool has_all, find_orphans(incoming, candidates[&child]));
      if (!has_all) list_of(child).invalidate();
    }
  }
  for (const auto& [prefix, table] : schema_.tables) {
    FlaggedList list = list_of(table);
    const Bytes rule = rule_of(table);
    if (list.follows(rule) && !candidates.contains(&table)) continue;
    const auto constraints = constraints_of(table, text_of(table), find_);
    RowTest test = broken_row_test(connection_, table, constraints);
    test.rule = rule;
    PTWOP_CHECK(list.update(
        test, constraints.empty() ? std::set<std::string>() : std::move(candidates[&table])));
  }
  return {};
}

// A row that the transaction breaks, with foreign keys off, is no result of a merge.
Result<bool> keeps_flagged_rows(const View& view, const Schema& schema, sqlite3* connection,
                                const std::function<bool(std::string_view)>& has_touched) {
  PTWOP_TRY(const Notes lists, view.notes({&kFlaggedNote, 1}));
  const FindTable find = lists.empty() ? FindTable() : schema.finder();
  for (const auto& [key, note] : lists) {
    const Definition* const table = schema.table_of(BytesView(key).substr(1));
    if (!table) continue;
    const FlaggedRows rows = decode_flagged(note);
    if (std::ranges::any_of(rows, [&](const auto& row) { return has_touched(row.first); }))
      return false;
    const auto is_touched = [&](const Reference& one) { return has_touched(one.parent->prefix); };
    if (key != flagged_key(table->prefix, Flag::broken) ||
        std::ranges::none_of(references_of(*table, find), is_touched))
      continue;
    const RowTest test =
        broken_row_test(connection, *table, constraints_of(*table, table->text, find));
    for (const auto& [id, count] : rows) {
      PTWOP_TRY(const uint64_t now, test.count(id));
      if (now != count) return false;
    }
  }
  return true;
}

}  // namespace ptwop::tables
