#include "engine/consensus/snapshot.h"

#include <iterator>

#include "access/body.h"
#include "access/identity.h"
#include "engine/lists/carrier_reader.h"
#include "raft/message.h"

namespace ptwop::engine {
namespace {

struct ChunkBytes {
  size_t least, most;
};
constexpr ChunkBytes kChunk{256 << 10, 512 << 10};
/// The descriptor must fit in one message, so chunks after the first kManyChunks are larger. This
/// allows snapshots of up to 14 GB.
constexpr ChunkBytes kLargeChunk{640 << 10, 900 << 10};
constexpr size_t kManyChunks = 4096;
constexpr size_t kTurnBytes = 1 << 20;
constexpr types::Space kSpaces[] = {types::Space::state, types::Space::index};

/// Once a chunk has its minimum size, it ends at a row whose hash is a multiple of this. The test
/// depends only on the row, so boundaries realign after a change.
constexpr size_t kEndEvery = 64;

list::Node unsigned_node(const ipld::Cid& channel) {
  list::Node node;
  node.channel = channel;
  node.number = 1;
  node.time = 1;
  return node;
}

}  // namespace

Result<Block> SnapshotMaker::seal(const std::vector<Bytes>& rows) const {
  list::Node node = unsigned_node(core_.record.cid);
  node.body = access::frame_ops(rows, false);
  if (!core_.membership->manifest().is_public) {
    const access::Epoch* epoch = core_.membership->current_epoch();
    if (!epoch || epoch->secret.empty())
      return fail(Code::no_read_key, "cannot create a snapshot without the channel's key");
    const access::Secret key = access::body_key(epoch->secret);
    node.epoch = epoch->cid;
    node.nonce = access::nonce_for(node.body, key);
    node.body = access::seal_body(node, node.body, key);
  }
  Bytes block = list::encode(node);
  const ipld::Cid cid = ipld::Cid::of(block);
  return Block{cid, std::move(block)};
}

Result<std::vector<Block>> SnapshotMaker::make() {
  PTWOP_TRY(std::vector<Block> blocks, is_kept_ ? read_kept() : encode_rows());
  if (!done_) return blocks;
  block_ = sign_snapshot(core_, snapshot_);
  store_.reset();
  return blocks;
}

Result<std::vector<Block>> SnapshotMaker::read_kept() {
  std::vector<Block> out;
  for (size_t bytes = 0; bytes < kTurnBytes && kept_read_ < snapshot_.chunks.size();) {
    const ipld::Cid& cid = snapshot_.chunks[kept_read_++];
    PTWOP_TRY(auto chunk, store_->get(Table::nodes, kept_chunk_key(number_, cid)));
    if (!chunk) return fail(Code::corrupt, "a chunk of the stored Raft snapshot is missing");
    bytes += chunk->size();
    out.push_back({cid, std::move(*chunk)});
  }
  done_ = kept_read_ == snapshot_.chunks.size();
  return out;
}

Result<std::vector<Block>> SnapshotMaker::encode_rows() {
  std::vector<Block> out;
  size_t made = 0;
  while (made < kTurnBytes && space_ < std::size(kSpaces)) {
    const StateBounds bounds(number_, std::exchange(next_, {}), {});
    const auto [least, most] = snapshot_.chunks.size() < kManyChunks ? kChunk : kLargeChunk;
    std::vector<Bytes> rows;
    size_t bytes = 0;
    bool full = false;
    const auto add = [&](BytesView key, BytesView value) {
      const BytesView its_key = key.substr(kNumberBytes);
      if (full || (bytes > 0 && bytes + its_key.size() + value.size() > most)) {
        next_ = Bytes(its_key);
        return false;
      }
      ipld::CborWriter row;
      row.array(3).unsigned_integer(space_).bytes(its_key).bytes(value);
      rows.push_back(row.take());
      bytes += rows.back().size();
      full = bytes >= least && std::hash<BytesView>()(rows.back()) % kEndEvery == 0;
      return true;
    };
    PTWOP_CHECK(store_->scan(table_of(kSpaces[space_]), bounds.from, bounds.until, false, add));
    made += bytes;
    if (!rows.empty()) {
      PTWOP_TRY(Block block, seal(rows));
      snapshot_.chunks.push_back(block.cid);
      out.push_back(std::move(block));
    }
    if (next_.empty()) ++space_;
  }
  done_ = space_ == std::size(kSpaces);
  return out;
}

Bytes sign_snapshot(const ChannelCore& core, const Snapshot& snapshot) {
  ipld::CborWriter descriptor;
  descriptor.array(7).unsigned_integer(snapshot.at.term).unsigned_integer(snapshot.at.index);
  descriptor.unsigned_integer(snapshot.tag).unsigned_integer(snapshot.time_ms);
  write_members(descriptor, snapshot.members);
  descriptor.array(snapshot.chunks.size());
  for (const ipld::Cid& cid : snapshot.chunks) descriptor.bytes(cid.bytes());
  list::Node node = unsigned_node(core.record.cid);
  node.list.writer = core.world.me.key();
  node.body = access::frame_ops({descriptor.take()}, false);
  node.signature = core.world.me.sign("order", list::encode_unsigned(node));
  return list::encode(node);
}

Bytes kept_chunk_key(uint32_t number, const ipld::Cid& cid) {
  return list_prefix(number, kept_chunks_id()) + Bytes(cid.bytes());
}

Result<Snapshot> snapshot_from(const ChannelCore& core, const list::PublicKey& maker,
                               BytesView block) {
  PTWOP_TRY(const list::Node node, list::decode(block));
  if (node.channel != core.record.cid || node.list.writer != maker || node.epoch ||
      !access::verify(maker, "order", list::encode_unsigned(node), node.signature))
    return fail(Code::invalid_params, "not a valid snapshot of this channel");
  PTWOP_TRY(const auto ops, access::unframe_ops(node.body));
  if (ops.size() != 1) return fail(Code::invalid_params, "malformed snapshot");
  ipld::CborReader in(ops[0]);
  Snapshot out{.maker = maker};
  in.array(7);
  out.at = {in.unsigned_integer(), in.unsigned_integer()};
  out.tag = in.unsigned_integer();
  out.time_ms = in.unsigned_integer();
  out.members = raft::read_members(in);
  out.chunks = in.array_of(SIZE_MAX, list::read_cid);
  PTWOP_CHECK(in.finish("snapshot"));
  return out;
}

Result<std::vector<SnapshotRow>> rows_in(const ChannelCore& core, BytesView chunk) {
  PTWOP_TRY(const list::Node node, list::decode(chunk));
  PTWOP_TRY(const auto ops, open_operations(node, core.membership->epochs()));
  std::vector<SnapshotRow> out;
  for (const Bytes& op : ops) {
    ipld::CborReader in(op);
    in.array(3);
    const uint64_t space = in.unsigned_integer();
    const BytesView key = in.bytes(), value = in.bytes();
    if (space >= std::size(kSpaces)) in.fail();
    PTWOP_CHECK(in.finish("row"));
    out.push_back({kSpaces[space], Bytes(key), Bytes(value)});
  }
  return out;
}

}  // namespace ptwop::engine
