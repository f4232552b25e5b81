// A replica's pages, to which only what transactions changed is applied; and a client of them.
#pragma once
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "sql/sqlite/connection.h"

namespace ptwop::test {

/// Each look at it takes a millisecond: what runs too long does so on every machine.
struct LookedAt final : Clock {
  mutable uint64_t looks = 0;
  uint64_t wall_ms() const override { return 1'700'000'000'000; }
  uint64_t mono_ms() const override { return ++looks; }
};

struct StoredPages final : sql::Pages {
  std::vector<Bytes> pages;

  uint32_t count() const override { return static_cast<uint32_t>(pages.size()); }
  Result<Bytes> page(uint32_t number) const override { return pages.at(number - 1); }
  void apply(const sql::Changes& changes) {
    pages.resize(changes.count, Bytes(sql::kPageBytes, '\0'));
    for (const auto& range : changes.ranges)
      pages.at(range.page - 1).replace(range.offset, range.bytes.size(), range.bytes);
  }
};

inline size_t bytes_of(const sql::Changes& changes) {
  size_t bytes = 0;
  for (const auto& range : changes.ranges) bytes += range.bytes.size();
  return bytes;
}

/// A replica that carries transactions out.
struct Client {
  LookedAt clock;
  StoredPages stored;
  sql::Connection connection{clock, true};
  sql::Bounds bounds{1000, 1 << 20, UINT64_MAX, [] { return false; }};
  bool same = false;  ///< Whether the connection's last commit made the pages.

  std::shared_ptr<const sql::Pages> now() const { return std::make_shared<StoredPages>(stored); }
  void begin() {
    const auto begun = connection.begin(now(), same);
    CHECK_MESSAGE(begun.ok(), (begun ? "" : begun.error().message));
  }
  /// The answer, or the error's message.
  std::string run(const std::string& sql, const std::string& args = "null") {
    std::string out;
    const auto given = json::parse(args);
    const auto done = connection.run(sql, &*given, bounds, out);
    CHECK((done || out.empty()));
    return done ? out : done.error().message;
  }
  sql::Changes commit() {
    auto changes = connection.commit();
    REQUIRE_MESSAGE(changes.ok(), (changes ? "" : changes.error().message));
    stored.apply(*changes);
    same = true;
    return *changes;
  }
  /// A transaction of these statements.
  sql::Changes change(const std::vector<std::string>& statements) {
    begin();
    for (const auto& sql : statements) {
      const std::string answer = run(sql);
      CHECK_MESSAGE(answer.starts_with("{"), sql << ": " << answer);
    }
    return commit();
  }
  /// By another connection.
  std::string ask(const std::string& sql, const std::string& args = "null") const {
    std::string out;
    const auto given = json::parse(args);
    const auto done = sql::run_query(now(), sql, &*given, bounds, clock, out);
    return done ? out : done.error().message;
  }
  /// Its rows alone.
  std::string rows(const std::string& sql) const {
    const std::string answer = ask(sql);
    const size_t from = answer.find(R"("rows":)"), to = answer.rfind(R"(,"more")");
    return from == answer.npos ? answer : answer.substr(from + 7, to - from - 7);
  }
};

}  // namespace ptwop::test
