// The rules for retention, compaction and cut-off writes.
#include "rpc/health/retention_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

constexpr uint64_t kReportLateMs = uint64_t{30} * 86'400'000;

/// The reasons in `space.stays` that a user can act on. `{0}` is the channel, and `{1}` is
/// kNotByTurns.
constexpr struct {
  std::string_view why;
  std::optional<Kind> problem;
  std::string_view text, remedy;
} kStayReasons[] = {
    {engine::retained::kUnconfirmed, Kind::unconfirmed,
     "is kept because a compaction did not cover it, so other replicas may lack those writes",
     "This replica keeps them until their writer or an admin has re-appended or confirmed them. "
     "Bring one of those daemons online at the same time as this one. {1} Or export the channel "
     "here: ptwopctl channel export {0} FILE. Then import it there: ptwopctl channel import FILE. "
     "Do not leave the channel before that. A revoked daemon gets no "
     "confirmation, and reports this until it leaves: ptwopctl channel leave {0} force=true."},
    {engine::retained::kSumDiffers, Kind::sum_differs,
     "adds up to other totals than the admin's compaction states, so replicas may show different "
     "sums",
     "This replica keeps those lists. Compare ptwopctl count list {0} with an admin's replica, and "
     "run ptwopctl channel verify {0} on both. To take the admin's sums, export the channel, and "
     "then leave it with force=true and join it again."},
    {engine::retained::kAdminAway,
     {},
     "cannot be reclaimed until an admin's daemon has been online",
     "An admin's daemon re-appends the live data. If all admins are gone for good, move to a new "
     "channel (manual/recover.md). To list the admins: ptwopctl channel members {0}"},
    {engine::retained::kCopiesMissing,
     {},
     "cannot be reclaimed until the copies of their live data have arrived",
     "An admin's daemon re-appended that data. A replica of {0} that has it must be online."},
    {engine::retained::kWriterAway,
     {},
     "cannot be reclaimed until the writers' daemons have separated dead values from live ones",
     "Those values share a batch or document. An admin's list may hold copies of any writer's "
     "batches. Keep the writer's daemon online at the same time as an admin's. {1} "
     "If they cannot meet, or the writer has the send role, put the live keys or whole documents "
     "of {0} again, or delete them. To erase at once, purge after either remedy."},
    {engine::retained::kUnsigned,
     {},
     "cannot be reclaimed until the writes that lack a valid signature are replaced",
     "No correct daemon makes such writes, so revoke that member. Then rewrite or delete what is "
     "still live of its writes to {0}."},
    {engine::retained::kFutureCompaction,
     {},
     "cannot be reclaimed until the time of a compaction that is stamped in the future has come",
     "If this machine's clock is behind, correct it. If it was ahead when {0} was compacted, let "
     "another admin's daemon compact, or leave the channel and join it again. Leaving discards "
     "the writes that no other member has."},
    {engine::retained::kUnread,
     {},
     "cannot be reclaimed until they can be read here",
     "Update ptwopd if a newer version writes to {0}. Otherwise this replica lacks a key, and "
     "another admin's daemon, if there is one, will compact them."}};

/// What a replica that hears no admin adds to `admin_away`. It cannot tell if excerpts are needed.
constexpr std::string_view kExcerptCondition =
    ", at the same time as their writer's if dead values share a batch or document with live ones";
constexpr std::string_view kExcerptRemedy =
    "Run ptwopctl doctor on an admin's machine once it has synced. It tells whether such values "
    "remain, and how to erase them without the writer.";

void check_staying(const engine::ChannelInfo& info, const Report& report) {
  const types::Type* type = info.channel->type;
  for (const auto& [why, problem, text, remedy] : kStayReasons) {
    uint64_t bytes = 0;
    std::set<std::string> writers;
    for (const engine::RetainedList& list : info.staying)
      if (list.why == why) {
        bytes += list.bytes;
        writers.insert(list.writer);
      }
    if (writers.empty()) continue;
    std::string cause =
        fmt::format("{} in old lists of {} {}", bytes < 1024 ? "data" : size_text(bytes),
                    fmt::join(writers, ", "), text);
    std::string advice = stay_remedy(why, report.channel);
    if (why == engine::retained::kAdminAway && type && !type->is_sum()) {
      cause += kExcerptCondition;
      advice = fmt::format("{} {}", kExcerptRemedy, advice);
    }
    report.problem(problem, std::move(cause), std::move(advice));
  }
}

