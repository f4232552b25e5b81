// Detects whether applying or undoing a node changes the rows that it touches.
#pragma once
#include <map>

#include "list/node.h"
#include "types/type.h"

namespace ptwop::engine {

/// How a set of rows has changed.
struct RowChanges {
  bool visible = false;  ///< Reads return something else.
  /// The largest stamp, before or after, of a deletion that has appeared or gone. 0 if none has.
  uint64_t deletion_stamp = 0;
  uint64_t expired_ms = 0;  ///< The latest expiry of an expired value that has gone, or 0.
};

class RowSnapshot {
 public:
  struct Options {
    uint64_t now_ms = 0;
    Bytes first_row = {};      ///< Earlier rows are ignored: `log` entries beyond `keep_ms`.
    bool with_values = false;  ///< Compare values too, because they may differ at the same version.
  };
  /// Records the rows that `ops`, the operations of `node`, touch. `state` is read again later.
  static Result<RowSnapshot> take(const types::CrdtType& type, const types::StateReader& state,
                                  const list::Node& node, const std::vector<Bytes>& ops,
                                  Options options);
  /// Completes the type's deferred work on the rows, and compares them with the snapshot.
  Result<RowChanges> compare(types::State& state, const types::NodeSource& source) const;

 private:
  RowSnapshot(const types::CrdtType& type, Options options)
      : type_(&type), options_(std::move(options)) {}
  Result<types::Fingerprint> read(const types::StateReader& state, BytesView row) const;

  const types::CrdtType* type_;
  Options options_;
  std::map<Bytes, types::Fingerprint> rows_;
};

}  // namespace ptwop::engine
