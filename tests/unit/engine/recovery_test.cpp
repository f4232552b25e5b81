// A repaired replica that waits for the nodes which it has lost.
#include "engine/turn/transaction.h"
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

TEST_CASE("recovery: a loss cannot be accepted while a member is about to send the nodes") {
  Erasing net(2, 2);
  test::MemoryStore repaired;
  repaired.copy_from(net[0].store());
  engine::LossRecord loss;
  loss.missing = {*list::At::from_token(net.apply(1, {types::kv_put_op("k", "\x01", {})}).at)};
  loss.saved_values = 1;
  engine::Transaction txn(repaired);
  txn.put(engine::Table::meta, engine::meta_key(engine::Meta::loss, net.channel->number),
          encode(loss));
  REQUIRE(repaired.commit(txn.take(), true).ok());
  net[0].restart_from(repaired, true);
  bool accepted = false;
  for (int step = 0; step < 5'000 && !accepted; ++step) {
    net.run_ms(2);
    net[0]->accept_losses(false, [&](const auto& names) { accepted = names.ok(); });
    net[0]->turn();
  }
  CHECK(accepted);
  CHECK(net.values(0).contains("k"));
}
