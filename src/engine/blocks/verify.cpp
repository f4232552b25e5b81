#include "engine/blocks/verify.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/blocks/pins.h"
#include "engine/common/records.h"
#include "engine/lists/lists.h"
#include "list/pack.h"

namespace ptwop::engine {
namespace {

constexpr size_t kBlocksAtOnce = 16;
constexpr size_t kLackingMax = 100;
constexpr unsigned kDepthMax = list::kLevelsMax + 2;

/// As far as they can be read; the others are `damaged`.
Result<std::map<list::ListId, ListRecord>> read_records(const StateStore& store, uint32_t channel,
                                                        std::set<list::ListId>& damaged) {
  std::map<list::ListId, ListRecord> lists;
  const Bytes prefix = meta_key(Meta::list, channel);
  PTWOP_CHECK(scan_prefix(store, Table::meta, prefix, [&](BytesView key, BytesView value) {
    if (key.size() != prefix.size() + list::ListId::kSize) return true;
    const auto id = list::ListId::from(key.substr(prefix.size()));
    if (auto record = decode_list(value))
      lists.emplace(id, *record);
    else
      damaged.insert(id);
    return true;
  }));
  return lists;
}

class Lookup {
 public:
  Lookup(const StateStore& store, const ChannelView& channel, const Looked& looked)
      : store_(store), channel_(channel), looked_(looked) {}

  Result<Checked> run() {
    PTWOP_TRY(const auto record, read_channel_record(store_, channel_.number, channel_.name));
    if (record.manifest.empty())
      return fail(Code::no_manifest, "the channel's manifest has not arrived yet: try again");
    if (ipld::Cid::of(record.manifest) != channel_.cid)
      report("manifest", {}, 0, 0, "the manifest does not match the channel's address");
    PTWOP_TRY(const auto lists, read_records(store_, channel_.number, damaged_));
    for (const bool control : {true, false})
      for (const auto& [id, list] : lists)
        if (list.name.control == control) PTWOP_CHECK(check(id, list));
    PTWOP_CHECK(find_strangers(lists));
    // If the channel was left meanwhile, that is why blocks are missing.
    PTWOP_CHECK(read_channel_record(store_, channel_.number, channel_.name));
    return std::move(out_);
  }

 private:
  // Stretches come from their end: what is wrong with one node after the other is one problem.
  void report(const char* kind, const std::optional<list::ListId>& list, uint64_t number,
              uint64_t count, std::string why) {
    if (!out_.problems.empty() && number > 0 && out_.found == out_.problems.size()) {
      Problem& last = out_.problems.back();
      if (last.kind == std::string_view(kind) && last.list == list &&
          last.number == number + count) {
        last.number = number;
        last.count += count;
        return;
      }
    }
    ++out_.found;
    if (list && !out_.lists.empty() && out_.lists.back().list == *list)
      ++out_.lists.back().problems;
    if (out_.problems.size() < kProblemsMax)
      out_.problems.push_back({kind, list, number, count, std::move(why)});
  }

  Result<std::optional<ListRecord>> read_record(const list::ListId& id) const {
    return read_list_record(store_, channel_.number, id);
  }

  // --- one list ----------------------------------------------------------------------------------

  Result<void> check(const list::ListId& id, const ListRecord& record) {
    out_.lists.push_back({id, record.name, record.countable()});
    if (list::list_id(channel_.cid, record.name) != id || record.held.number == 0 ||
        record.applied.number > record.held.number || record.cut > record.held.number)
      report("record", id, 0, 0, "the list record is inconsistent");
    lose_name();
    name_ = record.head;
    uint64_t first = record.compacted.number + 1;
    for (next_ = record.held.number; next_ >= first;) {
      PTWOP_CHECK(read_piece(id, first));
      uint64_t bytes = 0;
      for (const auto& [number, block] : piece_) {
        if (number < next_) miss(id, number + 1);
        next_ = number - 1;
        bytes += block.size();
        check_node(id, record, number, block);
      }
      if (piece_.empty() && !skipped_) {
        PTWOP_TRY(const auto now, read_record(id));  // it may be compacted meanwhile
        if (now) first = std::max(first, now->compacted.number + 1);
        if (next_ >= first) miss(id, first);
      }
      PTWOP_CHECK(looked_(looked_at_ += bytes));
    }
    PTWOP_CHECK(check_end(id, record));
    if (record.cut > 0) PTWOP_CHECK(check_proof(id));
    return {};
  }

