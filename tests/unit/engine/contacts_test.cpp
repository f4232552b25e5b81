// Members learn each other's addresses, and nobody else does.
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

struct Addressed : Erasing {
  Addressed() : Erasing(4, 2, "kv", false, std::nullopt) {
    join_as(2, "read");
    join_as(3, "");
    for (size_t i = 0; i < size(); ++i) (*this)[i].move_to("203.0.113." + std::to_string(i));
    run_ms(kOneMinuteMs);
  }
  /// The last bytes of the IP addresses that replica `i` connects to, in order.
  std::string known(size_t i) {
    std::string hosts;
    for (const engine::Contact& contact : (*this)[i].contacts)
      for (const std::string& address : contact.addresses)
        hosts += address[address.find("/tcp") - 1];
    std::ranges::sort(hosts);
    return hosts;
  }
};

}  // namespace

TEST_CASE_FIXTURE(Addressed, "contacts: members learn addresses, and keep them across a restart") {
  CHECK(known(0) == "12");
  CHECK(known(2) == "01");
  (*this)[2].set_online(false);
  (*this)[2].contacts.clear();
  (*this)[2].restart();
  CHECK(known(2) == "01");
}

TEST_CASE_FIXTURE(Addressed, "contacts: an eavesdropper learns no address and no reader") {
  CHECK(known(3).empty());
  const Bytes reader((*this)[2]->identity().key().view());
  for (const auto& [topic, message] : published) {
    CHECK(message.find("203.0.113") == Bytes::npos);
    if (&message > &published[published.size() / 2].second)
      CHECK(message.find(reader) == Bytes::npos);
  }
}

TEST_CASE_FIXTURE(Addressed, "contacts: a member that moves or is revoked is followed or dropped") {
  (*this)[1].move_to("203.0.113.9");
  run_ms(kOneMinuteMs);
  CHECK(known(0) == "29");
  revoke((*this)[1].did());
  run_ms(kOneMinuteMs);
  CHECK(known(0) == "2");
}

TEST_CASE_FIXTURE(Addressed, "contacts: malformed addresses, and those of strangers, are ignored") {
  Puppet member(*this, 'm', "write"), stranger(*this, 's', "");
  const auto message = [&](const std::string& peer, const std::string& address) {
    ipld::CborWriter out;
    out.array(2).boolean(false).array(1).array(3).text(peer).unsigned_integer(wall_ms());
    return 'A' + *access::seal((*this)[0]->identity().key(), out.array(1).text(address).out());
  };
  stranger.send(0, message("new", "/ip4/203.0.113.7/tcp/1/p2p/new"));
  member.send(0, "A not sealed");
  member.send(0, message("new", "/ip4/203.0.113.7/tcp/1/p2p/other"));
  member.send(0, message("new", "/ip4/203.0.113.7/tcp/1&arg=x/p2p/new"));
  member.send(0, message("new", "/unix/tmp/tcp/p2p/new"));
  CHECK(known(0) == "12");
  member.send(0, message("new", "/ip4/203.0.113.7/tcp/1/p2p/new"));
  CHECK(known(0) == "127");
}

TEST_CASE_FIXTURE(Addressed,
                  "contacts: a confirmed address ranks first, and is kept and passed on") {
  const std::string peer = (*this)[2].contacts.back().peer;
  const size_t other =
      (*this)[2].contacts.back().addresses.front().find(".0/") == std::string::npos ? 0 : 1;
  const std::string address = "/dns4/hub.example.org/tcp/4001/p2p/" + peer;
  SUBCASE("it was given") {
    (*this)[2].join(channel->address, "c", {.via = {address}});
    run_ms(1'000);
    CHECK((*this)[other].contacts.front().addresses.front() == address);
  }
  SUBCASE("it has worked") { (*this)[2]->on_dialled(channel->cid, address); }
  (*this)[2]->turn();
  for (const size_t i : {size_t{2}, 1 - other, other}) {
    (*this)[i].restart();
    run_ms(kOneMinuteMs);
  }
  CHECK((*this)[2].contacts.front().addresses.front() == address);
}

TEST_CASE_FIXTURE(Addressed, "contacts: all given addresses are dialled, the widest first") {
  std::vector<std::string> via;
  for (const char* host : {"127.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.3", "203.0.113.8"})
    via.push_back(std::string("/ip4/") + host + "/tcp/4001/p2p/hub");
  (*this)[0].join(channel->address, "c", {.via = via});
  CHECK((*this)[0].contacts.front().addresses.size() == via.size());
  CHECK((*this)[0].contacts.front().addresses.front() == via.back());
}
