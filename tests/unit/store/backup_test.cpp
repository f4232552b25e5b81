#include "store/backup.h"

#include <map>
#include <thread>

#include "faulty_disk.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using engine::Table;

bool go_on(uint64_t, uint64_t) { return true; }

struct Backed : Rig {
  const std::string to = temp.path + "/backup";
  const std::string again = temp.path + "/again";
  Backed() {
    spill(folder->in("store.key"), "sealed");
    spill(folder->in("identity"), std::string(32, 'i'));
  }
  Result<BackupDone> back_up(const Progress& progress = go_on, const BackupOptions& options = {}) {
    return store::back_up(*folder, *store, "did:key:me", to, 1'700'000'000'000, progress, options);
  }
  void fill(int from, int until, bool sync = true) {
    engine::Changes changes;
    for (int i = from; i < until; ++i)
      changes.push_back(
          put(Table::nodes, "k" + std::to_string(i), std::string(1000, 'v') + std::to_string(i)));
    REQUIRE(store->commit(changes, sync).ok());
  }
};

/// A folder that was restored, opened.
struct Opened {
  std::optional<DataFolder> folder;
  std::unique_ptr<RocksStore> store;
  explicit Opened(const std::string& path) {
    auto opened = open_folder(path);
    REQUIRE_MESSAGE(opened.ok(), (opened.ok() ? "" : opened.error().message));
    folder.emplace(std::move(*opened));
    auto made = open_store(*folder, {test_key()});
    REQUIRE_MESSAGE(made.ok(), (made.ok() ? "" : made.error().message));
    store = std::move(*made);
  }
};

std::string message_of(const Result<RestoreDone>& outcome) {
  REQUIRE_FALSE(outcome.ok());
  return outcome.error().message;
}

uint64_t size_of(const std::string& folder) {
  uint64_t bytes = 0;
  for (const auto& entry : fs::recursive_directory_iterator(folder))
    if (entry.is_regular_file()) bytes += entry.file_size();
  return bytes;
}