  /// Nothing is there from `first` to where we are.
  void miss(const list::ListId& id, uint64_t first) {
    report("missing", id, first, next_ - first + 1, "the batch is not in the store");
    lose_name();
    next_ = first - 1;
  }

  void lose_name() {
    name_ = {};
    signed_ = false;
    time_ = 0;
  }

  // The nodes up to `next_`, the last one first. What the disk does not give is looked for one by
  // one.
  Result<void> read_piece(const list::ListId& id, uint64_t first) {
    piece_.clear();
    skipped_ = false;
    size_t bytes = 0;
    const auto read = store_.scan(
        Table::nodes, node_key(channel_.number, id, first),
        node_key(channel_.number, id, next_ + 1), true, [&](BytesView key, BytesView block) {
          piece_.emplace_back(read_be64(key.substr(key.size() - 8)), block);
          bytes += block.size() + 1;
          return bytes < kPieceBytes;
        });
    if (read.ok() || !piece_.empty()) return {};
    if (read.error().code != Code::corrupt) return read.error();
    const auto block = store_.get(Table::nodes, node_key(channel_.number, id, next_));
    if (block && *block) {
      piece_.emplace_back(next_, **block);
      return {};
    }
    if (!block && block.error().code != Code::corrupt) return block.error();
    report(block ? "missing" : "unreadable", id, next_, 1,
           block ? "the batch is not in the store" : block.error().message);
    lose_name();
    --next_;
    skipped_ = true;
    return {};
  }

  void check_node(const list::ListId& id, const ListRecord& record, uint64_t number,
                  BytesView block) {
    const ipld::Cid cid = ipld::Cid::of(block);
    const auto bad = [&](const char* kind, std::string why) {
      report(kind, id, number, 1, std::move(why));
      lose_name();
    };
    if (name_ && cid != name_)
      return bad("damaged",
                 "the batch's hash does not match the link in the next batch or the list record");
    const auto node = list::decode(block);
    if (!node) return bad("damaged", node.error().message);
    if (!signed_ && !signature_ok(*node))
      return bad("signature", "the batch is not signed by the list's writer");
    signed_ = true;
    if (node->channel != channel_.cid || node->id != id || node->number != number)
      return bad("order", "the batch belongs to another channel, list or position");
    if (time_ > 0 && node->time >= time_)
      return bad("order", "the batch's timestamp is not earlier than the next batch's");
    name_ = node->prev;
    time_ = node->time;
    if (number == record.held.number &&
        (record.held.tag != cid.tag() || record.time != node->time || record.head != cid))
      report("record", id, 0, 0, "the list record does not match the list's last batch");
    if (number == record.applied.number && record.applied.tag != cid.tag())
      report("record", id, 0, 0,
             "the applied position does not match the stored batch with that number");
    ++out_.lists.back().nodes;
    out_.lists.back().bytes += block.size();
    ++out_.nodes;
    out_.bytes += block.size();
  }

  // Nothing stands beyond the end, unless it came meanwhile.
  Result<void> check_end(const list::ListId& id, const ListRecord& record) {
    uint64_t beyond = 0;
    PTWOP_CHECK(store_.scan(Table::nodes, node_key(channel_.number, id, record.held.number + 1),
                            after_prefix(node_key(channel_.number, id, UINT64_MAX)), true,
                            [&](BytesView key, BytesView) {
                              beyond = read_be64(key.substr(key.size() - 8));
                              return false;
                            }));
    if (beyond == 0) return {};
    PTWOP_TRY(const auto now, read_record(id));
    if (now && now->held.number < beyond)
      report("record", id, 0, 0,
             fmt::format("the list record ends at batch {}, but batch {} is stored",
                         now->held.number, beyond));
    return {};
  }

  // A lower fork may be found meanwhile, and then both change.
  Result<void> check_proof(const list::ListId& id) {
    std::string why;
    for (int tries = 0; tries < 2; ++tries) {
      PTWOP_TRY(const auto record, read_record(id));
      if (!record || record->cut == 0) return {};
      PTWOP_TRY(const auto proof,
                store_.get(Table::meta, meta_key(Meta::fork, channel_.number, id.view())));
      PTWOP_TRY(const auto held,
                store_.get(Table::nodes, node_key(channel_.number, id, record->cut)));
      const auto node =
          proof ? list::decode(*proof) : Result<list::Node>(channel_left(channel_.name));
      why = !proof  ? "the fork proof is missing"
            : !node ? "the fork proof is not a valid batch"
            : node->id != id || node->number != record->cut
                ? "the fork proof is for another position"
            : !signature_ok(*node)                      ? "the fork proof has a bad signature"
            : held && ipld::Cid::of(*held) == node->cid ? "the fork proof equals the stored batch"
                                                        : "";
      if (why.empty()) return {};
    }
    PTWOP_TRY(const auto record, read_record(id));
    report("proof", id, record ? record->cut : 0, 1, why);
    return {};
  }

