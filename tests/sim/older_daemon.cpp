#include "older_daemon.h"

#include <algorithm>
#include <utility>

#include "disk.h"
#include "engine/engine.h"
#include "ipld/dag_cbor.h"
#include "types/count.h"
#include "types/kv.h"
#include "types/log.h"

namespace older {
namespace {

using namespace ptwop;

constexpr uint64_t kWallStartMs = 1'700'000'000'000;
constexpr size_t kPaddingBytes = 500;  ///< A short list is not worth compacting.
constexpr size_t kPageMax = 100'000;
const std::string kChannel = "c";

Bytes bytes_from(uint64_t seed, size_t size) {
  Bytes out(size, '\0');
  sim::Random(seed).fill(u8(out), size);
  return out;
}

constexpr size_t kOverwritten = 7;

Bytes make_value(const std::string& key, int64_t value) {
  const auto number = static_cast<uint64_t>(value);
  ipld::CborWriter w;
  w.array(3).text(key).unsigned_integer(number).bytes(bytes_from(number, kPaddingBytes));
  return w.take();
}

Shown::value_type read_value(BytesView value) {
  ipld::CborReader r(value);
  r.array();
  const std::string key(r.text());
  return {key, static_cast<int64_t>(r.unsigned_integer())};
}

class EngineDaemon final : public Daemon, engine::Gossip, engine::BlockStore, Clock, Entropy {
 public:
  explicit EngineDaemon(const Start& start)
      : around_(start.around),
        random_(start.seed),
        disk_(start.seed),
        engine_({disk_, *this, *this, *this, *this},
                std::move(*access::Identity::from_seed(bytes_from(start.identity, 32)))) {}

  bool open(const Start& start) {
    disk_.replace(start.folder);
    if (!engine_.open(start.from_backup).ok()) return false;
    engine_.on_kubo({true, true});
    return true;
  }

  std::string id() const override { return engine_.identity().did(); }
  std::string create(const std::string& type, [[maybe_unused]] uint64_t history_ms) override {
    engine_.create(kChannel, type, false, kIgnore);
    turn();
#ifndef PTWOP_RELEASED
    engine_.keep(kChannel, {history_ms, {}}, kIgnore);
    turn();
#endif
    return channel()->address;
  }
  void join(const std::string& address) override {
    engine_.join(address, kChannel, kIgnore);
    turn();
  }
  void grant(const std::string& id, const std::string& role) override {
    engine_.grant(kChannel, id, role, false, kIgnore);
    turn();
  }
  void revoke(const std::string& id) override {
    engine_.revoke(kChannel, id, kIgnore);
    turn();
  }

  bool write(const std::string& key, int64_t value) override {
    const Bytes op = type() ? make_op(key, value) : Bytes();
    if (op.empty()) return false;
    // Of half of the nodes of a `kv` only the last operation is ever needed.
    std::vector<Bytes> ops;
    while (type() == &types::kv_type() && value % 2 && ops.size() < kOverwritten)
      ops.push_back(make_op(key, -value - std::ssize(ops) * 1'000'000));
    ops.push_back(op);
    const auto ok = std::make_shared<bool>();
#ifdef PTWOP_RELEASED
    const types::Type& written = *type();
#else
    const types::CrdtType& written = types::crdt_of(*type());
#endif
    engine_.write(kChannel, written, ops, {}, [ok](const auto& result) { *ok = result.ok(); });
    turn();
    return *ok;
  }

  Shown shown() override {
    Shown out;
    if (type() == &types::count_type()) {
      const auto page = types::count_list(state(), "", {}, kPageMax);
      for (const auto& [key, total] : page->entries) out[key] = total.value;
    } else if (type() == &types::kv_type()) {
      const auto page = types::kv_list(state(), "", {}, kPageMax, false, wall_ms());
      for (const auto& [key, entry] : page->entries) out.insert(read_value(entry.value));
    } else if (type()) {
      for (const types::LogEntry& entry : entries()) out.insert(read_value(entry.value));
    }
    return out;
  }

