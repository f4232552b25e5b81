// Records which writes a migration has read, for its Upgrade: a version vector, and the cells
// within it that the migration has not seen or has left for a later run.
#pragma once
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

class Coverage {
 public:
  void add(const types::OpId& op);
  /// Adds all writes that are in effect in the row.
  void add(const RowWrites& row);
  /// Excludes one cell_name(), which `op` has written.
  void leave(const types::OpId& op, const std::string& cell);

  /// Sets Upgrade::examined and Upgrade::skipped.
  void move_into(Upgrade& upgrade);

 private:
  std::map<list::ListId, uint64_t> examined_;
  std::set<std::string> skipped_;
  std::map<list::ListId, uint64_t> first_left_;  ///< Of the cells that `skipped_` has no room for.
};

}  // namespace ptwop::tables
