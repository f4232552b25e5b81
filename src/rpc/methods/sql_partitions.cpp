// sql.partitions and sql.place: list a channel's partitions, and choose the daemons that hold them.
#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "rpc/methods/reads.h"
#include "rpc/methods/sql.h"
#include "rpc/methods/work.h"
#include "sql/common/pages.h"
#include "sql/databases/databases.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;
using engine::PartitionStatus;

constexpr std::string_view kMain = "main";
constexpr uint64_t kPlacementPollMs = 100;

/// Writes one entry of sql.partitions. Call on the reader thread.
Result<void> write_partition(json::Writer& w, Backend& backend, const engine::ChannelRef& channel,
                             const PartitionStatus& one) {
  PTWOP_TRY(const uint32_t rows, sqldb::state_number_of(*backend.store, channel->number, one.name));
  PTWOP_TRY(const types::SqlHead head,
            types::sql_head(engine::StateView(*backend.store, rows), one.name));
  // "main" exists only after its first write.
  if (one.name == kMain && head.id.empty()) return {};
  w.object().key("partition").string(one.name).key("here").boolean(one.group.has_value());
  w.key("bytes");
  one.group ? w.number(uint64_t{head.count} * types::kSqlPageBytes) : w.null();
  w.key("leader").string_or_null(one.group ? one.group->leader : "").key("schema");
  one.group ? w.number(head.schema) : w.null();
  w.key("behind").string_or_null(backend.databases->migration_error(channel->number, one.name));
  w.members("voters", one.voters).key("can_write");
  one.group ? w.boolean(one.group->why_not.empty()) : w.null();
  w.end_object();
  return {};
}

/// The result of sql.partitions for a `tables` channel. Call on the reader thread.
Result<std::string> only_partition(Backend& backend, const engine::ChannelRef& channel) {
  PTWOP_TRY(const auto view, backend.databases->deriver(channel)->view_of(backend.store->as_now()));
  return fmt::format(R"({{"entries":[{{"partition":"main","here":true,"bytes":{},"leader":null,)"
                     R"("schema":0,"behind":null,"voters":[],"can_write":{}}}],"next":null}})",
                     view.count() * sql::kPageBytes, channel->writable.load());
}

std::vector<std::string> ids_of(const engine::GroupStatus& group) {
  std::vector<std::string> out;
  out.reserve(group.voters.size());
  for (const auto& voter : group.voters) out.push_back(voter.id);
  return out;
}

/// Changes a partition's voters while it stays in use. Adds the new voters one at a time, waits
/// until they have caught up, and then removes the others.
class Move {
 public:
  Move(Backend& backend, engine::GroupRef of, std::vector<std::string> voters, uint64_t timeout_ms)
      : backend_(backend),
        of_(std::move(of)),
        voters_(std::move(voters)),
        until_ms_(backend.clock->mono_ms() + timeout_ms) {}

  Result<std::string> run() {
    Shown shown(backend_, "sql.place");
    PTWOP_TRY(voters_, ask_engine<std::vector<std::string>>(backend_, &Engine::begin_partition, of_,
                                                            voters_, left_ms()));
    for (const std::string& voter : voters_) PTWOP_CHECK(set(voter, engine::VoterChange::add));
    PTWOP_CHECK(wait_for_voters());
    PTWOP_TRY(const engine::GroupStatus now, status());
    for (const std::string& voter : ids_of(now))
      if (std::ranges::find(voters_, voter) == voters_.end())
        PTWOP_CHECK(set(voter, engine::VoterChange::remove));
    return ask_engine<std::string>(backend_, &Engine::read_barrier, of_, left_ms());
  }

