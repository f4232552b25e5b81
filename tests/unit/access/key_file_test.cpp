#include "access/key_file.h"

#include <doctest/doctest.h>
#include <sodium.h>

#include <set>

using namespace ptwop;
using access::Identity;

namespace {

struct Random final : Entropy {
  void fill(unsigned char* out, size_t size) override { randombytes_buf(out, size); }
};

Identity with_seed(char with) { return std::move(*Identity::from_seed(Bytes(32, with))); }

/// As `seal_key_file` makes it; cheap to open where `passes` and `memory_kib` are small.
Bytes with_cost(Bytes file, uint32_t passes, uint32_t memory_kib) {
  Bytes cost;
  append_be32(cost, passes);
  append_be32(cost, memory_kib);
  return file.replace(14 + 32, 8, cost);
}

}  // namespace

TEST_CASE("a key file opens with its passphrase and no other, and tells whose it is without") {
  REQUIRE(sodium_init() >= 0);
  Random random;
  const Identity me = with_seed('m');
  const auto file = access::seal_key_file(me, "correct horse", random);
  REQUIRE(file.ok());
  CHECK(file->size() == access::kKeyFileBytesMax);
  CHECK(access::has_passphrase(*file));
  CHECK(*access::owner_of(*file) == me.key());
  CHECK(file->find(BytesView(me.seed())) == Bytes::npos);
  const auto opened = access::open_key_file(*file, "correct horse");
  REQUIRE(opened.ok());
  CHECK(opened->key() == me.key());
  CHECK(BytesView(opened->seed()) == BytesView(me.seed()));
  for (const std::string_view wrong : {"", "correct hors", "correct horse ", "Correct horse"})
    CHECK(access::open_key_file(*file, wrong).error().code == Code::not_permitted);
  CHECK(*access::seal_key_file(me, "correct horse", random) != *file);
}

TEST_CASE("a key in clear is its 32 bytes") {
  const Bytes seed(32, 's');
  CHECK(!access::has_passphrase(seed));
  CHECK(*access::owner_of(seed) == with_seed('s').key());
  CHECK(access::open_key_file(seed, "whatever")->key() == with_seed('s').key());
  for (const size_t size : {0, 1, 31, 33, 64, 142}) {
    CHECK(access::owner_of(Bytes(size, 's')).error().code == Code::corrupt);
    CHECK(access::open_key_file(Bytes(size, 's'), "").error().code == Code::corrupt);
  }
}

TEST_CASE("every byte of a key file counts, and none makes another key of it" *
          doctest::test_suite("slow")) {
  Random random;
  const auto file = access::seal_key_file(with_seed('m'), "p", random);
  REQUIRE(file.ok());
  // One byte of each part; where only the cost is another, small ones so that trying is cheap.
  for (const size_t at : {0, 13, 14, 45, 54, 69, 70, 93, 94, 125, 141}) {
    Bytes bad = *file;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    CAPTURE(at);
    CHECK(!access::open_key_file(bad, "p").ok());
  }
  CHECK(access::open_key_file(with_cost(*file, 1, 8), "p").error().code == Code::not_permitted);
  CHECK(!access::open_key_file(file->substr(0, 141), "p").ok());
  CHECK(!access::open_key_file(*file + '\0', "p").ok());
  // The header of one and the box of another.
  const auto other = access::seal_key_file(with_seed('o'), "p", random);
  CHECK(!access::open_key_file(file->substr(0, 94) + other->substr(94), "p").ok());
}

TEST_CASE("a file cannot ask for more work than is sane") {
  Random random;
  const auto file = access::seal_key_file(with_seed('m'), "p", random);
  REQUIRE(file.ok());
  for (const auto& [passes, memory] : {std::pair<uint32_t, uint32_t>{0, 64},
                                       {access::kArgonPassesMax + 1, 64},
                                       {UINT32_MAX, 64},
                                       {3, 0},
                                       {3, 7},
                                       {3, access::kArgonMemoryKibMax + 1},
                                       {3, UINT32_MAX}}) {
    CHECK(access::owner_of(with_cost(*file, passes, memory)).error().code == Code::corrupt);
    CHECK(access::open_key_file(with_cost(*file, passes, memory), "p").error().code ==
          Code::corrupt);
  }
}

TEST_CASE("a secret moves, shrinks and is wiped where it was cut") {
  access::Secret a = access::Secret::copy_of("passphrase");
  const unsigned char* const at = a.data();
  access::Secret b = std::move(a);
  CHECK(b.data() == at);
  CHECK(BytesView(b) == "passphrase");
  b.shrink(4);
  CHECK(BytesView(b) == "pass");
  CHECK(BytesView(reinterpret_cast<const char*>(at), 10) == BytesView("pass\0\0\0\0\0\0", 10));
  CHECK(BytesView(access::Secret(3)) == BytesView("\0\0\0", 3));
}
