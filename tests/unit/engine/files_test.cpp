// `file` channels on several replicas.
#include "erasure_fixture.h"
#include "feed_client.h"
#include "types/file.h"
#include "types/file_id.h"

namespace ptwop::test::forgetful {
namespace {

/// Replica 0 is the admin, 1 a writer, and 2 and 3 have not joined.
struct FileChannel : Erasing {
  explicit FileChannel(bool is_public = false) : Erasing(4, 2, "file", is_public, std::nullopt) {}

  struct NewFile {
    std::string id;
    Bytes data;
    std::vector<Bytes> parts;
  };
  /// Returns a file of replica `i` that has `text` in each of its two pieces.
  NewFile new_file(size_t i, const std::string& text) {
    NewFile file{types::new_file_id(channel->cid, (*this)[i]->identity().key(), wall_ms(),
                                    Bytes(types::kFileIdRandomBytes, ++files))};
    Bytes first = text;
    while (first.size() < limits::kPieceBytes) first += static_cast<char>(random());
    file.data = first + text;
    file.parts = {types::file_head_op(file.id, text, "text/plain", 0),
                  types::file_piece_op(file.id, 0, first),
                  types::file_piece_op(file.id, first.size(), text),
                  types::file_end_op(file.id, file.data.size(), ipld::sha256(file.data))};
    return file;
  }
  NewFile put(size_t i, const std::string& text) {
    NewFile file = new_file(i, text);
    for (const Bytes& part : file.parts) apply(i, {part});
    return file;
  }
  engine::ChannelRef channel_at(size_t i) { return (*this)[i]->directory().find("c"); }
  std::optional<types::FileEntry> entry(size_t i, const NewFile& file) {
    return *types::file_get(engine::StateView((*this)[i].store(), channel_at(i)->number), file.id);
  }
  bool can_read(size_t i, const NewFile& file) {
    const auto found = entry(i, file);
    if (!found || !found->is_complete()) return false;
    const engine::StateView state((*this)[i].store(), channel_at(i)->number);
    const auto source = (*this)[i]->source(channel_at(i), (*this)[i].store().as_now());
    const auto data = types::file_read(state, *source, *found, 0, UINT64_MAX);
    return data && *data == file.data;
  }

