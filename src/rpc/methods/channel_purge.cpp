// channel.purge. It succeeds only if no removed value is left on this replica. The scans before and
// after the engine's part run on the files' thread, which is free while the engine erases.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/phrases.h"
#include "rpc/health/retention_rules.h"
#include "rpc/methods/retention.h"
#include "rpc/methods/work.h"
#include "sql/tables/documents/purge.h"
#include "types/keys.h"
#include "types/kv.h"

namespace ptwop::rpc {
namespace {

/// One reason why removed values stay.
struct PurgeCause {
  std::string name;  ///< For programs.
  std::string text;  ///< Sentences that end with the remedy.
};

class Purge : public std::enable_shared_from_this<Purge> {
 public:
  Purge(ChannelCall call, engine::ChannelRef channel, uint64_t timeout_ms, bool erases_dropped)
      : call_(std::move(call)),
        channel_(std::move(channel)),
        timeout_ms_(timeout_ms),
        erases_dropped_(erases_dropped) {}

  void start() {
    if (!channel_->is_derived()) return erase();
    on_files_thread(&Purge::replace_in_rows, &Purge::erase);
  }

 private:
  static constexpr size_t kNamesMax = 10, kSiblingKeysMax = 1'000;

  void on_files_thread(Result<void> (Purge::*step)(), void (Purge::*next)()) {
    call_.backend.work([self = shared_from_this(), step, next] {
      const Result<void> done = std::invoke(step, self);
      done ? std::invoke(next, self) : self->call_.later.fail(done.error());
    });
  }

  Result<void> replace_in_rows() {
    Backend& backend = call_.backend;
    const auto schemas = std::make_shared<tables::SchemaCache>();
    tables::PurgeScan scan(erases_dropped_);
    while (!scan.is_done()) {
      PTWOP_TRY(const auto view, tables::View::open(backend.store->as_now(), channel_, schemas));
      tables::OpBatch batch(true);
      PTWOP_CHECK(scan.advance(view, batch));
      if (batch.commit.ops.empty()) continue;
      PTWOP_CHECK(ask_engine<std::string>(backend, &engine::Engine::commit_rows, channel_,
                                          std::move(batch.commit)));
    }
    dropped_.assign(scan.dropped().begin(), scan.dropped().end());
    return {};
  }

  void erase() {
    call_.backend.submit([self = shared_from_this()](engine::Engine& engine) {
      engine.purge(self->call_.channel, self->timeout_ms_,
                   [self](Result<engine::PurgeResult> result) { self->on_erased(result); });
    });
  }

  void on_erased(Result<engine::PurgeResult>& result) {
    if (!result) return call_.later.fail(result.error());
    result_ = std::move(*result);
    if (!result_.done || channel_->type.load() != &types::kv_type()) return respond();
    on_files_thread(&Purge::find_siblings, &Purge::respond);
  }

  /// Compaction keeps a `kv` value that lost to a concurrent write, until its key is written again.
  Result<void> find_siblings() {
    const auto store = call_.backend.store->as_now();
    const auto get_source = [store, channel = channel_](engine::Engine& engine, const auto& done) {
      done(std::shared_ptr<types::NodeSource>(engine.source(channel, store)));
    };
    PTWOP_TRY(const auto source,
              ask_engine<std::shared_ptr<types::NodeSource>>(call_.backend, get_source));
    if (!source) return no_channel(call_.channel);
    const engine::StateView state(*store, channel_->number);
    const auto visit = [&](BytesView key, BytesView stored) -> Result<bool> {
      if (call_.backend.ending()) return ending();
      PTWOP_TRY(const types::KvEntry winner, types::kv_entry_from(Bytes(stored)));
      if (winner.deleted || winner.time_ms() >= result_.before_ms) return true;
      PTWOP_TRY(const auto entries, types::kv_siblings(state, *source, key));
      const auto is_lost = [&winner](const types::KvEntry& one) {
        return !one.deleted && one.value != winner.value;
      };
      if (std::ranges::any_of(entries, is_lost)) sibling_keys_.emplace_back(key);
      return sibling_keys_.size() < kSiblingKeysMax;
    };
    return types::try_scan(state, types::Space::state, {}, false, visit);
  }

  std::string_view rewrite_remedy() const {
    if (channel_->is_derived()) return "write their rows again as manual/retention.md describes";
    if (channel_->has(types::Feature::sequence)) return "delete the batches' other entries too";
    if (channel_->type.load()->is_signed())
      return "let the authors write the batches' other keys again";
    return "put the batches' other keys, or the whole documents, again";
  }

  std::string about_lists(std::string_view why,
                          const std::vector<engine::RetainedList>& lists) const {
    namespace retained = engine::retained;
    const engine::RetainedList& first = lists.front();
    std::set<std::string> writers;
    for (const engine::RetainedList& list : lists) writers.insert(list.writer);
    const std::string name = shell_quoted(channel_->name);
    if (why == retained::kWriterAway)
      return fmt::format(
          "Some share a batch or document with live data, and only their writer's daemon can "
          "separate them. Keep the writers' daemons online together with this one, or {}.",
          rewrite_remedy());
    if (why == retained::kPending)
      return "Some wait for other batches to be erased, which normally takes under a minute. If "
             "they stay, put the affected keys or whole documents again. An ephemeral document "
             "keeps the value with which it was put, until it ends or is put again.";
    if (why == retained::kFork)
      return fmt::format(
          "Some may be in lists of {} with batches from after a fork, which are kept whole. Let "
          "the forked list's writer sync, which ends this if those batches hold only live data. "
          "Otherwise move to a new channel (manual/recover.md).",
          fmt::join(writers, ", "));
    if (why == retained::kRevoked)
      return fmt::format(
          "A list still holds writes that a revocation has cut off. To make them erasable without "
          "giving their writer a key, run: ptwopctl channel grant {0} {1} send adopt=true. Once "
          "they show, run: ptwopctl channel revoke {0} {1} now=true. Delete those that you do not "
          "want.",
          name, first.writer);
    if (why == retained::kFutureWrites)
      return fmt::format(
          "Some may be in lists of {} that end with a write dated in the future. Correct this "
          "machine's clock if it is behind. Otherwise wait for that date, or move to a new "
          "channel (manual/recover.md).",
          fmt::join(writers, ", "));
    return fmt::format("Some may be in lists of {} that have to stay ({}). {}",
                       fmt::join(writers, ", "), why, health::stay_remedy(why, channel_->name));
  }

