// Replicas of a `sql` channel in virtual time, and what is written to its partitions.
#pragma once
#include <doctest/doctest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "replicas.h"
#include "types/sql.h"

namespace ptwop::test {

/// Of a channel "c", whose first `voters` replicas decide there.
struct Places : Network {
  Places(size_t count, size_t voters, uint64_t seed, bool streams = false)
      : Network(count, seed, {}, streams) {
    const auto channel = at(0).create("c", "sql");
    for (size_t i = 1; i < count; ++i) {
      at(i).join(channel->address, "c");
      REQUIRE(at(0).grant("c", at(i).did(), "write").ok());
      run_ms(500);
    }
    for (size_t i = 1; i < voters; ++i) {
      bool done = false;
      at(0)->set_voter("c", at(i).did(), engine::VoterChange::add, 30'000,
                       [&](const auto& r) { done = r.ok(); });
      at(0)->turn();
      REQUIRE(run_until(30'000, [&] { return done; }));
      run_ms(8'000);
    }
  }
  Replica& at(size_t i) { return (*this)[i]; }
  uint32_t pages = 1;  ///< Of a database, as a transaction says.

  /// A transaction that comes after `base` (empty: the first one); 1: it counts, 0: it does not, or
  /// an error's code.
  int write(size_t who, const std::string& partition, const std::string& base,
            const std::string& id, uint64_t timeout_ms = 20'000) {
    const auto named = [](std::string one) {
      if (!one.empty()) one.resize(types::kSqlIdBytes, '.');
      return one;
    };
    types::SqlWrite write;
    write.partition = partition;
    write.base = named(base);
    write.id = named(id);
    write.count = pages;
    write.ranges = {{1, 0, id}};
    std::optional<int> said;
    at(who)->propose({"c", partition}, &types::sql_type(), types::sql_pages_op(write), timeout_ms,
                     [&](const Result<engine::ProposalResult>& r) {
                       said = r ? r->outcome.held : static_cast<int>(r.error().code);
                     });
    at(who)->turn();
    run_until(60'000, [&] { return said.has_value(); });
    REQUIRE(said.has_value());
    return *said;
  }
  engine::PartitionStatus status(size_t who, const std::string& partition) {
    engine::PartitionStatus out;
    at(who)->partitions("c", "", 100, [&](const auto& r) {
      REQUIRE(r.ok());
      for (const engine::PartitionStatus& one : *r)
        if (one.name == partition) out = one;
    });
    at(who)->turn();
    return out;
  }
  std::vector<std::string> voters(size_t who, const std::string& partition) {
    return status(who, partition).voters;
  }
  bool votes(size_t who, const std::string& partition, size_t whom) {
    const auto all = voters(who, partition);
    return std::ranges::find(all, at(whom).did()) != all.end();
  }
};

}  // namespace ptwop::test
