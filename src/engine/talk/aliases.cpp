#include "engine/talk/aliases.h"

#include <algorithm>

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

// Who has not heard of the newest key yet goes by one of the last.
constexpr size_t kEpochsMax = 3;
constexpr size_t kNamesMax = 1024;
constexpr size_t kOwnNameTimes = 8;

}  // namespace

Aliases::Aliases(const access::Identity& me, const ipld::Cid& channel,
                 const std::optional<access::Membership>& membership)
    : me_(me),
      channel_(channel),
      membership_(membership),
      stranger_(*access::alias_of(me.key(), channel, me.derive("stranger", channel.bytes()))),
      own_(stranger_) {}

// The grants of writers and relays are public, and members without a key cannot resolve an alias.
bool Aliases::in_sight(const list::PublicKey& id) const {
  return membership_ && (membership_->manifest().is_public || membership_->may_write(id) ||
                         membership_->find_grant(id, access::Role::relay));
}

std::vector<const access::Epoch*> Aliases::newest() const {
  std::vector<const access::Epoch*> out;
  for (const auto& [cid, epoch] : membership_->epochs())
    if (!epoch.secret.empty()) out.push_back(&epoch);
  const access::Epoch* current = membership_->current_epoch();
  std::ranges::sort(out, std::greater(), [current](const access::Epoch* one) {
    return std::tuple(one == current, one->place.time, one->cid);
  });
  out.resize(std::min(out.size(), kEpochsMax));
  return out;
}

void Aliases::update() {
  if (!std::exchange(stale_, false)) return;
  const auto before = std::exchange(aliases_, {});
  whose_.clear();
  own_ = stranger_;
  newest_ = {};
  if (!membership_) return;
  const std::vector<list::PublicKey> readers = membership_->readers();
  for (const access::Epoch* epoch : newest()) {
    if (!newest_) newest_ = epoch->cid;
    for (const list::PublicKey& id : readers) {
      const std::pair key(epoch->cid, id);
      const auto made = before.find(key);
      const auto alias = made == before.end() ? access::alias_of(id, channel_, epoch->secret)
                                              : std::optional(made->second);
      if (!alias) continue;  // nobody has that key
      aliases_[key] = *alias;
      whose_[alias->key] = id;
      if (id == me_.key() && epoch->cid == newest_) own_ = *alias;
    }
  }
}

const access::Alias* Aliases::own() {
  if (in_sight(me_.key()) || PTWOP_MUTANT(readers_in_sight)) return nullptr;
  update();
  return &own_;
}

list::PublicKey Aliases::whose(const list::PublicKey& key) {
  if (key == stranger_.key) return me_.key();
  if (in_sight(key)) return key;
  update();
  const auto it = whose_.find(key);
  return it == whose_.end() ? key : it->second;
}

void Aliases::on_heard(const list::PublicKey& id, const list::PublicKey& key) {
  if (names_.size() >= kNamesMax) names_.clear();
  Heard& heard = names_[id];
  heard = {key, heard.key == key ? heard.times + 1 : 1};
}

std::optional<list::PublicKey> Aliases::name(const list::PublicKey& id) {
  if (in_sight(id)) return id;
  update();
  const auto heard = names_.find(id);
  const auto alias = aliases_.find({newest_, id});
  // Whoever it told something over a stream may have repeated that on the topic, in its own name.
  // But who goes by nothing else there takes itself for a writer, and knows no alias of its own:
  // one of us has not heard of a fork among the control nodes.
  const bool repeated =
      heard != names_.end() && heard->second.key == id && heard->second.times < kOwnNameTimes;
  if (alias != aliases_.end() && (heard == names_.end() || repeated)) return alias->second.key;
  if (heard == names_.end()) return std::nullopt;
  return heard->second.key;
}

}  // namespace ptwop::engine
