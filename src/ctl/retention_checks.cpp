#include "ctl/retention_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr int64_t kReportLateMs = int64_t{30} * 86'400'000;

/// The reasons in `space.stays` that a user can act on. `{0}` is the channel.
constexpr struct {
  std::string_view why;
  Verdict verdict;
  std::string_view text, remedy;
} kStayReasons[] = {
    {"unconfirmed", Verdict::problem,
     "is kept because a compaction did not cover it, so other replicas may lack those writes",
     "This replica keeps them until their writer or an admin has re-appended or confirmed them. "
     "Bring one of those daemons online, or run ptwopctl channel export {0} FILE here and ptwopctl "
     "channel import FILE there. Do not leave the channel before that."},
    {"sum_differs", Verdict::problem,
     "adds up to other totals than the admin's compaction states, so replicas may show different "
     "sums",
     "This replica keeps those lists. Compare ptwopctl count list {0} with an admin's replica, and "
     "run ptwopctl channel verify {0} on both."},
    {"admin_away", Verdict::note, "cannot be reclaimed until an admin's daemon has been online",
     "That daemon re-appends their live data. If all admins are gone for good, move to a new "
     "channel (manual/recover.md). To list the admins: ptwopctl channel members {0}"},
    {"copies_missing", Verdict::note,
     "cannot be reclaimed until the copies of their live data have arrived",
     "An admin's daemon re-appended that data. A replica of {0} that has it must be online."},
    {"writer_away", Verdict::note,
     "cannot be reclaimed until the writers' daemons have separated dead values from live ones",
     "Those values share a batch or document. Update the writer's ptwopd and bring it online "
     "together with an admin's. If the writer is gone or has the send role, rewrite or delete what "
     "is still live of its writes to {0}."},
    {"older_member", Verdict::note,
     "cannot be reclaimed until a member with an older daemon has received them",
     "Bring that member online, update its ptwopd, or revoke it. To list the members: ptwopctl "
     "channel members {0}"},
    {"future_compaction", Verdict::note,
     "cannot be reclaimed until the time of a compaction that is stamped in the future has come",
     "If this machine's clock is behind, correct it. If it was ahead when {0} was compacted, let "
     "another admin's daemon compact, or leave the channel and join it again. Leaving discards "
     "the writes that no other member has."},
    {"unread", Verdict::note, "cannot be reclaimed until they can be read here",
     "Update ptwopd if a newer version writes to {0}. Otherwise this replica lacks a key, and "
     "another admin's daemon, if there is one, will compact them."}};

void add_staying(const json::Value& channel, std::vector<Finding>& out) {
  const std::string name = clean(member_text(channel, "name"));
  for (const auto& [why, verdict, text, remedy] : kStayReasons) {
    int64_t bytes = 0;
    std::set<std::string> writers;
    for (const json::Value& list : member(member(channel, "space"), "stays").items)
      if (member_text(list, "why") == why) {
        bytes += member_integer(list, "bytes");
        writers.insert(clean(member_text(list, "writer")));
      }
    if (!writers.empty())
      out.push_back(
          {"channel", verdict,
           fmt::format("{}: {} in old lists of {} {}", name,
                       bytes < 1024 ? "data" : size_text(bytes), fmt::join(writers, ", "), text),
           fmt::format(fmt::runtime(remedy), shell_quoted(name))});
  }
}

void add_late(const json::Value& channel, int64_t now_ms, std::vector<Finding>& out) {
  const json::Value* late = channel.find("late");
  if (!late || member_integer(*late, "seen_ms") < now_ms - kReportLateMs) return;
  const std::string name = clean(member_text(channel, "name"));
  const int64_t nodes = member_integer(*late, "nodes");
  std::string advice =
      "Newer deletions had already been dropped. Check that writer's data, and delete again what "
      "has returned.";
  if (channel.find("tombstone_ms"))
    advice += fmt::format(
        " To remember deletions for longer: ptwopctl channel set {} tombstone_ms=DURATION",
        shell_quoted(name));
  out.push_back(
      {"channel", Verdict::note,
       fmt::format("{}: {} late write{} may have brought deleted data back; the last one, by {}, "
                   "arrived at {}",
                   name, nodes, nodes == 1 ? "" : "s", clean(member_text(*late, "writer")),
                   local_time(member_integer(*late, "seen_ms"))),
       std::move(advice)});
}

void add_cut_off(const json::Value& channel, std::vector<Finding>& out) {
  const std::string name = clean(member_text(channel, "name"));
  for (const json::Value& one : member(channel, "cut_off").items) {
    const std::string writer = clean(member_text(one, "writer"));
    const int64_t writes = member_integer(one, "writes"), needed = member_integer(one, "needed");
    if (writes > 0)
      out.push_back(
          {"channel", needed ? Verdict::problem : Verdict::note,
           fmt::format("{}: a revocation, key rotation or fork has cut off {} write{} of {}{}",
                       name, writes, writes == 1 ? "" : "s", writer,
                       needed
                           ? fmt::format("; the values that {} of them replaced are erased", needed)
                           : ""),
           fmt::format("On an admin's machine, ptwopctl channel adopt {} {} dry_run=true lists "
                       "them. Without dry_run it accepts them, and discard=true rejects them. The "
                       "writer gets no role back.",
                       shell_quoted(name), writer)});
    if (const int64_t kept = member_integer(one, "kept"); kept > 0)
      out.push_back({"channel", Verdict::note,
                     fmt::format("{}: cut-off writes of {} to {} key{} were re-appended, because "
                                 "the values that they replaced are erased: {}",
                                 name, writer, kept, kept == 1 ? "" : "s",
                                 clean_json(to_json(member(one, "kept_keys")))),
                     "Check those values if you do not trust that writer."});
  }
}

void add_lost(const json::Value& channel, int64_t now_ms, std::vector<Finding>& out) {
  for (const json::Value& list : member(channel, "lost").items)
    if (member_integer(list, "seen_ms") >= now_ms - kReportLateMs)
      out.push_back(
          {"channel", Verdict::problem,
           fmt::format("{}: writes of {} may be lost: their list {} was compacted, and no member "
                       "had all of its data",
                       clean(member_text(channel, "name")), clean(member_text(list, "writer")),
                       clean(member_text(list, "list"))),
           "They return if a replica that has them comes online, or is restored from a backup. "
           "Otherwise write them again. This is reported for 30 days."});
}

void add_older(const json::Value& channel, std::vector<Finding>& out) {
  const bool sums = member_text(channel, "type") == "count";
  const bool lacks = !sums && member_true(channel, "not_for_older");
  for (const json::Value& id : member(channel, "older").items)
    out.push_back(
        {"peers", Verdict::note,
         fmt::format("{}: the daemon of {} runs an older version, and may {}{}",
                     clean(member_text(channel, "name")), clean(id.text),
                     sums ? "show sums that omit data compacted before it joined"
                          : "keep and show data that is past the channel's retention",
                     lacks ? ", and lack data compacted before it joined" : ""),
         sums ? "Update ptwopd on that machine. It then catches up automatically."
              : "Update ptwopd on that machine. It then catches up automatically. Until then, this "
                "replica keeps a whole batch as long as any part of it is needed."});
}

}  // namespace

void add_retention_findings(const json::Value& channel, int64_t now_ms, std::vector<Finding>& out) {
  add_staying(channel, out);
  add_late(channel, now_ms, out);
  add_cut_off(channel, out);
  add_lost(channel, now_ms, out);
  add_older(channel, out);
}

}  // namespace ptwop::ctl
