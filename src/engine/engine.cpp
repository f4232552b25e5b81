#include "engine/engine.h"

#include <algorithm>

#include "access/manifest.h"
#include "access/ticket.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/channel/relays.h"
#include "engine/common/records.h"
#include "engine/common/row_kinds.h"
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

constexpr std::string_view kAddressPrefix = "/ptwop/";

// U+0080 to U+009F
bool has_c1_control(std::string_view text) {
  for (size_t i = 0; i + 1 < text.size(); ++i)
    if (text[i] == '\xc2' && static_cast<unsigned char>(text[i + 1]) < 0xa0) return true;
  return false;
}

bool valid_name(std::string_view name) {
  return !name.empty() && name.size() <= limits::kNameBytesMax && name[0] != '/' &&
         valid_utf8(name) &&
         std::none_of(name.begin(), name.end(),
                      [](unsigned char c) { return c < 0x20 || c == 0x7f; }) &&
         !has_c1_control(name);
}

Error bad_name() {
  return fail(Code::invalid_params,
              "a channel name must be 1 to 64 bytes of UTF-8, without control characters, and must "
              "not start with '/'");
}

Error name_taken(std::string_view name) {
  return fail(Code::exists, "a channel named '{}' already exists on this daemon", name);
}

}  // namespace

Error no_channel(std::string_view name) {
  return fail(
      Code::no_channel,
      "no channel is named '{}' on this daemon: see channel.list, or join it by its address", name);
}
Error no_manifest() {
  return fail(
      Code::no_manifest,
      "the channel's manifest has not arrived yet from another replica or from Kubo: try again");
}

Result<Channel*> usable(Channel* found, std::string_view name) {
  if (!found) return no_channel(name);
  if (found->quarantine()) return *found->quarantine();
  return found;
}

Result<Channel*> with_manifest(Channel* found, std::string_view name) {
  if (found && !found->quarantine() && !found->membership()) return no_manifest();
  return usable(found, name);
}

Engine::Engine(Ports ports, access::Identity identity, size_t topics_max)
    : impl_(std::make_unique<Impl>(*this, std::move(ports), std::move(identity), topics_max)) {}
Engine::~Engine() = default;

const access::Identity& Engine::identity() const { return impl_->world.me; }
Directory& Engine::directory() { return impl_->directory; }

Channel& Engine::Impl::add_channel(ChannelRecord record) {
  const uint32_t number = world.take_number();
  if (!PTWOP_MUTANT(same_incarnation))
    world.ports.entropy.fill(record.data.raw.data(), list::Incarnation::kSize);
  world.ports.entropy.fill(record.control.raw.data(), list::Incarnation::kSize);
  Channel& channel = channels.add(make_channel(number, std::move(record)));
  channel.save();
  channels_changed = true;
  return seize(channel);
}

void Engine::create(std::string name, std::string type, bool is_public, Done<ChannelRef> done,
                    const Retention& kept, const UpgradeSettings& upgrades) {
  Impl& e = *impl_;
  World& world = e.world;
  if (!valid_name(name)) return e.refuse(done, bad_name());
  const types::Type* const known_type = types::find_type(type);
  if (!known_type)
    return e.refuse(done, fail(Code::invalid_params,
                               "'{}' is not a channel type that this version supports", type));
  if (e.channels.find(name)) return e.refuse(done, name_taken(name));
  access::Manifest manifest;
  manifest.type = std::move(type);
  manifest.is_public = is_public;
  manifest.creator = world.me.key();
  manifest.salt = world.ports.entropy.bytes(16);
  std::optional<access::JournalOp> journal;
  if (!upgrades.journal.empty()) {
    assert(access::is_journal_name(upgrades.journal));
    journal = {std::move(manifest.salt), lower(upgrades.journal)};
    manifest.salt = journal->salt();
  }
  manifest.created_ms = world.wall_ms();
  ChannelRecord record;
  record.name = std::move(name);
  record.manifest = access::seal_manifest(manifest, world.me);
  record.cid = manifest.cid;
  Channel& channel = e.add_channel(std::move(record));
  channel.begin(std::move(manifest));
  // The first node, so that a replica that has the key or a role also knows the journal.
  if (journal) channel.govern({access::encode(*journal)});
  if (!is_public) {
    auto epoch = access::make_epoch(*channel.membership(), world.ports.entropy);
    if (!epoch) return e.refuse(done, epoch.error());
    channel.govern({*epoch});
  }
  if (const access::KeepOp op{kept.history_ms, kept.keep_ms.value_or(0)}; op.forgets())
    channel.govern({access::encode(op)});
  if (kept.tombstone_ms) channel.govern({access::encode(access::TombstonesOp{*kept.tombstone_ms})});
  // The default is stored too, because 0.7.0 has the other one.
  if (known_type->has(types::Feature::own_schema))
    channel.govern({access::encode(access::UpgradeOp{upgrades.is_required})});
  world.turn.reply(std::move(done), channel.view());
}

