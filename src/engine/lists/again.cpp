#include "engine/lists/again.h"

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr size_t kCidHeadBytes = 4;  // the same in all of our CIDs; the digest follows
constexpr size_t kDigestBytes = 32;
/// How the key of an orphan ends, in place of who wrote it again.
const Bytes kNobody(list::ListId::kSize + 8, '\0');

list::ListId list_in(BytesView key) {
  return list::ListId::from(key.substr(meta_key(Meta::copy, 0).size()));
}

}  // namespace

list::At Again::writer_in(BytesView key) {
  key.remove_prefix(key.size() - kNobody.size());
  return {list::ListId::from(key), {read_be64(key.substr(list::ListId::kSize)), 0}};
}

bool Again::is_key_of(BytesView key, const ipld::Cid& cid) {
  key.remove_suffix(kNobody.size());
  return key.ends_with(cid.bytes().substr(kCidHeadBytes));
}

Bytes Again::place_key(uint32_t channel, const Place& place) {
  Bytes key = meta_key(Meta::copy, channel, place.list.view());
  append_be64(key, place.number);
  append_be64(key, PTWOP_MUTANT(again_by_number) ? 0 : place.time);
  return key;
}

Result<void> Again::load() {
  lists_.clear();
  carried_.clear();
  orphans_.clear();
  const Bytes prefix = meta_key(Meta::copy, channel_);
  return scan_prefix(world_.ports.store, Table::meta, prefix, [&](BytesView key, BytesView block) {
    if (key.size() < prefix.size() + list::ListId::kSize + kNobody.size()) return true;
    const auto list = list::ListId::from(key.substr(prefix.size()));
    lists_.insert(list);
    carried_.emplace(writer_in(key).list, list);
    if (!key.ends_with(kNobody)) return true;
    const auto node = list::decode_copy(block);
    orphans_[Bytes(key)] = {node ? node->list.writer : list::PublicKey(), block.size()};
    return true;
  });
}

std::vector<list::ListId> Again::carried_by(const list::ListId& list) const {
  std::vector<list::ListId> out;
  for (auto it = carried_.lower_bound({list, {}}); it != carried_.end() && it->first == list; ++it)
    out.push_back(it->second);
  return out;
}

Result<void> Again::refresh(const list::ListId& list) {
  if (!any(list)) return {};
  bool none = true;
  const Bytes prefix = meta_key(Meta::copy, channel_, list.view());
  PTWOP_CHECK(scan_prefix(world_.turn.txn, Table::meta, prefix,
                          [&](BytesView, BytesView) { return none = false; }));
  if (none) lists_.erase(list);
  return {};
}

Bytes Again::key(const list::Node& node, const list::At& by) const {
  Bytes key = place_key(channel_, Place(node));
  if (node.excerpt) {  // after all whole ones
    key.append(kDigestBytes, '\xff');
    append_be64(key, PTWOP_MUTANT(least_excerpt_counts) ? node.excerpt : ~node.excerpt);
  }
  key += node.cid.bytes().substr(kCidHeadBytes);
  key += by.list.view();
  append_be64(key, by.position.number);
  return key;
}

void Again::add(const access::Repeated& node, const list::At& by, std::optional<uint32_t> index) {
  lists_.insert(node.node.id);
  carried_.emplace(by.list, node.node.id);
  Bytes value = index ? Bytes() : node.block;
  if (index) append_be32(value, *index);
  world_.turn.txn.put(Table::meta, key(node.node, by), std::move(value));
  if (orphans_.erase(key(node.node, {}))) remove(node.node, {});
}

Result<void> Again::orphan(const access::Repeated& node, const list::At& by) {
  remove(node.node, by);
  PTWOP_TRY(const bool others, has(node.node.at()));
  if (others) return {};
  lists_.insert(node.node.id);
  world_.turn.txn.put(Table::meta, key(node.node, {}), node.block);
  orphans_[key(node.node, {})] = {node.node.list.writer, node.block.size()};
  return {};
}

