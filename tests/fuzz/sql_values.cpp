// Arbitrary bytes as a table definition and as SQL values from another daemon. Whatever is accepted
// survives being encoded and decoded again.
#include "fuzz.h"
#include "sql/remote/table_kind.h"

using namespace ptwop;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  ipld::CborReader definition(fuzz::view(data, size));
  std::set<std::string> indexed;
  const auto kind = sqldb::read_kind(definition, indexed);
  if (definition.ok()) {
    fuzz::reached("a table definition");
    ipld::CborWriter out;
    sqldb::write_kind(out, kind, indexed);
    ipld::CborReader in(out.out());
    std::set<std::string> indexed_again;
    fuzz::expect(sqldb::read_kind(in, indexed_again) == kind && in.ok() && indexed_again == indexed,
                 "a table definition is decoded as it was encoded");
  }
  for (ipld::CborReader values(fuzz::view(data, size)); !values.at_end();) {
    const auto value = sqldb::read_value(values);
    if (!values.ok()) break;
    ipld::CborWriter out;
    sqldb::write_value(out, value);
    ipld::CborReader in(out.out());
    const auto again = sqldb::read_value(in);
    fuzz::expect(in.ok() && again == value, "a value is decoded as it was encoded");
    fuzz::reached("a value");
  }
  return 0;
}
