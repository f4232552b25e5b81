#include "engine/consensus/confirmations.h"

#include <algorithm>

#include "access/identity.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

/// A waiting replica repeats its query more often than this (waiters.h).
constexpr uint64_t kQueryKeptMs = 5'000;
constexpr size_t kQueriesMax = 1'024, kConfirmedMax = 16'384;
constexpr size_t kQueriedMembersMax = 16;

}  // namespace

bool Confirmations::has(const list::At& at) const {
  if (!stores(at.list)) return false;
  const auto reached =
      at.list == main_.applied().list ? main_.reached(at) : *partitions_.reached(at);
  return reached && *reached;
}

bool Confirmations::peer_has(std::string_view peer, const list::At& at) const {
  // The token of a partition that is not stored here was issued by a replica that stores it.
  if (peer == "any" && !stores(at.list)) return true;
  const Group* const group = at.list == main_.applied().list ? &main_ : partitions_.loaded(at.list);
  std::vector<list::PublicKey> holders;
  if (group) holders = group->others_with(at.position.number);
  for (auto it = confirmed_.lower_bound({at.list, {}});
       it != confirmed_.end() && it->first.first == at.list; ++it)
    if (it->second >= at.position.number) holders.push_back(it->first.second);
  return std::ranges::any_of(holders, [&](const list::PublicKey& id) {
    return !core_.has_left(id) &&
           (peer == "any" ? core_.is_member(id) : access::did_from(id) == peer);
  });
}

void Confirmations::ask(std::string_view peer, const list::At& at) {
  if (!membership_) return;
  std::vector<list::PublicKey> asked;
  for (const access::Member& member : membership_->members())
    if (member.id != world_.me.key() && (peer == "any" || access::did_from(member.id) == peer))
      asked.push_back(member.id);
  // Prefer the members that are connected, and among them the voters.
  std::ranges::stable_sort(asked, std::greater(), [this](const list::PublicKey& id) {
    return std::pair(core_.reaches(id), main_.votes(id));
  });
  if (asked.size() > kQueriedMembersMax) asked.resize(kQueriedMembersMax);
  for (const list::PublicKey& id : asked) send(Notice::Kind::query, id, at);
}

void Confirmations::send(Notice::Kind kind, const list::PublicKey& to, const list::At& at) {
  ipld::CborWriter out;
  out.array(2).unsigned_integer(at.position.number).unsigned_integer(at.position.tag);
  Notice{kind, at.list, out.take()}.send(core_, to);
}

void Confirmations::on_notice(const list::PublicKey& from, const Notice& notice) {
  if (!core_.is_member(from)) return world_.refuse("stranger");
  ipld::CborReader in(notice.payload);
  in.array(2);
  const list::At at{notice.log, {in.unsigned_integer(), in.unsigned_integer()}};
  if (!in.finish("position")) return world_.refuse("malformed_message");
  if (notice.kind == Notice::Kind::confirm) {
    if (confirmed_.size() >= kConfirmedMax) confirmed_.clear();  // Pending waits query again.
    uint64_t& index = confirmed_[{at.list, from}];
    index = std::max(index, at.position.number);
  } else if (queries_.size() < kQueriesMax) {
    queries_.push_back({from, at, world_.now_ms() + kQueryKeptMs});
    if (!has(at)) catch_up(at);
  }
}

void Confirmations::publish() {
  std::erase_if(queries_, [this](const Query& query) {
    if (!has(query.at)) return world_.now_ms() >= query.until_ms;
    send(Notice::Kind::confirm, query.from, query.at);
    return true;
  });
}

void Confirmations::catch_up(const list::At& at) {
  const std::string* const name = partitions_.name_of(at.list);
  if (!name) return main_.wake();  // its own log, or a partition whose placement has not arrived
  if (const auto group = partitions_.find(*name); group && *group) (*group)->wake();
}

}  // namespace ptwop::engine
