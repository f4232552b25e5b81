// Work that takes many turns: building an index.
#include <doctest/doctest.h>

#include "replicas.h"
#include "types/doc.h"

using namespace ptwop;

TEST_CASE("an index build reports a full disk, and resumes when there is room") {
  test::Network net(1, 47);
  test::Replica& replica = net[0];
  replica.create("c", "doc");
  std::vector<Bytes> ops;
  for (int id = 0; id < 3'000; ++id)
    ops.push_back(types::doc_put_op(std::to_string(id), "\xa0", {}));
  REQUIRE(replica.write("c", types::doc_type(), ops).ok());

  std::optional<Result<engine::IndexStatus>> status;
  const auto index = [&](const engine::IndexRequest& request) {
    status.reset();
    replica->index("c", request, [&](Result<engine::IndexStatus> got) { status = std::move(got); });
    replica->turn();
  };
  index({"/a", false, 600'000});
  REQUIRE(!status);
  replica.store().fail_commits = true;
  REQUIRE(net.run_until(10'000, [&] { return status.has_value(); }));
  REQUIRE(!status->ok());
  CHECK(status->error().code == Code::disk_full);

  replica.store().fail_commits = false;
  net.run_ms(10'000);
  index({});
  REQUIRE(status->ok());
  CHECK((*status)->ready == std::vector<std::string>{"/a"});
}
