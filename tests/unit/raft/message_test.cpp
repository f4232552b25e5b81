#include "raft/message.h"

#include <doctest/doctest.h>

using namespace ptwop;
using namespace ptwop::raft;

namespace {

Id key(uint8_t number) {
  Id out;
  out.raw[0] = number;
  return out;
}

Message append() {
  Message m;
  m.term = 7;
  m.at = {5, 10};
  m.committed = 9;
  m.number = 3;
  m.entries.push_back({{5, 11}, 100, Entry::Kind::data, "first", {}});
  m.entries.push_back({{7, 12}, 120, Entry::Kind::members, "", {{key(1), key(2)}, {key(3)}}});
  return m;
}

}  // namespace

TEST_CASE("a message comes back as it was") {
  const auto read = decode(encode(append()));
  REQUIRE(read.ok());
  CHECK(read->at == Point{5, 10});
  CHECK(read->committed == 9);
  CHECK(read->number == 3);
  REQUIRE(read->entries.size() == 2);
  CHECK(read->entries[0].at == Point{5, 11});
  CHECK(read->entries[0].data == "first");
  CHECK(read->entries[1].members == append().entries[1].members);
  Message vote{.kind = Message::Kind::vote, .refused = true, .pre_vote = true};
  const auto said = decode(encode(vote));
  REQUIRE(said.ok());
  CHECK(said->refused);
  CHECK(said->pre_vote);
  CHECK_FALSE(said->forced);
  const auto redirect = decode(encode({.kind = Message::Kind::redirect, .leader = key(4)}));
  REQUIRE(redirect.ok());
  CHECK(redirect->leader == key(4));
}

TEST_CASE("what cannot be is refused") {
  const Bytes good = encode(append());
  for (size_t size = 0; size < good.size(); ++size)
    CHECK_FALSE(decode(BytesView(good).substr(0, size)).ok());
  CHECK_FALSE(decode(good + 'x').ok());
  Message m = append();
  m.entries[1].at.term = 4;  // earlier than the one before
  CHECK_FALSE(decode(encode(m)).ok());
  m = append();
  m.entries[1].at.term = 8;  // later than the message
  CHECK_FALSE(decode(encode(m)).ok());
  m = append();
  m.entries[1].members.voters = {key(2), key(1)};  // not in order
  CHECK_FALSE(decode(encode(m)).ok());
  m = append();
  m.entries[1].members.voters = {key(1), key(1)};
  CHECK_FALSE(decode(encode(m)).ok());
  m = append();
  m.at.index = UINT64_MAX;
  CHECK_FALSE(decode(encode(m)).ok());
}
