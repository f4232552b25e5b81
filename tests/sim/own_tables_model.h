// A naive model of one table with schema=own. It keeps every write, and computes the rows from all
// of them. Columns have their first names, and `born` identifies the insert that made a row.
#pragma once
#include <optional>
#include <set>

#include "tables_model.h"

namespace ptwop::sim {

class OwnTablesModel {
 public:
  /// The row that the first migration inserts.
  explicit OwnTablesModel(ModelRow seed) : seed_(std::move(seed)) {}

  /// An insert keeps the columns that it lacks, as its writer had them.
  void add(const list::Node& node, RowEvent event, bool will_be_revoked);
  /// Call once all replicas have all writes and revocations.
  void settle();

  struct Rows {
    std::map<std::string, ModelRow> shown, hidden;  ///< By key. UNIQUE (code) hides rows.
  };
  Rows rows() const;
  /// Returns the values that no row has, and that no writer has replaced knowingly.
  std::set<std::string> missing_values() const;

 private:
  struct Write {
    list::Node node;
    RowEvent event;
    bool is_revoked = false;
    int round = 0;
  };
  using History = std::vector<const Write*>;
  std::map<std::string, History> histories() const;
  bool has_seen(const Write& later, const Write& earlier) const;
  /// Returns the row, and the time of its insert.
  std::optional<std::pair<uint64_t, ModelRow>> fold(const std::string& key,
                                                    const History& history) const;

  const ModelRow seed_;
  std::multimap<std::pair<uint64_t, list::ListId>, Write> writes_;
  std::map<std::string, uint64_t> born_at_;
  std::set<std::string> revoked_births_;
  int round_ = 0;
};

}  // namespace ptwop::sim
