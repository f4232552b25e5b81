#include "store/data_folder.h"

#include <sys/stat.h>

#include "faulty_disk.h"

namespace ptwop::store {
namespace {

unsigned mode_of(const std::string& path) {
  struct stat info {};
  REQUIRE(::stat(path.c_str(), &info) == 0);
  return info.st_mode & 0777;
}

TEST_CASE("a fresh folder is private and says its format") {
  const TempFolder temp;
  const auto folder = open_folder(temp.path + "/deep/data");
  REQUIRE(folder.ok());
  CHECK(mode_of(folder->path()) == 0700);
  CHECK(mode_of(folder->in("FORMAT")) == 0600);
  CHECK(slurp(folder->in("FORMAT")).starts_with("ptwopdb data 9\nmade by ptwopd "));
}

TEST_CASE("one process at a time") {
  const TempFolder temp;
  {
    const auto first = open_folder(temp.data());
    REQUIRE(first.ok());
    const auto second = open_folder(temp.data());
    REQUIRE_FALSE(second.ok());
    CHECK(second.error().code == Code::exists);
  }
  CHECK(open_folder(temp.data()).ok());
}

TEST_CASE("a folder of format 3 opens, and its format is raised") {
  const TempFolder temp;
  REQUIRE(open_folder(temp.data()).ok());
  spill(temp.data() + "/FORMAT", "ptwopdb data 3\nmade by ptwopd 0.1.0\n");
  CHECK(open_folder(temp.data()).ok());
  CHECK(slurp(temp.data() + "/FORMAT").starts_with("ptwopdb data 9\n"));
}

TEST_CASE("another format, a damaged or a missing one is refused and nothing is changed") {
  const TempFolder temp;
  REQUIRE(open_folder(temp.data()).ok());
  const std::string format = temp.data() + "/FORMAT";
  for (const std::string text :
       {"ptwopdb data 10\nmade by ptwopd 7.7.7\n", "ptwopdb data 0\n", "ptwopdb data 2", "", "x"}) {
    CAPTURE(text);
    spill(format, text);
    const auto refused = open_folder(temp.data());
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::corrupt);
    CHECK(slurp(format) == text);
    if (text.starts_with("ptwopdb data 10")) {
      CHECK(refused.error().message.find("format 10 (made by ptwopd 7.7.7)") != std::string::npos);
      CHECK(refused.error().message.find("reads format 9") != std::string::npos);
    }
  }
  std::filesystem::remove(format);
  CHECK(open_folder(temp.data()).ok());
  std::filesystem::remove(format);
  std::filesystem::create_directory(temp.data() + "/rocksdb");
  const auto refused = open_folder(temp.data());
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code == Code::corrupt);
  CHECK_FALSE(std::filesystem::exists(format));
}

TEST_CASE("small files are replaced whole") {
  const TempFolder temp;
  const auto folder = open_folder(temp.data());
  REQUIRE(folder.ok());
  CHECK_FALSE(folder->read("identity")->has_value());
  spill(folder->in("identity") + ".new", "left by a crash");
  REQUIRE(folder->write("identity", "one").ok());
  REQUIRE(folder->write("identity", Bytes("t\0o", 3)).ok());
  CHECK(**folder->read("identity") == Bytes("t\0o", 3));
  CHECK(mode_of(folder->in("identity")) == 0600);
  CHECK_FALSE(std::filesystem::exists(folder->in("identity") + ".new"));
  CHECK_FALSE(folder->write("damaged/no/such/folder", "x").ok());
  spill(folder->in("store.key"), std::string((1 << 20) + 1, 'x'));
  CHECK_FALSE(folder->read("store.key").ok());
}

}  // namespace
}  // namespace ptwop::store
