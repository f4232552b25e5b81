// What of one list somebody may still want to see: found out in slices, from its last node on,
// since most was replaced in its own list.
#pragma once
#include <deque>
#include <map>

#include "engine/compaction/prefetcher.h"
#include "types/memory_rows.h"

namespace ptwop::engine {

/// What of a node may be needed: itself, or the nodes that it writes again and nobody else has.
Result<std::vector<access::Repeated>> parts_of(ChannelCore& core, const Applier& applier,
                                               const list::Node& node,
                                               const std::vector<Bytes>& ops);
/// Nothing: it has more operations than one turn looks at. Error no_read_key.
Result<std::optional<std::vector<Bytes>>> open_in_parts(const Applier& applier,
                                                        const list::Node& node,
                                                        Applier::Opened& opened);

/// What was found out.
struct Liveness {
  /// Parts of a node of the list. Of ours of which an excerpt would be smaller, and there is none:
  /// the indices of the operations that it needs.
  using Parts = std::map<ipld::Cid, std::vector<uint32_t>>;
  std::deque<std::pair<uint64_t, Parts>> needed;  ///< By number: these have to be written again.
  types::MemoryRows sums;                         ///< Instead, of a type whose rows are sums.
  std::map<list::ListId, uint64_t> excerpts;      ///< Up to there stand excerpts of the others.
  std::map<list::ListId, uint64_t> after;         ///< Up to there stands what replaced the rest.
  bool forgets_hiding = false;  ///< Something goes of which nothing took the place.
  bool given_up = false;        ///< Too much is needed: the rest was not looked at.
  size_t bytes = 0;             ///< Of all nodes.
  size_t whole = 0;             ///< Of what has to be written again…
  size_t least = 0;             ///< …and of that as excerpts.
};

class LivenessScan : ChannelPart {
 public:
  /// `most`: it gives up once more than so many bytes are needed.
  LivenessScan(ChannelCore& core, const Applier& applier, Prefetcher& ahead, const ListRecord& list,
               types::RetentionWindow kept, size_t most);
  /// Of a type whose rows are sums, first. False: it is not known what the nodes came to that are
  /// gone.
  bool begin_sums();
  /// One slice. True: it is through, or gave up. Error no_read_key: this list is not ours to judge.
  Result<bool> advance();
  Liveness& liveness() { return weight_; }

 private:
  /// Weighs nodes that are like most, on the other thread.
  Prefetcher::Scan make_scan() const;
  /// These go on with the next node, for `left` operations at most.
  Result<void> add_up(Prefetcher::Read& read, size_t& left);
  Result<void> weigh(Prefetcher::Read& read, size_t& left);
  /// False: not all of its operations are weighed yet.
  Result<bool> weigh_part(const list::Node& part, const Prefetcher::Replacements* known,
                          size_t& left);
  /// A part that was written again stays whatever is in it.
  Result<bool> stays_whole(const list::Node& part) const;
  /// That took the place of what is compacted. False: too many lists would have to be named.
  Result<bool> note_after(const types::OpId& by);
  /// All operations of this part are weighed, and some are needed.
  Result<void> take_needed(const list::Node& part);
  /// That excerpt has what is needed of the part. False: it has not, or may go itself.
  Result<bool> note_excerpt(const list::Node& excerpt);
  /// Of the last part.
  size_t whole_bytes() const;
  /// That is needed: whole, or an excerpt of about so many bytes would do.
  void add(size_t least = SIZE_MAX, std::vector<uint32_t> indices = {});

  const Applier& applier_;
  Prefetcher& ahead_;
  const types::CrdtType& type_;
  const list::ListId id_;
  const uint64_t first_;
  const size_t most_;
  types::RetentionWindow kept_;
  const std::unique_ptr<types::NodeSource> source_;
  Liveness weight_;
  uint64_t next_;                        ///< The node that is looked at…
  std::vector<access::Repeated> parts_;  ///< …its parts, of the last of which…
  std::vector<Bytes> ops_;               ///< …these are the operations:
  size_t unweighed_ = 0;                 ///< so many at their start are still to be weighed,
  std::vector<uint32_t> needed_;         ///< and these of the others are needed.
  Applier::Opened opened_;
  std::optional<Place> noted_;  ///< The last one that note_after took.
};

}  // namespace ptwop::engine