  char files = 0;
};

}  // namespace

TEST_CASE_FIXTURE(FileChannel, "files: the writes of one turn share a node only within a file") {
  const NewFile one = new_file(0, "one"), other = new_file(0, "other");
  std::vector<std::string> tokens;
  for (const Bytes& op : {one.parts[0], one.parts[2], other.parts[0], one.parts[3]})
    (*this)[0]->write("c", type(), {op}, {}, [&](const auto& done) { tokens.push_back(done->at); });
  REQUIRE(run_until(1'000, [&] { return tokens.size() == 4; }));
  CHECK(tokens[0] == tokens[1]);
  CHECK(std::set(tokens.begin(), tokens.end()).size() == 3);
}

TEST_CASE_FIXTURE(FileChannel, "files: the feed reports a file once, and its deletion") {
  FeedClient follower((*this)[0]);
  const NewFile file = new_file(1, "one");
  for (const Bytes& part : file.parts) {
    follower.poll();
    CHECK(follower.reported == 0);
    apply(1, {part});
  }
  CHECK(follower.is_correct());
  CHECK(follower.reported == 1);
  apply(1, {types::file_del_op(file.id)});
  follower.poll();
  CHECK(follower.copy.empty());
}

TEST_CASE_FIXTURE(FileChannel, "files: the feed reports a file whose last piece follows its end") {
  FeedClient follower((*this)[0]);
  const NewFile file = new_file(1, "one");
  for (const size_t i : {0, 1, 3}) apply(1, {file.parts[i]});
  follower.poll();
  CHECK(follower.copy.empty());
  apply(1, {file.parts[2]});
  follower.poll();
  CHECK(follower.copy.contains(file.id));
}

TEST_CASE_FIXTURE(FileChannel, "files: a sender stores and deletes only its own") {
  join_as(2, "send");
  run_ms(1'000);
  const NewFile theirs = put(1, "theirs"), own = put(2, "own");
  CHECK(can_read(0, own));
  const size_t before = nodes((*this)[2]);
  for (const Bytes& op : {types::file_del_op(theirs.id), theirs.parts[2]}) {
    const auto refused = (*this)[2].write("c", type(), {op});
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::no_write_role);
  }
  CHECK(nodes((*this)[2]) == before);
  apply(2, {types::file_del_op(own.id)});
  CHECK_FALSE(entry(0, own));
  CHECK(can_read(0, theirs));
}

TEST_CASE_FIXTURE(FileChannel,
                  "files: a piece is published once, however many members request it") {
  for (const size_t i : {2, 3}) join_as(i, "read");
  const uint64_t sent_bytes = (*this)[1]->stats().bytes_sent;
  std::vector<NewFile> all;
  while (all.size() < 10) all.push_back(put(1, "photo"));
  for (const size_t i : {0, 2, 3})
    for (const NewFile& file : all) CHECK(becomes(*this, 5'000, [&] { return can_read(i, file); }));
  CHECK((*this)[1]->stats().bytes_sent - sent_bytes < 12 * limits::kPieceBytes);
}

TEST_CASE_FIXTURE(FileChannel,
                  "files: a member that joins just after a publication need not wait") {
  const NewFile file = put(1, "photo");
  REQUIRE(becomes(*this, 5'000, [&] { return can_read(0, file); }));
  REQUIRE((*this)[0].grant("c", (*this)[2].did(), "read").ok());
  run_ms(500);
  (*this)[0].set_online(false);
  (*this)[2].join(channel->address, "c");
  CHECK(becomes(*this, 5'000, [&] { return can_read(2, file); }));
}

// The channel is public, so that the stored nodes can be searched.
TEST_CASE("files: a purge erases deleted files everywhere, and a late joiner gets the others") {
  FileChannel net(true);
  const auto kept = net.put(1, "the kept file"), deleted = net.put(1, kSecret);
  const auto abandoned = net.new_file(1, kSecret), slow = net.new_file(1, "the slow file");
  for (const auto* file : {&abandoned, &slow}) net.apply(1, {file->parts[0], file->parts[1]});
  for (const auto* file : {&deleted, &abandoned}) net.apply(0, {types::file_del_op(file->id)});
  REQUIRE_FALSE(net.holders().empty());
  REQUIRE(net.purge(0).ok());
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.holders().empty(); }));
  net.apply(1, {slow.parts[2], slow.parts[3]});
  net.join_as(2, "read");
  for (const size_t i : {0, 1, 2}) {
    CAPTURE(i);
    CHECK(becomes(net, 30'000, [&] { return net.can_read(i, kept) && net.can_read(i, slow); }));
    CHECK(net.values(i).size() == 2);
  }
  CHECK(net.holders() == "");
}

TEST_CASE_FIXTURE(FileChannel, "files: a file that a revocation cuts off is incomplete") {
  let_in(2);
  const NewFile file = new_file(1, "one");
  apply(1, {file.parts[0], file.parts[1]});
  REQUIRE(becomes(*this, 30'000, [&] { return entry(0, file).has_value(); }));
  (*this)[0].set_side(1);
  apply(1, {file.parts[2], file.parts[3]});
  REQUIRE(becomes(*this, 30'000, [&] { return can_read(2, file); }));
  FeedClient follower((*this)[2]);
  revoke((*this)[1].did());
  (*this)[0].set_side(0);
  REQUIRE(becomes(*this, kOneMinuteMs, [&] { return values(2).empty(); }));
  follower.poll();
  CHECK(follower.copy.empty());
  for (const size_t i : {0, 2}) {
    CHECK_FALSE(entry(i, file)->is_complete());
    CHECK(entry(i, file)->arrived_bytes == limits::kPieceBytes);
  }
}

}  // namespace ptwop::test::forgetful
