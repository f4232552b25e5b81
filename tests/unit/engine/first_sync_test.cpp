// When the first sync of a joined channel ends.
#include "alone.h"
#include "types/kv.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

struct Joined : Alone {
  void report(const list::Node& last, bool is_partial, bool by_stranger = false) {
    deliver(sync::ClockMessage{.entries = {{last.at()}},
                               .wall_ms = wall,
                               .has_manifest = true,
                               .is_partial = is_partial},
            by_stranger);
    run_ms(3'000);
  }
  bool is_in_first_sync() { return info().channel->first_sync; }

  const engine::ChannelRef joined = join("kv");
  const list::Node first = node({types::kv_put_op("a", Bytes("\x01", 1), {})});
  const list::Node second = node({types::kv_put_op("b", Bytes("\x01", 1), {})}, &first);
};

}  // namespace

TEST_CASE_FIXTURE(Joined, "first sync: it ends once all that a member has reported is here") {
  deliver({first});
  run_ms(3'000);
  CHECK(is_in_first_sync());
  report(second, false);
  CHECK(is_in_first_sync());
  deliver({second});
  report(second, false);
  CHECK_FALSE(is_in_first_sync());
  start();
  CHECK_FALSE(is_in_first_sync());
}

TEST_CASE_FIXTURE(Joined, "first sync: a replica that is in its own does not end it") {
  deliver({first});
  SUBCASE("a member") { report(first, true); }
  SUBCASE("a reader of the public channel") { report(first, true, true); }
  CHECK(is_in_first_sync());
  start();
  CHECK(is_in_first_sync());
  report(first, false);
  CHECK_FALSE(is_in_first_sync());
}