void Engine::join(std::string address, std::string name, Done<ChannelRef> done,
                  JoinOptions options) {
  Impl& e = *impl_;
  const std::vector<std::string> via = std::move(options.via);
  if (!via.empty() && !e.world.ports.connections)
    return e.refuse(done, fail(Code::invalid_params,
                               "\"via\" has no effect while ptwopd runs with --no-connect, so "
                               "nothing was changed; use ipfs swarm connect instead"));
  std::optional<access::Ticket> ticket;
  std::vector<std::string> invited;
  if (address.starts_with(access::kTicketPrefix)) {
    auto read = access::invitation_from(address);
    if (!read) return e.refuse(done, read.error());
    ticket = std::move(read->ticket);
    invited = std::move(read->addresses);
    address = std::string(kAddressPrefix) + ticket->channel.text();
    if (name.empty()) name = ticket->name;
    if (!options.carry && ticket->role != access::Role::send)
      return e.refuse(done,
                      fail(Code::invalid_params,
                           "carry=false needs a ticket for the role send, because a member "
                           "that reads or relays holds all data; the channel was not joined"));
  }
  Channel* const here = e.channels.find(address);
  if (here && here->carries() && !options.carry)
    return e.refuse(done, fail(Code::exists,
                               "this replica already carries the channel, and nothing was changed; "
                               "leave it first to join with carry=false"));
  if (here && (ticket || !via.empty())) {
    e.seize(*here).contacts().add(invited, via);
    if (ticket) here->set_ticket(std::move(ticket));
    return e.world.turn.reply(std::move(done), here->view());
  }
  if (!valid_name(name)) return e.refuse(done, bad_name());
  const auto cid =
      ipld::Cid::from_text(address.substr(std::min(address.size(), kAddressPrefix.size())));
  if (!cid || std::string(kAddressPrefix) + cid->text() != address)
    return e.refuse(done, fail(Code::invalid_params,
                               "invalid address: an address looks like /ptwop/bafyrei…; run "
                               "channel.info on a daemon that has the channel"));
  if (here)
    return e.refuse(done, fail(Code::exists, "this daemon has already joined that channel, as '{}'",
                               here->view()->name));
  if (e.channels.find(name)) return e.refuse(done, name_taken(name));
  Channel& channel = e.add_channel({.name = std::move(name), .cid = *cid});
  if (ticket) channel.set_ticket(std::move(ticket));
  if (options.carry) {
    e.world.turn.txn.put(Table::meta, meta_key(Meta::first_sync, channel.view()->number), {});
    e.begin_first_sync(channel);
  } else {
    channel.become_sensor();
  }
  channel.contacts().add(invited, via);
  e.fetch_manifest(channel);
  e.world.turn.reply(std::move(done), channel.view());
}