// An admin may have copied this daemon's writes whole, and `space.stays` omits such recent lists.
void check_purge(uint64_t purge_ms, uint64_t now_ms, const Report& report) {
  if (purge_ms == 0 || purge_ms + kReportLateMs < now_ms) return;
  report.note(fmt::format("the purge of {} may have left values that this daemon wrote in one "
                          "batch or document with live ones",
                          utc_time(purge_ms)),
              fmt::format("This daemon separates them only while an admin's daemon is online at "
                          "the same time. {} {}",
                          kNotByTurns, kExcerptRemedy));
}

void check_late(const engine::ChannelInfo& info, uint64_t now_ms, const Report& report) {
  const engine::LateWrites& late = info.late;
  if (late.nodes == 0 || late.seen_ms + kReportLateMs < now_ms) return;
  std::string advice =
      "Newer deletions had already been dropped. Check that writer's data, and delete again what "
      "has returned.";
  if (info.kept.tombstone_ms)
    advice += fmt::format(
        " To remember deletions for longer: ptwopctl channel set {} tombstone_ms=DURATION",
        shell_quoted(report.channel));
  report.note(
      fmt::format("{} may have brought deleted data back; the last one, by {}, arrived at {}",
                  counted(late.nodes, "late write"), access::did_from(late.writer),
                  utc_time(late.seen_ms)),
      advice);
}

void check_cut_off(const engine::ChannelInfo& info, bool is_admin, const Report& report) {
  const bool can_read = info.channel->readable;
  std::string delivery =
      is_admin ? ""
               : fmt::format(
                     "An admin gets them from this replica only while both are online at the same "
                     "time, or by importing its export. {} ",
                     kNotByTurns);
  if (!is_admin && !can_read)
    delivery += "If an admin has decided on them already, this replica learns that within a day. ";
  for (const auto& [key, cut] : info.cut_off) {
    const std::string writer = access::did_from(key);
    if (cut.writes > 0)
      report.problem(
          cut.needed ? std::optional(Kind::cut_off) : std::nullopt,
          fmt::format("a revocation, key rotation or fork has cut off {} of {}{}",
                      counted(cut.writes, can_read ? "write" : "batch"), writer,
                      cut.needed
                          ? fmt::format("; {} replaced a value that is now erased", cut.needed)
                          : ""),
          fmt::format(
              "{0}To list the writes, an admin runs: ptwopctl channel adopt {1} {2} dry_run=true. "
              "To "
              "accept them, which gives the writer no role back: ptwopctl channel adopt {1} {2}. "
              "To "
              "reject them for good, even if the values that they replaced are erased: ptwopctl "
              "channel adopt {1} {2} discard=true.",
              delivery + (cut.needed ? "First keep an admin and the writers online at the same "
                                       "time for a few minutes: the admin's daemon restores such "
                                       "keys by itself. "
                                     : ""),
              shell_quoted(report.channel), writer));
    if (cut.kept > 0)
      report.note(fmt::format("cut-off writes of {} to {} were re-appended, because "
                              "the values that they replaced are erased: {}",
                              writer, counted(cut.kept, "key"), cut.kept_keys),
                  "Check those values if you do not trust that writer.");
  }
}

void check_lost(const engine::ChannelInfo& info, uint64_t now_ms, const Report& report) {
  for (const engine::LostList& list : info.lost)
    if (list.seen_ms + kReportLateMs >= now_ms)
      report.problem(
          Kind::data_lost,
          fmt::format("writes of {} may be lost: their list {} was compacted, and no member "
                      "had all of its data",
                      list.writer, list.list),
          "They return if a replica that has them comes online, or is restored from a backup. "
          "Otherwise write them again. This is reported for 30 days, or until you run: ptwopctl "
          "system repair accept_loss=true.");
}

}  // namespace

std::string stay_remedy(std::string_view why, std::string_view channel) {
  for (const auto& reason : kStayReasons)
    if (reason.why == why)
      return fmt::format(fmt::runtime(reason.remedy), shell_quoted(channel), kNotByTurns);
  return "";
}

void check_retention(const Facts& facts, const engine::ChannelFacts& channel,
                     const Report& report) {
  const engine::ChannelInfo& info = channel.info;
  const auto me = std::ranges::find(channel.members, facts.identity, &engine::Member::id);
  check_staying(info, report);
  check_purge(channel.purge_awaiting_admin_ms, facts.now_ms, report);
  check_late(info, facts.now_ms, report);
  check_cut_off(info, me != channel.members.end() && me->role == "admin", report);
  check_lost(info, facts.now_ms, report);
}

}  // namespace ptwop::rpc::health
