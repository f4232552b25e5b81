#include "types/log.h"

#include "base/limits.h"
#include "compacting.h"
#include "ipld/dag_cbor.h"
#include "types/keys.h"
#include "types/log_deletions.h"

using namespace ptwop;
using namespace ptwop::test;
using types::log_add_op;

namespace {

Bytes del(const Placed& entry) { return *types::log_del_op(types::log_id(entry.at.id)); }

std::string listed(const MemoryState& state, const std::optional<types::OpId>& after = {},
                   size_t limit = 100, bool reverse = false) {
  const auto page = types::log_list(state, after, limit, reverse);
  std::string out;
  for (const auto& entry : page->entries) out += shown(entry.value) + " ";
  return out + (page->more ? "…" : "");
}

}  // namespace

TEST_CASE("entries are listed in the channel's order, whatever order they came in") {
  Channel channel(types::log_type());
  channel.write(2, 1, 7, log_add_op(cbor("3")));
  const Placed second = channel.write(1, 1, 7, log_add_op(cbor("2")));
  const auto node = channel.node(1, 2, 8, {log_add_op(cbor("4")), log_add_op(cbor("5"))});
  channel.apply(node[1]);
  channel.apply(node[0]);
  channel.write(3, 1, 3 << 16, log_add_op(cbor("{\"late\":true}")));
  channel.write(4, 1, 1, log_add_op(cbor("1")));
  CHECK(listed(channel.state) == "1 2 3 4 5 {\"late\":true} ");
  CHECK(listed(channel.state, {}, 100, true) == "{\"late\":true} 5 4 3 2 1 ");
  CHECK(listed(channel.state, {}, 2) == "1 2 …");
  CHECK(listed(channel.state, second.at.id, 2) == "3 4 …");
  CHECK(listed(channel.state, second.at.id, 4) == "3 4 5 {\"late\":true} ");
  CHECK(listed(channel.state, second.at.id, 10, true) == "1 ");

  const auto entry = types::log_get(channel.state, second.at.id);
  CHECK(shown(entry->value) == "2");
  CHECK(entry->writer == writer_of(1));
  CHECK(entry->id == second.at.id);
  CHECK(types::log_get(channel.state, {3 << 16, list_id(3), 1, 0})->time_ms() == 3);
  CHECK(types::log_get(channel.state, {7, list_id(1), 1, 1}).error().code == Code::not_found);
}

TEST_CASE(
    "a del hides its entry, before or after it arrives; undoing the last one shows it again") {
  Channel channel(types::log_type());
  const auto entry = channel.node(1, 1, 5, {log_add_op(cbor("\"v\""))})[0];
  const Placed early = channel.write(2, 1, 4, del(entry));
  CHECK(listed(channel.state) == "");
  channel.apply(entry);
  CHECK(listed(channel.state) == "");
  CHECK(types::log_get(channel.state, entry.at.id).error().code == Code::not_found);
  const Placed late = channel.write(3, 1, 6, del(entry));
  channel.undo(early);
  CHECK(listed(channel.state) == "");
  channel.undo(late);
  CHECK(listed(channel.state) == "\"v\" ");
  CHECK(types::log_get(channel.state, entry.at.id)->writer == writer_of(1));

  channel.apply(late);
  channel.undo(entry);
  channel.undo(late);
  CHECK(channel.state.state.empty());
  CHECK(channel.state.index.empty());
}

TEST_CASE("hidden entries cost a listing nothing") {
  Channel channel(types::log_type());
  for (uint64_t number = 1; number <= 500; ++number) {
    const Placed entry = channel.write(1, number, number * 2, log_add_op(cbor("1")));
    if (number % 100 != 0) channel.write(2, number, number * 2 + 1, del(entry));
  }
  channel.state.visited = 0;
  CHECK(listed(channel.state, {}, 3) == "1 1 1 …");
  CHECK(channel.state.visited == 4);
}