void Engine::import_channel(Bytes manifest, std::string name, Done<ChannelRef> done) {
  Impl& e = *impl_;
  const auto read = access::read_manifest(manifest);
  if (!read) return e.refuse(done, read.error());
  Channel* channel = e.channels.find(read->cid);
  if (channel && channel->membership()) {  // Its open job, if any, need not end for this.
    e.end_first_sync(*channel->view());
    return e.world.turn.reply(std::move(done), channel->view());
  }
  if (!channel) {
    if (!valid_name(name))
      return e.refuse(done, fail(Code::invalid_params,
                                 "this daemon has not joined {}{}: give a name for it "
                                 "(1 to 64 bytes, not starting with '/')",
                                 kAddressPrefix, read->cid.text()));
    if (e.channels.find(name)) return e.refuse(done, name_taken(name));
    channel = &e.add_channel({.name = std::move(name), .cid = read->cid});
  }
  e.seize(*channel).take_manifest(manifest);
  e.end_first_sync(*channel->view());
  e.world.turn.reply(std::move(done), channel->view());
}

void Engine::import_blocks(const ipld::Cid& cid, std::vector<Bytes> blocks, Done<Imported> done) {
  if (impl_->queues(&Engine::import_blocks, cid, blocks, done)) return;
  Impl& e = *impl_;
  const auto channel = with_manifest(e.channels.find(cid), cid.text());
  if (!channel) return e.refuse(done, channel.error());
  e.world.turn.reply(std::move(done), e.touch(**channel).import_blocks(std::move(blocks)));
}

void Engine::mend(const ipld::Cid& cid, std::vector<Bytes> blocks, Done<uint64_t> done) {
  Impl& e = *impl_;
  Channel* channel = e.channels.find(cid);
  if (!channel) return e.refuse(done, no_channel(cid.text()));
  e.seize(*channel);
  uint64_t mended = 0;
  for (const Bytes& block : blocks)
    if (const auto node = list::decode(block)) mended += channel->lists().mend(*node, block);
  if (mended > 0) e.world.turn.sync_with_commit();
  if (mended > 0) e.channels.try_soon(*channel);  // it may have been set aside for just these
  e.world.turn.reply(std::move(done), mended);
}

void Engine::known_roots(const ipld::Cid& cid, const list::ListId& list,
                         Done<std::vector<ipld::Cid>> done) {
  Impl& e = *impl_;
  Channel* channel = e.channels.find(cid);
  if (!channel) return e.refuse(done, no_channel(cid.text()));
  std::vector<ipld::Cid> roots;
  const auto add = [&](const ipld::Cid& root) {
    if (root && std::ranges::find(roots, root) == roots.end()) roots.push_back(root);
  };
  const sync::Holdings& ours = channel->lists().holdings();
  if (const auto held = ours.find(list); held != ours.end()) add(held->second.root);
  for (const auto& [key, peer] : channel->talk().replicator().peers())
    if (const auto entry = peer.clock.find(list); entry != peer.clock.end() && peer.member)
      add(entry->second.root);
  e.world.turn.reply(std::move(done), std::move(roots));
}

void Engine::put_again(const ipld::Cid& cid, std::set<list::ListId> lists, Done<bool> done) {
  if (impl_->queues(&Engine::put_again, cid, lists, done)) return;
  Impl& e = *impl_;
  const Channel* channel = e.channels.find(cid);
  if (!channel) return e.refuse(done, no_channel(cid.text()));
  if (!e.world.kubo.connected)
    return e.refuse(done, fail(Code::kubo_offline, "Kubo is not reachable"));
  e.in_kubo.put_again(channel->view()->number, lists);
  e.world.turn.reply(std::move(done), true);
}

void Engine::leave(const std::string& name, Done<uint64_t> done) {
  Impl& e = *impl_;
  Channel* channel = e.channels.find(name);
  if (!channel) return e.refuse(done, no_channel(name));
  e.seize(*channel).apply();  // what is open belongs to writes that will be answered
  const uint64_t only_here = channel->only_here();
  const uint32_t number = channel->view()->number;
  World& world = e.world;
  for (const uint32_t its : channel->numbers()) {
    for (const Table table : {Table::nodes, Table::state, Table::index, Table::outbox})
      if (!PTWOP_MUTANT(leave_keeps_nodes) || table != Table::nodes)
        world.turn.txn.erase_prefix(table, channel_prefix(its));
    for (const Meta kind : meta_kinds(RowOwner::many_per_channel))
      world.turn.txn.erase_prefix(Table::meta, meta_key(kind, its));
    for (const Meta kind : meta_kinds(RowOwner::one_per_channel))
      world.turn.txn.erase(Table::meta, meta_key(kind, its));
  }
  world.turn.sync_with_commit();
  e.left.push_back(number);
  e.in_kubo.forget(number);
  e.touched.erase(number);
  e.ephemeral_owners[number].clear();  // answers of this turn may still name it
  e.channels.remove(*channel);         // and with it what could still tell its peers something
  e.scheduler.release_lost();
  for (auto& lost : e.waiters.take_lost()) e.refuse(lost, no_channel(name));
  for (auto& lost : e.followers.take_lost()) e.refuse(lost, no_channel(name));
  e.channels_changed = true;
  world.turn.reply(std::move(done), only_here);
}

