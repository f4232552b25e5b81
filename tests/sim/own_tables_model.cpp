#include "own_tables_model.h"

#include <algorithm>

namespace ptwop::sim {

void OwnTablesModel::add(const list::Node& node, RowEvent event, bool will_be_revoked) {
  Write write{node, std::move(event), will_be_revoked, round_};
  if (write.event.kind == RowEvent::Kind::insert) {
    History seen = histories()[write.event.key];
    std::erase_if(seen, [&](const Write* one) { return !has_seen(write, *one); });
    if (auto old = fold(write.event.key, seen)) write.event.cells.merge(old->second);
    born_at_[write.event.born] = node.time;
    if (will_be_revoked) revoked_births_.insert(write.event.born);
  }
  writes_.insert({{node.time, node.id}, std::move(write)});
}

void OwnTablesModel::settle() {
  std::erase_if(writes_, [](const auto& one) { return one.second.is_revoked; });
  ++round_;
}

std::map<std::string, OwnTablesModel::History> OwnTablesModel::histories() const {
  std::map<std::string, History> out{{seed_.at("id"), {}}};
  for (const auto& [time, write] : writes_) out[write.event.key].push_back(&write);
  return out;
}

bool OwnTablesModel::has_seen(const Write& later, const Write& earlier) const {
  return earlier.round < later.round || later.node.id == earlier.node.id ||
         std::ranges::any_of(later.node.seen, [&](const list::At& at) {
           return at.list == earlier.node.id && at.position.number >= earlier.node.number;
         });
}

std::optional<std::pair<uint64_t, ModelRow>> OwnTablesModel::fold(const std::string& key,
                                                                  const History& history) const {
  std::optional<std::pair<uint64_t, ModelRow>> row;
  if (key == seed_.at("id")) row = {UINT64_MAX, seed_};
  uint64_t ended_at = 0;
  for (const Write* one : history) {
    const RowEvent& event = one->event;
    if (event.kind != RowEvent::Kind::update) {
      row = {ended_at = one->node.time, event.cells};
      if (event.kind == RowEvent::Kind::erase) row.reset();
    } else if (const auto born = born_at_.find(event.born);
               row && (born == born_at_.end() ? 0 : born->second) >= ended_at) {
      for (const auto& [column, value] : event.cells) row->second[column] = value;
    }
  }
  return row;
}

OwnTablesModel::Rows OwnTablesModel::rows() const {
  std::map<std::pair<uint64_t, std::string>, ModelRow> by_age;
  for (const auto& [key, history] : histories())
    if (const auto row = fold(key, history)) by_age[{row->first, key}] = row->second;
  Rows out;
  std::set<std::string> codes;
  for (const auto& [age, row] : by_age)
    (row.at("code") == "null" || codes.insert(row.at("code")).second ? out.shown
                                                                     : out.hidden)[age.second] =
        row;
  return out;
}

std::set<std::string> OwnTablesModel::missing_values() const {
  // An insert keeps the seed's value of a dropped column. It stays weak, so it is never listed.
  std::set<std::string> out, settled{seed_.at("old")};
  for (const auto& [key, history] : histories()) {
    if (const auto now = fold(key, history))
      for (const auto& [column, value] : now->second) settled.insert(value);
    for (auto one = history.begin(); one != history.end(); ++one)
      for (const auto& cell : (*one)->event.cells) {
        if (cell.first == "id" || cell.first == "code" || cell.second == "null") continue;
        const bool is_replaced = std::any_of(one + 1, history.end(), [&](const Write* later) {
          const auto& [kind, table, its_key, cells, born] = later->event;
          const auto its = cells.find(cell.first);
          return has_seen(*later, **one) &&
                 (its == cells.end() ? kind != RowEvent::Kind::update : its->second != cell.second);
        });
        const bool is_cut_off = revoked_births_.contains((*one)->event.born);
        (is_replaced || is_cut_off ? settled : out).insert(cell.second);
      }
  }
  std::erase_if(out, [&](const std::string& value) { return settled.contains(value); });
  return out;
}

}  // namespace ptwop::sim