 private:
  uint64_t left_ms() const { return until_ms_ - std::min(until_ms_, backend_.clock->mono_ms()); }
  Result<engine::GroupStatus> status() const {
    return ask_engine<engine::GroupStatus>(backend_, &Engine::group_status, of_);
  }
  Result<std::string> set(const std::string& voter, engine::VoterChange how) const {
    return ask_engine<std::string>(backend_, &Engine::set_voter, of_, voter, how, left_ms());
  }
  Result<void> wait_for_voters() const {
    for (;;) {
      PTWOP_TRY(const engine::GroupStatus now, status());
      const auto has_caught_up = [&](const std::string& voter) {
        return std::ranges::any_of(now.voters, [&](const auto& one) {
          return one.id == voter && one.state != "catching up";
        });
      };
      if (std::ranges::all_of(voters_, has_caught_up)) return {};
      if (backend_.ending()) return ending();
      if (left_ms() == 0)
        return fail(Code::timed_out,
                    "Some new voters have not caught up yet. They continue to fetch the partition. "
                    "Repeat the request to finish the move.");
      std::this_thread::sleep_for(std::chrono::milliseconds(kPlacementPollMs));
    }
  }

  Backend& backend_;
  const engine::GroupRef of_;
  std::vector<std::string> voters_;  ///< If empty, the engine chooses the voters.
  const uint64_t until_ms_;
};

}  // namespace

Result<void> sql_partitions(Request& request, const SqlPartitionsParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, database_type(request), params));
  Backend& backend = request.backend;
  const Later later = request.later(AnswerSize::large);
  if (page.channel->is_derived()) {
    backend.read([&backend, later, page] { later.answer(only_partition(backend, page.channel)); });
    return {};
  }
  // "main" is listed first, regardless of the other names.
  const bool first = !page.after;
  const std::string after = page.after == kMain ? "" : page.after.value_or("");
  const auto respond = [=, &backend](std::vector<PartitionStatus> found) {
    backend.read([=, &backend, found = std::move(found)]() mutable {
      const bool more = found.size() > page.limit;
      if (more) found.resize(page.limit);
      later.answer(render_object([&](EntryWriter& w) -> Result<void> {
        w.key("entries").array();
        for (const PartitionStatus& one : found)
          PTWOP_CHECK(write_partition(w, backend, page.channel, one));
        end_page(w, page, more ? std::optional(found.back().name) : std::nullopt);
        return {};
      }));
    });
  };
  backend.submit([=](Engine& engine) {
    const auto all = std::make_shared<std::vector<PartitionStatus>>();
    if (first)
      engine.group_status(page.channel->address, [all](const Result<engine::GroupStatus>& main) {
        if (main) all->push_back({std::string(kMain), ids_of(*main), *main});
      });
    engine.partitions(page.channel->address, after, page.limit + 1, [=](const auto& found) {
      if (!found) return later.fail(found.error());
      all->insert(all->end(), found->begin(), found->end());
      respond(*all);
    });
  });
  return {};
}

Result<void> sql_place(Request& request, const SqlPlaceParams& params) {
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::sql_type()));
  PTWOP_TRY(const std::string partition, partition_of(params.partition));
  if (partition == kMain)
    return fail(Code::invalid_params,
                "The partition \"main\" uses the channel's voters. Change them with raft.add and "
                "raft.remove.");
  const auto timeout_ms = static_cast<uint64_t>(params.timeout_ms);
  std::vector<std::string> voters;
  if (params.voters && json::count(*params.voters) > limits::kVotersMax)
    return fail(Code::invalid_params,
                "\"voters\" may name at most {} members. Nothing was changed.", limits::kVotersMax);
  if (params.voters)
    for (const json::Value& voter : json::Items(*params.voters)) voters.push_back(voter.text);
  if (params.drop && !voters.empty())
    return fail(Code::invalid_params, "\"drop\" cannot be combined with \"voters\".");
  Backend& backend = request.backend;
  const auto answer = done_at(request.later());
  const engine::GroupRef of = sqldb::group_of(channel, partition);
  if (params.drop) {
    backend.submit([=](Engine& engine) { engine.end_partition(of, timeout_ms, answer); });
    return {};
  }
  backend.work([=, &backend] { answer(Move(backend, of, voters, timeout_ms).run()); });
  return {};
}

}  // namespace ptwop::rpc
