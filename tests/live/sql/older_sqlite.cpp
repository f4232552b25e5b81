// Makes the installed SQLite act as version 3.30.0, when loaded before it (LD_PRELOAD). It cannot
// parse a definition that has the word `newer_syntax` and a compound SELECT of more than 20 terms.
// The word fails a CREATE statement. The terms fail a stored schema, which SQLite parses without
// calling its own interface.
//
// With PTWOP_SQLITE_UPGRADED set, it parses everything, and acts as version 3.999.0. The installed
// version cannot play that part, because its number is in every header that 3.30.0 has written.
#include <dlfcn.h>
#include <sqlite3.h>

#include <cstdlib>
#include <string_view>

namespace {

bool is_upgraded() { return std::getenv("PTWOP_SQLITE_UPGRADED") != nullptr; }

template <class Function>
Function* original(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" int sqlite3_libversion_number() { return is_upgraded() ? 3'999'000 : 3'030'000; }

extern "C" int sqlite3_open_v2(const char* name, sqlite3** made, int flags, const char* vfs) {
  const int code = original<decltype(sqlite3_open_v2)>("sqlite3_open_v2")(name, made, flags, vfs);
  if (code == SQLITE_OK && !is_upgraded())
    original<decltype(sqlite3_limit)>("sqlite3_limit")(*made, SQLITE_LIMIT_COMPOUND_SELECT, 20);
  return code;
}

extern "C" int sqlite3_prepare_v2(sqlite3* connection, const char* sql, int bytes,
                                  sqlite3_stmt** made, const char** rest) {
  const auto prepare = original<decltype(sqlite3_prepare_v2)>("sqlite3_prepare_v2");
  const std::string_view text =
      bytes < 0 ? std::string_view(sql) : std::string_view(sql, static_cast<size_t>(bytes));
  if (!is_upgraded() && text.starts_with("CREATE ") && text.find("newer_syntax") != text.npos)
    return prepare(connection, "CREATE newer_syntax", -1, made, nullptr);
  return prepare(connection, sql, bytes, made, rest);
}
