// Replicas of a channel that forgets.
#pragma once
#include <doctest/doctest.h>

#include "engine/blocks/archive.h"
#include "engine/common/directory.h"
#include "replicas.h"
#include "types/kv.h"

namespace ptwop::test::forgetful {

inline constexpr uint64_t kOneMinuteMs = 60'000, kOneDayMs = 24 * kHourMs;

inline Bytes put_op(int key, const std::string& value) {
  return types::kv_put_op("k" + std::to_string(key), ipld::CborWriter().text(value).out(), {});
}

inline std::string shown(Replica& replica) {
  std::string out;
  const engine::StateView state(replica.store(), replica->directory().find("c")->number);
  const auto page = types::kv_list(state, "", std::nullopt, 1000, false, 1);
  for (const auto& [key, entry] : page->entries)
    out += key + "=" + std::string(entry.value.substr(0, 8)) + "@" + std::to_string(entry.id.time) +
           " ";
  return out;
}

inline size_t nodes(Replica& replica) {
  return replica.store().dump(engine::Table::nodes, replica->directory().find("c")->number).size();
}

/// The number of copies, excerpts and orphans that the replica stores. Counts only those whose key
/// has more than `key_bytes` after the prefix.
inline size_t copies(Replica& replica, const char* channel = "c", size_t key_bytes = 0) {
  const Bytes prefix =
      engine::meta_key(engine::Meta::copy, replica->directory().find(channel)->number);
  size_t count = 0;
  const auto add = [&](BytesView key, BytesView) {
    count += key.size() > prefix.size() + key_bytes;
    return true;
  };
  REQUIRE(replica.store()
              .scan(engine::Table::meta, prefix, engine::after_prefix(prefix), false, add)
              .ok());
  return count;
}

/// How many count, or wait to, at that replica.
inline size_t excerpts(Replica& replica, const char* channel = "c") {
  // A place, a digest and a carrier (engine/common/records.h). The key of an excerpt also has its
  // rank.
  return copies(replica, channel, (16 + 8 + 8) + 32 + (16 + 8));
}

/// Its lists end where they are.
inline void begin_anew(Replica& replica) {
  test::MemoryStore same;
  same.copy_from(replica.store());
  replica.restart_from(same, true);
}

/// Looks at it twice a second only: that takes longer than what happens meanwhile.
inline bool becomes(Network& net, uint64_t ms, const std::function<bool()>& done) {
  for (const uint64_t end = net.now_ms + ms; net.now_ms < end; net.run_ms(500))
    if (done()) return true;
  return done();
}

struct Forgetful : Network {
  static constexpr int kMany = 3'000;
  engine::ChannelRef channel;
  explicit Forgetful(size_t size, size_t members, const char* type = "kv", bool is_public = false,
                     std::optional<uint64_t> history_ms = kOneMinuteMs, bool streams = false)
      : Network(size, 1, {}, streams) {
    channel = (*this)[0].create("c", type, is_public);
    for (size_t i = 1; i < members; ++i) let_in(i);
    if (history_ms) keep(*history_ms);
  }
  void let_in(size_t i) {
    (*this)[i].join(channel->address, "c");
    REQUIRE((*this)[0].grant("c", (*this)[i].did(), "write").ok());
    REQUIRE(run_until(30'000, [&] { return (*this)[i]->directory().find("c")->writable.load(); }));
  }
  void keep(uint64_t history_ms) {
    std::optional<bool> kept;
    (*this)[0]->keep("c", {history_ms, {}}, [&](const auto& at) { kept = at.ok(); });
    (*this)[0]->turn();
    REQUIRE(kept == true);
  }
  void keep_tombstones(uint64_t ms) {
    (*this)[0]->keep("c", {{}, {}, ms}, [](const auto& at) { CHECK(at.ok()); });
    (*this)[0]->turn();
  }
  /// Lets a long time pass in `steps` jumps. The replicas run for a few seconds after each.
  void pass(uint64_t ms, uint64_t steps = 12) {
    constexpr uint64_t kRunMs = 8'000;
    for (uint64_t step = 0; step < steps; ++step, run_ms(kRunMs)) now_ms += ms / steps - kRunMs;
  }
  /// Runs until replica `i` responds.
  Result<engine::PurgeResult> purge(size_t i, uint64_t timeout_ms = kOneMinuteMs) {
    std::optional<Result<engine::PurgeResult>> result;
    (*this)[i]->purge("c", timeout_ms, [&](auto purged) { result = std::move(purged); });
    (*this)[i]->turn();
    REQUIRE(run_until(timeout_ms + 1'000, [&] { return result.has_value(); }));
    return *result;
  }
  /// With values that do not get smaller.
  std::string filled(std::string value) {
    while (value.size() < 400) value += std::to_string(random());
    return value;
  }
  /// Ten keys, each so often.
  void write(size_t i, int times, const std::string& what) {
    for (int n = 0; n < 10 * times; ++n) {
      const std::string value = filled(what + std::to_string(n));
      REQUIRE((*this)[i].write("c", types::kv_type(), {put_op(n % 10, value)}).ok());
      if (n % 10 == 0) run_ms(5);
    }
  }
  /// Replica `i` gets what the admin's daemon said, and nothing else.
  void hear_admin(size_t i) {
    std::vector<Bytes> controls;
    REQUIRE(engine::read_archive((*this)[0].store(), *(*this)[0]->directory().find("c"), {},
                                 [&](BytesView block) -> Result<void> {
                                   const auto node = list::decode(block);
                                   if (node && node->list.control) controls.emplace_back(block);
                                   return {};
                                 })
                .ok());
    (*this)[i]->import_blocks(channel->cid, controls, [](const auto& done) { CHECK(done.ok()); });
    (*this)[i]->turn();
  }
  bool all_show(const std::string& what, size_t members = SIZE_MAX) {
    for (size_t i = 0; i < std::min(size(), members); ++i)
      if (!becomes(*this, 30'000, [&] { return shown((*this)[i]) == what; })) return false;
    return true;
  }
  /// One node that exceeds a turn's budget for compaction.
  void write_many(size_t i, const std::string& what) {
    std::vector<Bytes> ops;
    for (int key = 0; key < kMany; ++key)
      ops.push_back(put_op(key, what + std::to_string(random())));
    REQUIRE((*this)[i].write("c", types::kv_type(), ops).ok());
  }
  size_t overwritten(size_t i) {
    const uint32_t number = (*this)[i]->directory().find("c")->number;
    return (*this)[i].store().dump(engine::Table::index, number).size();
  }
  /// The first list of `writer`, most of which was overwritten, goes.
  std::string compact(size_t writer) {
    write(writer, 40, "a");
    begin_anew((*this)[writer]);
    write(writer, 1, "b");
    std::string before = shown((*this)[writer]);
    REQUIRE(becomes(*this, 3 * kOneMinuteMs, [&] { return nodes((*this)[0]) < 40; }));
    REQUIRE(shown((*this)[0]) == before);
    return before;
  }
};

}  // namespace ptwop::test::forgetful
