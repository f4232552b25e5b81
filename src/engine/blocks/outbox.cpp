#include "engine/blocks/outbox.h"

#include <algorithm>

#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/common/records.h"

namespace ptwop::engine {
namespace {

constexpr size_t kPackedBytesMax = 2 << 20;  ///< Of nodes and packs that one turn hashes.
constexpr unsigned kPutsMax = 2;
constexpr size_t kLargeBatchesMax = 8;
constexpr size_t kFetchedMax = 4096;
constexpr uint64_t kFreshMs = 1'000;
constexpr uint64_t kRootMs = 5'000;
/// A root has the whole tail in it, and to write 16 KiB for one new node, every few seconds, fills
/// Kubo's disk. So once a dozen roots were written for few nodes, the next ones come seldom.
constexpr uint64_t kSeldomMs = 600'000, kQuickRoots = 12;
constexpr uint64_t kPutAgainMs = 500;
constexpr unsigned kBackoffMax = 6;

// What Kubo has of a list.
Bytes encode(const list::Position& position, const ipld::Cid& root, const list::Levels& levels) {
  ipld::CborWriter w;
  w.array(4).unsigned_integer(position.number).bytes(list::tag_bytes(position.tag));
  w.bytes(root.bytes());
  list::write_levels(w, levels);
  return w.take();
}

struct Record {
  list::Position position;
  ipld::Cid root;
  list::Packed packed;
};

Result<Record> decode(BytesView bytes) {
  ipld::CborReader r(bytes);
  Record record;
  r.array(4);
  record.position.number = r.unsigned_integer();
  record.position.tag = list::read_tag(r);
  record.root = list::read_cid(r);
  record.packed.levels = list::read_levels(r);
  PTWOP_CHECK(r.finish("root record", Code::corrupt));
  return record;
}

}  // namespace

Result<std::vector<Rooted>> stored_roots(const StateStore& store, std::optional<uint32_t> channel) {
  const Bytes prefix = channel ? channel_prefix(*channel) : Bytes{};
  std::vector<Rooted> roots;
  PTWOP_CHECK(scan_prefix(store, Table::outbox, prefix, [&](BytesView key, BytesView value) {
    const auto record = decode(value);
    if (record && key.size() == 4 + list::ListId::kSize)
      roots.push_back(
          {read_be32(key), list::ListId::from(key.substr(4)), record->position, record->root});
    return true;
  }));
  return roots;
}

Result<Bytes> stored_root(const StateStore& store, PackItems& items, uint32_t channel,
                          const ipld::Cid& cid, const list::ListId& list) {
  PTWOP_TRY(const auto stored, store.get(Table::outbox, list_prefix(channel, list)));
  PTWOP_TRY(const Record record, decode(stored.value_or("")));
  const uint64_t last = record.position.number;
  PTWOP_TRY(auto tail, items.all({channel, list, record.packed.number() + 1, last, last}));
  return list::encode(
      list::Root{cid, list, record.position, record.packed.levels, std::move(tail)});
}

Result<void> Outbox::open() {
  shelves_.clear();
  items_.clear();
  due_.clear();
  large_.clear();
  saved_.clear();
  missing_ = 0;
  for (const auto& [ticket, blocks] : std::exchange(prepared_, {}))
    in_flight_ -= batches_.erase(ticket) > 0;
  for (auto& [ticket, batch] : batches_) batch.steps.clear();
  PTWOP_TRY(const auto stored, stored_roots(world_.ports.store));
  for (const Rooted& r : stored)
    shelves_[{r.channel, r.list}] = {
        .held = r.position.number, .rooted = r.position, .root = r.root};
  return {};
}

void Outbox::set_due(const Key& key, Shelf& shelf, uint64_t at_ms) {
  if (shelf.due_ms) due_.erase({shelf.due_ms, key});
  shelf.due_ms = at_ms;
  shelf.put_off = false;
  if (at_ms) due_.insert({at_ms, key});
}

// When what is new of a list has its next root.
void Outbox::plan_root(const Key& key, Shelf& shelf) {
  const uint64_t now = world_.now_ms();
  const uint64_t soon =
      std::max(now + kFreshMs, shelf.rooted_ms ? shelf.rooted_ms + kRootMs : uint64_t{0});
  constexpr uint64_t kSpentMax = (kQuickRoots - 1) * kSeldomMs;
  const uint64_t seldom = shelf.spent_ms > kSpentMax ? shelf.spent_ms - kSpentMax : 0;
  // Of a list that was cut nothing that counts may be there.
  const bool few = shelf.rooted.number > 0 && shelf.missing() < kFewNodes;
  const uint64_t at = few ? std::max(soon, seldom) : soon;
  if (shelf.due_ms && shelf.due_ms <= at) return;
  set_due(key, shelf, at);
  shelf.put_off = at > soon;
}

uint64_t Outbox::put_off() const {
  uint64_t sum = 0;
  if (world_.kubo.connected)  // else it waits for Kubo
    for (const auto& [at, key] : due_)
      if (const Shelf& shelf = shelves_.at(key); shelf.put_off && at > world_.now_ms())
        sum += shelf.missing();
  return sum;
}

// The record of what Kubo has, as the last turn left it.
Result<Bytes> Outbox::record_of(const Key& key) const {
  if (const auto it = saved_.find(key); it != saved_.end()) return it->second;
  PTWOP_TRY(const auto stored,
            world_.ports.store.get(Table::outbox, list_prefix(key.first, key.second)));
  return stored.value_or("");
}

// Nothing counts on what Kubo has of this list: what is not linked anew goes.
void Outbox::abandon(const Key& key, const Shelf& shelf) {
  if (shelf.rooted.number == 0) return;
  const auto bytes = record_of(key);
  const auto last = bytes ? decode(*bytes) : Result<Record>(bytes.error());
  if (!last) return;
  replaced_.add(last->root);
  for (const auto& runs : last->packed.levels)
    for (const list::Run& run : runs) replaced_.add(run.cid);
}

void Outbox::set_rooted(Shelf& shelf, list::Position position, const ipld::Cid& root) {
  missing_ -= shelf.missing();
  shelf.rooted = position;
  shelf.root = root;
  missing_ += shelf.missing();
}

bool Outbox::held(uint32_t channel, const ipld::Cid& cid, const list::ListId& list,
                  uint64_t number) {
  if (PTWOP_MUTANT(no_outbox)) return false;
  cids_[channel] = cid;
  const Key key{channel, list};
  Shelf& shelf = shelves_[key];
  missing_ -= shelf.missing();
  if (number < shelf.held) {  // it was cut: what is on its way does not count,
    shelf.sending = 0;
    shelf.again = std::min(shelf.again, number);
  }
  shelf.held = number;
  missing_ += shelf.missing();
  const bool outdone = number < shelf.rooted.number;
  if (outdone) {  // and what lies beyond must not be packed
    abandon(key, shelf);
    set_rooted(shelf, {}, {});
    shelf.again = 0;
    saved_[key].clear();
  }
  if (shelf.missing() == 0)
    set_due(key, shelf, 0);
  else if (!shelf.sending)
    plan_root(key, shelf);
  return outdone;
}

void Outbox::start_over(uint32_t channel, const std::set<list::ListId>* lists) {
  fetched_.clear();
  for (auto it = shelves_.lower_bound({channel, {}});
       it != shelves_.end() && it->first.first == channel; ++it) {
    if (lists && !lists->contains(it->first.second)) continue;
    Shelf& shelf = it->second;
    if (shelf.rooted.number < shelf.again) continue;  // it is long, and not through yet
    shelf.again = shelf.held;
    abandon(it->first, shelf);
    set_rooted(shelf, {}, {});
    shelf.sending = 0;
    saved_[it->first].clear();
    set_due(it->first, shelf, shelf.missing() ? world_.now_ms() + kFreshMs : 0);
  }
}

void Outbox::on_fetched(const ipld::Cid& cid) {
  if (fetched_.size() >= kFetchedMax) fetched_.clear();
  fetched_.insert(cid);
  replaced_.add(cid);  // until a root of ours links it
}

void Outbox::on_offline() {
  replaced_.on_offline();
  fetched_.clear();  // another Kubo may come
  for (const auto& [ticket, batch] : std::exchange(batches_, {}))
    for (const Step& step : batch.steps)
      if (const auto it = shelves_.find(step.key);
          it != shelves_.end() && it->second.sending == ticket) {
        it->second.sending = 0;
        set_due(step.key, it->second, world_.now_ms() + kPutAgainMs);
      }
  in_flight_ = 0;
}

void Outbox::prepare() {
  const uint64_t now = world_.now_ms();
  if (!world_.kubo.connected || missing_ == 0) waiting_since_ms_.reset();
  if (!world_.kubo.connected) return;
  Batch batch;
  std::vector<Block> blocks;
  size_t bytes = 0;
  const uint64_t ticket = world_.tickets + 1;
  while (in_flight_ < kPutsMax && bytes < kPackedBytesMax && !due_.empty() &&
         due_.begin()->first <= now) {
    if (!waiting_since_ms_) waiting_since_ms_ = now;
    const Key key = due_.begin()->second;
    Shelf& shelf = shelves_.at(key);
    set_due(key, shelf, 0);
    auto step = advance(key, shelf, blocks, bytes);
    if (!step) {
      set_due(key, shelf, now + kRootMs);
      continue;
    }
    shelf.sending = ticket;
    batch.steps.push_back(std::move(*step));
  }
  if (blocks.empty()) return;
  ++in_flight_;
  world_.tickets = ticket;
  batches_[ticket] = std::move(batch);
  if (!PTWOP_MUTANT(put_unrecorded)) {
    for (const Block& block : blocks) replaced_.add(block.cid);  // until the record says that it is
    world_.turn.sync_before_sending();
  }
  prepared_[ticket] = std::move(blocks);
}

void Outbox::send() {
  if (std::exchange(world_.mended, false)) items_.clear();
  for (Large& large : std::exchange(large_, {})) {
    const uint64_t ticket = ++world_.tickets;
    batches_[ticket].large[large.channel] = std::move(large.names);
    world_.stats.blocks_put += large.blocks.size();
    world_.ports.blocks.put(ticket, std::move(large.blocks));
  }
  for (auto& [ticket, blocks] : std::exchange(prepared_, {})) {
    world_.stats.blocks_put += blocks.size();
    world_.ports.blocks.put(ticket, std::move(blocks));
  }
}

// From the root that Kubo has to a later one: all that is held, or as much as fits.
Result<Outbox::Step> Outbox::advance(const Key& key, const Shelf& shelf, std::vector<Block>& out,
                                     size_t& bytes) {
  const auto& [channel, list] = key;
  Record last;
  Step step{key};
  if (shelf.rooted.number > 0) {
    PTWOP_TRY(const Bytes record, record_of(key));
    PTWOP_TRY(last, decode(record));
    step.outdone.push_back(last.root);
    if (PTWOP_MUTANT(packs_by_step)) last.packed.levels = {{{1, shelf.rooted, shelf.root}}};
  }
  std::map<ipld::Cid, Bytes> made;
  list::Packer packer(
      last.packed,
      [&](uint64_t first, uint64_t end) {
        return items_.all({key.first, key.second, first, end, end});
      },
      [&](const ipld::Cid& cid, Bytes block, const std::vector<list::Run>& inner) {
        for (const list::Run& run : inner)
          if (!made.erase(run.cid)) step.outdone.push_back(run.cid);
        bytes += block.size();
        made[cid] = std::move(block);
      });
  Result<void> added;
  uint64_t number = last.packed.number();
  const PackItems::Span span{channel, list, number + 1, shelf.held, shelf.rooted.number};
  PTWOP_CHECK(items_.each(span, [&](PackItems::Item item) {
    if (++number > shelf.rooted.number) {
      bytes += item.node.size();
      if (item.cid) made[item.cid] = Bytes(item.node);
    }
    const list::Position position = item.position();
    added = packer.add(std::move(item.bytes), position);
    return added.ok() && (bytes < kPackedBytesMax || number <= shelf.rooted.number);
  }));
  PTWOP_CHECK(added);
  if (number <= shelf.rooted.number)
    return fail(Code::corrupt, "an expected batch is missing from the store");
  const list::Root root{cids_.at(channel), list, packer.position(), packer.packed().levels,
                        packer.tail()};
  Bytes block = list::encode(root);
  const ipld::Cid cid = ipld::Cid::of(block);
  if (PTWOP_MUTANT(root_without_packs)) made.clear();
  step.linked = {cid};
  for (const auto& [name, content] : made) step.linked.push_back(name);
  if (std::ranges::any_of(step.linked, [&](const auto& name) { return replaced_.leaving(name); }))
    return fail(Code::overloaded, "Kubo is removing a block that is needed again");
  std::erase_if(step.outdone,
                [&](const auto& name) { return std::ranges::count(step.linked, name) > 0; });
  // What Kubo fetched for us it has. Each is left out once: if it is gone by now, the pin says so,
  // and then all of them are put.
  for (auto& [name, content] : made)
    if (!fetched_.erase(name)) out.push_back({name, std::move(content)});
  out.push_back({cid, std::move(block)});
  step.position = root.position;
  step.root = cid;
  step.record = encode(root.position, cid, root.levels);
  step.more = number < shelf.held;
  return step;
}

uint64_t Outbox::due_ms() const {
  if (!world_.kubo.connected || in_flight_ >= kPutsMax || due_.empty()) return UINT64_MAX;
  return due_.begin()->first;
}

void Outbox::put_large(uint32_t channel, std::vector<Block> blocks,
                       std::vector<sync::LargeNode> names) {
  if (world_.kubo.connected &&
      batches_.size() + large_.size() < kLargeBatchesMax)  // else they will be wanted again
    large_.push_back({channel, std::move(blocks), std::move(names)});
}

void Outbox::put_passing(uint32_t channel, std::vector<Block> blocks, const sync::LargeNode& name) {
  for (const Block& block : blocks) replaced_.add(block.cid);
  put_large(channel, std::move(blocks), {name});
}

Outbox::Stored Outbox::on_stored(uint64_t ticket, bool ok) {
  Stored out;
  const auto taken = batches_.extract(ticket);
  if (!taken) return out;
  Batch& batch = taken.mapped();
  const uint64_t now = world_.now_ms();
  ok |= PTWOP_MUTANT(stored_anyway);
  if (batch.large.empty()) {
    in_flight_ -= in_flight_ > 0;
    failures_ = ok ? 0 : failures_ + 1;
    if (ok) waiting_since_ms_ = in_flight_ ? std::optional(now) : std::nullopt;
  }
  for (Step& step : batch.steps) {
    const auto found = shelves_.find(step.key);
    if (found == shelves_.end() || found->second.sending != ticket)
      continue;  // left, or cut, meanwhile
    Shelf& shelf = found->second;
    shelf.sending = 0;
    if (!ok) {
      set_due(step.key, shelf, now + (kPutAgainMs << std::min(failures_, kBackoffMax)));
      continue;
    }
    if (step.position.number < shelf.rooted.number + kFewNodes)
      shelf.spent_ms = std::max(shelf.spent_ms, now) + kSeldomMs;
    set_rooted(shelf, step.position, step.root);
    shelf.rooted_ms = now;
    // A long list goes on at once; what came meanwhile waits for the next root.
    if (step.more && shelf.missing() > 0)
      set_due(step.key, shelf, now);
    else if (shelf.missing() > 0)
      plan_root(step.key, shelf);
    for (const ipld::Cid& cid : step.linked) replaced_.keep(cid);
    for (const ipld::Cid& cid : step.outdone) replaced_.add(cid);
    saved_[step.key] = std::move(step.record);
    out.roots.push_back({step.key.first, step.key.second, step.position, step.root});
  }
  if (ok) out.large = std::move(batch.large);
  return out;
}

void Outbox::save() {
  for (auto& [key, record] : std::exchange(saved_, {}))
    if (record.empty())
      world_.turn.txn.erase(Table::outbox, list_prefix(key.first, key.second));
    else
      world_.turn.txn.put(Table::outbox, list_prefix(key.first, key.second), std::move(record));
}

void Outbox::on_dropped(const list::Node& node) {
  // Most are far too small to be blocks of their own.
  if (node.body.size() > limits::kInlineNodeBytesMax / 2 &&
      list::encode(node).size() > limits::kInlineNodeBytesMax)
    replaced_.add(node.cid);
}

std::vector<Rooted> Outbox::roots(uint32_t channel) const {
  std::vector<Rooted> out;
  for (auto it = shelves_.lower_bound({channel, {}});
       it != shelves_.end() && it->first.first == channel; ++it)
    if (const Shelf& shelf = it->second; shelf.rooted.number > 0)
      out.push_back({channel, it->first.second, shelf.rooted, shelf.root});
  return out;
}

void Outbox::forget(uint32_t channel) {
  for (auto it = shelves_.lower_bound({channel, {}});
       it != shelves_.end() && it->first.first == channel;) {
    missing_ -= it->second.missing();
    abandon(it->first, it->second);
    set_due(it->first, it->second, 0);
    saved_.erase(it->first);
    it = shelves_.erase(it);
  }
  if (const auto manifest = cids_.extract(channel)) replaced_.add(manifest.mapped());
  for (auto& [ticket, batch] : batches_) batch.large.erase(channel);
}

}  // namespace ptwop::engine