  std::vector<PurgeCause> causes(const std::vector<std::string>& set_aside) const {
    const std::string name = shell_quoted(channel_->name);
    std::vector<PurgeCause> out;
    if (!result_.done)
      out.push_back({"unfinished",
                     "This replica was still erasing when the call timed out, and continues in the "
                     "background. Pass a longer timeout_ms, up to 600000, to wait for it."});
    std::map<std::string, std::vector<engine::RetainedList>> lists;
    for (const engine::RetainedList& list : result_.stays) lists[list.why].push_back(list);
    for (const auto& [why, its] : lists) out.push_back({why, about_lists(why, its)});
    if (!erases_dropped_ && !dropped_.empty())
      out.push_back(
          {"dropped",
           fmt::format("These dropped columns and tables still have values: {}. To erase them on "
                       "all devices, including those whose app still uses them, run: ptwopctl "
                       "channel purge {} dropped=true.",
                       first_names(dropped_, SIZE_MAX), name)});
    if (!sibling_keys_.empty())
      out.push_back(
          {"siblings",
           fmt::format("These keys keep a value that lost to a concurrent write, which kv.get "
                       "shows with siblings=true: {}. Put them again, or delete them.",
                       first_names(sibling_keys_, kNamesMax))});
    for (const std::string& writer : result_.cut_off_writers)
      out.push_back(
          {"cut_off",
           fmt::format("Writes that a revocation or fork has cut off wait for a decision. To list "
                       "them, run: ptwopctl channel adopt {0} {1} dry_run=true. To reject them for "
                       "good, run: ptwopctl channel adopt {0} {1} discard=true.",
                       name, writer)});
    if (result_.has_salvaged_values)
      out.push_back({"salvaged",
                     "Values that a repair has salvaged wait for a decision. To write them again, "
                     "run: ptwopctl system repair accept_loss=true. Delete those that you do not "
                     "want."});
    if (!set_aside.empty())
      out.push_back({"set_aside", fmt::format("A repair has kept the old database in {}. Delete it "
                                              "once you do not need it for recovery.",
                                              fmt::join(set_aside, ", "))});
    return out;
  }

  void respond() {
    const std::vector<std::string> set_aside = call_.backend.disk.set_aside();
    const auto render = [&](json::Writer& w) {
      w.members("at", result_.at, "before_ms", result_.before_ms, "done", result_.done);
      render_unready(w, result_.unready);
      if (!dropped_.empty()) w.members("dropped", dropped_);
    };
    const std::vector<PurgeCause> all = causes(set_aside);
    if (all.empty()) return call_.later.respond(render);

    std::string message = fmt::format(
        "The purge was recorded, but removed values stay on this replica. It {} all other values "
        "that were overwritten, deleted or expired before {}{}.",
        result_.done ? "has erased" : "is erasing", utc_time(result_.before_ms),
        erases_dropped_ && !dropped_.empty() ? ", and those in dropped columns and tables" : "");
    std::vector<std::string> names;
    for (const PurgeCause& cause : all) {
      message += ' ' + cause.text;
      if (names.empty() || names.back() != cause.name) names.push_back(cause.name);
    }
    std::string data;
    json::Writer w(data);
    render(w.object());
    w.members("causes", names);
    render_stays(w, result_.stays);
    if (!sibling_keys_.empty()) w.members("sibling_keys", sibling_keys_);
    if (!set_aside.empty()) w.members("set_aside", set_aside);
    w.end_object();
    call_.later.fail({Code::not_erased, message + " Purge again to confirm that nothing is left.",
                      data.substr(1, data.size() - 2)});
  }

  const ChannelCall call_;
  const engine::ChannelRef channel_;
  const uint64_t timeout_ms_;
  const bool erases_dropped_;
  std::vector<std::string> dropped_, sibling_keys_;
  engine::PurgeResult result_;
};

}  // namespace

Result<void> channel_purge(Request& request, const ChannelPurgeParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  const ChannelCall call{request.backend, std::string(params.channel), request.later()};
  // On the engine's thread, so that it finds a channel which an earlier request is creating.
  call.submit([timeout_ms = params.timeout_ms, dropped = params.dropped](engine::Engine& engine,
                                                                         const ChannelCall& its) {
    const Result<engine::ChannelRef> channel = engine.check_purge(its.channel);
    if (!channel) return its.later.fail(channel.error());
    if (dropped && !(*channel)->is_derived())
      return its.later.fail(fail(
          Code::wrong_type, "\"dropped\" applies only to tables channels. Nothing was written."));
    std::make_shared<Purge>(its, *channel, timeout_ms, dropped)->start();
  });
  return {};
}

}  // namespace ptwop::rpc
