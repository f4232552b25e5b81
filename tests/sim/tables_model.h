// What the rows of a `tables` channel must be, by the rules in the manual. It is given the effects
// that clients were told of, and shares no code with the merge of documents.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "list/node.h"

namespace ptwop::sim {

/// Values are JSON text.
using ModelRow = std::map<std::string, std::string>;

struct RowEvent {
  enum class Kind : uint8_t { insert, update, erase, define };
  Kind kind;
  std::string table, key;
  ModelRow cells = {};    ///< For `define`, all columns of the table, with their defaults.
  std::string born = {};  ///< Identifies the insert: this one, or the one that an update saw.
};

/// Returns the rows of a statement's result.
std::vector<ModelRow> rows_in(const json::Value& result);

class TablesModel {
 public:
  void add(const list::Node& node, const std::vector<RowEvent>& events);
  void take_back(const ipld::Cid& node) { revoked_.insert(node); }

  /// By table and key.
  using Rows = std::map<std::string, std::map<std::string, ModelRow>>;
  Rows rows() const;
  /// Each is "table key column value at time", with the time of the row's last write. Omits NULL
  /// and default values.
  std::map<std::string, uint64_t> lost_values() const;

 private:
  struct Placed {
    list::Node node;
    RowEvent event;
  };
  using History = std::vector<const Placed*>;  ///< Of one row, oldest first.
  std::map<std::pair<std::string, std::string>, History> histories() const;
  std::map<std::string, ModelRow> defaults() const;
  bool is_void(const Placed& update, const History& history) const;
  /// Returns whether the row exists.
  bool fold(const History& history, ModelRow& cells) const;
  bool decides(const History& history, const Placed& write, const std::string& column) const;
  bool is_lost(const History& history, History::const_iterator one,
               const std::string& column) const;

  std::multimap<std::pair<uint64_t, list::ListId>, Placed> events_;
  std::map<std::string, uint64_t> born_at_;
  std::set<ipld::Cid> revoked_;
};

}  // namespace ptwop::sim
