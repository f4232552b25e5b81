// channel.verify: looks through a channel and, if asked to, mends what can be mended. On the files'
// thread.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ranges>
#include <thread>

#include "engine/blocks/pins.h"
#include "engine/blocks/verify.h"
#include "engine/consensus/verify_groups.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"
#include "rpc/reply.h"
#include "sql/common/integrity.h"
#include "sql/databases/databases.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;
using engine::Problem;

constexpr size_t kListsShownMax = 1'000;
constexpr size_t kProblemsShownMax = 100;
constexpr size_t kMendBytes = 1 << 20;  ///< Of nodes, in one turn.
// What is being pinned is not pinned yet, and roots change while they are looked at.
constexpr uint64_t kSettleMs = 10'000;
constexpr int kLooksMax = 3;
// What is put again goes on as long as something moves.
constexpr uint64_t kStillMs = 60'000;
constexpr auto kPollEvery = std::chrono::milliseconds(50);
constexpr uint64_t kPollMs = 250;

class Verify {
 public:
  /// `channel` is null if the database cannot be opened.
  Verify(Backend& backend, engine::ChannelRef channel, bool repair, bool online)
      : backend_(backend),
        channel_(std::move(channel)),
        repair_(repair),
        online_(online),
        shown_(backend, "channel.verify") {}

  Result<std::string> run() {
    const auto intact = channel_
                            ? backend_.disk.check()
                            : fail(Code::corrupt, "the database is damaged, and cannot be opened");
    if (!intact && intact.error().code != Code::corrupt) return intact.error();
    if (!intact) {
      add_problem({.kind = "unreadable", .why = intact.error().message});
      return repair_ ? rebuild({}) : render();
    }
    PTWOP_CHECK(check_store());
    if (repair_ && online_ && lists_.found > 0) {
      PTWOP_CHECK(mend());
      if (mended_ > 0) PTWOP_CHECK(check_store());
    }
    if (repair_ && lists_.found > violations_ && backend_.disk.start_repair)
      return rebuild({channel_->number});
    if (repair_ && !online_)
      return fail(Code::kubo_offline,
                  "Repair needs Kubo, which is offline: nothing was done. Start Kubo, or verify "
                  "without repair.");
    PTWOP_CHECK(check_kubo());
    if (repair_ && kubo_ && !good(*kubo_)) {
      const auto begun = put_again();
      if (!begun && !of_kubo(begun.error())) return begun.error();
      if (!begun || *begun) PTWOP_CHECK(check_kubo());
    }
    return render();
  }

 private:
  static bool good(const engine::KuboChecked& kubo) { return kubo.pinned && kubo.lacking.empty(); }

  static bool of_kubo(const Error& error) {
    return error.code == Code::kubo_offline || error.code == Code::timed_out ||
           error.code == Code::not_permitted || error.code == Code::kubo_refused;
  }

  uint64_t now_ms() const { return backend_.clock->mono_ms(); }

  Result<void> pause() const {
    for (const uint64_t end = now_ms() + kPollMs; now_ms() < end;) {
      if (backend_.ending()) return ending();
      std::this_thread::sleep_for(kPollEvery);
    }
    return {};
  }

  engine::Looked looked() {
    return [this](uint64_t bytes) -> Result<void> {
      if (backend_.ending()) return ending();
      shown_.tell(bytes, 0);
      return {};
    };
  }

  Result<void> check_store() {
    PTWOP_TRY(lists_, engine::check_lists(*backend_.store, *channel_, looked()));
    violations_ = 0;
    const types::Type* type = channel_->type;
    if (channel_->is_derived() && channel_->readable) return check_derived();
    if (!type || type->is_crdt()) return {};
    PTWOP_TRY(auto problems, engine::check_groups(*backend_.store, *channel_, looked()));
    for (Problem& problem : problems) add_problem(std::move(problem));
    if (!channel_->has(types::Feature::tables) || !channel_->readable) return {};
    PTWOP_TRY(const auto partitions, engine::partitions_held(*backend_.store, channel_->number));
    PTWOP_CHECK(check_partition("main"));
    for (const std::string& name : partitions) PTWOP_CHECK(check_partition(name));
    return {};
  }

  /// A merge may break a CHECK. Anything else can be derived again.
  Result<void> check_derived() {
    auto view = backend_.databases->current_view(channel_, UINT64_MAX, backend_.ending);
    if (!view && view.error().code == Code::disk_full)
      if (auto stored = backend_.databases->stored_view(channel_)) view = std::move(stored);
    if (!view && view.error().code == Code::outdated) return {};  // A health check reports it.
    const auto found =
        view ? sqldb::check_integrity(*view, *backend_.clock, backend_.ending) : view.error();
    if (!found && found.error().code != Code::corrupt) return found.error();
    if (!found || !found->fault.empty() || found->violation.starts_with("NULL "))
      backend_.databases->deriver(channel_)->rebuild("they fail SQLite's integrity check");
    return {};
  }

