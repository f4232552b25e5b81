// A channel with two admins and several members, for tests of revocation after an erasure.
#pragma once
#include "erasure_fixture.h"

namespace ptwop::test::forgetful {

using AdoptAction = engine::AdoptRequest::Action;
enum : size_t { kOwner, kDeputy, kShop, kBranch, kReader };

/// The values are numbers, under the keys of a `kv` channel or the fields of one document.
struct Firm : Erasing {
  explicit Firm(const char* type = "kv", size_t size = 3,
                std::optional<uint64_t> history_ms = 30 * kOneDayMs, bool streams = false)
      : Erasing(size, 1, type, false, history_ms, streams) {
    for (size_t i = 1; i < size; ++i)
      join_as(i, i == kDeputy ? "admin" : i == kReader ? "read" : "write");
    run_ms(2'000);
  }
  bool is_doc() const { return type().name() == "doc"; }
  Bytes set_op(int key, uint64_t value) const {
    const std::string name = std::to_string(key);
    ipld::CborWriter out;
    return is_doc() ? types::doc_patch_op("d", out.map(1).key(name).unsigned_integer(value).out())
                    : types::kv_put_op(name, out.unsigned_integer(value).out(), {});
  }
  void set(size_t i, int key, uint64_t value) { apply(i, {set_op(key, value)}); }
  using Numbers = std::map<int, uint64_t>;
  Numbers numbers(size_t i) {
    Numbers out;
    for (const auto& [key, value] : values(i)) {
      ipld::CborReader in(value);
      for (size_t left = is_doc() ? in.map() : 1; left > 0; --left) {
        const int name = std::stoi(is_doc() ? std::string(in.key()) : key);
        out[name] = in.unsigned_integer();
      }
    }
    return out;
  }
  void purge_by(size_t i, uint64_t ms = 10'000) {
    (*this)[i]->purge("c", 1, [](const auto&) {});
    (*this)[i]->turn();
    run_ms(ms);
  }
  /// The owner, who was away, revokes the deputy and returns. The deputy is gone.
  void revoke_deputy() {
    (*this)[kDeputy].set_online(false);
    revoke((*this)[kDeputy].did());
    (*this)[kOwner].set_online(true);
    run_ms(3 * kOneMinuteMs);
  }
  list::PublicKey key_of(size_t i) { return (*this)[i]->identity().key(); }
  engine::CutOffCount cut_off(const list::PublicKey& writer) {
    return (*this)[kOwner].info("c").cut_off[writer];
  }
  engine::Adopted adopt(const list::PublicKey& writer, AdoptAction action = AdoptAction::adopt) {
    engine::Adopted state;
    do {
      (*this)[kOwner]->adopt("c", {writer, action}, state,
                             [&](const auto& next) { state = *next; });
      (*this)[kOwner]->turn();
    } while (!state.cursor.empty());
    run_ms(kOneMinuteMs);
    return state;
  }
  void check_both(const Numbers& expected) {
    CHECK(numbers(kOwner) == expected);
    CHECK(numbers(kShop) == expected);
  }
};

}  // namespace ptwop::test::forgetful
