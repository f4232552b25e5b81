#include "engine/consensus/copies.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/phrases.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kCopyQueryMs = 400, kRespondsMs = 20'000;

}  // namespace

// A later log alone proves nothing: it may end with a leader's empty entries.
bool is_better(const CopyStatus& one, const CopyStatus& other) {
  if (!one.intact || one.version == 0) return false;
  return !other.intact || (one.last > other.last && one.version > other.version);
}

std::string restore_command(const ChannelView& channel) {
  const types::Type* type = channel.type;
  return fmt::format("ptwopctl raft restore {}{}", shell_quoted(channel.name),
                     type && type->has(types::Feature::tables) ? " 'partition=*'" : "");
}

std::vector<list::PublicKey> Copies::readers() const {
  std::vector<list::PublicKey> out;
  for (const access::Member& member : membership_->members())
    if (member.id != world_.me.key() && access::reads(member.role)) out.push_back(member.id);
  return out;
}

std::vector<list::PublicKey> Copies::silent() const {
  std::vector<list::PublicKey> out = readers();
  std::erase_if(out, [this](const list::PublicKey& id) {
    const auto report = reports_.find(id);
    return report != reports_.end() && report->second.is_current;
  });
  return out;
}

void Copies::compare(const CopyStatus& own) {
  compared_ = own;
  for (auto& [id, report] : reports_) report.is_current = false;
  until_ms_ = world_.now_ms() + (world_.ports.has_kubo ? kCompareMs : 0);
  ask_at_ms_ = 0;
}

void Copies::tick() {
  const uint64_t now = world_.now_ms();
  if (now < ask_at_ms_) return;
  ask_at_ms_ = now + (now < until_ms_ ? kCopyQueryMs : kCompareMs);
  for (const list::PublicKey& id : silent())
    Notice{Notice::Kind::copy_query, home_.order, {}}.send(core_, id);
}

void Copies::report(ChannelCore& core, const list::PublicKey& to, const list::ListId& log,
                    const CopyStatus& own) {
  ipld::CborWriter out;
  out.array(4).unsigned_integer(own.last.term).unsigned_integer(own.last.index);
  const Bytes payload = out.unsigned_integer(own.version).boolean(own.intact).take();
  Notice{Notice::Kind::copy_report, log, payload}.send(core, to);
}

void Copies::on_report(const list::PublicKey& from, BytesView payload) {
  ipld::CborReader in(payload);
  in.array(4);
  const CopyStatus copy{
      {in.unsigned_integer(), in.unsigned_integer()}, in.unsigned_integer(), in.boolean()};
  if (!in.finish("copy report")) return world_.refuse("malformed_message");
  reports_[from] = {copy, world_.now_ms(), true};
}

std::optional<list::PublicKey> Copies::better_than(const CopyStatus& own) const {
  std::optional<list::PublicKey> holder;
  CopyStatus best = own;
  for (const list::PublicKey& id : readers())
    if (const auto theirs = of(id); theirs && is_better(*theirs, best)) {
      holder = id;
      best = *theirs;
    }
  return holder;
}

std::string Copies::subject() const {
  return home_.address.empty() ? record_.name
                               : fmt::format("partition {} of {}", home_.partition, record_.name);
}

std::optional<Loss> Copies::loss_by_forcing(const CopyStatus& own) const {
  const std::string command = restore_command(*core_.view);
  if (const auto holder = better_than(own))
    return Loss{
        fmt::format("The member {} has {} of {}, which a new group from this one would replace.",
                    access::did_from(*holder), own.intact ? "a later copy" : "an intact copy",
                    subject()),
        fmt::format("To continue from that copy, run: {} from={}.", command,
                    access::did_from(*holder))};
  for (const list::PublicKey& id : readers())
    if (core_.reach.releases.is_refused(id))
      return Loss{
          fmt::format("The member {} runs a ptwopd that is too old to report its copy of {}. "
                      "It may have later writes, which a new group would replace.",
                      access::did_from(id), subject()),
          "Upgrade ptwopd on that machine first."};
  const std::vector<list::PublicKey> away = silent();
  if (own.intact || away.empty()) return std::nullopt;
  return Loss{fmt::format("This copy of {} was damaged. The member {} has not responded, and may "
                          "have an intact copy, which a new group would replace.",
                          subject(), access::did_from(away.front())),
              fmt::format("Connect that member. Then run: {}.", command)};
}

bool Copies::responds(const list::PublicKey& member) const {
  const auto report = reports_.find(member);
  return report != reports_.end() && world_.now_ms() < report->second.at_ms + kRespondsMs;
}

bool Copies::has_equal() const {
  return std::ranges::any_of(reports_, [&](const auto& report) {
    return report.second.is_current && !is_better(compared_, report.second.copy);
  });
}

std::optional<Loss> Copies::loss_by_leaving(const std::vector<list::PublicKey>& voters) const {
  const auto may_have_all = [&](const list::PublicKey& id) {
    const auto theirs = of(id);
    return theirs ? !is_better(compared_, *theirs)
                  : id != world_.me.key() && std::ranges::count(voters, id) > 0;
  };
  if (std::ranges::any_of(readers(), may_have_all) || std::ranges::any_of(voters, may_have_all))
    return std::nullopt;
  const std::string name = shell_quoted(record_.name);
  return Loss{fmt::format("No other member is known to have all writes of {}.", subject()),
              fmt::format("Let another member catch up, or save the data first: {}.",
                          core_.view->has(types::Feature::tables)
                              ? fmt::format("ptwopctl sql export {} FILE partition={} stale=true",
                                            name, shell_quoted(home_.partition))
                              : "ptwopctl backup TO")};
}

}  // namespace ptwop::engine