  /// Runs SQLite's integrity check on this replica's pages, and records a change of its outcome.
  Result<void> check_partition(const std::string& name) {
    const auto store = backend_.store->as_now();
    PTWOP_TRY(const auto checked, sqldb::check_partition(store, channel_->number, name,
                                                         *backend_.clock, backend_.ending));
    const std::string& fault = checked.integrity.fault;
    PTWOP_TRY(const auto known, engine::corrupt_databases(*store, channel_->number));
    if (fault.empty() == known.contains(name))  // A full disk must not hide the result.
      (void)ask_engine<bool>(backend_, &Engine::note_integrity, channel_, checked.integrity);
    if (fault.empty() && checked.violation.empty()) return {};
    violations_ += fault.empty();  // Every replica has the same rows, so no repair can help.
    add_problem({.kind = "damaged",
                 .why = fmt::format("partition {} fails SQLite's integrity check: {}", name,
                                    fault.empty() ? checked.violation : fault)});
    return {};
  }

  void add_problem(Problem problem) {
    ++lists_.found;
    lists_.problems.push_back(std::move(problem));
  }

  Result<void> check_kubo() {
    kubo_.reset();
    if (!online_) return {};
    const auto looked = look_at_kubo();
    if (looked || !of_kubo(looked.error())) return looked;
    kubo_.reset();
    if (!repair_) return {};
    return fail(Code::kubo_offline, "Kubo went offline or is not responding: {}",
                looked.error().message);
  }

  Result<void> look_at_kubo() {
    PTWOP_CHECK(wait_for_pin(kSettleMs));
    for (int looks = 0; looks < kLooksMax; ++looks) {
      PTWOP_TRY(const auto before, engine::stored_roots(*backend_.store, channel_->number));
      PTWOP_TRY(kubo_,
                engine::check_kubo(*backend_.store, *channel_, *backend_.kubo_blocks, looked()));
      if (good(*kubo_)) return {};
      PTWOP_TRY(const auto after, engine::stored_roots(*backend_.store, channel_->number));
      if (std::ranges::equal(before, after, {}, &engine::Rooted::root, &engine::Rooted::root))
        return {};
      PTWOP_CHECK(wait_for_pin(kSettleMs));
    }
    return {};
  }

  Result<void> wait_for_pin(uint64_t most_ms) {
    for (const uint64_t until = now_ms() + most_ms; now_ms() < until;) {
      PTWOP_TRY(const ipld::Cid pin, engine::stored_pin(*backend_.store, channel_->number));
      if (pin) {
        PTWOP_TRY(const bool pinned, backend_.kubo_blocks->pinned(pin));
        if (pinned) return {};
      }
      PTWOP_CHECK(pause());
    }
    return {};
  }

  // --- repair ------------------------------------------------------------------------------------

  Result<std::string> rebuild(const std::set<uint32_t>& suspects) {
    PTWOP_CHECK(backend_.disk.start_repair(suspects));
    return render(true);
  }

  Result<void> mend() {
    for (const Problem& problem : std::vector(lists_.problems)) {
      if (!problem.list || problem.count == 0 || problem.kind == std::string_view("proof"))
        continue;
      PTWOP_TRY(const auto roots, ask_engine<std::vector<ipld::Cid>>(backend_, &Engine::known_roots,
                                                                     channel_->cid, *problem.list));
      uint64_t last = problem.number + problem.count - 1;
      for (const ipld::Cid& root : roots)
        if (last >= problem.number) PTWOP_CHECK(mend_by(root, problem.number, last));
    }
    return {};
  }

  // The last one first: each is named by the one after it. `last`: what is left.
  Result<void> mend_by(const ipld::Cid& root, uint64_t first, uint64_t& last) {
    while (last >= first) {
      if (backend_.ending()) return ending();
      PTWOP_TRY(auto nodes,
                engine::nodes_below(*backend_.kubo_blocks, root, first, last, kMendBytes));
      std::vector<Bytes> blocks;
      for (auto it = nodes.rbegin(); it != nodes.rend() && it->first == last - blocks.size(); ++it)
        blocks.push_back(std::move(it->second));
      if (blocks.empty()) return {};
      PTWOP_TRY(const uint64_t mended,
                ask_engine<uint64_t>(backend_, &Engine::mend, channel_->cid, std::move(blocks)));
      if (mended == 0) return {};
      mended_ += mended;
      last -= mended;
    }
    return {};
  }

