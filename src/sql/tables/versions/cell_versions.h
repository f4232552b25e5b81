// Tells which conversions (version_log.h) the values of a row have been through.
#pragma once
#include "sql/tables/documents/row_writes.h"
#include "sql/tables/versions/version_log.h"

namespace ptwop::tables {

/// A write that is in effect.
struct Provenance {
  types::OpId op;
  list::PublicKey writer;
  const Version* version;  ///< Null if the writer has published none.
  bool is_migration;
  bool precedes_entries;  ///< Its writer had not published a version yet.
  const Run* run;         ///< The upgrade that has written it, or null.
  bool is_mixed = false;  ///< See Mark::mixed.

  /// Whether the writer is known to have run the step.
  bool has(Step step) const { return version && version->has(step); }
  bool has_any(const Steps& steps) const {
    return std::ranges::any_of(steps, std::bind_front(&Provenance::has, this));
  }
  bool has_all(const Steps& steps) const {
    return std::ranges::all_of(steps, std::bind_front(&Provenance::has, this));
  }
};

/// Whether a write has missed the runs of a step so far, in the order of certainty.
enum class Lateness : uint8_t {
  none,      ///< Its writer had run the step, or a run has read it.
  unknown,   ///< Its writer has no version, or a run without a Report may have read it.
  received,  ///< A run had it, but started on an earlier version or could not see its row.
  certain,
};

/// Not thread-safe.
class CellVersions {
 public:
  /// Both must outlive this object. `own` is the version of this device.
  CellVersions(const View& view, const VersionLog& log, Version own)
      : state_(view.state()), log_(log), own_(std::move(own)), writers_(view) {}

  const VersionLog& log() const { return log_; }
  const Version& own() const { return own_; }
  /// These do not set `is_mixed`.
  Provenance origin_of(const list::PublicKey& writer, const types::OpId& op) const;
  Result<Provenance> origin_of(const types::DocRow& row, const types::Rank& write);
  /// Takes the write whose value the member shows.
  Result<Provenance> origin_of(const RowWrites& row, const std::string& member,
                               const types::Rank& write);
  Result<Provenance> origin_of(const RowWrites& row, const Column& column, const StoredCell& cell) {
    return origin_of(row, column.member, row.of_cell(column, cell));
  }
  /// Returns the origins of history_of(), without the tombstones.
  Result<std::vector<Provenance>> origins_of(std::string_view id, const types::DocRow& row);

  /// Whether this device has run all steps that the writer had.
  bool is_known(const Provenance& origin) const;
  /// Whether the row is a seed that only steps of this device's version have inserted, anywhere.
  Result<bool> is_earlier_seed(const std::string& id);
  /// Like Version::includes(), with a cache.
  bool includes(const Version& version, const Version& other) const;
  /// Whether `version` has all steps of this device, and more.
  bool is_later(const Version& version) const {
    return includes(version, own_) && !includes(own_, version);
  }
  /// Whether an upgrade that has run the step has seen the value, and has left it as it is.
  /// One that had received the row's `deletion` has not.
  bool is_examined(const Provenance& origin, const std::string& cell, Step step,
                   const std::optional<types::OpId>& deletion = {});
  Lateness lateness_of(const Provenance& origin, const std::string& cell, Step step);
  /// Whether the write's version leads to an upgrade with the step, if need be by a downgrade.
  /// Otherwise it belongs to another history, such as one whose migrations were squashed.
  bool precedes(const Provenance& origin, Step step);
  /// Whether the value lacks a conversion that this device's version has.
  bool has_missed(const Provenance& origin, const std::string& id, const std::string& member);

  /// Whether the value has another form than an app or a step on `version` expects.
  bool is_foreign(const Provenance& origin, const std::string& id, const std::string& member,
                  const Version& version) {
    return origin.is_mixed || has_missed(origin, id, member) ||
           origin.has_any(log_.pending_steps({Bytes(prefix_of(id)), member}, version));
  }

  struct Unconverted {
    size_t column;
    Provenance origin;
    Bytes value;
  };
  /// Returns the values of a row, other than NULL, for which has_missed() holds.
  Result<std::vector<Unconverted>> unconverted(const Definition& table, const RowWrites& row);
  /// Returns the members of a row whose values a write of this device would misdate: each has
  /// missed a conversion, or has had one that this device's version lacks.
  Result<std::set<std::string>> foreign_members(const Definition& table, const RowWrites& row);

 private:
  /// Returns the upgrades that have run the step, and to whose result `version` leads.
  const std::vector<const Run*>& runs_after(const Version* version, Step step);

  /// Whether a write under format 6, which has no marks, may have used a converted value as input.
  Result<bool> may_reuse_converted(const RowWrites& row, const std::string& member,
                                   const types::Rank& write) const;

  const engine::StateView state_;
  const VersionLog& log_;
  const Version own_;
  Writers writers_;
  std::map<std::pair<const Version*, Step>, std::vector<const Run*>> runs_;
  std::map<Step, uint64_t> unreported_ms_;  ///< A cache.
  mutable std::map<std::pair<const Version*, const Version*>, bool> includes_;
};

}  // namespace ptwop::tables