  // Nodes of lists that nothing is known of, and records that cannot be read.
  Result<void> find_strangers(const std::map<list::ListId, ListRecord>& lists) {
    for (const list::ListId& id : damaged_)
      report("record", id, 0, 0, "the list record cannot be read");
    const Bytes prefix = channel_prefix(channel_.number);
    for (Bytes from = prefix; !from.empty();) {
      std::optional<list::ListId> found;
      PTWOP_CHECK(store_.scan(
          Table::nodes, from, after_prefix(prefix), false, [&](BytesView key, BytesView) {
            found = list::ListId::from(key.substr(prefix.size(), list::ListId::kSize));
            return false;
          }));
      if (!found) break;
      from = after_prefix(prefix + Bytes(found->view()));
      if (holds_raft_rows(channel_.cid, *found)) continue;  // these have no list record
      if (lists.contains(*found) || damaged_.contains(*found)) continue;
      PTWOP_TRY(const auto came, read_record(*found));
      if (!came)
        report("record", *found, 0, 0,
               "the list record is missing, but batches of the list are stored");
    }
    return {};
  }

  const StateStore& store_;
  const ChannelView& channel_;
  const Looked& looked_;
  std::set<list::ListId> damaged_;  ///< Records.
  Checked out_;
  uint64_t looked_at_ = 0;
  // Of the list at hand:
  std::vector<std::pair<uint64_t, Bytes>> piece_;
  bool skipped_ = false;  ///< The piece is one node that cannot be read.
  uint64_t next_ = 0;     ///< The node to be looked at.
  ipld::Cid name_;        ///< What it must be; none: not known.
  bool signed_ = false;   ///< A signature covers it.
  uint64_t time_ = 0;     ///< Of the node after it; 0: not known.
};

// --- Kubo ----------------------------------------------------------------------------------------

enum class Kind : uint8_t { pin, root, runs, leaf };

struct Link {
  Kind kind;
  ipld::Cid cid;
  unsigned depth = 0;
  std::optional<list::ListId> list;
};

/// What a block of ours links. One that is not what it should be links nothing: its hash is right,
/// so that is how it was made.
std::vector<Link> links_of(const Link& of, BytesView block) {
  std::vector<Link> out;
  const auto add = [&](Kind kind, const ipld::Cid& cid) {
    if (of.depth < kDepthMax) out.push_back({kind, cid, of.depth + 1, of.list});
  };
  const auto add_items = [&](const std::vector<Bytes>& items) {
    for (const Bytes& item : items)
      if (const ipld::Cid cid = list::linked(item)) add(Kind::leaf, cid);
  };
  const auto add_runs = [&](const std::vector<list::Run>& runs) {
    for (const list::Run& run : runs) add(Kind::runs, run.cid);
  };
  if (of.kind == Kind::pin) {
    if (const auto pin = read_pin_block(block)) {
      add(Kind::leaf, pin->manifest);
      for (const ipld::Cid& root : pin->roots) add(Kind::root, root);
    }
  } else if (of.kind == Kind::root) {
    if (const auto root = list::decode_root(block)) {
      for (const auto& level : root->levels) add_runs(level);
      add_items(root->tail);
    }
  } else if (of.kind == Kind::runs && ipld::CborReader(block).peek() == ipld::CborKind::map) {
    if (const auto index = list::decode_index(block)) add_runs(*index);
  } else if (of.kind == Kind::runs) {
    if (const auto items = list::decode_pack(block)) add_items(*items);
  }
  return out;
}

}  // namespace

Result<Checked> check_lists(const StateStore& store, const ChannelView& channel,
                            const Looked& looked) {
  return Lookup(store, channel, looked).run();
}

Result<KuboChecked> check_kubo(const StateStore& store, const ChannelView& channel, BlockView& kubo,
                               const Looked& looked) {
  KuboChecked out;
  PTWOP_TRY(const auto roots, stored_roots(store, channel.number));
  std::map<ipld::Cid, list::ListId> list_of;
  std::map<list::ListId, uint64_t> rooted;
  std::vector<Link> open;  // the deepest last
  for (const Rooted& root : roots) {
    list_of[root.root] = root.list;
    rooted[root.list] = root.position.number;
    open.push_back({Kind::root, root.root, 1, root.list});
  }
  std::set<list::ListId> damaged;
  PTWOP_TRY(const auto lists, read_records(store, channel.number, damaged));
  for (const auto& [id, record] : lists) {
    const uint64_t here = record.countable();
    out.waiting += here - std::min(here, std::max(rooted[id], record.compacted.number));
  }
  PTWOP_TRY(const ipld::Cid pin, stored_pin(store, channel.number));
  if (pin) {
    PTWOP_TRY(out.pinned, kubo.pinned(pin));
    open.push_back({Kind::pin, pin});
  }
  std::set<ipld::Cid> seen;
  while (!open.empty()) {
    std::vector<Link> batch;
    std::vector<ipld::Cid> cids;
    while (!open.empty() && batch.size() < kBlocksAtOnce) {
      Link link = std::move(open.back());
      open.pop_back();
      if (!seen.insert(link.cid).second) continue;
      if (const auto list = list_of.find(link.cid); list != list_of.end()) link.list = list->second;
      cids.push_back(link.cid);
      batch.push_back(std::move(link));
    }
    PTWOP_TRY(const auto blocks, kubo.blocks(cids, false));
    for (size_t i = 0; i < batch.size(); ++i) {
      if (!blocks[i]) {
        ++(blocks[i].error().code == Code::corrupt ? out.spoiled : out.missing);
        if (out.lacking.size() < kLackingMax) out.lacking.push_back(cids[i]);
        if (batch[i].list) out.lists.insert(*batch[i].list);
        continue;
      }
      ++out.blocks;
      out.bytes += blocks[i]->size();
      for (Link& link : links_of(batch[i], *blocks[i])) open.push_back(std::move(link));
    }
    PTWOP_CHECK(looked(out.bytes));
  }
  return out;
}

Result<std::map<uint64_t, Bytes>> nodes_below(BlockView& kubo, const ipld::Cid& root,
                                              uint64_t first, uint64_t last, size_t bytes_max,
                                              bool fetch) {
  struct Part {
    Kind kind;
    ipld::Cid cid;
    uint64_t first = 0;
    unsigned depth = 0;
  };
  std::map<uint64_t, Bytes> out;
  size_t bytes = 0;
  std::vector<Part> open{{Kind::root, root, 0, 0}};  // what has the last nodes last
  const auto add_runs = [&](const std::vector<list::Run>& runs, unsigned depth) {
    for (const list::Run& run : runs)
      if (run.first <= last && run.last.number >= first && depth < kDepthMax)
        open.push_back({Kind::runs, run.cid, run.first, depth + 1});
  };
  const auto add_items = [&](const std::vector<Bytes>& items, uint64_t next) {
    for (const Bytes& item : items) {
      const uint64_t number = next++;
      if (number < first || number > last) continue;
      if (const ipld::Cid cid = list::linked(item)) {
        open.push_back({Kind::leaf, cid, number, 0});
      } else {
        out[number] = item;
        bytes += item.size();
      }
    }
  };
  while (!open.empty() && bytes < bytes_max) {
    const Part part = open.back();
    open.pop_back();
    PTWOP_TRY(const auto blocks, kubo.blocks({part.cid}, fetch));
    if (!blocks[0]) continue;
    const Bytes& block = *blocks[0];
    if (part.kind == Kind::leaf) {
      out[part.first] = block;
      bytes += block.size();
    } else if (part.kind == Kind::root) {
      const auto read = list::decode_root(block);
      if (!read) return out;
      for (size_t level = read->levels.size(); level-- > 0;) add_runs(read->levels[level], 0);
      add_items(read->tail, read->position.number - read->tail.size() + 1);
    } else if (ipld::CborReader(block).peek() == ipld::CborKind::map) {
      if (const auto index = list::decode_index(block)) add_runs(*index, part.depth);
    } else if (const auto pack = list::decode_pack(block)) {
      add_items(*pack, part.first);
    }
  }
  return out;
}

}  // namespace ptwop::engine