  // True if something is on its way to Kubo, or came there meanwhile.
  Result<bool> put_again() {
    std::set<list::ListId> lists;
    const auto whole = [this](const list::ListId& id) {
      return std::ranges::any_of(
          lists_.lists, [&](const auto& one) { return one.list == id && one.problems == 0; });
    };
    std::ranges::copy_if(kubo_->lists, std::inserter(lists, lists.end()), whole);
    if (lists.empty() && !kubo_->lists.empty()) return false;  // it could not be made from here
    PTWOP_CHECK(ask_engine<bool>(backend_, &Engine::put_again, channel_->cid, lists));
    put_again_ = lists.size();
    PTWOP_CHECK(wait_for_roots(lists));
    PTWOP_CHECK(wait_for_pin(kStillMs));
    return true;
  }

  Result<void> wait_for_roots(const std::set<list::ListId>& lists) {
    uint64_t before = 0;
    uint64_t until = now_ms() + kStillMs;
    while (now_ms() < until) {
      PTWOP_TRY(const auto roots, engine::stored_roots(*backend_.store, channel_->number));
      uint64_t sum = 0, whole = 0;
      for (const engine::Rooted& rooted : roots) {
        if (!lists.contains(rooted.list)) continue;
        sum += rooted.position.number;
        const auto one = std::ranges::find(lists_.lists, rooted.list, &engine::ListChecked::list);
        whole += rooted.position.number >= one->countable;
      }
      if (whole == lists.size()) return {};
      if (std::exchange(before, sum) != sum) until = now_ms() + kStillMs;
      PTWOP_CHECK(pause());
    }
    return {};
  }

  // --- the answer --------------------------------------------------------------------------------

  std::string render(bool rebuilding = false) {
    std::ranges::stable_sort(lists_.lists, std::greater{},
                             [](const auto& one) { return one.problems > 0; });
    std::string out;
    json::Writer w(out);
    w.object().key("ok").boolean(lists_.found == 0 && (!kubo_ || good(*kubo_)));
    w.key("lists").number(uint64_t{lists_.lists.size()}).key("nodes").number(lists_.nodes);
    w.key("bytes").number(lists_.bytes).key("found").number(lists_.found);
    w.key("kubo").object().key("state").string(kubo_ ? "connected" : "offline");
    const engine::KuboChecked kubo = kubo_.value_or(engine::KuboChecked{});
    w.key("checked").number(kubo.blocks + kubo.missing + kubo.spoiled);
    w.key("missing").number(kubo.missing).key("spoiled").number(kubo.spoiled).key("pinned");
    kubo_ ? w.boolean(kubo.pinned) : w.null();
    w.key("waiting").number(kubo.waiting).end_object().key("repaired");
    repair_ ? w.object_of("nodes", mended_, "lists", put_again_) : w.null();
    if (rebuilding) w.key("rebuilding").boolean(true);
    w.key("by_list").array();
    for (const engine::ListChecked& list : lists_.lists | std::views::take(kListsShownMax))
      w.object_of("list", hex(list.list.view()), "writer", access::did_from(list.name.writer),
                  "control", list.name.control, "nodes", list.nodes, "bytes", list.bytes,
                  "problems", list.problems);
    w.end_array().key("problems").array();
    for (const Problem& problem : lists_.problems | std::views::take(kProblemsShownMax)) {
      const auto list = problem.list ? std::optional(hex(problem.list->view())) : std::nullopt;
      w.object_of("kind", problem.kind, "list", list, "number", problem.number, "count",
                  problem.count, "why", problem.why);
    }
    w.end_array().key("lacking").array();
    for (const ipld::Cid& cid : kubo.lacking) w.string(cid.text());
    w.end_array().end_object();
    return out;
  }

  Backend& backend_;
  const engine::ChannelRef channel_;
  const bool repair_, online_;
  Shown shown_;
  engine::Checked lists_;
  std::optional<engine::KuboChecked> kubo_;  ///< None: Kubo is not there.
  uint64_t violations_ = 0;                  ///< The problems that are violated SQL constraints.
  uint64_t mended_ = 0;
  uint64_t put_again_ = 0;  ///< Lists.
};

}  // namespace

Result<void> channel_verify(Request& request, const ChannelVerifyParams& params) {
  const std::string_view name = params.channel;
  PTWOP_CHECK(check_channel(name));
  const bool is_open = request.backend.phase == Phase::ready;
  if (!is_open && !request.backend.is_closed_for_repair()) return request.backend.unready();
  const engine::ChannelRef channel = is_open ? request.backend.directory->find(name) : nullptr;
  if (is_open && !channel) return no_channel(name);
  const bool online = request.backend.kubo().connected && request.backend.kubo_blocks;
  return run_job(request, [=, repair = params.repair](Backend& backend) {
    return Verify(backend, channel, repair, online).run();
  });
}

}  // namespace ptwop::rpc
