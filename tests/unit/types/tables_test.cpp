#include "types/tables.h"

#include "channel.h"
#include "types/doc.h"
#include "types/restate.h"

using namespace ptwop;
using namespace ptwop::test;

TEST_CASE("tables: a row exists only while a put is in effect") {
  Channel channel(types::tables_type());
  const auto row = [&] { return *types::show_row(channel.type, channel.state, "r", 1); };
  const Placed put = channel.write(1, 1, 10, types::doc_put_op("r", cbor(R"({"a":1})"), {}));
  channel.write(2, 1, 20, types::doc_patch_op("r", cbor(R"({"b":2})"), 10));
  CHECK(shown(row()->value) == R"({"a":1,"b":2})");
  const MemoryState before = channel.state;
  channel.undo(put);
  CHECK_FALSE(row());
  // A repair writes these to bring a lost row back.
  CHECK(*types::restate_row(channel.type, before, channel.state, "r", 1) ==
        types::doc_put_op("r", cbor(R"({"a":1,"b":2})"), {}));
  CHECK(*types::restate_row(channel.type, channel.state, before, "r", 1) ==
        types::doc_over_op("r"));
}

TEST_CASE("tables: rows do not expire, and are not ephemeral") {
  for (const Bytes& op : {types::doc_put_op("r", cbor("{}"), 5), types::doc_del_op("r"),
                          types::doc_put_op("r", cbor("{}"), {}, true)})
    CHECK_FALSE(types::tables_type().read(op));
}
