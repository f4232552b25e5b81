#include "types/owned.h"

#include "compacting.h"
#include "ipld/cid.h"
#include "types/past.h"
#include "types/record.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr std::string_view kBoard = "/ptwop/board";
using Kind = types::Standing::Kind;

struct Board : Compacting {
  Board() : Compacting(types::owned_type()) {}

  const access::Identity ada = *access::Identity::from_seed(Bytes(32, 'a'));
  const access::Identity bob = *access::Identity::from_seed(Bytes(32, 'b'));
  const std::string post = types::author_prefix(ada.key()) + "post";
  uint64_t nodes = 0;

  /// An empty `json` is a deletion.
  Bytes record(std::string_view json, uint64_t time_ms, uint64_t expires_ms = 0) const {
    const Bytes value = json.empty() ? Bytes() : cbor(json);
    return types::sign_record(ada, kBoard, {.key = post, .value = value, .time_ms = expires_ms},
                              time_ms);
  }
  /// The nth node is written at n ms.
  Placed relay(int list, Bytes op) {
    ++nodes;
    Placed placed = node(list, nodes, at_ms(nodes), {std::move(op)})[0];
    add(placed);
    return placed;
  }
  std::string value(const types::StateReader& in) const {
    const auto entry = *types::kv_get(in, post, types::owned_format());
    return entry && entry->live(nodes) ? shown(entry->value) : "nothing";
  }
  std::string value() const { return value(state); }
  std::string value_at(uint64_t time_ms) const {
    return value(types::PastState(type, state, source, time_ms));
  }
  std::string history() const {
    std::string out;
    std::optional<std::string> after;
    do {
      const auto page = *types::owned_format().history(state, source, post, after, 1);
      for (const auto& entry : page->entries) out += entry.deleted ? "-" : shown(entry.value);
      after = page->next;
    } while (after);
    return out;
  }
  Kind standing(BytesView op) const { return types::standing_of(state, op)->kind; }
  void erase_list(int list) {
    compact(list_id(list), {.since_ms = nodes + 1}, [] {});
  }
};

}  // namespace

TEST_CASE_FIXTURE(Board, "owned: a key's owner follows from the key alone") {
  CHECK(*types::owner_of(post) == ada.key());
  CHECK(*types::owner_of(types::author_prefix(bob.key())) == bob.key());
  CHECK(*types::owner_of("rules/" + post) == std::nullopt);
  for (const std::string& key :
       {std::string("~"), std::string("~/x"), "~" + ada.did(), "~" + ada.did() + "1/x",
        "~did:key:z1" + ada.did().substr(9) + "/"})
    CHECK_FALSE(types::owner_of(key).ok());
}

TEST_CASE_FIXTURE(Board, "owned: a signature covers the channel and every byte of the record") {
  for (const Bytes& op : {record("1", 5), record("1", 5, 9), record("", 5)}) {
    CHECK(types::read_record(op)->author == ada.key());
    CHECK(types::is_signed_by(ada.key(), kBoard, op));
    CHECK_FALSE(types::is_signed_by(bob.key(), kBoard, op));
    CHECK_FALSE(types::is_signed_by(ada.key(), "/ptwop/other", op));
    for (size_t at = 0; at < op.size(); ++at) {
      Bytes altered = op;
      altered[at] ^= 1;
      const auto read = types::read_record(altered);
      CHECK_FALSE((read && types::is_signed_by(read->author, kBoard, altered)));
    }
  }
  CHECK_FALSE(types::read_record(types::owned_hide_op(post, 5)).ok());
}

TEST_CASE_FIXTURE(Board, "owned: the latest signed time wins, and a replay changes nothing") {
  relay(1, record("2", 20));
  const auto first = **types::kv_get(state, post, types::owned_format());
  CHECK(first.writer == ada.key());
  CHECK(first.time_ms() == 20);
  CHECK(standing(record("1", 10)) == Kind::superseded);
  CHECK(standing(record("2", 20)) == Kind::duplicate);
  CHECK(standing(record("3", 21)) == Kind::wins);
  relay(2, record("1", 10));
  relay(2, record("2", 20));
  CHECK((*types::kv_get(state, post, types::owned_format()))->id == first.id);
  relay(1, record("", 30));
  relay(3, record("2", 20));
  CHECK(value() == "nothing");
  CHECK(history() == "-21");
}

TEST_CASE_FIXTURE(Board, "owned: of two records with one time, the higher hash wins") {
  for (uint64_t time_ms = 1; time_ms < 20; ++time_ms) {
    const Bytes one = record("1", time_ms), two = record("2", time_ms);
    relay(1, one);
    relay(2, two);
    CHECK(value() == (ipld::sha256(one) > ipld::sha256(two) ? "1" : "2"));
  }
}

TEST_CASE_FIXTURE(Board, "owned: an admin's deletion hides the records up to its time") {
  relay(1, types::owned_hide_op(post, 20));
  relay(2, record("1", 20));
  CHECK(value() == "nothing");
  relay(2, record("2", 21));
  CHECK(value() == "2");
}

TEST_CASE_FIXTURE(Board, "owned: a block hides earlier and later records until it ends") {
  relay(1, record("1", 10));
  relay(2, types::owned_block_op(bob.key(), true, 1));
  CHECK(value() == "1");
  const Placed block = relay(2, types::owned_block_op(ada.key(), true, 1));
  CHECK(value() == "nothing");
  relay(1, record("2", 1000));
  CHECK(value() == "nothing");
  CHECK(types::blocked_authors(state, {}, 10)->size() == 2);
  CHECK(value_at(2) == "1");
  CHECK(value_at(4) == "nothing");
  SUBCASE("by unblock") { relay(3, types::owned_block_op(ada.key(), false, 2)); }
  SUBCASE("because its admin was revoked") { undo(block); }
  CHECK(value() == "2");
  CHECK(types::blocked_authors(state, {}, 10)->size() == 1);
}

TEST_CASE_FIXTURE(Board, "owned: compaction erases a value, and its key stays closed to replays") {
  const Bytes old = record("1", 10);
  relay(1, old);
  SUBCASE("deleted") { relay(1, record("", 11)); }
  SUBCASE("expired") { relay(1, record("2", 11, 1)); }
  SUBCASE("hidden") { relay(1, types::owned_hide_op(post, 10)); }
  SUBCASE("blocked") { relay(1, types::owned_block_op(ada.key(), true, 1)); }
  erase_list(1);
  const auto history = *types::owned_format().history(state, source, post, {}, 10);
  if (history)
    for (const types::KvEntry& entry : history->entries) CHECK(entry.deleted);
  CHECK(standing(old) == Kind::superseded);
  relay(2, old);
  CHECK(value() == "nothing");
}