  Status status() override {
    Status out;
    const uint64_t held = disk_.table(engine::Table::nodes).size();
    engine_.info(kChannel, [&](const auto& info) {
      if (!info) return;
      out.lacks = info->missing || std::ranges::count(info->lists, "fork", &engine::ListInfo::cut);
      out.gone = info->nodes - std::min(info->nodes, held);
    });
    turn();
    return out;
  }

  void hear(const std::string& from, const std::string& message) override {
    if (topic_) later([=, this] { engine_.on_message(topic_, from, message); });
  }
  std::vector<std::string> step() override {
    const bool due = around_.now_ms >= due_ms_;
    const auto events = std::exchange(events_, {});
    for (const auto& event : events) event();
    if (due) engine_.tick();
    if (due || !events.empty()) turn();
    return std::exchange(said_, {});
  }
  void crash_after(uint64_t commits) override { disk_.crash_after(commits); }
  bool crashed() const override { return disk_.dead(); }
  Folder folder() override {
    if (crashed()) disk_.restart(false);
    return disk_.copy();
  }

 private:
  static constexpr auto kIgnore = [](const auto&) {};
  void turn() { due_ms_ = engine_.turn(); }
  void later(std::function<void()> event) { events_.push_back(std::move(event)); }
  engine::ChannelRef channel() { return engine_.directory().find(kChannel); }
  const types::Type* type() { return channel() && !crashed() ? channel()->type.load() : nullptr; }
  engine::StateView state() { return {disk_, channel()->number}; }
  std::vector<types::LogEntry> entries() {
    return types::log_list(state(), {}, kPageMax, false)->entries;
  }

  /// Empty: there is nothing to delete.
  Bytes make_op(const std::string& key, int64_t value) {
    if (type() == &types::count_type()) return types::count_add_op(key, value);
    if (type() == &types::kv_type())
      return value ? types::kv_put_op(key, make_value(key, value), {}) : types::kv_del_op(key);
    if (value) return types::log_add_op(make_value(key, value));
    for (const types::LogEntry& entry : entries())
      if (read_value(entry.value).first == key) return *types::log_del_op(types::log_id(entry.id));
    return {};
  }

  uint64_t wall_ms() const override { return kWallStartMs + around_.now_ms; }
  uint64_t mono_ms() const override { return around_.now_ms; }
  void fill(unsigned char* out, size_t size) override { random_.fill(out, size); }

  void subscribe(const ipld::Cid& channel) override { topic_ = channel; }
  void unsubscribe(const ipld::Cid&) override { topic_ = {}; }
  void publish(const ipld::Cid& channel, Bytes message) override {
    if (!crashed()) said_.push_back(std::move(message));
    later([=, this] { engine_.on_published(channel, true); });
  }

  void put(uint64_t ticket, std::vector<engine::Block> blocks) override {
    for (engine::Block& block : blocks) around_.blocks[block.cid.text()] = std::move(block.bytes);
    later([=, this] { engine_.on_stored(ticket, true); });
  }
  void get(const ipld::Cid& cid) override {
    later([=, this] {
      const auto found = around_.blocks.find(cid.text());
      if (found != around_.blocks.end()) return engine_.on_block(cid, found->second);
      engine_.on_block(cid, fail(Code::timed_out, "nobody has it"));
    });
  }
  void pin(const ipld::Cid&, const ipld::Cid& next) override {
    later([=, this] { engine_.on_pinned(next, true); });
  }
  void unpin(const ipld::Cid&) override {}
#ifndef PTWOP_RELEASED
  void remove(std::vector<ipld::Cid> cids) override {
    later([=, this] { engine_.on_removed(cids); });
  }
#endif

  Around& around_;
  sim::Random random_;
  sim::Disk disk_;
  ipld::Cid topic_;
  std::vector<std::function<void()>> events_;
  std::vector<std::string> said_;
  uint64_t due_ms_ = 0;
  engine::Engine engine_;
};

}  // namespace

void start_daemon(const Start& start, std::unique_ptr<Daemon>& daemon) {
  auto made = std::make_unique<EngineDaemon>(start);
  if (made->open(start)) daemon = std::move(made);
}

}  // namespace older
