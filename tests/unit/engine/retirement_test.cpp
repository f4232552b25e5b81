// The decisions to erase a node and to take an erasure back follow the design note.
#include "engine/compaction/retirement.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "engine/compaction/take_back.h"
#include "retirement_table.h"

using ptwop::engine::Retirement;

namespace {

/// The cells of each row, without the headings and their underline.
std::vector<std::vector<std::string>> rows_of_table(const char* table) {
  std::vector<std::vector<std::string>> rows;
  std::istringstream lines(table);
  for (std::string line; std::getline(lines, line);) {
    std::erase_if(line, [](char c) { return c == ' ' || c == '`'; });
    std::istringstream cells(line.substr(1));
    rows.emplace_back();
    for (std::string cell; std::getline(cells, cell, '|');) rows.back().push_back(cell);
  }
  rows.erase(rows.begin(), rows.begin() + 2);
  return rows;
}

/// Compares `decide` with the first matching row, for every combination of its inputs.
template <size_t kInputs, class Outcome, class Decide>
void check_table(const char* table, const std::map<std::string, Outcome>& names, Decide decide) {
  const auto rows = rows_of_table(table);
  for (const auto& name : names)
    CHECK(std::ranges::any_of(rows, [&](const auto& cells) { return cells.back() == name.first; }));
  for (unsigned bits = 0; bits < 1U << kInputs; ++bits) {
    CAPTURE(bits);
    std::array<bool, kInputs> is{};
    for (size_t i = 0; i < kInputs; ++i) is[i] = (bits >> i & 1) != 0;
    const auto row = std::ranges::find_if(rows, [&](const auto& cells) {
      for (size_t i = 0; i < kInputs; ++i)
        if (!cells.at(i).empty() && (cells[i] == "yes") != is[i]) return false;
      return true;
    });
    REQUIRE(row != rows.end());
    CHECK(decide(is) == names.at(row->back()));
  }
}

}  // namespace

TEST_CASE("retirement: every combination follows the table in the design note") {
  const std::map<std::string, Retirement> names{
      {"set_aside_invalid", Retirement::set_aside_invalid},
      {"check", Retirement::check},
      {"check_since_horizon", Retirement::check_since_horizon},
      {"keep_as_orphan", Retirement::keep_as_orphan},
      {"erase_on_admins_word", Retirement::erase_on_admins_word},
      {"erase_on_receipt", Retirement::erase_on_receipt},
      {"set_aside_unread", Retirement::set_aside_unread},
      {"wait_for_receipt", Retirement::wait_for_receipt}};
  REQUIRE(rows_of_table(kRetirementTable).size() == names.size());
  check_table<7>(kRetirementTable, names, [](const auto& is) {
    return ptwop::engine::retirement_of({is[0], is[1], is[2], is[3], is[4], is[5], is[6]});
  });
}

TEST_CASE("retirement: taking an erasure back follows the table in the design note") {
  using ptwop::engine::TakeBack;
  const std::map<std::string, TakeBack> names{{"nothing", TakeBack::nothing},
                                              {"totals", TakeBack::totals},
                                              {"invalid_nodes", TakeBack::invalid_nodes},
                                              {"valid_nodes", TakeBack::valid_nodes}};
  check_table<6>(kTakeBackTable, names, [](const auto& is) {
    return ptwop::engine::take_back_of({is[0], is[1], is[2], is[3], is[4], is[5]});
  });
}
