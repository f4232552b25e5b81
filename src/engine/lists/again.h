// The nodes of one channel that were written again (access/again.h): which of them count, and where
// they are found.
//
// A place is (list, number, time). A node that is accepted where it stands counts at its place;
// else one that applied nodes write again for that place: a whole one, else the largest
// excerpt; of equals the one with the smallest CID. So what counts is a function of the set
// of nodes held, whatever came first. (Two whole ones at one place need one list to have made two
// nodes with one number and one stamp: malice, or two copies of a folder that wrote in the same
// millisecond.)
#pragma once
#include <map>
#include <optional>
#include <set>

#include "access/again.h"
#include "base/mutant.h"
#include "engine/common/records.h"
#include "engine/lists/carrier_reader.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

struct Place {
  list::ListId list;
  uint64_t number = 0;
  uint64_t time = 0;
  explicit Place(const list::Node& node) : list(node.id), number(node.number), time(node.time) {}
  explicit Place(const types::OpId& id) : list(id.list), number(id.number), time(id.time) {}
  bool operator==(const Place&) const = default;
};

class Again {
 public:
  /// `membership` supplies the keys, and must outlive this object.
  Again(World& world, uint32_t channel, const std::optional<access::Membership>& membership)
      : world_(world), channel_(channel), membership_(membership) {}
  Result<void> load();

  /// False: nothing of this list was written again, so nobody has to look.
  bool any(const list::ListId& list) const { return lists_.contains(list); }
  const std::set<list::ListId>& lists() const { return lists_; }
  /// The lists of which that one writes nodes again, or did since the start.
  std::vector<list::ListId> carried_by(const list::ListId& list) const;
  /// Of their rows in Table::meta.
  Bytes prefix() const { return meta_key(Meta::copy, channel_); }
  /// Makes `any` false where all that was written again of this list has gone since.
  Result<void> refresh(const list::ListId& list);
  /// `by`: the node that writes it again. If the node's `index` in `by` is given, only that is
  /// stored, which saves a copy of its block but makes reading it slower.
  void add(const access::Repeated& node, const list::At& by, std::optional<uint32_t> index = {});
  void remove(const list::Node& node, const list::At& by);
  /// `by` counts no more, and the node is nowhere else: if no other writes it again it counts on.
  Result<void> orphan(const access::Repeated& node, const list::At& by);
  size_t orphan_count() const { return orphans_.size(); }
  bool is_orphan(const list::Node& node) const { return orphans_.contains(key(node, {})); }
  /// Returns about `bytes_max` of the orphans of one list, from `cursor` on, and advances it. The
  /// cursor is empty at the start and after the last orphan.
  Result<std::vector<access::Repeated>> orphans(Bytes& cursor, size_t bytes_max) const;
  struct OrphanSize {
    list::PublicKey writer;
    size_t bytes = 0;
  };
  std::map<list::ListId, OrphanSize> orphan_sizes() const;
  /// Returns the keys in Table::meta of a channel's orphans.
  static Result<std::vector<Bytes>> orphan_keys(const StoreReader& store, uint32_t channel);

  /// The one that counts of those at this place, or would without `but`.
  /// If the result is `known`, it is not read again.
  Result<std::optional<list::Node>> at(const Place& place, const ipld::Cid& but = {},
                                       const list::Node* known = nullptr) const {
    return at(world_.turn.txn, channel_, place, membership_->epochs(), carriers_, but, known);
  }
  /// As `reader` (a store, or a transaction over it) has it.
  template <class Reader>
  static Result<std::optional<list::Node>> at(const Reader& reader, uint32_t channel,
                                              const Place& place, const Epochs& epochs,
                                              CarrierReader& carriers, const ipld::Cid& but = {},
                                              const list::Node* known = nullptr);
  Result<bool> has(const list::At& at) const {
    PTWOP_TRY(const auto found, writers(at));
    return !found.empty();
  }
  Result<std::optional<list::Node>> node(const list::At& at) const;
  /// Where what counts there was written again (without the tag: 0), if somewhere.
  Result<std::optional<list::At>> writer(const Place& place) const;
  /// Where that node was written again, wherever that was (without the tag: 0).
  Result<std::vector<list::At>> writers(const list::At& at) const;
  /// The same by all of its CID: a hostile writer can make two nodes of one tag.
  Result<std::vector<list::At>> writers(const list::Node& node) const;
  using Use = std::function<void(list::Node)>;
  /// All nodes of a list that were written again; one that several wrote again more than once.
  Result<void> each(const list::ListId& list, const Use& use) const {
    return each_under(meta_key(Meta::copy, channel_, list.view()), list, use);
  }
  Result<void> each(const list::ListId& list, uint64_t number, const Use& use) const {
    return each_under(meta_key(Meta::copy, channel_, list.view()) + be64(number), list, use);
  }
  /// True if the list is a control list. Reads no node, so it needs no key.
  Result<bool> is_control(const list::ListId& list) const;

 private:
  Result<void> each_under(const Bytes& prefix, const list::ListId& list, const Use& use) const;
  /// Returns the node of a row.
  template <class Reader>
  static Result<list::Node> read(const Reader& reader, uint32_t channel, BytesView key,
                                 BytesView value, const Epochs& epochs, CarrierReader& carriers);
  /// The carrier that a row's key names, without the tag.
  static list::At writer_in(BytesView key);
  static bool is_key_of(BytesView key, const ipld::Cid& cid);
  static constexpr size_t kIndexBytes = 4;
  static Bytes place_key(uint32_t channel, const Place& place);
  Bytes key(const list::Node& node, const list::At& by) const;

  World& world_;
  uint32_t channel_;
  const std::optional<access::Membership>& membership_;
  mutable CarrierReader carriers_;
  std::set<list::ListId> lists_;
  std::set<std::pair<list::ListId, list::ListId>> carried_;  ///< By which list, and of which.
  std::map<Bytes, OrphanSize> orphans_;                      ///< By key.
};

template <class Reader>
Result<list::Node> Again::read(const Reader& reader, uint32_t channel, BytesView key,
                               BytesView value, const Epochs& epochs, CarrierReader& carriers) {
  if (value.size() != kIndexBytes) return list::decode_copy(value);
  const list::At by = writer_in(key);
  PTWOP_TRY(auto carrier, reader.get(Table::nodes, node_key(channel, by.list, by.position.number)));
  if (!carrier) return fail(Code::corrupt, "an expected batch is missing from the store");
  return carriers.read(std::move(*carrier), read_be32(value), epochs);
}

template <class Reader>
Result<std::optional<list::Node>> Again::at(const Reader& reader, uint32_t channel,
                                            const Place& place, const Epochs& epochs,
                                            CarrierReader& carriers, const ipld::Cid& but,
                                            const list::Node* known) {
  std::optional<std::pair<Bytes, Bytes>> first;
  const Bytes prefix = place_key(channel, place);
  PTWOP_CHECK(scan_prefix(reader, Table::meta, prefix, [&](BytesView key, BytesView value) {
    if (but && is_key_of(key, but)) return true;
    first.emplace(key, value);
    return PTWOP_MUTANT(again_biggest);
  }));
  if (!first) return std::optional<list::Node>();
  if (known && is_key_of(first->first, known->cid)) return std::optional(*known);
  PTWOP_TRY(list::Node node, read(reader, channel, first->first, first->second, epochs, carriers));
  return std::optional(std::move(node));
}

}  // namespace ptwop::engine
