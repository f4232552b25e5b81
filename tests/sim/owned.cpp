// Simulates an `owned` channel on four replicas and two hostile members, in virtual time. A run has
// several rounds of random writes and faults. No replica may ever show a forged value. After each
// round, all replicas, their path indexes and their change feeds must agree with the model.
// seeds_main.h describes the command line.
#include "types/owned.h"

#include <fmt/format.h>

#include <cerrno>
#include <stdexcept>

#include "../support/replicas.h"
#include "access/again.h"
#include "engine/channel/change_feed.h"
#include "network_digest.h"
#include "owned_authors.h"
#include "seeds_main.h"

namespace ptwop::sim {
namespace {

constexpr size_t kOwnedReplicas = 4;
constexpr int kOwnedRounds = 6;
constexpr uint64_t kHistoryMs = 60'000, kAgreeMsMax = 300'000;

template <class T>
T must(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(*result);
}

/// A client that keeps a copy of the channel by following its changes.
struct Mirror {
  std::optional<engine::FeedCursor> at;
  OwnedValues copy;
  std::optional<types::PathRange> range = {};  ///< If set, it pages through this range.
};

class OwnedWorld {
 public:
  OwnedWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 1)),
        forgets_(random_.percent(60)),
        net_(kOwnedReplicas, seed, {.loss = 0.05, .duplicate = 0.05, .delay_ms_max = 40},
             random_.percent(50)),
        channel_(net_[0].create("c", "owned", true)),
        model_(channel_->address, forgets_),
        authors_(mix(seed, 2), channel_->cid, model_, daemons()) {}

  void run(SeedResult& out) {
    set_up();
    for (int round = 0; round < kOwnedRounds; ++round) {
      if (random_.percent(30)) fork(any());
      for (uint64_t left = random_.between(10, 50); left > 0; --left) step();
      agree();
      if (random_.percent(35)) revoke(random_.between(1, kOwnedReplicas - 1));
      if (random_.percent(15)) change_hostile_role(authors_.hostile[random_.percent(70)]);
      if (forgets_ && random_.percent(50)) compact();
    }
    out.acknowledged = acknowledged_;
    out.digest = digest_of(net_);
    for (size_t i = 0; i < kOwnedReplicas; ++i) out.compacted += net_[i]->stats().lists_compacted;
  }

 private:
  size_t any() { return random_.below(kOwnedReplicas); }
  uint64_t wall_ms(size_t i) { return net_[i].clock().wall_ms(); }
  engine::ChannelRef ref(size_t i) { return net_[i]->directory().find("c"); }
  engine::StateView state(size_t i) { return {net_[i].store(), ref(i)->number}; }
  std::vector<list::PublicKey> daemons() {
    std::vector<list::PublicKey> out;
    for (size_t i = 0; i < kOwnedReplicas; ++i) out.push_back(net_[i]->identity().key());
    return out;
  }
  void trace(const std::string& line) {
    if (tracing_) fmt::print("{:>10} {}\n", net_.now_ms, line);
  }

