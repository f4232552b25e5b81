// Writes the pages of a channel's derived database (common/derived.h).
#pragma once
#include "engine/channel/writer.h"
#include "engine/common/derived.h"

namespace ptwop::engine {

class DerivedStore : ChannelPart {
 public:
  DerivedStore(ChannelCore& core, Writer& writer, Journal& journal)
      : ChannelPart(core), writer_(writer), journal_(journal) {}

  /// Returns false, and changes nothing, if the update's base is not the current version.
  bool update(PageUpdate update);
  /// Responds with a position token.
  void commit(RowCommit commit, Done<std::string> done);
  /// Discards the pages, unless they were derived after the purge at `purged_ms`. SQLite leaves
  /// copies of deleted content in the unused parts of pages. Also erases the recorded responses
  /// that contain rows.
  void purge(uint64_t purged_ms);
  /// Lets other threads decrypt the nodes of this turn. Call before it is committed.
  void publish_keys();

 private:
  /// An error breaks the turn.
  DerivedHead read_head();
  void write(DerivedHead head, PageUpdate update);
  std::string newest_token() const;

  Writer& writer_;
  Journal& journal_;
  uint64_t purged_ms_ = 0;
  std::optional<size_t> published_keys_;
};

}  // namespace ptwop::engine