TEST_CASE("a page ends early when its values are big") {
  Channel channel(types::log_type());
  const Bytes value = cbor("\"" + std::string(400 << 10, 'x') + "\"");
  for (uint64_t number = 1; number <= 5; ++number)
    channel.write(1, number, number, log_add_op(value));
  const auto page = types::log_list(channel.state, std::nullopt, 100, false);
  CHECK(page->entries.size() == 2);
  CHECK(page->more);
}

TEST_CASE("results and ids") {
  Channel channel(types::log_type());
  const Placed entry = channel.write(1, 1, 5, log_add_op(cbor("1")));
  const auto id = channel.type.result(channel.state, entry.at, entry.op)->id;
  REQUIRE(id);
  CHECK(types::log_id_from(*id) == entry.at.id);
  CHECK_FALSE(channel.type.result(channel.state, entry.at, del(entry))->id);
  CHECK(channel.type.admit(channel.state, del(entry)).ok());
  CHECK(channel.type.admit(channel.state, *types::log_del_op(types::log_id({9, list_id(9), 9, 9})))
            .ok());
  for (const std::string& text : {std::string(), std::string("x"), *id + "A", id->substr(1),
                                  *id + "=", std::string(48, '!')}) {
    CHECK_FALSE(types::log_id_from(text));
    const auto op = types::log_del_op(text);
    REQUIRE_FALSE(op.ok());
    CHECK(op.error().code == Code::invalid_params);
  }
}

TEST_CASE("what is no log operation") {
  const types::CrdtType& type = types::log_type();
  for (const std::string_view text :
       {"[]", "1", R"(["add"])", R"(["add",1,2])", R"(["del"])", R"(["del","x"])",
        R"(["del",{"/":{"bytes":"AQ"}}])", R"(["put",1])", R"({"add":1})"})
    CHECK_FALSE(type.read(cbor(text)).ok());
  CHECK(type.read(log_add_op(cbor("null"))).ok());
  CHECK_FALSE(type.read(log_add_op(cbor("null")) + '\0').ok());
  CHECK_FALSE(type.read(log_add_op("\x18\x01")).ok());
  const auto sized = [](size_t bytes) {
    ipld::CborWriter out;
    out.bytes(Bytes(bytes - 5, 'x'));  // five bytes of head
    REQUIRE(out.out().size() == bytes);
    return log_add_op(out.out());
  };
  CHECK(type.read(sized(limits::kValueBytesMax)).ok());
  CHECK_FALSE(type.read(sized(limits::kValueBytesMax + 1)).ok());
}

namespace {

/// A `del` in list `list`, sealed as a sender's by the writer of list `writer`. It is not applied.
Placed senders_del(Channel& channel, int list, int writer, uint64_t time, const Placed& entry) {
  Placed out = channel.node(list, 1, time, {del(entry)})[0];
  out.at.writer = channel.source.nodes.at({list_id(list), time}).writer = writer_of(writer);
  out.at.is_senders = true;
  return out;
}

}  // namespace

TEST_CASE("a sender's del hides only its writer's entry, in every order of applying and undoing") {
  Channel nodes(types::log_type());
  const Placed entry = nodes.node(1, 1, 5, {log_add_op(cbor("1"))})[0];
  enum { kEntry, kOwn, kOthers, kWriters, kAll };
  const std::array<Placed, kAll> ops{entry, senders_del(nodes, 2, 1, 7, entry),
                                     senders_del(nodes, 3, 3, 6, entry),
                                     nodes.node(4, 1, 8, {del(entry)})[0]};
  std::map<unsigned, MemoryState> states;  // By the set of applied operations.
  const auto check = [&](const MemoryState& state, unsigned applied) {
    CAPTURE(applied);
    CHECK(listed(state) == ((applied & ~(1u << kOthers)) == 1u << kEntry ? "1 " : ""));
    const MemoryState& first = states.try_emplace(applied, state).first->second;
    CHECK(state.state == first.state);
    CHECK(state.index == first.index);
  };
  check({}, 0);
  std::array<size_t, kAll> order{kEntry, kOwn, kOthers, kWriters};
  do {
    unsigned applied = 0;
    for (const size_t i : order) {
      nodes.apply(ops[i]);
      check(nodes.state, applied |= 1u << i);
    }
    for (const size_t i : order) {
      nodes.undo(ops[i]);
      check(nodes.state, applied &= ~(1u << i));
    }
  } while (std::ranges::next_permutation(order).found);
}

