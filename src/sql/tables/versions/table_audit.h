// A step's result may depend on other rows than the one that it writes (Dependency). If one of its
// first runs has lacked an older version's write to a table that the step reads, the table that it
// writes must be listed (listed_tables.h). This class searches one table for such writes.
#pragma once
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

class TableAudit {
 public:
  /// Both must outlive this object. It considers the steps of the version that `versions` has.
  TableAudit(const View& view, CellVersions& versions, std::string prefix);

  /// If this hash changes, all documents must be checked again. Empty if none needs a check.
  const Bytes& rule() const { return rule_; }
  static constexpr size_t kRuleBytes = 32;
  Result<void> check(const std::string& id);
  Result<void> check_all();
  /// Takes a write whose row is listed. A later step may have carried its fault on.
  void note_listed(const Provenance& origin);
  /// The operations that list the tables.
  const std::vector<Bytes>& ops() const { return ops_; }

 private:
  struct Reader {
    StepTable written;
    const Run* run;
  };
  Result<void> check(std::string_view id, BytesView stored);
  bool is_older(const Provenance& origin, Step step);
  /// Lists the tables of the readers for which `has_lacked` holds, and forgets those readers.
  void list(const types::OpId& op, const list::PublicKey& writer,
            const std::function<bool(const Reader&)>& has_lacked);

  const engine::StateView state_;
  CellVersions& versions_;
  const std::string prefix_;
  std::vector<Reader> readers_;
  Bytes rule_;
  std::vector<Bytes> ops_;
};

}  // namespace ptwop::tables
