#include "ctl/completion.h"

#include <doctest/doctest.h>

using namespace ptwop::ctl;

namespace {

using Words = std::vector<std::string>;

Words after(const Words& words) {
  return complete(words, [] { return Words{"notes", "visits"}; });
}

}  // namespace

TEST_CASE("nouns, verbs and flags come from the table") {
  CHECK(after({"k"}) == Words{"keep", "kv"});
  CHECK(after({"b"}) == Words{"backup", "batch"});
  CHECK(after({"c"}) == Words{"call", "channel", "completion", "count"});
  CHECK(after({"rpc", ""}) == Words{"discover"});
  CHECK(after({"help", "kv", "pu"}) == Words{"put"});
  CHECK(after({"help", "ex"}) == Words{"exit-codes"});
  CHECK(after({"call", "kv.pu"}) == Words{"kv.put"});
  CHECK(after({"completion", "b"}) == Words{"bash"});
  CHECK(after({"kv", "get", "--ra"}) == Words{"--raw"});
  CHECK(after({"nothing", "x", ""}).empty());
  CHECK(after({}).empty());
}

TEST_CASE("arguments") {
  CHECK(after({"watch", "n"}) == Words{"notes"});
  CHECK(after({"keep", "notes", ""}).empty());
  CHECK(after({"lock", "n"}) == Words{"notes"});
  CHECK(after({"kv", "get", "n"}) == Words{"notes"});
  CHECK(after({"kv", "get", "channel=v"}) == Words{"channel=visits"});
  CHECK(after({"channel", "create", "x", "k"}) == Words{"keep_ms=", "kv"});
  CHECK(after({"channel", "create", "x", "kv", "public="}) == Words{"public=false", "public=true"});
  CHECK(after({"channel", "grant", "notes", "did:key:z", ""}) ==
        Words{"admin", "adopt=", "read", "relay", "send", "write"});
  CHECK(after({"kv", "get", "notes", "key=a", ""}) ==
        Words{"as_of=", "false", "siblings=", "stale=", "true"});
  CHECK(after({"--socket", "/s", "kv", "--raw", "get", "v"}) == Words{"visits"});
}

TEST_CASE("durations, and the optional parameters of a write by name only") {
  CHECK(after({"kv", "put", "c", "k", "v", "ttl_ms=10m"}) == Words{"ttl_ms=10m", "ttl_ms=10ms"});
  CHECK(after({"channel", "set", "c", "keep_ms=7"}) ==
        Words{"keep_ms=7d", "keep_ms=7h", "keep_ms=7m", "keep_ms=7ms", "keep_ms=7s"});
  CHECK(after({"channel", "create", "x", "kv", ""}) ==
        Words{"history_ms=", "journal=", "keep_ms=", "public=", "require_upgrade=", "schema=",
              "tombstone_ms="});
}

TEST_CASE("paths") {
  CHECK(after({"channel", "import", "/et"}) == Words{"/etc/"});
  CHECK(after({"channel", "export", "notes", "/etc/hostn"}) == Words{"/etc/hostname"});
  CHECK(after({"channel", "export", "notes", "to=/etc/hostn"}) == Words{"to=/etc/hostname"});
  CHECK(after({"restore", "/et"}) == Words{"/etc/"});
  CHECK(after({"identity", "pa"}) == Words{"passphrase"});
  CHECK(after({"identity", "passphrase", ""}) == Words{"export", "remove", "set"});
  CHECK(after({"identity", "passphrase", "set", "/et"}) == Words{"/etc/"});
  CHECK(after({"backup", "/no/such/folder/x"}).empty());
}

TEST_CASE("scripts") {
  for (const char* shell : {"bash", "zsh", "fish"}) {
    REQUIRE(completion_script(shell));
    CHECK(completion_script(shell)->find("__complete --") != std::string_view::npos);
  }
  CHECK_FALSE(completion_script("tcsh"));
}