TEST_CASE("compaction restates a sender's del only if it hides its entry") {
  Compacting c(types::log_type());
  const Placed entry = c.add(1, 3, R"(["add",1])");
  const Bytes row = types::op_id_bytes(entry.at.id);
  const auto verdict = [&](const Placed& one, uint64_t horizon_ms = 0) {
    return verdict_of(c, one, {.since_ms = 100, .horizon_ms = horizon_ms});
  };
  const auto cover = [&](uint64_t floor) {
    return c.type.cover(c.state, entry.at.id, *c.type.read(entry.op), floor, {})->writes;
  };
  const auto hidden_stamp = [&] { return c.type.fingerprint(c.state, row, 0)->hidden_stamp; };

  const Placed others = c.add(senders_del(c, 3, 3, at_ms(4), entry));
  CHECK(verdict(entry).fate == Fate::needed);
  CHECK(verdict(others).fate == Fate::dead);
  CHECK(verdict(others).by == std::vector{entry.at.id});
  CHECK(cover(0) == std::vector{entry.at.id});
  CHECK(cover(1).empty());
  CHECK(hidden_stamp() == 0);

  const Placed own = c.add(senders_del(c, 2, 1, at_ms(5), entry));
  CHECK(verdict(entry).fate == Fate::dead);
  CHECK(verdict(entry).by == std::vector{own.at.id});
  CHECK(verdict(own).fate == Fate::restated);
  CHECK(verdict(others).fate == Fate::needed);
  CHECK(cover(1) == std::vector{own.at.id});

  const Placed writers = c.write(4, 1, at_ms(6), del(entry));
  CHECK(verdict(entry).by == std::vector{own.at.id});
  CHECK(verdict(own).fate == Fate::restated);
  CHECK(verdict(others).fate == Fate::dead);
  CHECK(verdict(others).by == std::vector{writers.at.id});
  const uint64_t with_writers = hidden_stamp();
  c.undo(writers);
  const uint64_t with_own = hidden_stamp();
  CHECK(with_own != with_writers);

  // The state no longer tells whose entry it was.
  c.erase(entry);
  CHECK(hidden_stamp() == with_own);
  CHECK((hidden_stamp() >> 16) == 3);
  for (const Placed& one : {own, others}) {
    CHECK(verdict(one, 3).fate == Fate::needed);
    CHECK(verdict(one, 4).fate == Fate::dead);
  }
  c.erase(own);
  CHECK(hidden_stamp() != with_own);
}

TEST_CASE("a state in which a sender's del hid any entry is converted, as far as it can be read") {
  Channel now(types::log_type()), old(types::log_type());
  std::map<types::OpId, list::PublicKey> senders;
  constexpr int kEntries = 1'200;  // More than one page of rows.
  for (uint64_t number = 1; number <= kEntries; ++number) {
    const Placed entry = now.write(1, number, number, log_add_op(cbor("1")));
    old.apply(entry);
    Placed op = senders_del(now, 2, number % 2 ? 1 : 2, number, entry);
    now.apply(op);
    senders[op.at.id] = op.at.writer;
    op.at.is_senders = false;
    old.apply(op);
  }
  bool can_read = false;
  const auto sender_of = [&](const types::OpId& id) -> Result<std::optional<list::PublicKey>> {
    if (!can_read && id.time <= 2) return fail(Code::no_read_key, "a key is missing");
    return std::optional(senders.at(id));
  };
  auto done = types::log_restrict_deletions(old.state, now.source, sender_of);
  CHECK(done->returned == kEntries / 2 - 1);
  CHECK(done->unread == 2);
  can_read = true;
  done = types::log_restrict_deletions(old.state, now.source, sender_of);
  CHECK(done->returned == 1);
  CHECK(done->unread == 0);
  CHECK(old.state.state == now.state.state);
  CHECK(old.state.index == now.state.index);
}
