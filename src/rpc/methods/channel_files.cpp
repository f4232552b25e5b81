// channel.export and channel.import: a channel as a CAR file. On the files' thread.
#include <fmt/format.h>

#include "base/files.h"
#include "engine/blocks/archive.h"
#include "engine/engine.h"
#include "ipld/car.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;

constexpr size_t kWriteBytes = 256 << 10;
// What one turn takes in: a client that calls meanwhile waits for it.
constexpr size_t kBatchBlocksMax = 256;
constexpr size_t kBatchBytesMax = 1 << 20;

// --- export --------------------------------------------------------------------------------------

struct Export {
  std::string channel, to;
  engine::ArchiveOf of;
};

Result<std::string> run_export(Backend& backend, const Export& what,
                               const engine::ChannelRef& channel) {
  PTWOP_CHECK(check_outside(backend, what.to));
  auto file = files::NewFile::make(what.to, ".ptwop-part");
  if (!file) return path_error(file.error());
  Shown shown(backend, "channel.export");
  Bytes buffer = ipld::car_header({channel->cid});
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
        if (backend.ending()) return ending();
        if (buffer.size() < kWriteBytes) return {};
        return flush();
      }));
  PTWOP_CHECK(flush());
  if (const auto finished = file->finish(); !finished) return path_error(finished.error());
  std::string out;
  json::Writer(out)
      .object()
      .key("lists")
      .number(done.lists)
      .key("nodes")
      .number(done.nodes)
      .key("bytes")
      .number(file->written())
      .end_object();
  return out;
}

// --- import --------------------------------------------------------------------------------------

class Import {
 public:
  Import(Backend& backend, std::string from, std::string name)
      : backend_(backend), from_(std::move(from)), name_(std::move(name)) {}

  Result<std::string> run() {
    auto file = files::Input::open(from_);
    if (!file) return path_error(file.error());
    Shown shown(backend_, "channel.import");
    ipld::CarReader car([&](char* to, size_t size) { return file->read(to, size); });
    PTWOP_CHECK(open_channel(car));
    PTWOP_CHECK(send());  // nothing yet: how much is here before
    const uint64_t before = held_;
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
    return render(held_ - before);
  }

 private:
  /// An error says how far it came: what was read until then is taken in.
  Result<std::optional<ipld::CarBlock>> next(ipld::CarReader& car) {
    auto block = car.next();
    if (block) return block;
    const auto sent = send();
    return fail(block.error().code,
                fmt::format("{}: {} {} earlier blocks were imported.", from_, block.error().message,
                            sent ? blocks_ : blocks_ - batch_.size()));
  }

  Result<void> open_channel(ipld::CarReader& car) {
    auto roots = car.roots();
    if (!roots) return fail(roots.error().code, from_ + ": " + roots.error().message);
    const auto root = roots->size() == 1 ? ipld::Cid::from_bytes(roots->front())
                                         : Result<ipld::Cid>(fail(Code::corrupt, ""));
    auto first = root ? car.next() : Result<std::optional<ipld::CarBlock>>(root.error());
    if (!first || !*first || (*first)->cid != root->bytes() ||
        ipld::Cid::of((*first)->bytes) != *root)
      return fail(Code::corrupt,
                  from_ + " is not a channel export: it does not begin with a channel's manifest.");
    auto opened = ask_engine<engine::ChannelRef>(
        backend_, [manifest = Bytes((*first)->bytes), name = name_](Engine& engine, auto done) {
          engine.import_channel(manifest, name, done);
        });
    if (!opened) return opened.error();
    channel_ = *opened;
    return {};
  }

  void take(const ipld::CarBlock& block) {
    ++blocks_;
    const auto cid = ipld::Cid::from_bytes(block.cid);
    if (!cid || ipld::Cid::of(block.bytes) != *cid) {
      ++refused_;
      return;
    }
    batch_.emplace_back(block.bytes);
    batch_bytes_ += block.bytes.size();
  }

  Result<void> send() {
    PTWOP_TRY(const auto done,
              ask_engine<engine::Imported>(
                  backend_, [cid = channel_->cid, blocks = std::exchange(batch_, {})](
                                Engine& engine, auto answer) mutable {
                    engine.import_blocks(cid, std::move(blocks), answer);
                  }));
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
    w.key("nodes")
        .number(blocks_)
        .key("taken")
        .number(taken)
        .key("here")
        .number(here_)
        .key("refused")
        .number(refused_)
        .key("cut_off")
        .number(cut_off_)
        .key("waiting")
        .number(blocks_ - std::min(blocks_, taken + known))
        .end_object();
    return out;
  }

  Backend& backend_;
  const std::string from_, name_;
  engine::ChannelRef channel_;
  std::vector<Bytes> batch_;
  size_t batch_bytes_ = 0;
  uint64_t blocks_ = 0, here_ = 0, refused_ = 0, cut_off_ = 0, held_ = 0;
  bool behind_ = false;
};

}  // namespace

Result<void> channel_export(Request& request) {
  const std::string_view name = request.text(kChannelParam);
  PTWOP_CHECK(check_channel(name));
  PTWOP_CHECK(check_path(request.text(1)));
  Export what{std::string(name), std::string(request.text(1)), {}};
  if (request.has(2)) {
    const auto id = from_hex(request.text(2));
    if (!id || id->size() != list::ListId::kSize)
      return fail(Code::invalid_params,
                  fmt::format("\"{}\" is not a list id. channel.info shows the ids.",
                              shown(request.text(2))));
    what.of.only = list::ListId::from(*id);
  }
  if (request.has(3)) {
    PTWOP_TRY(const auto ats, tokens_from(request.value(3)));
    for (const list::At& at : ats) what.of.since[at.list] = at.position;
  }
  const engine::ChannelRef channel = request.backend.directory->find(name);
  if (!channel) return no_channel(name);
  if (const types::Type* type = channel->type; type && !type->is_crdt())
    return fail(Code::wrong_type,
                "`raft` and `sql` channels cannot be exported as CAR files. Use system.backup, or "
                "read the data with raft.list or sql.export.");
  request.backend.work([&backend = request.backend, later = request.later(), what = std::move(what),
                        channel] { later.answer(run_export(backend, what, channel)); });
  return {};
}

Result<void> channel_import(Request& request) {
  PTWOP_CHECK(check_path(request.text(0)));
  if (request.has(1)) PTWOP_CHECK(check_name(request.text(1)));
  request.backend.work(
      [&backend = request.backend, later = request.later(), from = std::string(request.text(0)),
       name = std::string(request.text(1))] { later.answer(Import(backend, from, name).run()); });
  return {};
}

}  // namespace ptwop::rpc