  void set_up() {
    for (size_t i = 1; i < kOwnedReplicas; ++i) {
      net_[i].clock_offset_ms = static_cast<int64_t>(random_.below(4'000)) - 2'000;
      net_[i].join(channel_->address, "c");
      grant(i);
    }
    for (HostileMember& member : authors_.hostile) grant(member);
    if (forgets_) net_[0]->keep("c", {kHistoryMs, {}, {}}, [](auto kept) { must(kept); });
    net_[0]->turn();
    agree();
  }

  void grant(size_t i) {
    is_admin_[i] = random_.percent(35);
    trace(fmt::format("{} is granted {}", i, is_admin_[i] ? "admin" : "write"));
    must(net_[0].grant("c", net_[i].did(), is_admin_[i] ? "admin" : "write"));
  }

  void grant(HostileMember& member) {
    member.grant = *list::At::from_token(
        must(net_[0].grant("c", member.identity.did(), member.is_admin ? "admin" : "write")));
  }

  /// Swaps the roles `admin` and `write`. The member then opens lists under its revoked grant.
  void change_hostile_role(HostileMember& member) {
    trace(member.is_admin ? "a hostile admin is demoted" : "a hostile gateway is promoted");
    net_[0]->revoke("c", member.identity.did(), [](auto at) { must(at); });
    net_[0]->turn();
    const HostileMember before{must(access::Identity::from_seed(member.identity.seed())),
                               member.is_admin, member.grant};
    member.is_admin = !member.is_admin;
    grant(member);
    agree();
    for (size_t i = 0; i < kOwnedReplicas; ++i) deliver(i, authors_.attack(before, wall_ms(i)));
    agree();
  }

  void step() {
    const size_t i = any();
    const uint64_t dice = random_.below(100);
    if (dice < 60) {
      write(i);
    } else if (dice < 80) {
      attack(i);
    } else if (dice < 88) {
      const int side = random_.percent(50);
      trace(fmt::format("{} moves to side {}", i, side));
      net_[i].set_side(side);
    } else if (dice < 91) {
      trace(fmt::format("{} restarts", i));
      if (random_.percent(50)) drop_path_index(i);
      net_[i].restart();
      net_.run_ms(50);
    } else if (dice < 93 && forgets_) {
      purge(i);
    } else {
      follow(i, false);
    }
    if (random_.percent(60)) net_.run_ms(random_.below(300));
    const size_t seen = any();
    if (const std::string forged = model_.forged_in(values(seen)); !forged.empty())
      throw std::runtime_error(fmt::format("at replica {}, {}", seen, forged));
    check_path_index(seen);
  }

  /// Leaves the store as a release without the index would have.
  void drop_path_index(size_t i) {
    engine::Changes changes;
    for (const char kind : {'\x08', '\x09'})
      changes.push_back({engine::Change::Kind::erase_prefix,
                         engine::Table::index,
                         engine::channel_prefix(ref(i)->number) + '\0' + kind,
                         {}});
    if (!net_[i].store().commit(std::move(changes), true)) throw std::runtime_error("no commit");
  }

  types::PathRange any_range() {
    const list::PublicKey author = authors_.anybody();
    const std::string path = authors_.key_of(author).substr(prefix_of(author).size());
    return {path.substr(0, random_.below(path.size() + 1)),
            random_.percent(20) ? prefix_of(author) : "", random_.percent(50), random_.percent(20)};
  }

  /// Returns the keys of a range in its order, without using the index.
  std::vector<std::string> keys_in(size_t i, const types::PathRange& range) {
    std::set<std::pair<std::string, std::string>> by_path;
    for (const auto& [key, value] : values(i))
      if (const std::string path = key.substr(key.find('/') + 1);
          key.starts_with('~') && key.starts_with(range.prefix) &&
          (range.exact ? path == range.path : path.starts_with(range.path)))
        by_path.emplace(path, key);
    std::vector<std::string> keys;
    for (const auto& [path, key] : by_path)
      keys.insert(range.reverse ? keys.begin() : keys.end(), key);
    return keys;
  }

  void check_path_index(size_t i) {
    const types::PathRange range = any_range();
    std::vector<std::string> keys;
    types::PathPage page;
    do {
      page =
          must(types::keys_by_path(state(i), range, page.next, random_.between(1, 5), wall_ms(i)));
      keys.insert(keys.end(), page.keys.begin(), page.keys.end());
    } while (page.next);
    if (keys != keys_in(i, range))
      throw std::runtime_error(fmt::format("the path index of replica {} is wrong", i));
  }

  void check_followers(size_t i) {
    follow(i, true);
    if (mirrors_[i].copy != values(i))
      throw std::runtime_error(fmt::format("the mirror of replica {} missed a change: {}", i,
                                           model_.wrong_in(mirrors_[i].copy, wall_ms(i))));
    const auto& [at, copy, range] = windows_[i];
    OwnedValues all = values(i), expected;
    for (const std::string& key : keys_in(i, *range))
      if (!at->listed || !range->is_after(key, *at->listed)) expected[key] = all[key];
    if (copy != expected)
      throw std::runtime_error(fmt::format("a path follower of replica {} missed a change", i));
  }

  /// Makes a random request, and returns the node that it wrote.
  std::optional<ipld::Cid> write(size_t i) {
    const uint64_t dice = random_.below(100);
    if (dice < 55) return relay(i);
    if (dice < 65) return block(i);
    return write_own(i);
  }

  // The engine does not skip a record that changes nothing, so every replay reaches all replicas.
  std::optional<ipld::Cid> relay(size_t i) {
    std::vector<Bytes> records;
    std::set<Code> refusals = {Code::blocked};
    for (uint64_t left = random_.percent(70) ? 1 : 3; left > 0; --left) {
      const OwnedOp record = authors_.record(wall_ms(i));
      if (record.time_ms > wall_ms(i) + kSignedLeadMsMax) refusals.insert(Code::future_time);
      records.push_back(record.encode());
    }
    return submit(i, records, refusals);
  }

  std::optional<ipld::Cid> block(size_t i) {
    const std::set<list::PublicKey> before = model_.blocked();
    const bool blocks = before.empty() || random_.percent(30);
    const list::PublicKey author = blocks ? authors_.anybody() : *before.begin();
    std::set<Code> refusals = {Code::future_time};
    if (!is_admin_[i]) refusals.insert(Code::not_admin);
    const auto node = submit(i, {types::owned_block_op(author, blocks, 1)}, refusals);
    if (node && blocked(i).contains(author) != blocks)
      throw std::runtime_error(fmt::format("replica {} ignores its own block or unblock", i));
    return node;
  }

  std::optional<ipld::Cid> write_own(size_t i) {
    const list::PublicKey me = net_[i]->identity().key();
    const uint64_t dice = random_.below(100);
    const std::string key =
        dice < 25 ? authors_.admins_key() : authors_.key_of(dice < 60 ? me : authors_.anybody());
    const Bytes value = random_.percent(dice < 60 ? 80 : 20) ? authors_.value() : Bytes();
    std::set<Code> refusals;
    if (model_.time_ms(key) >= wall_ms(i) + kSignedLeadMsMax) refusals.insert(Code::future_time);
    if (key.starts_with(prefix_of(me)))
      refusals.insert(Code::blocked);
    else if (!is_admin_[i] || (key.starts_with('~') && !value.empty()))
      refusals.insert(key.starts_with('~') ? Code::not_author : Code::not_admin);
    const auto node = submit(
        i, {value.empty() ? types::kv_del_op(key) : types::kv_put_op(key, value, {})}, refusals);
    if (node && values(i)[key].value != value)
      throw std::runtime_error(fmt::format("replica {} does not show its write to {}", i, key));
    return node;
  }

  /// Fails if the write is refused with another error than `refusals`, or if its node is invalid.
  std::optional<ipld::Cid> submit(size_t i, std::vector<Bytes> ops,
                                  const std::set<Code>& refusals) {
    auto written = net_[i].write("c", types::owned_type(), std::move(ops));
    if (!written && refusals.contains(written.error().code)) return std::nullopt;
    const list::At at = *list::At::from_token(must(std::move(written)).at);
    const Bytes key = engine::node_key(ref(i)->number, at.list, at.position.number);
    const list::Node node =
        must(list::decode(must(net_[i].store().get(engine::Table::nodes, key)).value()));
    trace_node(fmt::format("{} writes", i), node);
    if (!model_.add(node, is_admin_[i]))
      throw std::runtime_error(fmt::format("replica {} wrote an invalid node", i));
    ++acknowledged_;
    positions_[node.cid] = at;
    return node.cid;
  }

  void attack(size_t i) {
    const HostileMember& member = authors_.hostile[random_.percent(30)];
    const std::vector<list::Node> nodes = authors_.attack(member, wall_ms(i));
    for (const list::Node& node : nodes) {
      const bool valid = model_.add(node, member.is_admin);
      trace_node(fmt::format("{} gets from a hostile {} ({})", i,
                             member.is_admin ? "admin" : "gateway", valid ? "valid" : "void"),
                 node);
    }
    deliver(i, nodes);
  }

  void deliver(size_t i, const std::vector<list::Node>& nodes) {
    std::vector<Bytes> blocks;
    for (const list::Node& node : nodes) blocks.push_back(list::encode(node));
    net_[i]->import_blocks(channel_->cid, std::move(blocks), [](auto imported) { must(imported); });
    net_[i]->turn();
  }

  void trace_node(const std::string& what, const list::Node& node) {
    if (!tracing_) return;
    const std::vector<Bytes> ops = must(access::unframe_ops(node.body));
    const std::string head = fmt::format("{} {:.8}#{}", what, hex(node.id.view()), node.number);
    if (access::is_again(ops))
      return trace_node(head + " carrying", must(list::decode(access::block_of(ops[0]))));
    for (const Bytes& op : ops) trace(head + ": " + OwnedOp::decode(op).describe());
  }

  /// Replica `i` goes back to an old disk image, and writes before it learns what it has lost.
  void fork(size_t i) {
    write(i);
    test::MemoryStore image;
    image.copy_from(net_[i].store());
    for (int left = 3; left > 0; --left) write(i);
    agree();
    trace(fmt::format("{} goes back to an old image", i));
    net_[i].set_side(2);
    net_[i].restart_from(image);
    for (uint64_t left = random_.below(5); left > 0; --left) write(i);
    check_followers(i);
  }

  /// Revokes replica `i` while it writes out of the creator's reach, and then grants it a new role.
  void revoke(size_t i) {
    net_[i].set_side(2);
    net_[random_.between(1, kOwnedReplicas - 1)].set_side(2);
    std::vector<ipld::Cid> beyond_cut;
    for (int left = 6; left > 0; --left, net_.run_ms(200))
      if (const auto node = write(i)) beyond_cut.push_back(*node);
    for (size_t other = 0; other < kOwnedReplicas; ++other) follow(other, true);
    trace(fmt::format("{} is revoked", i));
    net_[0]->revoke("c", net_[i].did(), [](auto at) { must(at); });
    net_[0]->turn();
    // A remaining admin on the same side may have compacted some of them, and so re-appended them.
    for (size_t other = 0; other < kOwnedReplicas; ++other) net_[other].set_side(0);
    net_.run_ms(10'000);
    auto lists = must(engine::read_lists(net_[0].store(), ref(0)->number));
    for (const ipld::Cid& node : beyond_cut)
      if (const list::At& at = positions_.at(node);
          lists[at.list].compacted.number < at.position.number)
        model_.take_back(node);
    agree();
    grant(i);
    agree();
  }

  void purge(size_t i) {
    if (!is_admin_[i]) return;
    trace(fmt::format("{} purges", i));
    net_[i]->purge("c", 0, [](const auto&) {});
    net_[i]->turn();
  }

  void compact() {
    if (random_.percent(50)) purge(0);
    for (int left = 3; left > 0; --left) {
      net_.run_ms(5'000);
      // Other types drop their tombstones within 400 days.
      net_.now_ms += random_.pick<uint64_t>({kHistoryMs, test::kHourMs, 400 * 24 * test::kHourMs});
    }
    net_.run_ms(5'000);
    agree();
  }

  OwnedValues values(size_t i) {
    OwnedValues out;
    const auto page =
        must(types::kv_list(state(i), "", {}, 1'000, false, wall_ms(i), types::owned_format()));
    for (const auto& [key, entry] : page.entries)
      out[key] = {entry.value, entry.writer, entry.time_ms()};
    return out;
  }

  std::set<list::PublicKey> blocked(size_t i) {
    std::set<list::PublicKey> out;
    for (const auto& one : must(types::blocked_authors(state(i), {}, 100))) out.insert(one.author);
    return out;
  }

  /// Gives the mirrors of replica `i` one page of changes, or all.
  void follow(size_t i, bool to_the_end) {
    if (!windows_[i].range || random_.percent(10)) windows_[i] = {{}, {}, any_range()};
    for (Mirror* mirror : {&mirrors_[i], &windows_[i]}) follow(i, *mirror, to_the_end);
  }

  void follow(size_t i, Mirror& mirror, bool to_the_end) {
    std::optional<engine::WatchView> now;
    net_[i]->follow("c", {}, {}, 0, [&](auto view) { now = must(std::move(view)); });
    net_[i]->turn();
    if (!mirror.at || mirror.at->lost(now.value(), *ref(i), wall_ms(i)))
      mirror = {engine::FeedCursor::nothing(now.value(), wall_ms(i)), {}, mirror.range};
    for (bool more = true; more;) {
      engine::ChangeFeed feed(*ref(i), *now, nullptr, "", random_.between(1, mirror.range ? 3 : 20),
                              wall_ms(i));
      if (mirror.range) feed.select(*mirror.range, random_.percent(70));
      more = !must(feed.tell(*mirror.at)) && to_the_end;
      for (const engine::PlaceChange& change : feed.told()) {
        mirror.copy.erase(change.place);
        if (!change.shown) continue;
        const OwnedOp record = OwnedOp::decode(change.record);
        mirror.copy[change.place] = {record.value, change.writer.value(), record.time_ms};
      }
    }
  }

  /// Describes a disagreement between the replicas or with the model. Empty if there is none.
  std::string disagreement() {
    const auto rows = [&](size_t i) {
      return net_[i].store().dump(engine::Table::state, ref(i)->number);
    };
    const auto heads = [&](size_t i) {
      std::map<std::string, std::string> out;
      for (const engine::ListInfo& list : net_[i].info("c").lists)
        if (list.cut.empty() && list.count > 0) out[list.list] = list.head;
      return out;
    };
    for (size_t i = 0; i < kOwnedReplicas; ++i) {
      if (!ref(i)->type.load()) return fmt::format("replica {} lacks the manifest", i);
      std::string wrong = model_.wrong_in(values(i), wall_ms(i));
      if (blocked(i) != model_.blocked()) wrong = "other authors are blocked";
      if (wrong.empty() && rows(i) != rows(0)) wrong = "its rows differ from the creator's";
      if (wrong.empty() && heads(i) != heads(0)) wrong = "its lists differ from the creator's";
      if (!wrong.empty()) return fmt::format("replica {}: {}", i, wrong);
    }
    return {};
  }

  /// Ends all faults, and waits until the replicas agree with the model twice in a row.
  void agree() {
    trace("-- the faults end");
    for (size_t i = 0; i < kOwnedReplicas; ++i) net_[i].set_side(0);
    const uint64_t end_ms = net_.now_ms + kAgreeMsMax;
    for (uint64_t agreed = 0, pause_ms = 1'000; agreed < 2;) {
      net_.run_ms(pause_ms);
      const std::string wrong = disagreement();
      if (!wrong.empty() && net_.now_ms > end_ms) throw std::runtime_error(wrong);
      agreed = wrong.empty() ? agreed + 1 : 0;
      pause_ms = wrong.empty() ? 1'000 : pause_ms * 3 / 2;
    }
    for (size_t i = 0; i < kOwnedReplicas; ++i) {
      check_path_index(i);
      check_followers(i);
    }
    model_.end_round();
    trace("-- all agree");
  }

  const bool tracing_;
  Random random_;
  const bool forgets_;
  test::Network net_;
  const engine::ChannelRef channel_;
  OwnedModel model_;
  std::map<ipld::Cid, list::At> positions_;
  Authors authors_;
  bool is_admin_[kOwnedReplicas] = {true};  ///< Replica 0 is the creator.
  Mirror mirrors_[kOwnedReplicas], windows_[kOwnedReplicas];
  uint64_t acknowledged_ = 0;
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} writes acknowledged, {} lists compacted", sum.acknowledged,
                       sum.compacted);
  };
  return seeds_main(argc, argv, {"Simulates owned channels", 30, run_world<OwnedWorld>, summary});
}
