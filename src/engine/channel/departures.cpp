// Channel: the stored record of the members that have left. Without it, a Raft replica would count
// on a voter's copy again after a restart. What the replicator has heard since takes precedence.
#include "engine/channel/channel.h"

namespace ptwop::engine {

Result<void> Channel::load_left_members() {
  constexpr size_t kKeyBytes = list::PublicKey::kSize;
  PTWOP_TRY(const auto row, core_.load_row(Meta::left_members));
  for (size_t at = 0; row && at + kKeyBytes <= row->size(); at += kKeyBytes)
    core_.left_members.insert(list::PublicKey::from(BytesView(*row).substr(at, kKeyBytes)));
  return {};
}

void Channel::save_left_members() {
  Bytes row;
  for (const list::PublicKey& key : core_.left_members) row.append(key.view());
  core_.world.turn.txn.put(Table::meta, meta_key(Meta::left_members, core_.number), std::move(row));
}

void Channel::note_left(const list::PublicKey& member) {
  if (core_.quarantine || !core_.left_members.insert(member).second) return;
  if (!core_.has_left(member)) return void(core_.left_members.erase(member));  // It is back.
  std::erase_if(core_.left_members, [this](const auto& key) { return !core_.is_member(key); });
  save_left_members();
}

void Channel::forget_returned_members() {
  if (!core_.talk.replicator().take_has_new_peer()) return;
  const auto is_back = [this](const list::PublicKey& key) { return !core_.has_left(key); };
  if (std::erase_if(core_.left_members, is_back) > 0) save_left_members();
}

}  // namespace ptwop::engine
