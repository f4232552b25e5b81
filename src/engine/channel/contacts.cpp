#include "engine/channel/contacts.h"

#include <algorithm>

#include "base/multiaddr.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr size_t kContactsPerChannelMax = 16, kRequestersMax = 16;
constexpr size_t kInvitedHubsMax = 2, kHubAddressesMax = 2;
/// `seen_ms` is stored with this precision, and a contact that is this old makes room for any.
constexpr uint64_t kContactDayMs = 86'400'000;
constexpr uint64_t kAskGapMs = 1'000, kAskPauseMsMin = 2'000;

bool has_global_address(const Contact& contact) {
  return !contact.addresses.empty() && scope_of(contact.addresses.front()) == AddressScope::global;
}

}  // namespace

void Contacts::write(ipld::CborWriter& out, const Contact& contact, uint64_t seen_ms) {
  out.array(3).text(contact.peer).unsigned_integer(seen_ms).array(contact.addresses.size());
  for (const std::string& address : contact.addresses) out.text(address);
}

std::vector<Contacts::Entry> Contacts::read(ipld::CborReader& in) const {
  std::vector<Entry> entries;
  const size_t count = in.array();
  if (count > kContactsPerChannelMax + 1) in.fail();
  while (in.ok() && entries.size() < count) {
    Entry& entry = entries.emplace_back();
    in.array(3);
    entry.contact.peer = in.text();
    entry.seen_ms = std::min(in.unsigned_integer(), world_.wall_ms());
    const size_t addresses = in.array();
    if (addresses > kPeerAddressesMax || !is_peer_id(entry.contact.peer)) in.fail();
    while (in.ok() && entry.contact.addresses.size() < addresses)
      if (peer_of(entry.contact.addresses.emplace_back(in.text())) != entry.contact.peer) in.fail();
  }
  return entries;
}

Result<void> Contacts::load() {
  PTWOP_TRY(const auto stored, world_.ports.store.get(Table::meta, meta_key('h', core_.number)));
  if (stored) {
    ipld::CborReader in(*stored);
    entries_ = read(in);
    if (!in.finish("contacts")) entries_.clear();  // They are only hints.
  }
  publish();
  return {};
}

void Contacts::save() {
  std::ranges::stable_sort(entries_, std::greater(), [](const Entry& entry) {
    return std::pair(has_global_address(entry.contact), entry.seen_ms / kContactDayMs);
  });
  ipld::CborWriter out;
  out.array(entries_.size());
  for (const Entry& entry : entries_) write(out, entry.contact, entry.seen_ms);
  turn_.txn.put(Table::meta, meta_key('h', core_.number), out.take());
  changed_ = true;
}

Contacts::Entry* Contacts::find(std::string_view peer) {
  const auto found = std::ranges::find(
      entries_, peer, [](const Entry& entry) -> std::string_view { return entry.contact.peer; });
  return found == entries_.end() ? nullptr : &*found;
}

Contacts::Entry* Contacts::admit(Entry entry) {
  if (entry.contact.peer == world_.own_contact.peer) return nullptr;
  if (Entry* known = find(entry.contact.peer)) return known;
  if (entries_.size() < kContactsPerChannelMax) return &entries_.emplace_back(std::move(entry));
  Entry& oldest = *std::ranges::min_element(entries_, {}, &Entry::seen_ms);
  if (oldest.seen_ms + 2 * kContactDayMs < entry.seen_ms) return &(oldest = std::move(entry));
  if (has_global_address(entry.contact) && !has_global_address(entries_.back().contact))
    return &(entries_.back() = std::move(entry));
  return nullptr;
}

void Contacts::add(const std::vector<std::string>& addresses) {
  std::map<std::string, std::vector<std::string>> by_peer;
  for (const std::string& address : addresses)
    by_peer[std::string(peer_of(address))].push_back(address);
  for (auto& [peer, given] : by_peer) {
    std::ranges::stable_sort(given, {}, scope_of);
    given.resize(std::min(given.size(), kPeerAddressesMax));
    std::erase_if(entries_, [&id = peer](const Entry& entry) { return entry.contact.peer == id; });
    if (entries_.size() == kContactsPerChannelMax) entries_.pop_back();
    entries_.insert(entries_.begin(), {{peer, std::move(given)}, world_.wall_ms()});
  }
  if (!by_peer.empty()) save();
}

