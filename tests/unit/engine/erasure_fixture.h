// Replicas whose disks can be searched for a value, and members whose nodes are built by the test.
#pragma once
#include "access/body.h"
#include "access/control.h"
#include "messages.h"
#include "retention_fixture.h"
#include "types/doc.h"
#include "types/log.h"
#include "types/past.h"

namespace ptwop::test::forgetful {

inline const std::string kSecret = "hunter2-the-password";

inline Bytes del_op(int key) { return types::kv_del_op("k" + std::to_string(key)); }

inline bool shows(Replica& replica, int key) {
  return (" " + shown(replica)).find(" k" + std::to_string(key) + "=") != std::string::npos;
}

/// True if `text` is in `bytes`, also within nested or compressed nodes of a public channel.
inline bool reveals(BytesView bytes, const std::string& text) {
  if (bytes.find(text) != BytesView::npos) return true;
  if (const auto ops = access::unframe_ops(bytes))
    for (const Bytes& op : *ops)
      if (reveals(op, text)) return true;
  ipld::CborReader in(bytes);
  for (size_t left = 1; left > 0 && in.ok(); --left) {
    const ipld::CborKind kind = in.peek();
    if (kind == ipld::CborKind::array) {
      left += in.array();
    } else if (kind == ipld::CborKind::map) {
      left += 2 * in.map();
    } else if (kind != ipld::CborKind::bytes) {
      (void)in.item();
    } else if (const BytesView inner = in.bytes(); in.ok() && reveals(inner, text)) {
      return true;
    }
  }
  return false;
}

/// Names the tables of the replica that hold `text`, and "pins" if a pinned block does.
inline std::string places_of(Replica& replica, const std::string& text) {
  std::string out;
  for (size_t table = 0; table < engine::kTables; ++table) {
    const auto look = [&](BytesView key, BytesView value) {
      if (key.find(text) == BytesView::npos && !reveals(value, text)) return true;
      out += "table " + std::to_string(table) + ", ";
      return false;
    };
    REQUIRE(replica.store().scan(static_cast<engine::Table>(table), {}, {}, false, look).ok());
  }
  std::set<ipld::Cid> pinned;
  for (const ipld::Cid& cid : replica.pinned()) collect(replica.blocks(), cid, pinned);
  const auto holds = [&](const ipld::Cid& cid) { return reveals(replica.blocks().at(cid), text); };
  return std::ranges::any_of(pinned, holds) ? out + "pins" : out;
}

/// The distinct reasons in `staying`, separated by spaces.
inline std::string reasons(Replica& replica) {
  std::set<std::string> all;
  for (const engine::RetainedList& list : replica.info("c").staying) all.insert(list.why);
  std::string out;
  for (const std::string& why : all) out += (out.empty() ? "" : " ") + why;
  return out;
}

inline Bytes offer_piece(uint64_t index, uint64_t count, BytesView piece) {
  ipld::CborWriter out;
  out.array(5).text("offer").unsigned_integer(1).unsigned_integer(index).unsigned_integer(count);
  return out.bytes(piece).take();
}

inline Bytes offer_of(const list::Node& node) {
  return offer_piece(0, 1, ipld::CborWriter().array(1).bytes(list::encode(node)).out());
}

inline Bytes receipt_of(uint64_t id, const std::vector<list::At>& copies) {
  ipld::CborWriter out;
  out.array(4).text("receipt").unsigned_integer(id).array(copies.size());
  for (const list::At& at : copies) list::write_at(out, at);
  return out.array(0).take();
}

struct Erasing : Forgetful {
  using Forgetful::Forgetful;

  const types::CrdtType& type() const { return types::crdt_of(*channel->type); }
  uint64_t wall_ms() { return (*this)[0].clock().wall_ms(); }
  uint64_t erased(size_t i) { return (*this)[i]->stats().lists_compacted; }

