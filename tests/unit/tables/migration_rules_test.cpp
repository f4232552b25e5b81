// The whole table of each decision in migration/rules.h.
#include <doctest/doctest.h>

#include "sql/tables/migration/rules.h"

using namespace ptwop;

namespace {

/// A row of a decision table. Its pattern has a character for each fact: the fact's value as a
/// digit, or a dot for any value.
template <class Outcome>
struct TableRow {
  std::string_view pattern;
  Outcome outcome;
};

/// Calls `decide` with every combination of facts, each of which has `sizes` values. The first row
/// that matches must have its result, and each row must be the first for some combination.
template <class Outcome, class Decide>
void check_table(const std::vector<int>& sizes, const std::vector<TableRow<Outcome>>& rows,
                 Decide decide) {
  std::set<std::string_view> used;
  std::vector<int> facts(sizes.size());
  const auto matches = [&facts](const TableRow<Outcome>& row) {
    return std::ranges::equal(row.pattern, facts, [](char wanted, int fact) {
      return wanted == '.' || wanted == '0' + fact;
    });
  };
  for (size_t carry = 0; carry < facts.size();) {
    std::string digits;
    for (const int fact : facts) digits += std::to_string(fact);
    INFO(digits);
    const auto row = std::ranges::find_if(rows, matches);
    REQUIRE(row != rows.end());
    CHECK(decide(facts) == row->outcome);
    used.insert(row->pattern);
    for (carry = 0; carry < facts.size() && ++facts[carry] == sizes[carry]; ++carry)
      facts[carry] = 0;
  }
  CHECK(used.size() == rows.size());
}

using Facts = const std::vector<int>&;

}  // namespace

TEST_CASE("migration rules: gaps") {
  // The writer has run the step; the row is late; another cause; the row has a newer input.
  check_table<bool>({2, 2, 2, 2},
                    {{"1...", false}, {".1..", true}, {"..10", true}, {"....", false}},
                    [](Facts f) {
                      return tables::fills_gap({f[0] == 1, f[1] == 1, f[2] == 1, f[3] == 1});
                    });
}

TEST_CASE("migration rules: values") {
  using tables::Verdict;
  // Standing: unknown, ahead, stale, done, due. Unversioned: fill, change, keep_stored, refuse.
  // Then: was shown; is revived; resets; is weak; replaces a seed; precedes a conversion.
  check_table<Verdict>({5, 4, 2, 2, 2, 2, 2, 2},
                       {{"2.......", Verdict::keep_stored},
                        {"3.......", Verdict::keep_stored},
                        {".0......", Verdict::fill},
                        {"03.0....", Verdict::refuse},
                        {"1.0..1.1", Verdict::change},
                        {"4.1.....", Verdict::change},
                        {"4...1...", Verdict::change},
                        {"4....11.", Verdict::change},
                        {"........", Verdict::keep_stored}},
                       [](Facts f) {
                         return tables::judge_by_version(
                             {static_cast<tables::Standing>(f[0]), static_cast<Verdict>(f[1]),
                              f[2] == 1, f[3] == 1, f[4] == 1, f[5] == 1, f[6] == 1, f[7] == 1});
                       });
}

TEST_CASE("migration rules: differing results") {
  // Lateness: none, unknown, received, certain. Then: an input is newer; it reads other rows.
  check_table<bool>({4, 2, 2}, {{"3..", true}, {"200", true}, {"...", false}}, [](Facts f) {
    return tables::lists_differing_result(
        {static_cast<tables::Lateness>(f[0]), f[1] == 1, f[2] == 1});
  });
}

TEST_CASE("migration rules: deletions") {
  using tables::Deletion;
  // An unconverted value; a write that is ahead; stale; of an unknown version; late.
  check_table<Deletion>(
      {2, 2, 2, 2, 2},
      {{"00001", Deletion::remove}, {"00011", Deletion::refuse}, {".....", Deletion::spare}},
      [](Facts f) {
        return tables::judge_deletion({f[0] == 1, f[1] == 1, f[2] == 1, f[3] == 1, f[4] == 1});
      });
}

TEST_CASE("migration rules: retries") {
  using tables::Retry;
  // Violation: other, key, unique, check. Then: can replace; meets converted values; adds UNIQUE.
  check_table<Retry>({4, 2, 2, 2},
                     {{"11..", Retry::replacing},
                      {"21..", Retry::replacing},
                      {"2..1", Retry::without_duplicates},
                      {"3.1.", Retry::unchecked},
                      {"....", Retry::none}},
                     [](Facts f) {
                       return tables::choose_retry(
                           {static_cast<tables::Violation>(f[0]), f[1] == 1, f[2] == 1, f[3] == 1});
                     });
}
