#include "sql/sqlite/export_mark.h"

#include <cassert>

namespace ptwop::sql {
namespace {

constexpr size_t kCounterAt = 24, kCounterCopyAt = 92, kCounterBytes = 4;
constexpr uint32_t kMarkStep = 1 << 20, kMarkCount = UINT32_MAX / kMarkStep;

uint32_t counter_in(BytesView header) {
  return read_be32(header.substr(kCounterAt, kCounterBytes));
}

}  // namespace

void mark_as_export(Bytes& first_page) {
  assert(first_page.size() >= kFileHeaderBytes);
  Bytes counter;
  append_be32(counter, (counter_in(first_page) % kMarkCount + 1) * kMarkStep);
  for (const size_t at : {kCounterAt, kCounterCopyAt})
    first_page.replace(at, kCounterBytes, counter);
}

bool has_export_mark(BytesView header) {
  using namespace std::literals;
  return header.size() >= kFileHeaderBytes && header.starts_with("SQLite format 3\0"sv) &&
         counter_in(header) != 0 && counter_in(header) % kMarkStep == 0;
}

}  // namespace ptwop::sql