std::vector<std::string> Contacts::for_invitation() const {
  if (!world_.ports.connections) return {};
  std::vector<std::string> addresses = world_.own_contact.addresses;
  for (size_t i = 0; i < std::min(entries_.size(), kInvitedHubsMax); ++i) {
    const std::vector<std::string>& its = entries_[i].contact.addresses;
    for (size_t j = 0; j < std::min(its.size(), kHubAddressesMax); ++j)
      if (scope_of(its[j]) == AddressScope::global) addresses.push_back(its[j]);
  }
  return addresses;
}

void Contacts::on_heard(const list::PublicKey& member, std::string_view peer) {
  if (!world_.ports.connections || member == world_.me.key() || !is_peer_id(peer)) return;
  const uint64_t wall_ms = world_.wall_ms();
  const bool is_new = !find(peer);
  Entry* const entry = admit({{std::string(peer), {}}, wall_ms});
  if (!entry) return;
  entry->member = member;
  if (!is_new && wall_ms < entry->seen_ms + kContactDayMs) return;
  entry->seen_ms = wall_ms;
  save();
}

void Contacts::on_members_changed() {
  if (!world_.ports.connections) return;
  changed_ = true;
  const auto has_left = [this](const Entry& entry) {
    return entry.member && !core_.is_member(*entry.member);
  };
  if (std::erase_if(entries_, has_left) > 0) save();
}

void Contacts::on_message(const list::PublicKey& from, BytesView message) {
  if (!world_.ports.connections || !core_.is_member(from)) return;
  const auto text = world_.me.open(message.substr(1));
  if (!text) return world_.refuse("malformed_message");
  ipld::CborReader in(*text);
  in.array(2);
  const bool is_request = in.boolean();
  const std::vector<Entry> theirs = read(in);
  if (!in.finish("contacts") || theirs.empty()) return world_.refuse("malformed_message");
  for (const Entry& told : theirs) {
    Entry* const entry = admit(told);
    if (!entry) continue;
    // A member's word on its own Kubo counts for more than what others remember of it.
    const bool is_senders = &told == &theirs.front();
    if (is_senders || (!entry->has_spoken && !told.contact.addresses.empty() &&
                       (entry->contact.addresses.empty() || told.seen_ms > entry->seen_ms))) {
      entry->contact = told.contact;
      entry->seen_ms = std::max(entry->seen_ms, told.seen_ms);
    }
    if (!is_senders) continue;
    entry->has_spoken = true;
    entry->member = from;
    entry->ask_at_ms = entry->ask_pause_ms = 0;
  }
  save();
  if (!is_request)
    shared_ = world_.own_contact;
  else if (requesters_.size() < kRequestersMax)
    requesters_.insert(from);
}

void Contacts::publish() {
  if (!world_.ports.connections) return;
  if (!world_.own_contact.peer.empty()) {
    for (const list::PublicKey& requester : std::exchange(requesters_, {})) send(requester, false);
    ask();
  }
  if (!std::exchange(changed_, false)) return;
  std::vector<Contact> contacts;
  contacts.reserve(entries_.size());
  for (const Entry& entry : entries_) contacts.push_back(entry.contact);
  const bool has_others = !membership_ || membership_->manifest().is_public ||
                          membership_->members().size() > 1 || !membership_->invites().empty();
  world_.ports.connections->keep(record_.cid, std::move(contacts), has_others);
}

// Asks after a start or a move, and members whose addresses are unknown. Released daemons never
// respond, so the pause grows without a limit.
void Contacts::ask() {
  const uint64_t now = world_.now_ms();
  if (now < ask_at_ms_) return;
  const auto due = std::ranges::find_if(entries_, [&](const Entry& entry) {
    return entry.member && now >= entry.ask_at_ms &&
           (shared_ != world_.own_contact ||
            (!entry.has_spoken && entry.contact.addresses.empty()));
  });
  if (due == entries_.end() || !talk_.heard() || !core_.is_member(world_.me.key())) return;
  due->ask_pause_ms = std::max(2 * due->ask_pause_ms, kAskPauseMsMin);
  due->ask_at_ms = now + due->ask_pause_ms;
  ask_at_ms_ = now + kAskGapMs;
  send(*due->member, true);
}

void Contacts::send(const list::PublicKey& to, bool is_request) {
  ipld::CborWriter out;
  out.array(2).boolean(is_request).array(1 + entries_.size());
  write(out, world_.own_contact, world_.wall_ms());
  for (const Entry& entry : entries_) write(out, entry.contact, entry.seen_ms);
  if (const auto sealed = access::seal(to, out.out())) talk_.send_signed(to, 'A' + *sealed);
}

}  // namespace ptwop::engine
