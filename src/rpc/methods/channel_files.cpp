// channel.export and channel.import: a channel as a CAR file. On the files' thread.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <charconv>

#include "access/manifest.h"
#include "base/files.h"
#include "engine/blocks/archive.h"
#include "engine/engine.h"
#include "ipld/car.h"
#include "ipld/dag_cbor.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/export_target.h"
#include "rpc/methods/work.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;

constexpr size_t kWriteBytes = 256 << 10;
// What one turn takes in: a client that calls meanwhile waits for it.
constexpr size_t kBatchBlocksMax = 256;
constexpr size_t kBatchBytesMax = 1 << 20;

constexpr const char* kPartSuffix = ".ptwop-part";

/// Returns the CAR section that follows the manifest: ["length", the file's size as 20 digits].
/// Its size is fixed, so that it can be filled in last. It cannot come earlier, because an
/// import requires a header with one root, and then the manifest.
Bytes length_section(uint64_t bytes) {
  const Bytes block =
      ipld::CborWriter().array(2).text("length").text(fmt::format("{:020}", bytes)).take();
  Bytes out;
  append_car_block(out, ipld::Cid::of(block), block);
  return out;
}

/// Returns the length that such a block states, or nothing for a damaged or different block.
std::optional<uint64_t> stated_length(const ipld::CarBlock& block) {
  ipld::CborReader in(block.bytes);
  in.array(2);
  if (in.text() != "length" || ipld::Cid::of(block.bytes).bytes() != block.cid) return std::nullopt;
  const std::string_view digits = in.text();
  uint64_t bytes = 0;
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), bytes);
  return parsed.ec == std::errc() ? std::optional(bytes) : std::nullopt;
}

/// Reads the header and the first block, which in an export is the channel's manifest.
Result<Bytes> read_root_block(ipld::CarReader& car, const std::string& path) {
  auto roots = car.roots();
  if (!roots) return fail(roots.error().code, path + ": " + roots.error().message);
  const auto root = roots->size() == 1 ? ipld::Cid::from_bytes(roots->front())
                                       : Result<ipld::Cid>(fail(Code::corrupt, ""));
  auto first = root ? car.next() : Result<std::optional<ipld::CarBlock>>(root.error());
  if (!first || !*first || (*first)->cid != root->bytes() ||
      ipld::Cid::of((*first)->bytes) != *root)
    return fail(Code::corrupt,
                path + " is not a channel export: it does not begin with a channel's manifest.");
  return Bytes((*first)->bytes);
}

// --- export --------------------------------------------------------------------------------------

struct Export {
  std::string to;
  engine::ArchiveOf of;
  bool overwrite = false;
};

bool is_channel_export(files::Input& file) {
  ipld::CarReader car([&](char* to, size_t size) { return file.read(to, size); });
  const auto root = read_root_block(car, "");
  return root && access::read_manifest(*root);
}

