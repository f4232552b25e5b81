// Any bytes as operations on a database of pages (types/sql.h), by somebody who may write: what is
// refused changes nothing, and what counts leaves whole pages, of which there are as many as it
// says.
#include "fuzz.h"
#include "memory_state.h"
#include "types/sql.h"

using namespace ptwop;
using namespace ptwop::types;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  test::MemoryState state;
  BytesView rest = fuzz::view(data, size);
  uint64_t now_ms = 1;
  while (rest.size() > 2) {
    const size_t length = std::min<size_t>(
        static_cast<uint8_t>(rest[0]) * 256u + static_cast<uint8_t>(rest[1]), rest.size() - 2);
    const BytesView bytes = rest.substr(2, length);
    rest.remove_prefix(2 + length);
    // As it is, and as ranges in an operation that fits what is there.
    const auto before = sql_head(state, "main");
    fuzz::expect(before.ok(), "what an operation left can be read");
    SqlWrite write{
        .request = {},
        .partition = "main",
        .base = before->id,
        .id = Bytes(kSqlIdBytes, static_cast<char>(now_ms)),
        .count = static_cast<uint32_t>(length % 7),
        .ranges = {{static_cast<uint32_t>(length % 5), static_cast<uint32_t>(length), bytes}},
        .what = {},
        .answer = {}};
    for (const Bytes& op : {Bytes(bytes), sql_pages_op(write)}) {
      (void)apply_command(sql_type(), state, {{}, now_ms, now_ms}, op);
      std::vector<Touched> touched;
      sql_type().add_touched({}, op, touched);
      fuzz::expect(touched.size() <= kSqlRowsMax, "who follows is told of so many rows at most");
    }
    ++now_ms;
    const auto after = sql_head(state, "main");
    fuzz::expect(after.ok(), "a head is whole");
    for (uint32_t page = 1; page <= std::min(after->count, 8u); ++page) {
      const auto its = sql_page(state, after->place, page);
      fuzz::expect(its.ok() && its->size() == kSqlPageBytes, "a page is whole");
      fuzz::reached("a written page");
    }
  }
  return 0;
}
