// Writes the pages of a channel's derived database (common/derived.h).
#pragma once
#include "engine/channel/writer.h"
#include "engine/common/large_commit.h"

namespace ptwop::engine {

class DerivedStore : ChannelPart {
 public:
  DerivedStore(ChannelCore& core, Writer& writer, Applier& applier)
      : ChannelPart(core), writer_(writer), applier_(applier) {}

  /// Discards pages that were derived from a schema record which is gone, and returns true if it
  /// did. A repair in format 6 could leave such pages.
  Result<bool> discard_if_schema_is_lost();
  /// Returns false, and changes nothing, if the update's base is not the current version.
  bool update(PageUpdate update);
  /// Responds with a position token.
  void commit(RowCommit commit, Done<std::string> done);
  /// Discards the pages, unless they were derived after the purge at `purged_ms`. SQLite leaves
  /// copies of deleted content in the unused parts of pages. Also erases the recorded responses
  /// that contain rows.
  void purge(uint64_t purged_ms);

 private:
  /// An error breaks the turn.
  DerivedHead read_head();
  void write(DerivedHead head, PageUpdate update);
  void discard(DerivedHead head);
  void write_own_schema(DerivedHead head, Bytes schema);
  /// Returns false if the write is refused. It responds in either case.
  bool write_ops(RowCommit& commit, Done<std::string> done);
  /// Like write_ops(), for a large transaction (common/large_commit.h). It updates `head`.
  bool write_large(DerivedHead& head, RowCommit& commit, Done<std::string> done);
  /// Returns the last node of a large transaction that is not applied yet.
  std::optional<LastNode> pending_large_commit();
  std::string newest_token() const;

  Writer& writer_;
  Applier& applier_;
  Journal& journal_ = applier_.journal();
  uint64_t purged_ms_ = 0;
};

}  // namespace ptwop::engine
