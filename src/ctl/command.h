// From words to a request.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "ctl/arguments.h"
#include "ctl/input.h"
#include "ctl/options.h"

namespace ptwop::ctl {

struct Call {
  std::string method;
  json::Value params;   ///< An object; for `call` perhaps a list.
  bool direct = false;  ///< It came by `call`: what goes out and what comes back is JSON.
};

/// Reads `<noun> <verb> …` or `call METHOD [JSON]`. The error is wrong usage.
Result<Call> read_call(const Options& options, Input& input);

/// Splits a line as a shell does: blanks separate, '…' and "…" quote, a backslash quotes one
/// character. Nothing is expanded.
Result<std::vector<std::string>> split_words(std::string_view line);

inline constexpr int64_t kUnlimited = INT64_MAX;
/// The most rows that one response can hold (rpc-schema/sql.json).
inline constexpr int64_t kResponseRowsMax = 100'000;

bool is_query(std::string_view method);
/// How many rows of a SQL result the command must print: its `limit`, or kUnlimited. It is 0 for a
/// caller that fetches further pages itself, with `call` or `cursor=true`, and for other methods.
int64_t rows_wanted(const Call& call);

/// It works on files, or looks through all of a channel: it takes as long as it takes.
bool takes_long(const Call& call);
/// How long the request itself may take: its `timeout_ms` or `wait_ms`, a week for what takes long,
/// else 0.
uint64_t answer_ms(const Call& call);

}  // namespace ptwop::ctl