TEST_CASE_FIXTURE(Backed, "a backup has all that was committed, and is private") {
  fill(0, 500);
  REQUIRE(store->commit({put(Table::meta, "late", "in memory only")}, false).ok());
  const auto done = back_up();
  REQUIRE_MESSAGE(done.ok(), (done.ok() ? "" : done.error().message));
  CHECK(done->identity);
  CHECK(done->copied_bytes == done->bytes);
  CHECK(done->bytes > 500'000);
  fill(500, 600);  // not in it
  const auto restored = restore(to, again);
  REQUIRE_MESSAGE(restored.ok(), (restored.ok() ? "" : restored.error().message));
  CHECK(restored->files == done->files);
  CHECK(restored->bytes == done->bytes);
  CHECK(restored->identity == "did:key:me");
  CHECK(restored->has_key);
  CHECK(restored->made_ms == 1'700'000'000'000);
  for (const std::string& made : {to, again})
    for (const auto& entry : fs::recursive_directory_iterator(made))
      CHECK((entry.status().permissions() & static_cast<fs::perms>(077)) == fs::perms::none);
  const Opened opened(again);
  CHECK(opened.folder->has(kRestored));
  CHECK(slurp(again + "/identity") == std::string(32, 'i'));
  CHECK(value_of(*opened.store, Table::nodes, "k499").ends_with("v499"));
  CHECK(value_of(*opened.store, Table::nodes, "k500") == "-");
  CHECK(value_of(*opened.store, Table::meta, "late") == "in memory only");
  REQUIRE(opened.store->commit({put(Table::meta, "on", "it goes")}, true).ok());
  CHECK_FALSE(fs::exists(folder->in("snapshot")));
}

TEST_CASE_FIXTURE(Backed, "the next one copies what is new only, and what is needed no more goes") {
  fill(0, 5000);
  const auto first = back_up(go_on, {.keep = 1});
  REQUIRE(first.ok());
  fill(5000, 5010);
  const auto second = back_up();
  REQUIRE(second.ok());
  CHECK(second->copied_bytes * 20 < first->copied_bytes);
  CHECK(second->bytes > first->bytes);
  for (int i = 0; i < 3; ++i) {
    REQUIRE(store->compact().ok());
    REQUIRE(back_up().ok());
  }
  CHECK(size_of(to) < 2 * first->bytes);
  REQUIRE(restore(to, again).ok());
  const Opened opened(again);
  CHECK(value_of(*opened.store, Table::nodes, "k5009").ends_with("v5009"));
  CHECK(value_of(*opened.store, Table::nodes, "k0").ends_with("v0"));
}

TEST_CASE_FIXTURE(Backed, "while others write: all that was acknowledged before is in it") {
  std::atomic<bool> stop = false;
  std::atomic<int> written = 0;
  std::thread writer([&] {
    for (int i = 0; !stop; ++i) {
      // Two tables that must agree.
      const std::string value = std::to_string(i);
      if (!store
               ->commit({put(Table::state, "a", value), put(Table::index, "b", value),
                         put(Table::nodes, "n" + value, value)},
                        i % 3 == 0)
               .ok())
        break;
      written = i + 1;
    }
  });
  while (written < 100) std::this_thread::yield();
  for (int round = 0; round < 5; ++round) {
    const int before = written;
    REQUIRE(back_up().ok());
    fs::remove_all(again);
    REQUIRE(restore(to, again).ok());
    const Opened opened(again);
    const std::string a = value_of(*opened.store, Table::state, "a");
    CHECK(a == value_of(*opened.store, Table::index, "b"));
    CHECK(std::stoi(a) >= before - 1);
    for (int i = 0; i <= std::stoi(a); ++i)
      REQUIRE(value_of(*opened.store, Table::nodes, "n" + std::to_string(i)) == std::to_string(i));
    REQUIRE(value_of(*opened.store, Table::nodes, "n" + std::to_string(std::stoi(a) + 1)) == "-");
  }
  stop = true;
  writer.join();
}

TEST_CASE_FIXTURE(Backed, "an interrupted backup leaves the one before as it was") {
  fill(0, 100);
  REQUIRE(back_up().ok());
  fill(100, 2000);
  const auto given_up = back_up([](uint64_t done, uint64_t all) { return done < all / 2; });
  REQUIRE_FALSE(given_up.ok());
  CHECK(given_up.error().code == Code::shutting_down);
  CHECK_FALSE(fs::exists(folder->in("snapshot")));
  spill(to + "/files/copy.new", "left by a crash");
  spill(to + "/BACKUP.new", "left by a crash");
  REQUIRE(restore(to, again).ok());
  {
    const Opened opened(again);
    CHECK(value_of(*opened.store, Table::nodes, "k99").ends_with("v99"));
    CHECK(value_of(*opened.store, Table::nodes, "k100") == "-");
  }
  const auto done = back_up();
  REQUIRE(done.ok());
  CHECK_FALSE(fs::exists(to + "/files/copy.new"));
  fs::remove_all(again);
  REQUIRE(restore(to, again).ok());
  CHECK(value_of(*Opened(again).store, Table::nodes, "k1999").ends_with("v1999"));
}

TEST_CASE_FIXTURE(Backed, "what is damaged is named, and nothing is restored") {
  fill(0, 500);
  REQUIRE(back_up().ok());
  std::string sst, list = slurp(to + "/BACKUP");
  for (size_t at = 0; (at = list.find("file ", at)) != std::string::npos; ++at)
    if (list.substr(at, list.find('\n', at) - at).ends_with(".sst")) sst = list.substr(at + 5, 64);
  REQUIRE(sst.size() == 64);
  const std::string path = to + "/files/" + sst, good = slurp(path);
  std::string flipped = good;
  flipped[good.size() / 2] = static_cast<char>(flipped[good.size() / 2] ^ 1);
  const auto broken = [&](const std::string& says) {
    const std::string message = message_of(restore(to, again));
    CAPTURE(message);
    CHECK(message.find(sst) != std::string::npos);
    CHECK(message.find(says) != std::string::npos);
    CHECK(message.find(".sst") != std::string::npos);
    // Only the lock file stays, and the same folder can be tried again.
    CHECK(std::distance(fs::directory_iterator(again), fs::directory_iterator{}) == 1);
  };
  spill(path, flipped);
  broken("changed");
  spill(path, good.substr(0, good.size() - 1));
  broken("bytes long instead of");
  fs::remove(path);
  broken("missing");
  fs::create_symlink("/etc/passwd", path);
  broken("symbolic links");
  fs::remove(path);
  // A backup that lost a file is made whole by the next one.
  REQUIRE(back_up().ok());
  REQUIRE(restore(to, again).ok());
  CHECK(value_of(*Opened(again).store, Table::nodes, "k499").ends_with("v499"));
}

TEST_CASE_FIXTURE(Backed, "a list that is damaged, hostile or of another version is refused") {
  fill(0, 10);
  REQUIRE(back_up().ok());
  const std::string list = slurp(to + "/BACKUP");
  const auto refused = [&](const std::string& text) {
    spill(to + "/BACKUP", text);
    const std::string message = message_of(restore(to, again));
    CHECK_FALSE(fs::exists(again + "/rocksdb"));
    return message;
  };
  const auto rehashed = [](std::string text) {
    text.resize(text.rfind("sha256 "));
    return text + "sha256 " + hex(ipld::sha256(text)) + "\n";
  };
  for (size_t i = 0; i < list.size(); i += 7) {
    CAPTURE(i);
    CHECK(refused(list.substr(0, i)).find("BACKUP") != std::string::npos);
    std::string flipped = list;
    flipped[i] = static_cast<char>(flipped[i] ^ 1);
    refused(flipped);
  }
  const auto replaced = [&](const std::string& what, const std::string& by) {
    std::string text = list;
    REQUIRE(text.find(what) != std::string::npos);
    return refused(rehashed(text.replace(text.find(what), what.size(), by)));
  };
  for (const char* name : {"../outside", "/etc/outside", "rocksdb/../../outside", "rocksdb/.x",
                           "rocksdb/", "other", "LOCK", "rocksdb/a/b", "store.key"})
    CHECK(replaced("rocksdb/CURRENT", name).find("damaged") != std::string::npos);
  CHECK(replaced("did:key:me", "did:key:\x1b[2J").find("damaged") != std::string::npos);
  CHECK(replaced("backup 1", "backup 2").find("another version") != std::string::npos);
  CHECK(replaced(" store.key", " rocksdb/x").find("missing store.key") != std::string::npos);
  fs::remove(to + "/BACKUP");
  CHECK(message_of(restore(to, again)).find("no backup") != std::string::npos);
  CHECK(message_of(restore(to + "/nowhere", again)).find("no backup") != std::string::npos);
}

TEST_CASE_FIXTURE(Backed, "a later release's backup is named as that, and left as it is") {
  fill(0, 10);
  REQUIRE(back_up().ok());
  const std::string own = slurp(to + "/BACKUP");
  const auto changed = [](std::string text, const std::string& what, const std::string& by) {
    text.replace(text.find(what), what.size(), by).resize(text.rfind("sha256 "));
    return text + "sha256 " + hex(ipld::sha256(text)) + "\n";
  };
  const std::string later = changed(own, "ptwopd " PTWOP_VERSION, "ptwopd 0.100.0");
  const std::string file = " " + std::string(64, 'a') + " 5 novelty\n";
  for (const std::string& list :
       {changed(later, "keep ", "file" + file + "keep "),
        changed(later, "keep ", "plugin" + file + "keep "),
        changed(later, "keep ", "compression zstd\nkeep "),
        changed(later, "keep 7", "keep 7 daily"), changed(later, " store.key", " rocksdb/key"),
        changed(later, "backup 1", "backup 2")}) {
    CAPTURE(list);
    spill(to + "/BACKUP", list);
    const uint64_t bytes = size_of(to);
    const auto added = back_up();
    REQUIRE_FALSE(added.ok());
    CHECK(added.error().code == Code::exists);
    for (const std::string& message : {message_of(restore(to, again)), added.error().message}) {
      CAPTURE(message);
      CHECK(message.find("later release") != std::string::npos);
      CHECK(message.find("0.100.0") != std::string::npos);
      CHECK(message.find("damaged") == std::string::npos);
    }
    CHECK(slurp(to + "/BACKUP") == list);
    CHECK(size_of(to) == bytes);
    CHECK_FALSE(fs::exists(again + "/rocksdb"));
  }
  for (const char* name :
       {"/BACKUP-2023-11-14T221320Z-7", "/ASIDE-2023-11-14T221320Z-7", "/INDEX"}) {
    spill(to + "/BACKUP", name == std::string_view("/INDEX") ? later : own);
    spill(to + name, changed(later, "keep ", "file" + file + "keep "));
    const auto added = back_up();
    REQUIRE_FALSE(added.ok());
    CHECK(added.error().message.find("later release") != std::string::npos);
    fs::remove(to + name);
  }
  spill(to + "/BACKUP", later);
  CHECK(restore(to, again).ok());
}

TEST_CASE_FIXTURE(Backed, "a changed version or format in a list is damage") {
  REQUIRE(back_up().ok());
  const std::string list = slurp(to + "/BACKUP");
  for (const size_t at : {list.find("1\n"), list.find(PTWOP_VERSION)})
    for (const char by : {'3', '9', 'q'}) {
      spill(to + "/BACKUP", std::string(list).replace(at, 1, 1, by));
      CHECK(message_of(restore(to, again)).find("is damaged") != std::string::npos);
    }
}

TEST_CASE_FIXTURE(Backed, "only an empty folder is restored into, and one that was interrupted") {
  fill(0, 10);
  REQUIRE(back_up().ok());
  CHECK(message_of(restore(to, temp.data())).find("in use") != std::string::npos);
  fs::create_directory(again);
  spill(again + "/mine", "precious");
  CHECK(message_of(restore(to, again)).find("it contains mine") != std::string::npos);
  CHECK(slurp(again + "/mine") == "precious");
  fs::remove(again + "/mine");
  fs::create_directory(again + "/rocksdb");
  spill(again + "/rocksdb/000001.sst", "half");
  spill(again + "/RESTORING", "");
  const auto half = open_folder(again);
  REQUIRE_FALSE(half.ok());
  CHECK(half.error().message.find("interrupted restore") != std::string::npos);
  REQUIRE(restore(to, again).ok());
  CHECK(value_of(*Opened(again).store, Table::nodes, "k9").ends_with("v9"));
}

TEST_CASE_FIXTURE(Backed, "what is unused makes room, and comes back if nothing is restored") {
  fill(0, 10);
  REQUIRE(back_up().ok());
  const auto started = [&] {
    fs::remove_all(again);
    { const Opened opened(again); }
    spill(again + "/identity", "another");
  };
  const auto unused = [](const DataFolder&) { return true; };
  started();
  CHECK(message_of(restore(to, again, [](const DataFolder&) { return false; })).find("not empty") !=
        std::string::npos);
  const auto restored = restore(to, again, unused);
  REQUIRE_MESSAGE(restored.ok(), (restored.ok() ? "" : restored.error().message));
  CHECK(restored->replaced);
  CHECK(slurp(again + "/identity") == std::string(32, 'i'));
  CHECK(slurp(again + "/" + kReplaced + "/identity") == "another");
  { const Opened opened(again); }
  // There is one place for it.
  CHECK(message_of(restore(to, again, unused)).find("not empty") != std::string::npos);

  started();
  for (const auto& entry : fs::directory_iterator(to + "/files")) spill(entry.path(), "damaged");
  CHECK(message_of(restore(to, again, unused)).find("damaged") != std::string::npos);
  CHECK(slurp(again + "/identity") == "another");
  CHECK_FALSE(fs::exists(again + "/" + kReplaced));
  const Opened opened(again);
}

TEST_CASE_FIXTURE(Backed, "a backup that fails leaves the folder exactly as it was") {
  const auto contents = [&] {
    std::map<std::string, std::string> all;
    for (const auto& entry : fs::recursive_directory_iterator(to))
      if (entry.is_regular_file()) all[entry.path()] = slurp(entry.path());
    return all;
  };
  for (int i = 0; i < 2; ++i) {
    fill(i, i + 1);
    REQUIRE(back_up(go_on, {.keep = 2}).ok());
  }
  const auto before = contents();
  fill(2, 500);
  BackupOptions options{.keep = 1};
  Progress progress = go_on;
  SUBCASE("the source is damaged") {
    options.check_source = [&]() -> Result<void> {
      CHECK(contents().size() > before.size());
      return fail(Code::corrupt, "bad checksum");
    };
  }
  SUBCASE("the source has lost its key") { fs::remove(folder->in("store.key")); }
  SUBCASE("the disk changes a copy") {
    progress = [&](uint64_t, uint64_t) {
      std::fstream(to + "/files/copy.new", std::ios::in | std::ios::out) << "changed";
      return true;
    };
  }
  const auto done = back_up(progress, options);
  REQUIRE_FALSE(done.ok());
  CHECK(done.error().code == Code::corrupt);
  CHECK(done.error().message.ends_with("earlier backup is unchanged."));
  CHECK((contents() == before));
}

TEST_CASE_FIXTURE(Backed, "a new folder keeps seven generations, and an existing one its setting") {
  uint64_t expected = 7;
  SUBCASE("new") {}
  SUBCASE("its only list is damaged") {
    REQUIRE(back_up().ok());
    spill(to + "/BACKUP", "noise");
  }
  SUBCASE("it keeps one, as by default in 0.7.0") {
    REQUIRE(back_up(go_on, {.keep = 1}).ok());
    expected = 1;
  }
  for (int i = 0; i < 7; ++i) REQUIRE(back_up().ok());
  const auto done = back_up();
  REQUIRE(done.ok());
  CHECK(done->keep == expected);
  CHECK(done->older.size() == expected - 1);
}

TEST_CASE_FIXTURE(Backed, "generations keep their order when the clock goes back") {
  std::vector<std::string> older;
  for (int i = 0; i < 5; ++i) {
    fill(i, i + 1);
    REQUIRE(store->compact().ok());
    const auto done = store::back_up(*folder, *store, "did:key:me", to,
                                     static_cast<uint64_t>(9 - i) * 1000, go_on, {.keep = 3});
    REQUIRE(done.ok());
    older = done->older;
  }
  REQUIRE(older.size() == 2);
  CHECK(older[0] == to + "/BACKUP-1970-01-01T000007Z-3");
  REQUIRE(restore(older[0], again).ok());
  const Opened opened(again);
  CHECK(value_of(*opened.store, Table::nodes, "k2").ends_with("v2"));
  CHECK(value_of(*opened.store, Table::nodes, "k3") == "-");
}

TEST_CASE_FIXTURE(Backed, "older generations survive trouble with the newest list") {
  for (int i = 0; i < 2; ++i) {
    fill(i, i + 1);
    REQUIRE(back_up(go_on, {.keep = 4}).ok());
  }
  size_t damaged = 0;
  SUBCASE("it is damaged") {
    spill(to + "/BACKUP", "noise");
    damaged = 1;
  }
  SUBCASE("a crash came after it was copied") {
    fs::copy(to + "/BACKUP", to + "/BACKUP-2023-11-14T221320Z-2");
  }
  const auto done = back_up();
  REQUIRE(done.ok());
  CHECK(done->keep == 4);
  CHECK(done->damaged.size() == damaged);
  REQUIRE(done->older.size() == 2);
  CHECK(restore(done->older[0], again).ok());
}

TEST_CASE_FIXTURE(Backed, "places that are none for a backup") {
  fill(0, 10);
  const auto refused = [&](const std::string& place) {
    const auto done = store::back_up(*folder, *store, "did:key:me", place, 1, go_on);
    REQUIRE_FALSE(done.ok());
    return done.error().code;
  };
  CHECK(refused(temp.data()) == Code::invalid_params);
  CHECK(refused(temp.data() + "/rocksdb") == Code::invalid_params);
  CHECK(refused(temp.path + "/x/../data/new") == Code::invalid_params);
  CHECK(refused("relative") == Code::invalid_params);
  CHECK(refused(temp.path + "/no/such/folder") == Code::invalid_params);
  CHECK(refused(temp.path) == Code::exists);  // other things are in it
  REQUIRE(back_up().ok());
  auto other_folder = open_folder(again);
  REQUIRE(other_folder.ok());
  const auto other_store = open_store(*other_folder, {Bytes(test_key().size(), 'o')});
  REQUIRE(other_store.ok());
  const auto other = store::back_up(*other_folder, **other_store, "did:key:other", to, 1, go_on);
  REQUIRE_FALSE(other.ok());
  CHECK(other.error().code == Code::exists);
  CHECK(other.error().message.find("did:key:me") != std::string::npos);
}

TEST_CASE_FIXTURE(Backed, "a disk that fails tells so, and the store goes on") {
  fill(0, 10);
  disk->full_for = ".sst";
  const auto done = back_up();
  REQUIRE_FALSE(done.ok());
  CHECK(done.error().code == Code::disk_full);
  disk->full_for = nullptr;
}

}  // namespace
}  // namespace ptwop::store
