// The releases of an app, as scripts.
#pragma once
#include <fmt/format.h>

#include "devices.h"

namespace ptwop::test {

/// Returns the statements with the one that records their version.
inline Script release(int version, Script script) {
  script.push_back(fmt::format("PRAGMA user_version = {}", version));
  return script;
}

inline Script operator+(Script first, const Script& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

inline const Script kItems = release(1, {"CREATE TABLE item(id INTEGER PRIMARY KEY, name, price)"});
inline const Script kCents = release(2, {"UPDATE item SET price = price * 100"});
inline const Script kPostage = release(3, {"UPDATE item SET price = price + 5"});
inline const std::string kPrices = "SELECT price FROM item ORDER BY id";

}  // namespace ptwop::test