ChannelInfo Engine::Impl::info_of(const Channel& channel, ShownLists lists) const {
  ChannelInfo info = channel.info(lists);
  scheduler.add_to(info);
  return info;
}

void Engine::info(const std::string& name, Done<ChannelInfo> done, ShownLists shown) {
  if (impl_->queues(&Engine::info, name, done, shown)) return;
  Channel* channel = impl_->channels.find(name);
  if (!channel) return impl_->refuse(done, no_channel(name));
  impl_->world.turn.reply(std::move(done), impl_->info_of(*channel, shown));
}

Result<Channel*> Engine::Impl::writable(const std::string& name, const types::Type& type) {
  PTWOP_TRY(Channel* const channel, with_manifest(channels.find(name), name));
  const access::Membership* membership = channel->membership();
  if (membership->manifest().type != type.manifest_name())
    return fail(Code::wrong_type, "the channel is of type {}, not {}", membership->manifest().type,
                type.name());
  if (!membership->may_write(world.me.key())) {
    if (membership->role(world.me.key()) == access::Role::relay)
      return fail(Code::no_write_role,
                  "this replica has the role relay, which only stores and forwards the channel's "
                  "data: write on another member");
    const char* const role = channel->carries() ? "write" : "send";
    if (membership->revoked(world.me.key()))
      return fail(Code::no_write_role,
                  "this replica's role in the channel was revoked: it cannot write until an admin "
                  "grants it the role {} again",
                  role);
    return fail(Code::no_write_role,
                "this replica may not write to the channel: an admin must grant it the role {}",
                role);
  }
  if (!membership->has_key_to_write(world.me.key()))
    return fail(Code::no_read_key,
                "the channel's key has not arrived yet: it comes with the grant; try again");
  return channel;
}

void Engine::write(const std::string& name, const types::CrdtType& type, std::vector<Bytes> ops,
                   std::string request, Done<Written> done, const Admit& admit, ClosedFlag owner,
                   std::optional<int64_t> value, uint64_t fingerprint) {
  if (const Channel* found = impl_->channels.find(name); impl_->scheduler.must_queue(found))
    return impl_->scheduler.add_request(
        *found, [=, this, &type, ops = std::move(ops), request = std::move(request),
                 done = std::move(done), owner = std::move(owner)]() mutable {
          write(name, type, std::move(ops), std::move(request), std::move(done), admit,
                std::move(owner), value, fingerprint);
        });
  const auto channel = impl_->writable(name, type);
  if (!channel) return impl_->refuse(done, channel.error());
  as_crdt(&impl_->touch(**channel))
      ->submit({type, std::move(ops), std::move(request), std::move(done), admit, std::move(owner),
                value, fingerprint});
}

void Engine::on_ended() {
  for (const auto& [number, places] : impl_->ephemeral_owners)
    if (CrdtChannel* channel = as_crdt(impl_->channels.at(number)); channel && !places.empty())
      impl_->deliver(*channel, [](Channel& now) { as_crdt(&now)->check_ephemerals(); });
}

