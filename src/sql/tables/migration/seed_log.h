// The rows that a migration has inserted into tables which the device had before, the rows that
// those have displaced, and the old rows that it has deleted.
#pragma once
#include <set>
#include <string>
#include <vector>

namespace ptwop::tables {

class SeedLog {
 public:
  void add_seed(const std::string& id) { add(seeds_, id); }
  /// Takes a seed that has replaced a row only because its INSERT would have failed.
  void add_yielding(const std::string& id) { add(yielding_, id); }
  void add_displaced(const std::string& id) { add(displaced_, id); }
  void add_deleted(const std::string& id) {
    if (!has_seed(id)) add(deleted_, id);
  }

  bool has_seed(const std::string& id) const { return seeds_.contains(id); }
  bool yields(const std::string& id) const { return yielding_.contains(id); }
  bool has_deleted(const std::string& id) const { return deleted_.contains(id); }
  bool has_deleted_in(const std::string& prefix) const {
    const auto found = deleted_.lower_bound(prefix);
    return found != deleted_.end() && found->starts_with(prefix);
  }
  /// Counts the displaced rows whose id begins with `prefix`.
  int64_t count_displaced(const std::string& prefix) const {
    return std::distance(displaced_.lower_bound(prefix), displaced_.lower_bound(prefix + '\xff'));
  }

  size_t size() const { return added_.size(); }
  /// Forgets what was added since size() had this value.
  void truncate(size_t size) {
    for (; added_.size() > size; added_.pop_back())
      added_.back().first->erase(added_.back().second);
  }

 private:
  using Ids = std::set<std::string>;
  void add(Ids& ids, const std::string& id) {
    if (const auto [at, is_new] = ids.insert(id); is_new) added_.emplace_back(&ids, at);
  }

  Ids seeds_, yielding_, displaced_, deleted_;
  std::vector<std::pair<Ids*, Ids::iterator>> added_;
};

}  // namespace ptwop::tables
