// In a private log, a sender's `del` hides only that sender's entries.
#include "access/excerpt.h"
#include "erasure_fixture.h"
#include "feed_client.h"
#include "types/keys.h"

namespace ptwop::test::forgetful {
namespace {

/// Replica 0 is the admin, 1 a writer, 2 a sender, and 3 has not joined.
struct SendersLog : Erasing {
  static constexpr size_t kWriter = 1, kSender = 2, kNewcomer = 3;
  SendersLog() : Erasing(4, 2, "log", false, std::nullopt) {
    join_as(kSender, "send");
    run_ms(1'000);
  }

  static Bytes add_op(const std::string& text) {
    return types::log_add_op(ipld::CborWriter().text(text).out());
  }
  std::string add(size_t i, const std::string& text) { return *apply(i, {add_op(text)}).result.id; }
  /// The daemon would refuse a single `del` of another writer's entry, so this writes a batch.
  engine::Written del(size_t i, const std::string& id) {
    return apply(i, {*types::log_del_op(id), *types::log_del_op(id)});
  }
  /// Gives the sender's list a dead value, without which a purge would not compact it.
  std::string add_and_delete() {
    std::string id = add(kSender, "dead");
    del(kSender, id);
    return id;
  }
  /// True if a deletion in the list of `written` is applied on the admin's replica.
  bool has_deletions_of(const engine::Written& written) {
    const list::ListId list = list::At::from_token(written.at)->list;
    return std::ranges::any_of(rows(0, engine::Table::index), [&](const auto& row) {
      return row.first.find(list.view(), 1 + types::kOpIdBytes) != Bytes::npos;
    });
  }
  std::string entries(size_t i) {
    const engine::StateView state((*this)[i].store(), number(i));
    const auto page = types::log_list(state, {}, 100, false);
    std::string out;
    for (const types::LogEntry& entry : page->entries)
      out += std::string(ipld::CborReader(entry.value).text()) + " ";
    return out;
  }
  uint32_t number(size_t i) { return (*this)[i]->directory().find("c")->number; }
  std::map<Bytes, Bytes> rows(size_t i, engine::Table table) {
    return (*this)[i].store().dump(table, number(i));
  }
  void purge_all() {
    run_ms(1'000);
    REQUIRE(purge(0).ok());
    run_ms(30'000);
  }
  void check_everywhere(const std::string& expected) {
    (*this)[kNewcomer].join(channel->address, "c");
    REQUIRE((*this)[0].grant("c", (*this)[kNewcomer].did(), "read").ok());
    run_ms(30'000);
    for (const size_t i : {size_t{0}, kWriter, kNewcomer}) {
      CAPTURE(i);
      CHECK(entries(i) == expected);
    }
  }
  /// The entries that the tombstones on the admin's replica name.
  std::set<std::string> tombstones() {
    std::set<std::string> out;
    for (const auto& [key, value] : rows(0, engine::Table::index)) {
      const BytesView ids = BytesView(key).substr(key.size() - std::min(key.size(), kIdsBytes));
      if (ids.size() == kIdsBytes && read_be64(ids.substr(kIdsBytes / 2)) >> 16 == 0)
        out.insert(base64url(ids.substr(0, kIdsBytes / 2)));
    }
    return out;
  }
  /// Fills `old` with replica `i`'s store as format 8 has it. `dels` are all deletions, with the
  /// IDs of their entries.
  void downgrade(size_t i, MemoryStore& old,
                 const std::vector<std::pair<std::string, engine::Written>>& dels) {
    using Kind = engine::Change::Kind;
    using engine::Table;
    const Bytes prefix = engine::channel_prefix(number(i));
    engine::Changes changes{
        {Kind::put, Table::meta, engine::meta_key(engine::Meta::stamps, number(i)),
         be64(0) + static_cast<char>(types::StateVersion::conflicts)},
        {Kind::erase_prefix, Table::index, prefix + "d", {}}};
    for (const auto& [id, written] : dels) {
      const Bytes entry = *from_base64url(id);
      for (const uint32_t index : {0, 1}) {
        const Bytes del = types::op_id_bytes(engine::op_id(node_of(i, written), index));
        changes.push_back({Kind::put, Table::index, prefix + "d" + entry + del, {}});
      }
      changes.push_back({Kind::put, Table::index, prefix + "h" + entry, {}});
      changes.push_back({Kind::erase, Table::state, prefix + entry, {}});
    }
    old.copy_from((*this)[i].store());
    REQUIRE(old.commit(changes, true));
  }

  static constexpr size_t kIdsBytes = 2 * types::kOpIdBytes;
};

}  // namespace

TEST_CASE_FIXTURE(SendersLog,
                  "sender's del: it hides the entries of all its lists, and no others") {
  const std::string theirs = add(kWriter, "theirs"), own = add(kSender, "own");
  (*this)[kSender].restart();
  run_ms(5'000);
  FeedClient follower((*this)[0]);
  del(kSender, theirs);
  CHECK(follower.is_correct());
  CHECK(follower.reported == 0);
  apply(kSender, {*types::log_del_op(own)});
  CHECK(follower.is_correct());
  CHECK(follower.resets == 0);
  check_everywhere("theirs ");
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: the daemon refuses one of another writer's entry") {
  const Bytes op = *types::log_del_op(add(kWriter, "theirs"));
  const size_t before = nodes((*this)[kSender]);
  const auto refused = (*this)[kSender].write("c", type(), {op});
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code == Code::no_write_role);
  CHECK(nodes((*this)[kSender]) == before);
  // An unknown list may be one of its own that it no longer stores.
  CHECK((*this)[kSender].write("c", type(), {*types::log_del_op(types::log_id({9}))}).ok());
}

TEST_CASE("sender's del: in a public log it hides any entry") {
  Erasing net(2, 1, "log", true, std::nullopt);
  net.join_as(1, "send");
  const std::string id = *net.apply(0, {SendersLog::add_op("theirs")}).result.id;
  net.apply(1, {*types::log_del_op(id)});
  CHECK(net.values(0).empty());
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: compaction restates only the effective one") {
  const std::string theirs = add(kWriter, "theirs"), own = add(kSender, "own");
  (*this)[kSender].restart();
  run_ms(5'000);
  SUBCASE("while the entry is stored") {}
  SUBCASE("after the entry was erased") {
    del(kSender, own);
    purge_all();
    REQUIRE(erased(0) == 1);
    REQUIRE(tombstones().empty());
  }
  const engine::Written ineffective = del(kSender, theirs);
  del(kSender, own);
  const std::string dead = add_and_delete();
  purge_all();
  CHECK(tombstones() == std::set{own, dead});
  CHECK_FALSE(has_deletions_of(ineffective));
  CHECK(copies((*this)[kWriter]) == 0);
  check_everywhere("theirs ");
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: compaction before the entry arrives changes nothing") {
  bool is_own = false;
  SUBCASE("of another writer") {}
  SUBCASE("of the sender") { is_own = true; }
  const size_t author = is_own ? kSender : kWriter;
  (*this)[author].set_online(false);
  MemoryStore before;
  before.copy_from((*this)[author].store());
  const engine::Written added = apply(author, {add_op("late")});
  const Bytes block = list::encode(node_of(author, added));
  (*this)[author].restart_from(before, true);
  (*this)[author].set_online(true);
  run_ms(5'000);
  del(kSender, *added.result.id);
  add_and_delete();
  purge_all();
  CHECK(erased(0) >= 1);
  import(0, {block});
  check_everywhere(is_own ? "" : "late ");
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: an excerpt of its node is sealed as a sender's too") {
  const std::string theirs = add(kWriter, "theirs");
  const list::Node node = node_of(kSender, del(kSender, theirs));
  const Bytes secret(32, 's'), op = *types::log_del_op(theirs);
  const uint32_t needed[] = {0};
  const access::Repeated excerpt = access::make_excerpt(
      node, {op, op}, needed, secret, (*this)[kSender]->identity(), (*this)[kSender].entropy());
  CHECK_FALSE(excerpt.node.key.empty());
  const auto body = access::open_body(excerpt.node, access::public_part(secret), secret);
  REQUIRE(body.ok());
  CHECK(*access::unframe_ops(*body) == std::vector{op});
}

// A claim keeps the deletion that has replaced an erased write valid, if that is cut off later.
TEST_CASE_FIXTURE(SendersLog, "sender's del: only the effective one takes part in claims") {
  const auto is_claimed = [&](const list::Node& node) {
    const Bytes id = types::op_id_bytes(engine::op_id(node, 0));
    const Bytes key = engine::meta_key(engine::Meta::claim, number(0), id);
    return (*this)[0].store().get(engine::Table::meta, key)->has_value();
  };
  const std::string own = add(kSender, "own");
  (*this)[kSender].restart();
  run_ms(5'000);
  const list::Node effective = node_of(kSender, del(kSender, own));
  (*this)[kSender].restart();
  run_ms(5'000);
  // This entry is not erased, because it shares a node with a live one and its writer is away.
  const std::string theirs = *apply(kWriter, {add_op("theirs"), add_op("live")}).result.id;
  const engine::Written ineffective = del(kSender, theirs);
  add_and_delete();
  (*this)[kWriter].set_online(false);
  const list::Node admins = node_of(0, del(0, theirs));
  purge_all();
  REQUIRE_FALSE(has_deletions_of(ineffective));
  CHECK(is_claimed(effective));
  CHECK_FALSE(is_claimed(admins));
}

TEST_CASE_FIXTURE(SendersLog,
                  "sender's del: a revocation undoes it, and adoption keeps its limit") {
  const std::string theirs = add(kWriter, "theirs"), own = add(kSender, "own");
  (*this)[0].set_side(1);
  apply(kSender, {*types::log_del_op(theirs), *types::log_del_op(own)});
  CHECK(entries(kWriter) == "theirs ");
  revoke((*this)[kSender].did());
  run_ms(30'000);
  (*this)[0].set_side(0);
  run_ms(60'000);
  CHECK(entries(kWriter) == "theirs own ");
  (*this)[0]->adopt("c", {(*this)[kSender]->identity().key(), engine::AdoptRequest::Action::adopt},
                    {}, [](const auto& adopted) { CHECK(adopted->writes == 2); });
  (*this)[0]->turn();
  check_everywhere("theirs ");
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: an upgraded replica has the rows of a new one") {
  const std::string theirs = add(kWriter, "theirs"), own = add(kSender, "own"),
                    deleted = add(kWriter, "deleted");
  MemoryStore old;
  downgrade(0, old,
            {{theirs, del(kSender, theirs)},
             {own, del(kSender, own)},
             {deleted, del(kSender, deleted)},
             {deleted, del(kWriter, deleted)}});
  const auto state = rows(0, engine::Table::state), index = rows(0, engine::Table::index);
  FeedClient follower((*this)[0]);
  follower.copy.clear();  // It has seen the deletions.
  (*this)[0].restart_from(old);
  CHECK(entries(0) == "theirs ");
  CHECK(rows(0, engine::Table::state) == state);
  CHECK(rows(0, engine::Table::index) == index);
  CHECK(follower.is_correct());

  const size_t resets = follower.resets;
  (*this)[0].restart();
  CHECK(follower.is_correct());
  CHECK(follower.resets == resets);
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: an upgrade that shows no entry resets no follower") {
  const std::string own = add(kSender, "own");
  MemoryStore old;
  downgrade(0, old, {{own, del(kSender, own)}});
  FeedClient follower((*this)[0]);
  (*this)[0].restart_from(old);
  CHECK(follower.is_correct());
  CHECK(follower.resets == 0);
}

TEST_CASE_FIXTURE(SendersLog, "sender's del: a replica that reads only after its upgrade agrees") {
  del(kSender, add(kWriter, "theirs"));
  MemoryStore old;
  downgrade(kSender, old, {});
  (*this)[kSender].restart_from(old);
  REQUIRE((*this)[0].grant("c", (*this)[kSender].did(), "write").ok());
  run_ms(30'000);
  CHECK(entries(kSender) == "theirs ");
}

}  // namespace ptwop::test::forgetful
