// Derivation keeps a list of each table's rows that have a certain problem, so that they can be
// counted without a scan. A list is a note (view.h), and has at most kFlaggedMax rows.
#pragma once
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

inline constexpr size_t kFlaggedMax = 1'000;
enum class Flag : char { broken = 'b', unconverted = 'u' };
/// Each row's id, with its number of conflicts.
using FlaggedRows = std::map<std::string, uint64_t>;

inline Bytes flagged_key(const std::string& prefix, Flag flag) {
  return kFlaggedNote + prefix + static_cast<char>(flag);
}
FlaggedRows decode_flagged(BytesView note);
/// Returns nullopt if the list may lack some rows.
Result<std::optional<FlaggedRows>> read_all_flagged(const View& view, const Definition& table,
                                                    Flag flag);

/// Finds the rows of one table that have the problem.
struct RowTest {
  Bytes rule;  ///< Not empty. If it changes, all rows are tested again.
  std::function<Result<uint64_t>(const std::string& id)> count;
  /// Adds the rows for which `count` is not 0, and stops at kFlaggedMax.
  std::function<Result<void>(FlaggedRows&)> scan;
};

/// One list, during a step of derivation.
class FlaggedList {
 public:
  /// `notes` must outlive this object.
  FlaggedList(Notes& notes, const std::string& prefix, Flag flag)
      : notes_(notes), key_(flagged_key(prefix, flag)), rule_key_(kTestedNote + key_.substr(1)) {}

  bool follows(BytesView rule) const;
  /// Makes the next update() test all rows.
  void invalidate() { notes_.erase(rule_key_); }
  void clear();
  /// Tests the listed rows and the `changed` ones, or all if necessary.
  Result<void> update(const RowTest& test, std::set<std::string> changed);

 private:
  Notes& notes_;
  const Bytes key_, rule_key_;
};

}  // namespace ptwop::tables
