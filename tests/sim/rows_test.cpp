// A correct engine never makes the checker reject anything, so seeds cannot show that one of its
// rules accepts too much. These cases do.
#include "rows.h"

#include <doctest/doctest.h>

namespace ptwop::sim {
namespace {

/// One key of a `kv` channel.
class Key {
 protected:
  static constexpr uint64_t kHorizonMs = 100;

  RowWrite put(uint64_t time_ms) const { return {{time_ms << 16}, &put_, &node_}; }
  RowWrite del(uint64_t time_ms) const { return {{time_ms << 16}, &del_, &node_}; }

  static bool erases(const RowWrite& write, const Writes& others) {
    return are_dead("kv", {write}, others, {}, kHorizonMs);
  }
  static bool confirms(const RowWrite& offered, const Writes& held, const Writes& dropped) {
    return may_confirm("kv", {offered}, held, dropped, {}, kHorizonMs);
  }
  static uint64_t drops(const RowWrite& write, const Writes& others) {
    return dropped_deletion_ms("kv", {write}, others, {}, kHorizonMs);
  }

 private:
  Operation put_{Operation::Kind::put};
  Operation del_{Operation::Kind::del};
  list::Node node_;
};

TEST_CASE_FIXTURE(Key, "a value may be erased only if a later write remains") {
  CHECK(erases(put(20), {put(30)}));
  CHECK(erases(put(20), {del(30)}));
  CHECK_FALSE(erases(put(20), {}));
  CHECK_FALSE(erases(put(20), {put(10)}));
  CHECK_FALSE(erases(put(20), {del(10)}));
}

TEST_CASE_FIXTURE(Key, "a deletion may be erased if it is superseded, or old and hides nothing") {
  CHECK(erases(del(kHorizonMs), {del(kHorizonMs + 1)}));
  CHECK(erases(del(kHorizonMs - 1), {}));
  CHECK_FALSE(erases(del(kHorizonMs), {}));
  CHECK_FALSE(erases(del(20), {put(10)}));
}

TEST_CASE_FIXTURE(Key, "a receipt needs the offered write or a later one") {
  CHECK(confirms(put(20), {put(20)}, {}));
  CHECK(confirms(put(20), {put(30)}, {}));
  CHECK_FALSE(confirms(put(20), {}, {}));
  CHECK_FALSE(confirms(put(20), {put(10)}, {}));
  CHECK_FALSE(confirms(del(20), {put(10)}, {}));
}

TEST_CASE_FIXTURE(Key, "a receipt may rely on a dropped deletion, but not on a dropped value") {
  CHECK(confirms(put(20), {}, {del(30)}));
  CHECK_FALSE(confirms(put(20), {}, {del(10)}));
  CHECK_FALSE(confirms(put(20), {}, {put(30)}));
}

TEST_CASE_FIXTURE(Key, "a dropped deletion does not replace a recent one") {
  CHECK(confirms(del(kHorizonMs), {del(kHorizonMs)}, {del(30)}));
  CHECK_FALSE(confirms(del(kHorizonMs), {}, {del(30)}));
}

TEST_CASE_FIXTURE(Key, "a replica forgets a key only by dropping its last, old deletion") {
  CHECK(drops(del(30), {}) == 30);
  CHECK(drops(del(30), {del(20)}) == 30);
  CHECK(drops(del(kHorizonMs), {}) == 0);
  CHECK(drops(del(30), {del(30)}) == 0);
  CHECK(drops(del(30), {del(40)}) == 0);
  CHECK(drops(del(30), {put(40)}) == 0);
  CHECK(drops(put(20), {del(30)}) == 0);
  CHECK(drops(put(20), {}) == 0);
}

}  // namespace
}  // namespace ptwop::sim
