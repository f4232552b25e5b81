#include "store/origin.h"

#include <filesystem>
#include <thread>

#include "faulty_disk.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using engine::Origin;

/// Does what a start of the daemon does, and returns the origin that it has found.
Origin start_in(const std::string& path) {
  const auto folder = open_folder(path);
  REQUIRE(folder.ok());
  const Origin origin = find_origin(*folder);
  REQUIRE(settle_origin(*folder).ok());
  std::this_thread::sleep_for(
      std::chrono::milliseconds(25));  // Later files get a later birth time.
  return origin;
}

TEST_CASE("a restart or a rename is no copy") {
  const TempFolder temp;
  CHECK(start_in(temp.data()) == Origin::unchanged);
  CHECK(start_in(temp.data()) == Origin::unchanged);
  fs::rename(temp.data(), temp.path + "/renamed");
  CHECK(start_in(temp.path + "/renamed") == Origin::unchanged);
}

TEST_CASE("a copy is noticed once") {
  const TempFolder temp;
  const std::string copy = temp.path + "/copy";
  start_in(temp.data());
  fs::copy(temp.data(), copy);
  SUBCASE("in its own place") {
    CHECK(start_in(copy) == Origin::copy);
    CHECK(start_in(copy) == Origin::unchanged);
  }
  SUBCASE("also if it overwrites the files of the original") {
    start_in(temp.data());
    fs::copy(copy, temp.data(), fs::copy_options::overwrite_existing | fs::copy_options::recursive);
    CHECK(start_in(temp.data()) == Origin::copy);
    CHECK(start_in(temp.data()) == Origin::unchanged);
  }
  SUBCASE("a copy of a restored folder still comes from a backup") {
    REQUIRE(open_folder(copy)->write(kRestored, "").ok());
    CHECK(start_in(copy) == Origin::backup);
    CHECK(start_in(copy) == Origin::unchanged);
  }
}

}  // namespace
}  // namespace ptwop::store
