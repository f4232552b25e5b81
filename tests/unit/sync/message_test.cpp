#include "sync/message.h"

#include <doctest/doctest.h>

#include <map>
#include <random>

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "support/values.h"
#include "sync/release.h"

using namespace ptwop;
using sync::Message;

namespace {

list::ListId some_list(uint8_t with) { return test::filled<list::ListId>(with); }

Message message(decltype(Message::body) body) {
  Message m;
  m.channel = ipld::Cid::of("channel");
  m.sender.raw.fill(3);
  m.boot = 1'700'000'000'000;
  m.count = 42;
  m.body = std::move(body);
  m.signature.raw.fill(4);
  return m;
}

std::vector<Message> all() {
  sync::Nodes nodes{
      {"one", Bytes(300, 'x'), ""}, {{some_list(1), 7, ipld::Cid::of("large")}}, "manifest", true};
  sync::ClockMessage clock;
  clock.entries = {{{some_list(1), {5, 99}}, 0},
                   {{some_list(2), {limits::kNumberMax, UINT64_MAX}}, 3}};
  clock.wall_ms = 123;
  clock.has_manifest = true;
  clock.roots = {"one", Bytes(300, 'x')};
  sync::Want want;
  want.to.raw.fill(8);
  want.to_boot = 9;
  want.ranges = {{some_list(1), 1, 1}, {some_list(2), 2, UINT64_MAX}};
  want.manifest = true;
  sync::Redeem redeem;
  redeem.key = Bytes(32, 'k');
  redeem.body = Bytes(sync::kClaimBytesMax, 'b');
  return {message(nodes),       message(clock),         message(want),
          message(redeem),      message(sync::Nodes{}), message(sync::ClockMessage{}),
          message(sync::Want{})};
}

bool refused(const Message& m) {
  Bytes covered;
  return !sync::decode(sync::encode_signed(m), covered).ok();
}

/// Returns the DAG-CBOR map with a field added or replaced.
Bytes with_field(BytesView map, const std::string& name, BytesView value) {
  std::map<std::string, Bytes, decltype(&ipld::key_in_order)> fields(&ipld::key_in_order);
  ipld::CborReader in(map);
  for (size_t left = in.map(); left > 0; --left) {
    const std::string key(in.key());
    fields[key] = in.item();
  }
  fields[name] = value;
  ipld::CborWriter out;
  out.map(fields.size());
  for (const auto& [key, item] : fields) out.key(key).raw(item);
  return out.take();
}

}  // namespace

TEST_CASE("each message comes back as it was, with what its signature covers") {
  for (const Message& m : all()) {
    const Bytes bytes = sync::encode_signed(m);
    Bytes covered;
    const auto back = sync::decode(bytes, covered);
    REQUIRE(back.ok());
    CHECK(sync::encode_signed(*back) == bytes);
    CHECK(covered == sync::encode_unsigned(m));
    CHECK(back->body.index() == m.body.index());
    CHECK(back->channel == m.channel);
    CHECK(back->sender == m.sender);
    CHECK(back->boot == m.boot);
    CHECK(back->count == m.count);
    CHECK(back->signature == m.signature);
  }
  Bytes covered;
  const auto want =
      std::get<sync::Want>(sync::decode(sync::encode_signed(all()[2]), covered)->body);
  CHECK(want.ranges[1].to == UINT64_MAX);
  CHECK(want.manifest);
  const auto nodes =
      std::get<sync::Nodes>(sync::decode(sync::encode_signed(all()[0]), covered)->body);
  CHECK(nodes.large[0].cid == ipld::Cid::of("large"));
  CHECK(nodes.last);
  const auto clock =
      std::get<sync::ClockMessage>(sync::decode(sync::encode_signed(all()[1]), covered)->body);
  CHECK(clock.entries[1].cut == 3);
  CHECK(clock.has_manifest);
}

TEST_CASE("nothing but the one canonical form is read") {
  std::mt19937 random(5);
  Bytes covered;
  for (const Message& m : all()) {
    const Bytes bytes = sync::encode_signed(m);
    for (size_t size = 0; size < bytes.size(); ++size)
      CHECK_FALSE(sync::decode(bytes.substr(0, size), covered).ok());
    CHECK_FALSE(sync::decode(bytes + '\0', covered).ok());
    for (int round = 0; round < 10'000; ++round) {
      Bytes other = bytes;
      other[random() % other.size()] = static_cast<char>(random());
      if (random() % 4 == 0) {
        const auto byte = static_cast<char>(random());
        other.insert(random() % other.size(), 1, byte);
      }
      if (random() % 4 == 0) other.erase(random() % other.size(), 1);
      const auto read = sync::decode(other, covered);
      if (!read.ok()) continue;
      CHECK(sync::encode_signed(*read) == other);
      CHECK(covered == sync::encode_unsigned(*read));
    }
  }
}

