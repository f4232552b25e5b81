#include "sql/common/cursors.h"

#include <sqlite3.h>

#include "base/json_text.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kCursorBytes = 16;
constexpr size_t kCursorsMax = 32;  ///< Suspended ones without a place, for each kind of owner.
/// A sorted query holds about 2 MiB of SQLite's heap. Above kScarceHeapBytes fewer cursors stay
/// open, so that abandoned ones do not make other queries fail.
constexpr size_t kCursorsMaxIfScarce = 8;
constexpr sqlite3_int64 kScarceHeapBytes = 32 << 20;
constexpr uint64_t kCursorIdleMs = 60'000, kCursorSweepMs = 5'000;

size_t cursors_max() {
  return sqlite3_memory_used() > kScarceHeapBytes ? kCursorsMaxIfScarce : kCursorsMax;
}

constexpr std::string_view kNoPlaceData = R"("no_place":true)";

bool takes_place(const SqlTask& task) { return task.cursor && task.busy_ms && !task.conversation; }

/// Returns what replaces the closing brace of a response.
std::string ending_with(const std::string& cursor) { return R"(,"cursor":")" + cursor + R"("})"; }

}  // namespace

Cursors::Cursors(const SqlPorts& ports)
    : ports_(ports), open_(ports, kCursorIdleMs, kCursorSweepMs) {}

void Cursors::add(const CursorOwner& owner, std::unique_ptr<OpenQuery> query,
                  std::string& response) {
  const std::string cursor = hex(ports_.entropy.bytes(kCursorBytes));
  response.pop_back();
  response += ending_with(cursor);
  enum Use : uint8_t { placed, suspended, stored };
  const Use use = query->place ? placed : query->is_suspended() ? suspended : stored;
  const auto limit = [this, use] {
    return use == placed ? SIZE_MAX : use == suspended ? cursors_max() : ports_.stored_cursors_max;
  };
  open_.add({owner, cursor}, std::move(query), limit,
            use * CursorOwner::kKinds + static_cast<size_t>(owner.kind));
}

void Cursors::run_in_turn(SqlTask task, std::function<void(SqlTask)> run) {
  if (!takes_place(task)) return run(std::move(task));
  struct Query {
    SqlTask task;
    std::function<void(SqlTask)> run;
  };
  const auto query = std::make_shared<const Query>(Query{task, std::move(run)});
  task.done = [this, query](const Result<std::string>& response) {
    if (response || response.error().data != kNoPlaceData) return query->task.done(response);
    places_.wait(query->task, [this, query](CursorPlace place) {
      SqlTask again = query->task;
      again.cursor_place = std::move(place);
      again.start_waiting(ports_.clock.mono_ms());
      query->run(std::move(again));
    });
  };
  query->run(std::move(task));
}

Result<void> Cursors::add_in_turn(const SqlTask& task, std::unique_ptr<OpenQuery> query,
                                  std::string& response) {
  const CursorOwner owner = task.cursor.value_or(CursorOwner());
  if (task.cursor_place) {
    query->place = *task.cursor_place;
  } else if (takes_place(task)) {
    query->place = places_.try_take(owner.kind);
    if (!query->place)
      return Error{Code::overloaded, "Too many cursors are open. Retry later.",
                   std::string(kNoPlaceData)};
  }
  add(owner, std::move(query), response);
  return {};
}

std::string Cursors::remove_from(std::string& response) {
  const std::string_view value = json::member_text(response, "cursor");
  std::string cursor = value.starts_with('"') ? json::characters(value) : "";
  const std::string ending = ending_with(cursor);
  if (cursor.size() != 2 * kCursorBytes || !from_hex(cursor) || !response.ends_with(ending))
    return {};
  response.replace(response.size() - ending.size(), ending.size(), "}");
  return cursor;
}

Result<std::unique_ptr<OpenQuery>> Cursors::take(const CursorOwner& owner,
                                                 const std::string& cursor) {
  if (auto query = open_.take({owner, cursor})) return query;
  return fail(Code::not_found,
              "This cursor is not open. A cursor works once, and closes after 60 s without use, "
              "when too many newer ones are open, or when the daemon stops. "
              "Run the query again.");
}

Result<std::string> Cursors::page(const CursorOwner& owner, std::unique_ptr<OpenQuery> query,
                                  const sql::Bounds& bounds) {
  std::string out = "{";
  PTWOP_TRY(const bool more, query->append_page(bounds, out));
  out += '}';
  if (more) add(owner, std::move(query), out);
  return out;
}

}  // namespace ptwop::sqldb
