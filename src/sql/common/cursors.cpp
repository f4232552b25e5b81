#include "sql/common/cursors.h"

#include <sqlite3.h>

#include "base/json_text.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kCursorBytes = 16;
constexpr size_t kCursorsMax = 32;  ///< For each kind of owner.
/// A sorted query holds about 2 MiB of SQLite's heap. Above kScarceHeapBytes fewer cursors stay
/// open, so that abandoned ones do not make other queries fail.
constexpr size_t kCursorsMaxIfScarce = 8;
constexpr sqlite3_int64 kScarceHeapBytes = 32 << 20;
constexpr uint64_t kCursorIdleMs = 60'000, kCursorSweepMs = 5'000;

size_t cursors_max() {
  return sqlite3_memory_used() > kScarceHeapBytes ? kCursorsMaxIfScarce : kCursorsMax;
}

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
  open_.add({owner, cursor}, std::move(query), cursors_max, static_cast<int>(owner.kind));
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
              "when 32 newer ones are open (8 if memory is short), or when the daemon stops. "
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