  /// Writes one node, and lets it spread.
  engine::Written apply(size_t i, std::vector<Bytes> ops) {
    auto written = (*this)[i].write("c", type(), std::move(ops));
    REQUIRE(written.ok());
    run_ms(100);
    return std::move(*written);
  }
  list::Node node_of(size_t i, const engine::Written& written) {
    const list::At at = *list::At::from_token(written.at);
    const Bytes key =
        engine::node_key((*this)[i]->directory().find("c")->number, at.list, at.position.number);
    return *list::decode(**(*this)[i].store().get(engine::Table::nodes, key));
  }
  /// Replica `i` joins with this role, or without any if it is empty.
  void join_as(size_t i, const std::string& role) {
    (*this)[i].join(channel->address, "c");
    if (!role.empty()) REQUIRE((*this)[0].grant("c", (*this)[i].did(), role).ok());
    REQUIRE(becomes(*this, 30'000, [&] { return nodes((*this)[i]) == nodes((*this)[0]); }));
  }
  void make_admin(size_t i) {
    REQUIRE((*this)[0].grant("c", (*this)[i].did(), "admin").ok());
    run_ms(1'000);
  }
  void revoke(const std::string& did) {
    (*this)[0]->revoke("c", did, [](const auto& at) { CHECK(at.ok()); });
    (*this)[0]->turn();
  }
  void import(size_t i, std::vector<Bytes> blocks) {
    (*this)[i]->import_blocks(channel->cid, std::move(blocks),
                              [](const auto& done) { CHECK(done.ok()); });
    (*this)[i]->turn();
  }
  /// Exports the channel on one replica, and imports the file on another.
  void carry(size_t from, size_t to) {
    std::vector<Bytes> blocks;
    const auto take = [&](BytesView block) -> Result<void> {
      blocks.emplace_back(block);
      return {};
    };
    Replica& source = (*this)[from];
    REQUIRE(engine::read_archive(source.store(), *source->directory().find("c"), {}, take).ok());
    blocks.erase(blocks.begin());  // The manifest.
    import(to, std::move(blocks));
  }

  /// All that reads return on replica `i` now, by key or ID.
  std::map<std::string, Bytes> values(size_t i) {
    std::map<std::string, Bytes> out;
    const engine::StateView state((*this)[i].store(), (*this)[i]->directory().find("c")->number);
    const auto add = [&](const Bytes& row) -> Result<bool> {
      PTWOP_TRY(const auto stored, state.get(types::Space::state, row));
      PTWOP_TRY(const auto place, type().show(state, row, *stored, wall_ms()));
      if (place) out[type().place_name(row)] = place->value;
      return true;
    };
    REQUIRE(types::each_row(state, {}, {}, false, add).ok());
    return out;
  }
  /// Where any replica still holds `text`. Empty if none does.
  std::string holders(const std::string& text = kSecret) {
    std::string out;
    for (size_t i = 0; i < size(); ++i)
      if (const std::string places = places_of((*this)[i], text); !places.empty())
        out += "replica " + std::to_string(i) + ": " + places + "; ";
    return out;
  }
};

/// A member without a daemon. The test signs its messages and, in a public channel, its nodes.
struct Puppet {
  /// An empty `role` makes it a stranger.
  Puppet(Erasing& its_net, char name, const std::string& role)
      : net(its_net), me(std::move(*access::Identity::from_seed(Bytes(32, name)))) {
    if (!role.empty()) grant = list::At::from_token(*net[0].grant("c", did(), role));
    net.run_ms(1'000);
  }
  std::string did() const { return access::did_from(me.key()); }

  /// Returns the node after `prev`, or the first one of a list.
  list::Node node(const std::vector<Bytes>& ops, const list::Node* prev = nullptr,
                  bool control = false) {
    list::Node out;
    out.channel = net.channel->cid;
    out.list = {me.key(), {}, control};
    out.number = prev ? prev->number + 1 : 1;
    out.time = (net.wall_ms() << 16) + ++count;
    if (prev)
      out.prev = prev->cid;
    else
      out.grant = grant;
    out.body = access::frame_ops(ops, false);
    return sign(std::move(out));
  }
  list::Node sign(list::Node node) const {
    node.signature = me.sign("node", list::encode_unsigned(node));
    return *list::decode(list::encode(node));
  }
  /// Appends a control node, and gives it to replica 0.
  void govern(const std::vector<Bytes>& ops) {
    last_control = node(ops, last_control ? &*last_control : nullptr, true);
    net.import(0, {list::encode(*last_control)});
  }
  /// A compaction of the list from `first` to `last` that names no copies.
  access::CompactOp compaction(const list::Node& first, const list::Node& last) const {
    return {.list = last.list,
            .number = last.number,
            .head = last.cid,
            .time = last.time,
            .grant = first.grant,
            .since_ms = net.wall_ms(),
            .horizon_ms = net.wall_ms() - 365 * kOneDayMs};
  }
  /// Sends a direct message to replica `i`.
  void send(size_t i, Bytes bytes) {
    const ipld::Cid& cid = net.channel->cid;
    net.inject(cid, signed_message(me, cid, 1, ++count,
                                   sync::Direct{net[i]->identity().key(), std::move(bytes)}));
    net.run_ms(100);
  }

  Erasing& net;
  access::Identity me;
  std::optional<list::At> grant;
  std::optional<list::Node> last_control;
  uint64_t count = 0;
};

}  // namespace ptwop::test::forgetful