void Engine::wait(const std::string& name, std::vector<std::string> tokens, uint64_t timeout_ms,
                  std::string peer, Done<bool> done, std::function<bool()> left) {
  if (impl_->queues(&Engine::wait, name, tokens, timeout_ms, peer, done, left)) return;
  Impl& e = *impl_;
  std::vector<list::At> ats;
  for (const std::string& token : tokens) {
    const auto at = list::At::from_token(token);
    if (!at)
      return e.refuse(done,
                      fail(Code::invalid_params,
                           "invalid position token: pass the `at` value that a write returned"));
    if (at->position.number > 0) ats.push_back(*at);  // 0 is before the first write of a list
  }
  Channel* channel = e.channels.find(name);
  if (!channel) return e.refuse(done, no_channel(name));
  e.talks.use(*channel);
  e.waiters.add(*channel, std::move(ats), std::move(peer), timeout_ms, std::move(done),
                std::move(left));
}

void Engine::clock(const std::string& name, Done<std::vector<std::string>> done) {
  if (impl_->queues(&Engine::clock, name, done)) return;
  Impl& e = *impl_;
  Channel* channel = e.channels.find(name);
  if (!channel) return e.refuse(done, no_channel(name));
  std::vector<std::string> tokens;
  for (const list::At& at : channel->clock()) tokens.push_back(at.token());
  e.world.turn.reply(std::move(done), std::move(tokens));
}

void Engine::follow(const std::string& name, WatchStart since, std::string prefix,
                    uint64_t until_ms, Done<WatchView> done, std::function<bool()> left) {
  if (impl_->queues(&Engine::follow, name, since, prefix, until_ms, done, left)) return;
  Impl& e = *impl_;
  Channel* channel = e.channels.find(name);
  if (const auto ok = usable(channel, name); !ok) return e.refuse(done, ok.error());
  if (until_ms > e.world.now_ms() && e.followers.full())
    return e.refuse(
        done, fail(Code::overloaded, "too many clients are waiting for changes: try again later"));
  e.talks.use(*channel);
  // Who follows a single partition wants it here.
  if (RaftChannel* const raft = as_raft(channel); raft && !prefix.empty())
    if (const auto found = raft->partitions().find(prefix); found && *found) e.touch(*channel);
  e.followers.add(*channel, std::move(since), std::move(prefix), until_ms, std::move(done),
                  std::move(left));
}

std::unique_ptr<types::NodeSource> Engine::source(const ChannelRef& ref,
                                                  std::shared_ptr<const StoreReader> store) const {
  const Channel* channel = impl_->channels.at(ref->number);
  return channel ? channel->make_source(std::move(store)) : nullptr;
}

void Engine::health(Done<Health> done) { impl_->health.check_all(std::move(done)); }

std::optional<ChannelFacts> Engine::inspect(const std::string& name, ShownLists shown) {
  Channel* channel = impl_->channels.find(name);
  if (!channel) return std::nullopt;
  ChannelFacts facts{impl_->info_of(*channel, shown), channel->members(),
                     impl_->talks.ask_if_silent(*channel)};
  add_relay_facts(*channel, impl_->world, impl_->talks.reach().releases, facts);
  if (const CrdtChannel* crdt = as_crdt(channel); crdt && !crdt->quarantine())
    facts.purge_awaiting_admin_ms = crdt->purge_awaiting_admin_ms();
  RaftChannel* const raft = as_raft(channel);
  if (!raft || raft->quarantine()) return facts;
  // A row that cannot be read is reported as damage by the store.
  const StateStore& store = impl_->world.ports.store;
  if (auto corrupt = corrupt_databases(store, raft->view()->number))
    facts.corrupt_databases = std::move(*corrupt);
  if (auto kept = kept_databases(store, raft->view()->number))
    facts.kept_databases = std::move(*kept);
  const auto discarded = raft->group().transfer().discarded_writes("", 1);
  facts.has_discarded_writes = discarded && !discarded->entries.empty();
  return facts;
}

EngineStats Engine::stats() const {
  EngineStats stats = impl_->world.stats;
  impl_->in_kubo.add_to(stats);
  impl_->scheduler.add_to(stats);
  stats.waiters = impl_->waiters.count();
  if (const auto jump = impl_->world.trusted_clock.jump()) {
    stats.clock_ahead_ms = jump->ahead_ms;
    stats.clock_left_ms = jump->left_ms;
  }
  for (const auto& [number, channel] : impl_->channels) channel->add_to(stats);
  return stats;
}

}  // namespace ptwop::engine