Result<void> overwrite(const std::string& path, size_t offset, BytesView bytes) {
  const files::Fd fd(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  if (!fd || ::lseek(fd.get(), static_cast<off_t>(offset), SEEK_SET) < 0 ||
      !files::write_all(fd.get(), bytes))
    return path_error(files::system_error("write", path));
  return {};
}

Result<std::string> write_export(Backend& backend, const Export& what,
                                 const engine::ChannelRef& channel) {
  PTWOP_CHECK(check_outside(backend, what.to));
  PTWOP_CHECK(check_export_target(what.to, what.overwrite, is_channel_export));
  auto file = files::NewFile::make(what.to, kPartSuffix);
  if (!file) return path_error(file.error());
  Shown shown(backend, "channel.export");
  Bytes buffer = ipld::car_header({channel->cid});
  size_t length_at = 0;
  const auto flush = [&]() -> Result<void> {
    PTWOP_CHECK(file->write(buffer));
    buffer.clear();
    shown.tell(file->written(), 0);
    return {};
  };
  PTWOP_TRY(
      const auto done,
      engine::read_archive(*backend.store, *channel, what.of, [&](BytesView block) -> Result<void> {
        append_car_block(buffer, ipld::Cid::of(block), block);
        if (length_at == 0) {  // that was the manifest
          length_at = buffer.size();
          buffer += length_section(0);
        }
        if (backend.ending()) return ending();
        if (buffer.size() < kWriteBytes) return {};
        return flush();
      }));
  PTWOP_CHECK(flush());
  PTWOP_CHECK(overwrite(what.to + kPartSuffix, length_at, length_section(file->written())));
  PTWOP_CHECK(check_export_target(what.to, what.overwrite, is_channel_export));
  if (const auto finished = file->finish(); !finished) return path_error(finished.error());
  return json::object_text("lists", done.lists, "nodes", done.nodes, "bytes", file->written());
}

/// Starts again if compaction erases nodes that the export has yet to read.
Result<std::string> run_export(Backend& backend, const Export& what,
                               const engine::ChannelRef& channel) {
  constexpr int kAttemptsMax = 5;
  for (int attempt = 1;; ++attempt) {
    auto done = write_export(backend, what, channel);
    if (done || done.error().code != Code::overloaded) return done;
    if (attempt == kAttemptsMax) return fail(Code::internal, done.error().message);
  }
}

// --- import --------------------------------------------------------------------------------------

class Import {
 public:
  Import(Backend& backend, std::string from, std::string name)
      : backend_(backend), from_(std::move(from)), name_(std::move(name)) {}
  ~Import() { backend_.progress->first_import = 0; }
  Import(const Import&) = delete;
  Import& operator=(const Import&) = delete;

  Result<std::string> run() {
    auto file = files::Input::open(from_);
    if (!file) return path_error(file.error());
    Shown shown(backend_, "channel.import");
    ipld::CarReader car([&](char* to, size_t size) { return file->read(to, size); });
    PTWOP_TRY(const Bytes manifest, read_root_block(car, from_));
    PTWOP_TRY(const auto first_node, check_length(car, file->size()));
    PTWOP_CHECK(open_channel(manifest));
    PTWOP_CHECK(send());  // nothing yet: how much is here before
    const uint64_t before = held_;
    if (first_node) take(*first_node);
    while (true) {
      PTWOP_TRY(const auto block, next(car));
      if (!block) break;
      if (backend_.ending()) return ending();
      shown.tell(car.position(), file->size());
      take(*block);
      if (batch_.size() >= kBatchBlocksMax || batch_bytes_ >= kBatchBytesMax) PTWOP_CHECK(send());
    }
    PTWOP_CHECK(send());
    do {  // nothing more: what became of the last ones
      if (backend_.ending()) return ending();
      PTWOP_CHECK(send());
    } while (behind_);
    if (car.position() < length_.value_or(0))
      return fail(Code::corrupt, "{} was truncated while it was read. {} blocks were imported.",
                  from_, blocks_);
    return render(held_ - before);
  }

 private:
  /// This ends the channel's first sync. Requests that wait for that must also wait for the data.
  Result<void> open_channel(const Bytes& manifest) {
    const auto known = backend_.directory->find("/ptwop/" + ipld::Cid::of(manifest).text());
    if (known && known->first_sync) backend_.progress->first_import = known->number;
    PTWOP_TRY(channel_,
              ask_engine<engine::ChannelRef>(backend_, &Engine::import_channel, manifest, name_));
    if (!known) backend_.progress->first_import = channel_->number;
    return {};
  }

  /// An error says how far it came: what was read until then is taken in.
  Result<std::optional<ipld::CarBlock>> next(ipld::CarReader& car) {
    auto block = car.next();
    if (block) return block;
    const auto sent = send();
    return fail(block.error().code, "{}: {} {} earlier blocks were imported.", from_,
                block.error().message, sent ? blocks_ : blocks_ - batch_.size());
  }

  /// Reads the block after the manifest, and fails if it shows that the file is truncated. Exports
  /// up to format 4 state no length: then the block is a node, and is returned.
  Result<std::optional<ipld::CarBlock>> check_length(ipld::CarReader& car, uint64_t file_bytes) {
    auto block = car.next();
    if (!block)
      return fail(block.error().code, "{}: {} Nothing was imported.", from_, block.error().message);
    if (*block) length_ = stated_length(**block);
    if (!length_) return block;
    if (file_bytes < *length_)
      return fail(Code::corrupt,
                  "{} is truncated: it ends after {} of its {} bytes. "
                  "Nothing was imported. Copy the file again.",
                  from_, file_bytes, *length_);
    return std::optional<ipld::CarBlock>();
  }

  void take(const ipld::CarBlock& block) {
    ++blocks_;
    const auto cid = ipld::Cid::from_bytes(block.cid);
    if (!cid || ipld::Cid::of(block.bytes) != *cid) {
      ++refused_;
      ++damaged_;
      return;
    }
    batch_.emplace_back(block.bytes);
    batch_bytes_ += block.bytes.size();
  }

  Result<void> send() {
    PTWOP_TRY(const auto done,
              ask_engine<engine::Imported>(backend_, &Engine::import_blocks, channel_->cid,
                                           std::exchange(batch_, {})));
    batch_bytes_ = 0;
    here_ += done.here;
    refused_ += done.refused;
    cut_off_ += done.cut_off;
    held_ = done.held;
    behind_ = done.behind;
    return {};
  }

  std::string render(uint64_t taken) const {
    const uint64_t known = here_ + refused_ + cut_off_;
    taken = std::min(taken, blocks_ - std::min(blocks_, known));
    std::string out;
    json::Writer w(out);
    render_opened(w.object(), *channel_);
    w.members("nodes", blocks_, "taken", taken, "here", here_, "refused", refused_);
    w.members("cut_off", cut_off_, "waiting", blocks_ - std::min(blocks_, taken + known));
    if (refused_ > 0) w.key("damaged").number(damaged_);
    if (const uint64_t open = channel_->conflicts()) w.members("conflicts", open);
    if (!length_) w.key("length_unknown").boolean(true);
    w.end_object();
    return out;
  }

  Backend& backend_;
  const std::string from_, name_;
  engine::ChannelRef channel_;
  std::optional<uint64_t> length_;  ///< As the file states it.
  std::vector<Bytes> batch_;
  size_t batch_bytes_ = 0;
  uint64_t blocks_ = 0, here_ = 0, refused_ = 0, damaged_ = 0, cut_off_ = 0, held_ = 0;
  bool behind_ = false;
};

}  // namespace

