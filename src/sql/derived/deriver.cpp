#include "sql/derived/deriver.h"

#include "base/log.h"
#include "base/mutant.h"
#include "engine/common/large_commit.h"
#include "engine/common/roster.h"
#include "engine/engine.h"
#include "sql/common/integrity.h"
#include "sql/derived/read_ahead.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/tables/conflicts/conflicts.h"
#include "sql/tables/derivation/hidden_rows.h"
#include "sql/tables/derivation/starting_schema.h"
#include "sql/tables/derivation/upkeep.h"
#include "sql/tables/schema/own_schema.h"

namespace ptwop::sqldb {
namespace {

constexpr uint64_t kWaiterPollMs = 50, kDeriveRetryMs = 10'000, kUpkeepRetryMs = 500;
/// Clients wait for this many writes of upkeep in a row.
constexpr int kUpkeepRoundsMax = 6;
/// Upkeep waits for missing nodes, unless they have made no progress for this long.
constexpr uint64_t kUpkeepPatienceMs = 10'000;

/// Fails with `outdated` if the replica's own schema is from a newer SQLite, as after a restore.
Result<void> check_own_record(const tables::View& view) {
  const auto record = view.own_record();
  return record ? tables::check_sqlite_version(*record, 0, sql::kDropDefinition) : Result<void>();
}

}  // namespace

// Another version of SQLite may have accepted other definitions of a shared schema.
bool Deriver::is_current(const tables::View& view) const {
  if (!view.is_current()) return false;
  if (fits_release_ || view.count() == 0) return true;
  if (channel_->has(types::Feature::own_schema)) {
    if (const auto lacks = tables::lacks_hidden_index(view); lacks && !*lacks) fits_release_ = true;
  } else if (const auto header = view.page(1)) {
    if (sql::writer_version(*header) == sql::own_version()) fits_release_ = true;
  }
  return fits_release_;
}

SharedView Deriver::current() const {
  auto view = view_of(with_read_ahead(ports_.store.as_now()));
  if (!view || !is_current(*view) || is_damaged_ || is_unsettled_) return nullptr;
  return std::make_shared<tables::View>(std::move(*view));
}

// A shared schema can be derived without the definitions that need a newer SQLite.
bool Deriver::needs_rebuild(const Error& error) const {
  return error.code == Code::corrupt ||
         (error.code == Code::outdated && !channel_->has(types::Feature::own_schema));
}

Result<void> Deriver::check_definitions() {
  const auto view = view_of(ports_.store.as_now());
  if (!view) return {};
  if (channel_->has(types::Feature::own_schema))
    PTWOP_CHECK(sqldb::check_definitions(std::make_shared<tables::View>(*view), ports_.clock));
  if (!failure().empty()) PTWOP_CHECK(check_own_record(*view));
  const auto schema = view->schema();
  if (!schema) return {};
  for (const tables::SchemaConflict& conflict : (*schema)->conflicts)
    if (conflict.needs_newer_sqlite) return fail(Code::outdated, conflict.detail);
  if (!(*schema)->own || !(*schema)->own->record.empty()) return {};
  const auto record = tables::find_starting_schema(*view);
  return !record && record.error().code == Code::outdated ? record.error() : Result<void>();
}

void Deriver::rebuild(std::string_view why) {
  if (!is_damaged_.exchange(true))
    log::warn("sqldb", "building a channel's tables again from its rows",
              {{"channel", channel_->address}, {"why", why}});
  wake();
}

void Deriver::catch_up(uint64_t until_ms, Ready ready) {
  const MutexLock lock(mutex_);
  waiters_.push_back({until_ms, std::move(ready)});
  if (!std::exchange(is_polling_, true))
    ports_.after(kWaiterPollMs, [self = shared_from_this()] { self->expire_waiters(); });
  start();
}

void Deriver::release_snapshots() {
  step_.reset();
  settling_.reset();
  const MutexLock lock(mutex_);
  waiters_.clear();
}

void Deriver::wake(uint64_t in_ms) {
  const MutexLock lock(mutex_);
  if (!std::exchange(is_woken_, true)) wake_at(ports_.clock.mono_ms() + in_ms);
}

// In short steps, because a daemon that stops waits for its timers.
void Deriver::wake_at(uint64_t at_ms) {
  ports_.after(kWaiterPollMs, [self = shared_from_this(), at_ms] {
    if (self->ports_.clock.mono_ms() < at_ms) return self->wake_at(at_ms);
    const MutexLock lock(self->mutex_);
    self->is_woken_ = false;
    self->start();
  });
}

void Deriver::expire_waiters() {
  std::vector<Ready> late;
  {
    const MutexLock lock(mutex_);
    std::erase_if(waiters_, [&](const Waiter& waiter) {
      const bool is_late = ports_.clock.mono_ms() >= waiter.until_ms;
      if (is_late) late.push_back(waiter.ready);
      return is_late;
    });
    is_polling_ = !waiters_.empty();
    if (is_polling_)
      ports_.after(kWaiterPollMs, [self = shared_from_this()] { self->expire_waiters(); });
  }
  for (const Ready& ready : late)
    ready(Error{Code::timed_out,
                "This replica is still building its tables from the merged rows, and continues in "
                "the background. Nothing was written. Retry, or increase the timeout.",
                std::string(kLockedData)});
}

void Deriver::start() {
  is_requested_ = true;
  if (!std::exchange(is_running_, true)) later([this] { return derive(); });
}

void Deriver::later(std::function<Result<void>()> work) {
  ports_.run([self = shared_from_this(), work = std::move(work)] {
    if (const auto done = work(); !done) self->finish(done.error());
  });
}

Result<void> Deriver::derive() {
  {
    const MutexLock lock(mutex_);
    is_requested_ = false;
    for (Waiter& waiter : waiters_) waiter.is_covered = true;
  }
  PTWOP_TRY(tables::View view, view_of(with_read_ahead(ports_.store.as_now())));
  const engine::DerivedHead head = view.head();
  if (is_damaged_) view.discard_pages();
  if (is_current(view)) return settle(std::move(view));
  PTWOP_TRY(const bool is_torn,
            engine::is_applying_large_commit(*view.documents(), channel_->number));
  if (is_torn) {
    // An empty update fails if the engine cannot write, so that clients learn of a full disk.
    const auto retry = [self = shared_from_this()](const Result<bool>& stored) {
      self->ports_.after(kWaiterPollMs, [self, stored] {
        self->later([deriver = self.get(), stored]() -> Result<void> {
          if (!stored) return stored.error();
          return deriver->derive();
        });
      });
    };
    ports_.submit([channel = channel_, head, retry](engine::Engine& engine) {
      engine.update_derived(channel, {head.version, head.version, head.status}, retry);
    });
    return {};
  }
  is_unsettled_ = channel_->has(types::Feature::own_schema);
  indexes_first_ |= is_damaged_;
  auto result = tables::derive_step(
      view, {ports_.derived_rows_per_step, indexes_first_, ports_.temp_folder}, ports_.clock);
  if (!result && !is_damaged_ &&
      (needs_rebuild(result.error()) || result.error().code == Code::too_large)) {
    rebuild(result.error().message);
    return derive();
  }
  if (!result && result.error().code == Code::invalid_params) PTWOP_CHECK(check_own_record(view));
  if (!result) return result.error();
  step_.emplace(Step{view, std::move(*result), view.head().version});
  return store_part();
}

// A large step is stored in several turns. Until the last one the pages are invalid, so a crash in
// between causes a rebuild.
Result<void> Deriver::store_part() {
  auto& [status, replaces, changes, moot_conflicts, notes] = step_->result;
  engine::PageUpdate update{step_->version, read_be64(ports_.entropy.bytes(8)), status,
                            replaces && step_->sent_pages == 0};
  for (size_t& next = step_->sent_pages;
       next < changes.written.size() && update.pages.size() < ports_.derived_pages_per_turn;
       ++next) {
    PTWOP_TRY(Bytes page, changes.database->page(changes.written[next]));
    update.pages.emplace_back(changes.written[next], std::move(page));
  }
  update.moot_conflicts = std::exchange(moot_conflicts, {});
  update.notes = std::exchange(notes, {});
  const bool is_last = step_->sent_pages == changes.written.size();
  if (!is_last && !PTWOP_MUTANT(torn_pages_count))
    update.status.stage = engine::DerivedStatus::Stage::invalid;
  step_->version = update.version;
  const auto on_stored = [self = shared_from_this(), is_last](const Result<bool>& stored) {
    self->later([deriver = self.get(), stored, is_last]() -> Result<void> {
      if (!stored) return stored.error();
      return *stored && !is_last ? deriver->store_part() : deriver->end_step();
    });
  };
  ports_.submit([channel = channel_, update = std::move(update), on_stored](auto& engine) mutable {
    engine.update_derived(channel, std::move(update), on_stored);
  });
  return {};
}

// More writes may have arrived during the step. Waiting for those too could take forever.
Result<void> Deriver::end_step() {
  const Step step = *std::exchange(step_, std::nullopt);
  PTWOP_TRY(tables::View view, view_of(ports_.store.as_now()));
  view.use_documents_of(step.view);
  if (view.head().version == step.version) fits_release_ = true;
  if (view.head().version == step.version && step.result.replaces) is_damaged_ = false;
  if (view.head().version == step.version && view.is_current()) return settle(std::move(view));
  later([this] { return derive(); });
  return {};
}

// A duplicate may be one no longer once the missing nodes have arrived.
Result<void> Deriver::settle(tables::View view) {
  settling_ = std::make_shared<tables::View>(std::move(view));
  auto planned = tables::plan_upkeep(settling_, ports_.clock, ports_.entropy);
  if (!planned && planned.error().code == Code::invalid_params)
    if (const auto readable = check_own_record(*settling_); !readable) planned = readable.error();
  // Clients are refused. Without its starting schema, an app would replay all migrations.
  if (!planned && planned.error().code == Code::outdated) {
    settling_.reset();
    return planned.error();
  }
  if (!planned || !*planned || ++upkeep_rounds_ > kUpkeepRoundsMax) {
    if (!planned || *planned) wake(planned ? kUpkeepRetryMs : kDeriveRetryMs);
    if (!planned) log_upkeep_failure(planned.error());
    finish(std::exchange(settling_, nullptr));
    return {};
  }
  is_unsettled_ = true;
  const auto commit = std::make_shared<engine::RowCommit>(std::move(**planned));
  const auto on_stored = [self = shared_from_this()](const Result<std::string>& stored) {
    self->ports_.run([self, stored] { self->end_upkeep(stored); });
  };
  ports_.submit([self = shared_from_this(), commit, on_stored](engine::Engine& engine) {
    const auto store = [=](const Result<engine::ChannelInfo>& info) {
      if (!commit->ops.empty() && info && info->missing > 0 &&
          info->missing_for_ms < kUpkeepPatienceMs)
        return on_stored(fail(Code::overloaded, "nodes are missing"));
      self->ports_.submit([=](engine::Engine& again) {
        again.commit_rows(self->channel_, std::move(*commit), on_stored);
      });
    };
    engine.info(self->channel_->address, store, engine::ShownLists::cut_off);
  });
  return {};
}

void Deriver::end_upkeep(const Result<std::string>& stored) {
  const SharedView view = std::exchange(settling_, nullptr);
  if (stored || stored.error().code == Code::other_version)
    return later([this] { return derive(); });
  if (stored.error().code == Code::no_channel) return finish(stored.error());
  const bool waits = stored.error().code == Code::overloaded;
  if (!waits) log_upkeep_failure(stored.error());
  wake(waits ? kUpkeepRetryMs : kDeriveRetryMs);
  finish(view);
}

void Deriver::log_upkeep_failure(const Error& error) const {
  log::warn("sqldb", "cannot merge duplicates or publish the schema version; retrying",
            {{"channel", channel_->address}, {"why", error.message}});
}

// A state that cannot be read keeps its last value.
void Deriver::report_state(const tables::View& view) const {
  if (const auto count = tables::count_derived_conflicts(view))
    channel_->derived_conflicts = *count;
  if (!channel_->has(types::Feature::own_schema)) return;
  const auto schema = view.schema();
  const auto log = tables::versions_of(view);
  if (!schema || !log) return;
  const tables::Schema::Own& own = *(*schema)->own;
  channel_->app_behind = (*log)->is_behind(own.steps);
  channel_->lacks_version = own.steps.empty() && !own.history.runs.empty();
  const auto roster = channel_->roster();
  if (!roster) return;
  // A device that may not write cannot publish its upgrade, so its entries may be outdated.
  std::set<list::PublicKey> behind = (*log)->writers_behind();
  std::erase_if(behind, [&roster](const list::PublicKey& id) {
    return id == roster->me || !roster->writers.contains(id);
  });
  if (channel_->app_behind) behind.insert(roster->me);
  channel_->set_members_behind(std::move(behind));
}

void Deriver::finish(const Result<SharedView>& outcome) {
  step_.reset();
  upkeep_rounds_ = 0;
  if (outcome) report_state(**outcome);
  is_unsettled_ = !outcome && outcome.error().code == Code::outdated;
  has_left_ = !outcome && outcome.error().code == Code::no_channel;
  const bool has_failed = !outcome && !has_left_;
  if (has_failed) wake(kDeriveRetryMs);
  std::vector<Ready> covered;
  {
    const MutexLock lock(mutex_);
    if (has_failed && failure_.empty())
      log::warn("sqldb", "cannot update a channel's tables; retrying",
                {{"channel", channel_->address}, {"why", outcome.error().message}});
    failure_ = has_failed ? outcome.error().message : "";
    std::erase_if(waiters_, [&](const Waiter& waiter) {
      if (waiter.is_covered) covered.push_back(waiter.ready);
      return waiter.is_covered;
    });
    is_running_ = false;
    if (is_requested_) start();
  }
  for (const Ready& ready : covered) ready(outcome);
}

}  // namespace ptwop::sqldb