TEST_CASE("unknown fields are skipped, and the signature covers them") {
  const Bytes value = ipld::CborWriter().array(2).text("later").null().take();
  for (const Message& m : all())
    for (const char* name : {"a", "extra", "after the signature"}) {
      const Bytes bytes = sync::encode_signed(m);
      ipld::CborReader in(bytes);
      in.map();
      const Bytes body = with_field(in.expect_key("body").item(), name, value);
      const auto extend = [&](BytesView map) {
        return with_field(with_field(map, "body", body), name, value);
      };
      Bytes covered;
      const auto read = sync::decode(extend(bytes), covered);
      REQUIRE(read.ok());
      CHECK(sync::encode_signed(*read) == bytes);
      CHECK(covered == extend(sync::encode_unsigned(m)));
    }
}

TEST_CASE("unknown fields must be strict, in order and few") {
  Bytes bytes = sync::encode_signed(message(sync::Nodes{})), covered;
  const auto accepts_last = [&](const Bytes& field) {
    Bytes longer = bytes + field;
    ++longer[0];
    return sync::decode(longer, covered).ok();
  };
  CHECK(accepts_last("\x6asignatures\x01"));
  CHECK_FALSE(accepts_last("\x6asignatures\x18\x01"));  // not the shortest form of 1
  CHECK_FALSE(accepts_last("\x69signature\x01"));
  CHECK_FALSE(accepts_last("\x61z\x01"));
  for (size_t fields = 8; fields < sync::kFieldsMax; ++fields)
    bytes = with_field(bytes, std::to_string(fields), "\x01");
  CHECK(sync::decode(bytes, covered).ok());
  CHECK(ipld::check_dag_cbor(covered).ok());
  CHECK_FALSE(sync::decode(with_field(bytes, "more", "\x01"), covered).ok());
}

TEST_CASE("a body of one kind under the name of another is refused") {
  const Bytes bytes = sync::encode_signed(message(sync::Nodes{}));
  for (const std::string_view kind : {"dkindeclock", "dkindewants", "dkinde     "}) {
    Bytes other = bytes, covered;
    other.replace(other.find("dkindenodes"), 11, kind);
    CHECK_FALSE(sync::decode(other, covered).ok());
  }
}

TEST_CASE("the limits of messages") {
  sync::Want want;
  for (size_t i = 0; i < sync::kRangesMax; ++i) want.ranges.push_back({some_list(1), 1, 1});
  CHECK_FALSE(refused(message(want)));
  want.ranges.push_back({some_list(1), 1, 1});
  CHECK(refused(message(want)));
  want.ranges = {{some_list(1), 0, 1}};
  CHECK(refused(message(want)));
  want.ranges = {{some_list(1), 2, 1}};
  CHECK(refused(message(want)));
  sync::ClockMessage clock;
  clock.entries.assign(sync::kClockEntriesMax, {{some_list(1), {1000, UINT64_MAX}}, 0});
  CHECK_FALSE(refused(message(clock)));
  clock.entries.push_back(clock.entries[0]);
  CHECK(refused(message(clock)));
  clock.entries.clear();
  clock.roots.assign(sync::kRootsMax, "root");
  CHECK_FALSE(refused(message(clock)));
  clock.roots.emplace_back("root");
  CHECK(refused(message(clock)));
  Bytes covered;
  CHECK(sync::decode(Bytes(limits::kMessageBytesMax + 1, '\0'), covered).error().code ==
        Code::too_large);
}

TEST_CASE("a message's counter tells the release of its sender") {
  using ptwop::sync::Release;
  CHECK(Release::of(1).text() == "0.1.0");
  CHECK(Release::of((uint64_t{1} << 49) + 1).text() == "0.2.0");
  CHECK(Release::of((uint64_t{1} << 50) + 1).text() == "0.3.0");
  CHECK(Release::of(ptwop::sync::kThisRelease.first_count() + 1).text() == PTWOP_VERSION);
  CHECK(Release::of(Release("12.100.31").first_count() + 1).text() == "12.100.31");
  CHECK(Release("0.6.31").is_too_old());
  CHECK_FALSE(Release("0.7.0").is_too_old());
}