Result<void> channel_export(Request& request, const ChannelExportParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_path(params.to));
  Export what{std::string(params.to), {}, params.overwrite};
  if (params.list) {
    const auto id = from_hex(*params.list);
    if (!id || id->size() != list::ListId::kSize)
      return fail(Code::invalid_params, "\"{}\" is not a list id. channel.info shows the ids.",
                  shown(*params.list));
    what.of.only = list::ListId::from(*id);
  }
  if (params.since) {
    PTWOP_TRY(const auto ats, tokens_from(*params.since));
    for (const list::At& at : ats) what.of.since[at.list] = at.position;
  }
  PTWOP_TRY(const engine::ChannelRef channel, joined_channel(request));
  if (const types::Type* type = channel->type; type && !type->is_crdt())
    return fail(Code::wrong_type,
                "`raft` and `sql` channels cannot be exported as CAR files. Use system.backup, or "
                "read the data with raft.list or sql.export.");
  return run_job(request, run_export, what, channel);
}

Result<void> channel_import(Request& request, const ChannelImportParams& params) {
  PTWOP_CHECK(check_path(params.from));
  if (params.name) PTWOP_CHECK(check_name(*params.name));
  const std::string from(params.from), name(params.name.value_or(""));
  return run_job(request, [=](Backend& backend) { return Import(backend, from, name).run(); });
}

}  // namespace ptwop::rpc
