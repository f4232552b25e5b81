// What the fuzz targets share. A target aborts where what it holds to be true is not.
#pragma once
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <string_view>

#include "base/bytes.h"

namespace ptwop::fuzz {

inline BytesView view(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

inline void expect(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "does not hold: %s\n", what);
  std::abort();
}

/// Marks code that the target exists for. fuzz_test.py fails unless a run reports each such mark.
inline void reached(std::string_view what) {
  static std::set<std::string_view> reported;
  if (reported.insert(what).second)
    std::fprintf(stderr, "reached: %.*s\n", static_cast<int>(what.size()), what.data());
}

}  // namespace ptwop::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size);
