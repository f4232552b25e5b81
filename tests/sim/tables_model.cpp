#include "tables_model.h"
#include "base/json_value.h"

#include <fmt/format.h>

#include <algorithm>

namespace ptwop::sim {
namespace {

using Kind = RowEvent::Kind;

bool has_seen(const list::Node& later, const list::Node& earlier) {
  return later.id == earlier.id || std::ranges::any_of(later.seen, [&](const list::At& at) {
           return at.list == earlier.id && at.position.number >= earlier.number;
         });
}

}  // namespace

std::vector<ModelRow> rows_in(const json::Value& result) {
  std::vector<ModelRow> rows;
  if (!result.find("rows")) return rows;
  for (const json::Value& values : result.find("rows")->items) {
    ModelRow& row = rows.emplace_back();
    for (size_t i = 0; i < values.items.size(); ++i)
      row[result.find("columns")->items[i].text] = json::to_json(values.items[i]);
  }
  return rows;
}

void TablesModel::add(const list::Node& node, const std::vector<RowEvent>& events) {
  for (const RowEvent& event : events) {
    events_.insert({{node.time, node.id}, {node, event}});
    if (event.kind == Kind::insert) born_at_[event.born] = node.time;
  }
}

std::map<std::pair<std::string, std::string>, TablesModel::History> TablesModel::histories() const {
  std::map<std::pair<std::string, std::string>, History> out;
  for (const auto& [time, one] : events_)
    if (!revoked_.contains(one.node.cid) && one.event.kind != Kind::define)
      out[{one.event.table, one.event.key}].push_back(&one);
  return out;
}

std::map<std::string, ModelRow> TablesModel::defaults() const {
  std::map<std::string, ModelRow> out;
  for (const auto& [time, one] : events_)
    if (!revoked_.contains(one.node.cid) && one.event.kind == Kind::define)
      out[one.event.table].insert(one.event.cells.begin(), one.event.cells.end());
  return out;
}

/// An update counts only if the row that it saw was not deleted or inserted again.
bool TablesModel::is_void(const Placed& update, const History& history) const {
  return std::ranges::any_of(history, [&](const Placed* other) {
    return other->event.kind != Kind::update && other->node.time > born_at_.at(update.event.born);
  });
}

bool TablesModel::fold(const History& history, ModelRow& cells) const {
  bool exists = false;
  for (const Placed* one : history) {
    if (one->event.kind != Kind::update) {
      exists = one->event.kind == Kind::insert;
      cells = one->event.cells;
    } else if (!is_void(*one, history)) {
      for (const auto& [column, value] : one->event.cells) cells[column] = value;
    }
  }
  return exists;
}

TablesModel::Rows TablesModel::rows() const {
  Rows out;
  const auto all = histories();
  for (const auto& [table, columns] : defaults()) {
    auto& rows = out[table];
    for (const auto& [row, history] : all) {
      ModelRow cells;
      if (row.first != table || !fold(history, cells)) continue;
      for (const auto& [column, fallback] : columns)
        rows[row.second][column] = cells.contains(column) ? cells[column] : fallback;
    }
  }
  return out;
}

/// An insert that repeats the value of a column, beside a new `born`, decides nothing about it.
bool TablesModel::decides(const History& history, const Placed& write,
                          const std::string& column) const {
  if (write.event.kind == Kind::update) return write.event.cells.contains(column);
  History seen;
  for (const Placed* one : history)
    if (one->node.time < write.node.time && has_seen(write.node, one->node)) seen.push_back(one);
  ModelRow before, after = write.event.cells;
  return write.event.kind == Kind::erase || !fold(seen, before) || before[column] != after[column];
}

bool TablesModel::is_lost(const History& history, History::const_iterator one,
                          const std::string& column) const {
  const std::string& value = (*one)->event.cells.at(column);
  bool lost = (*one)->event.kind == Kind::update && is_void(**one, {history.begin(), one});
  for (auto later = one + 1; later != history.end(); ++later) {
    const auto& [node, event] = **later;
    if (event.kind == Kind::update && !event.cells.contains(column)) continue;
    const bool saw_it = has_seen(node, (*one)->node);
    if (event.kind == Kind::update && is_void(**later, {history.begin(), later})) {
      if (saw_it && lost) return false;
      continue;
    }
    if (event.cells.contains(column) && event.cells.at(column) == value) return false;
    if (saw_it && (!lost || decides(history, **later, column))) return false;
    lost = true;
  }
  return lost;
}

std::map<std::string, uint64_t> TablesModel::lost_values() const {
  std::map<std::string, uint64_t> out;
  for (const auto& [row, history] : histories()) {
    ModelRow now;
    fold(history, now);
    for (auto one = history.begin(); one != history.end(); ++one)
      for (const auto& [column, value] : (*one)->event.cells) {
        const bool is_default = value == "null" || value == "7" || value == "8";
        if (column != "k" && !is_default && value != now[column] && is_lost(history, one, column))
          out[fmt::format("{} {} {} {} at {}", row.first, row.second, column, value,
                          (*one)->node.time >> 16)] = history.back()->node.time >> 16;
      }
  }
  return out;
}

}  // namespace ptwop::sim