Result<std::vector<access::Repeated>> Again::orphans(Bytes& cursor, size_t bytes_max) const {
  std::vector<access::Repeated> out;
  size_t bytes = 0;
  auto next = orphans_.lower_bound(cursor);
  for (; next != orphans_.end(); ++next) {
    bytes += next->second.bytes;
    if (!out.empty() && (bytes > bytes_max || list_in(next->first) != out.front().node.id)) break;
    PTWOP_TRY(auto block, world_.turn.txn.get(Table::meta, next->first));
    if (!block) return fail(Code::corrupt, "an expected batch is missing from the store");
    PTWOP_TRY(list::Node node, list::decode_copy(*block));
    out.push_back({std::move(node), std::move(*block)});
  }
  cursor = next == orphans_.end() ? Bytes() : next->first;
  return out;
}

std::map<list::ListId, Again::OrphanSize> Again::orphan_sizes() const {
  std::map<list::ListId, OrphanSize> out;
  for (const auto& [key, size] : orphans_) {
    OrphanSize& sum = out[list_in(key)];
    sum = {size.writer, sum.bytes + size.bytes};
  }
  return out;
}

Result<std::vector<Bytes>> Again::orphan_keys(const StoreReader& store, uint32_t channel) {
  std::vector<Bytes> keys;
  const Bytes prefix = meta_key(Meta::copy, channel);
  PTWOP_CHECK(scan_prefix(store, Table::meta, prefix, [&](BytesView key, BytesView) {
    if (key.ends_with(kNobody)) keys.emplace_back(key);
    return true;
  }));
  return keys;
}

void Again::remove(const list::Node& node, const list::At& by) {
  if (by == list::At{}) orphans_.erase(key(node, by));
  world_.turn.txn.erase(Table::meta, key(node, by));
}

Result<std::optional<list::At>> Again::writer(const Place& place) const {
  std::optional<list::At> first;
  if (!any(place.list)) return first;
  const Bytes prefix = place_key(channel_, place);
  PTWOP_CHECK(scan_prefix(world_.turn.txn, Table::meta, prefix, [&](BytesView key, BytesView) {
    if (!key.ends_with(kNobody)) first = writer_in(key);
    return !first;
  }));
  return first;
}

Result<std::vector<list::At>> Again::writers(const list::At& at) const {
  std::vector<list::At> found;
  if (!any(at.list)) return found;
  const Bytes prefix = meta_key(Meta::copy, channel_, at.list.view()) + be64(at.position.number);
  PTWOP_CHECK(scan_prefix(world_.turn.txn, Table::meta, prefix, [&](BytesView key, BytesView) {
    const size_t end = kDigestBytes + kNobody.size();
    if (key.size() >= prefix.size() + 8 + end &&
        read_be64(key.substr(key.size() - end)) == at.position.tag)
      found.push_back(writer_in(key));
    return true;
  }));
  return found;
}

Result<std::vector<list::At>> Again::writers(const list::Node& node) const {
  std::vector<list::At> found;
  Bytes prefix = key(node, {});
  prefix.resize(prefix.size() - kNobody.size());
  PTWOP_CHECK(scan_prefix(world_.turn.txn, Table::meta, prefix, [&](BytesView key, BytesView) {
    found.push_back(writer_in(key));
    return true;
  }));
  return found;
}

Result<std::optional<list::Node>> Again::node(const list::At& at) const {
  std::optional<list::Node> found;
  PTWOP_CHECK(each(at.list, at.position.number, [&](list::Node node) {
    if (node.cid.tag() == at.position.tag) found = std::move(node);
  }));
  return found;
}

Result<bool> Again::is_control(const list::ListId& list) const {
  bool control = false;
  const Bytes prefix = meta_key(Meta::copy, channel_, list.view());
  PTWOP_CHECK(scan_prefix(world_.turn.txn, Table::meta, prefix, [&](BytesView, BytesView value) {
    const auto node = list::decode_copy(value);
    control = node && node->list.control;
    return false;
  }));
  return control;
}

Result<void> Again::each_under(const Bytes& prefix, const list::ListId& list,
                               const Use& use) const {
  if (!any(list)) return {};
  std::vector<std::pair<Bytes, Bytes>> rows;
  PTWOP_CHECK(
      scan_prefix(world_.turn.txn, Table::meta, prefix, [&](BytesView key, BytesView value) {
        rows.emplace_back(key, value);
        return true;
      }));
  for (const auto& [key, value] : rows) {
    PTWOP_TRY(list::Node node,
              read(world_.turn.txn, channel_, key, value, membership_->epochs(), carriers_));
    use(std::move(node));
  }
  return {};
}

}  // namespace ptwop::engine
