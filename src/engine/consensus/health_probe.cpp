#include "engine/consensus/health_probe.h"

#include <algorithm>

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr size_t kReportedGroupsMax = 8192, kReportedGroupsPerMs = 20;
/// A voter that was last probed longer ago than this gets the full time to answer again.
constexpr uint64_t kSilenceKeptMs = 30'000;

}  // namespace

Result<std::vector<GroupFacts>> HealthProbe::groups() const {
  std::vector<GroupFacts> out;
  if (main_.state_machine().type().has_partitions()) {
    PTWOP_TRY(out, partitions_.facts());
  }
  out.insert(out.begin(), main_.facts());
  return out;
}

VoterReport& HealthProbe::report_of(const list::PublicKey& voter) {
  VoterReport& report = world_.voter_reports[core_.number].voters[voter];
  const auto heard = talk_.raft_heard_ms(voter);
  if (report.silent_since_ms && heard && *heard != report.heard_before) {
    report.silent_since_ms.reset();
    report.alive_ms = report.probed_ms;
  }
  return report;
}

void HealthProbe::send(const list::PublicKey& voter) {
  const uint64_t now = world_.now_ms();
  VoterReport& report = report_of(voter);
  if (!report.silent_since_ms || now > report.probed_ms + kSilenceKeptMs)
    report.silent_since_ms = now;
  report.probed_ms = now;
  report.heard_before = talk_.raft_heard_ms(voter).value_or(0);
  ipld::CborWriter probe;
  probe.array(1).unsigned_integer(now);
  Notice{Notice::Kind::probe, {}, probe.take()}.send(core_, voter);
}

void HealthProbe::on_probe(const list::PublicKey& from, BytesView message) {
  if (!core_.is_member(from)) return world_.refuse("stranger");
  ipld::CborReader in(message);
  in.array(1);
  const uint64_t time = in.unsigned_integer();
  if (!in.finish("probe")) return world_.refuse("malformed_message");
  if (world_.now_ms() < next_report_ms_[from]) return;  // it probes again
  main_.wake();  // a quiesced group notices neither a dead leader nor a lagging follower
  auto held = groups();
  if (!held) return core_.break_turn(held.error());
  next_report_ms_[from] = world_.now_ms() + held->size() / kReportedGroupsPerMs;
  std::erase_if(*held, [](const GroupFacts& group) { return !group.own; });
  const bool complete = held->size() <= kReportedGroupsMax && membership_->readable();
  held->resize(std::min(held->size(), kReportedGroupsMax));
  const auto problem = storage_problem(world_);
  const Storage storage = !problem                                          ? Storage::writable
                          : problem->kind == HealthProblem::Kind::disk_full ? Storage::full
                                                                            : Storage::failed;
  ipld::CborWriter out;
  out.array(4).unsigned_integer(time).unsigned_integer(static_cast<uint64_t>(storage));
  out.boolean(complete).array(held->size());
  for (const GroupFacts& group : *held) {
    out.array(4).bytes(group.log.view()).unsigned_integer(group.own->committed);
    out.unsigned_integer(group.own->applied).boolean(group.own->lost_log);
  }
  Notice{Notice::Kind::report, {}, out.take()}.send(core_, from);
}

void HealthProbe::on_report(const list::PublicKey& from, BytesView message) {
  ipld::CborReader in(message);
  in.array(4);
  const uint64_t time = in.unsigned_integer(), storage = in.unsigned_integer();
  const bool complete = in.boolean();
  const size_t count = in.array();
  if (count > kReportedGroupsMax || storage > static_cast<uint64_t>(Storage::failed)) in.fail();
  std::map<list::ListId, ReplicaProgress> held;
  for (size_t i = 0; i < count && in.ok(); ++i) {
    in.array(4);
    const auto log = list::read_octets<list::ListId>(in);
    held[log] = {in.unsigned_integer(), in.unsigned_integer(), in.boolean()};
  }
  if (!in.finish("report")) return world_.refuse("malformed_message");
  VoterReports& reports = world_.voter_reports[core_.number];
  const auto asked = reports.voters.find(from);
  if (asked == reports.voters.end()) return;
  VoterReport& report = asked->second;
  if (time > report.probed_ms || time < report.answered_ms.value_or(0)) return;
  report.storage = static_cast<Storage>(storage);
  report.groups = std::move(held);
  report.complete = complete;
  report.answered_ms = report.alive_ms = time;
  report.silent_since_ms.reset();
  talk_.note_raft_heard(from);
  ++reports.received;
}

}  // namespace ptwop::engine
