// Private keys that wait in a channel's record: a ticket's, and those we had before.
#include "alone.h"
#include "chance.h"
#include "engine/common/records.h"
#include "ipld/dag_cbor.h"

using namespace ptwop;

namespace {

struct Waiting {
  test::Alone alone;
  engine::ChannelRef channel = alone.join("count", true);
  test::Chance chance;
  access::Ticket ticket{alone.manifest.cid,     "c",   access::Role::write,
                        alone.wall + 3'600'000, false, access::Secret::drawn(32, chance)};

  Bytes key() const { return engine::meta_key(engine::Meta::channel, channel->number); }
  Bytes record() const { return **alone.disk.get(engine::Table::meta, key()); }
  uint64_t expires_ms() {
    uint64_t out = 0;
    alone.engine->info("c", [&](const auto& info) { out = info->ticket_expires_ms; });
    alone.engine->turn();
    return out;
  }
  void redeem() {
    alone.engine->join(access::text_of(ticket), "", [](const auto& r) { CHECK(r.ok()); });
    alone.engine->turn();
  }
  void hand_over(const access::Identity& next) {
    bool handed = false;
    alone.engine->hand_over(next.key(), [&](Result<bool> r) { handed = r.ok(); });
    alone.engine->turn();
    REQUIRE(handed);
  }
};

}  // namespace

TEST_CASE("keys that wait are sealed in the store, and there again after a start") {
  Waiting w;
  w.redeem();
  CHECK(w.record().find(BytesView(w.ticket.seed)) == Bytes::npos);
  w.alone.start();
  CHECK(w.expires_ms() == w.ticket.expires_ms);
}

TEST_CASE("who we were before is sealed to who we will be, and until then nothing is lost") {
  Waiting w;
  w.redeem();
  const access::Identity next = access::Identity::make(w.chance);
  const Bytes own(32, 'm');
  for (int times = 1; times <= 2; ++times) {  // the change was not finished: it is begun again
    w.hand_over(next);
    CHECK(w.record().find(own) == Bytes::npos);
    const auto record = engine::decode_channel(w.record());
    REQUIRE(record.ok());
    size_t tickets = 0, former = 0;
    for (const engine::KeptKey& kept : record->kept)
      if (const auto seed = next.open(kept.sealed)) {
        tickets += *seed == w.ticket.seed && kept.expires_ms == w.ticket.expires_ms;
        former += *seed == own && kept.role == access::Role::none;
      }
    CHECK(tickets == 1);
    CHECK(former == 1);
    w.alone.start();
    CHECK(w.expires_ms() == w.ticket.expires_ms);
  }
}
