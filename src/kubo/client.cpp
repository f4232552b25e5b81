#include "kubo/client.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <mutex>
#include <tuple>
#include <utility>

#include "base/json_value.h"
#include "base/log.h"
#include "kubo/address.h"
#include "kubo/api.h"
#include "kubo/block_gets.h"
#include "kubo/blocks.h"
#include "kubo/peers.h"
#include "kubo/pins.h"
#include "kubo/presence.h"
#include "kubo/publisher.h"
#include "kubo/removals.h"
#include "kubo/retry.h"
#include "kubo/subscriptions.h"
#include "kubo/swarm.h"
#include "kubo/wire.h"

namespace ptwop::kubo {
namespace {

// block/put learned `cid-codec`, and pubsub its multibase topics, before this one.
constexpr unsigned kOldestMajor = 0, kOldestMinor = 13;

constexpr uint64_t kLookMs = 30'000;

constexpr const char* kPubsubRemedy =
    "Kubo's pubsub is off: run `ipfs config --json Pubsub.Enabled true` and restart Kubo. Blocks "
    "are still shared, but other replicas learn of changes late or never, unless p2p streams are "
    "enabled (Experimental.Libp2pStreamMounting)";

std::string refusal_remedy(const std::string& peer_id) {
  return "Kubo's pubsub rejects messages from this machine (\"validation ignored\"): the clock was "
         "behind when Kubo started, or was ahead earlier. Correct the clock and restart Kubo. If "
         "the problem persists, run `ipfs pubsub reset --peer " +
         peer_id +
         "` here and on the other replicas' machines. Until then, changes are sent over p2p "
         "streams if those are enabled (Experimental.Libp2pStreamMounting)";
}

Error kubo_unreachable() { return fail(Code::kubo_offline, "Kubo is unreachable"); }

bool is_gone(const Result<Bytes>& body) {
  return !body && (body.error().code == Code::kubo_offline || body.error().code == Code::timed_out);
}

std::string pubsub_remedy(const Result<Bytes>& body) {
  if (error_says(body, "not enabled")) return kPubsubRemedy;
  return "Kubo's pubsub does not work (" + body.error().message + "); blocks are still shared";
}

}  // namespace

std::string topic_of(const ipld::Cid& channel) { return "ptwop/1/" + channel.text(); }

/// What is shown; the only part that other threads see.
struct Client::Status {
  template <class Change>
  void change(Change what) {
    const std::lock_guard lock(mutex);
    what(shown);
  }
  mutable std::mutex mutex;
  Snapshot shown;
};

struct Client::Impl : std::enable_shared_from_this<Client::Impl> {
  Impl(boost::asio::io_context& io, Options opts, Events evts, std::shared_ptr<Status> shown)
      : loop(io), options(std::move(opts)), events(std::move(evts)), status(std::move(shown)) {
    api.set_on_trouble([this] { suspect(); });
  }

  // --- the state: a probe asks what Kubo is there; its outcome is one of came_up and went_down
  // -----------------------

  void probe() {
    probing = true;
    clock.cancel();
    auto ready = prepare();
    if (!ready) return went_down(ready.error());
    ask("version", [this](const Result<Bytes>& body) {
      auto version = body ? parse_version(*body) : body.error();
      if (!version) return went_down(version.error());
      if (!version_at_least(*version, kOldestMajor, kOldestMinor)) {
        return went_down(fail(Code::kubo_refused,
                              "Kubo " + *version + " is too old: update it to 0.13 or newer"));
      }
      kubo_version = *version;
      probe_identity();
    });
  }

  void probe_identity() {
    ask("id", [this](const Result<Bytes>& body) {
      auto peer_id = body ? parse_peer_id(*body) : body.error();
      if (!peer_id) return went_down(peer_id.error());
      own = {*peer_id, parse_own_addresses(*body, *peer_id)};
      probe_pubsub();
    });
  }

  void probe_pubsub() {
    ask("pubsub/ls", [this](const Result<Bytes>& body) {
      if (is_gone(body)) return went_down(body.error());
      // A long list of topics is not ours to bound: that it answers is enough.
      const bool ok = body || body.error().code == Code::too_large;
      probe_streams(ok, ok ? "" : pubsub_remedy(body));
    });
  }

  // The second lane: where it is off, nobody needs to be told but who asks (system.info).
  void probe_streams(bool pubsub_ok, const std::string& trouble) {
    Call call{.path = "p2p/ls", .timeout_ms = options.probe_timeout_ms, .body_bytes_max = 1 << 20};
    call.optional = true;
    api.start(std::move(call), [this, pubsub_ok, trouble](const Result<Bytes>& body) {
      if (is_gone(body)) return went_down(body.error());
      streams_on = body && parse_listeners(*body);
      came_up(pubsub_ok, trouble);
    });
  }

  void ask(std::string path, Api::Done done) {
    api.start({.path = std::move(path), .timeout_ms = options.probe_timeout_ms}, std::move(done));
  }

  // Address and secret, looked up anew: Kubo may be started later, or move.
  Result<void> prepare() {
    if (!options.auth_file.empty() && !has_secret) PTWOP_CHECK(read_secret());
    auto address =
        options.address.empty() ? discover_api_address() : parse_api_address(options.address);
    status->change([&](Snapshot& shown) { shown.address = address ? address->text : ""; });
    if (!address) return address.error();
    api.set_address(std::move(*address));
    return {};
  }

  Result<void> read_secret() {
    PTWOP_TRY(std::string secret, read_authorization(options.auth_file));
    api.set_authorization(std::move(secret));
    has_secret = true;
    return {};
  }

  void came_up(bool pubsub_ok, std::string trouble) {
    probing = false;
    retry.reset();
    const bool news = !connected;
    connected = true;
    pubsub_on = pubsub_ok;
    probe_trouble = std::move(trouble);
    routing.set_kubo(own.peer, kubo_version);
    swarm.set_kubo(own);
    if (std::exchange(told_contact, own) != own) events.on_contact(own);
    const auto streams = peers.set_ready(streams_on, own.peer);
    if (!streams) {
      streams_on = false;
      if (probe_trouble.empty()) probe_trouble = streams.error().message;
    }
    if (news) log::info("kubo", "connected", {{"peer", own.peer}, {"version", kubo_version}});
    show_pubsub();
    pins.set_ready(true);
    subscriptions.set_ready(pubsub_on);
    presence.set_ready(true, own.peer);
    clock.after(options.check_ms, [this] { probe(); });
    tell_state();
    if (pubsub_on && (news || refusing)) publisher.try_it();
  }

  /// True if pubsub is on and takes our messages.
  bool can_publish() const { return pubsub_on && !refusing; }

  void show_pubsub() {
    const std::string trouble = pubsub_on && refusing ? refusal_remedy(own.peer) : probe_trouble;
    status->change([&](Snapshot& shown) {
      shown.connected = true;
      shown.is_missing = false;
      shown.pubsub = can_publish() ? Pubsub::ok : pubsub_on ? Pubsub::refusing : Pubsub::off;
      shown.streams = streams_on ? Pubsub::ok : Pubsub::off;
      shown.version = kubo_version;
      shown.peer_id = own.peer;
      shown.last_error = trouble;
      shown.connectivity.forbidden_calls = api.forbidden();
      shown.connectivity.other_loopback = peers.has_other_loopback();
    });
    tell_once(trouble);
  }

  void tried_pubsub(bool takes) {
    if (!connected || refusing == !takes) return;
    refusing = !takes;
    show_pubsub();
    tell_state();
  }

  void went_down(const Error& error) {
    probing = false;
    connected = pubsub_on = refusing = streams_on = alone = false;
    const bool is_missing =
        error.code == Code::kubo_offline && kubo_version.empty() && seems_missing(options.address);
    const std::string why = is_missing ? "no Kubo was found on this machine" : error.message;
    status->change([&](Snapshot& shown) {
      shown.connected = false;
      shown.is_missing = is_missing;
      shown.pubsub = shown.streams = Pubsub::unknown;
      shown.version.clear();
      shown.peer_id.clear();
      shown.relayed_channels = 0;
      shown.connectivity = {};
      // Kubo serves `version` for every secret that it knows, whatever its AllowedPaths are.
      if (error.code == Code::not_permitted && !api.forbidden().contains("version"))
        shown.connectivity.forbidden_calls = api.forbidden();
      shown.last_error = why;
    });
    tell_once("offline, trying again: " + why);
    api.clear_forbidden();
    pins.set_ready(false);
    subscriptions.set_ready(false);
    presence.set_ready(false, "");
    swarm.set_kubo({});
    (void)peers.set_ready(false, "");
    retry.again([this] { probe(); });
    tell_state();
    publisher.fail_all();
    puts.fail_all();
    gets.fail_all();
    removals.stop();
  }

  void suspect() {
    if (connected && !probing) probe();
  }

  void tell_state() {
    const std::pair streams(streams_on, connected ? own.peer : "");
    if (std::exchange(told_streams, streams) != streams) std::apply(events.on_streams, streams);
    const std::tuple state(connected, can_publish(), alone);
    if (std::exchange(told_state, state) != state) std::apply(events.on_state, state);
  }

  // Each trouble is told when it begins, not at every attempt.
  void tell_once(const std::string& trouble) {
    if (std::exchange(told_trouble, trouble) != trouble && !trouble.empty())
      log::warn("kubo", trouble);
  }

  // --- outcomes
  // ------------------------------------------------------------------------------------------------------

  void published(const ipld::Cid& channel, bool ok) {
    if (ok)
      presence.published();
    else
      suspect();  // also when Kubo answered: pubsub may have been switched off
    events.on_published(channel, ok);
  }
  void refused() {
    status->change([](Snapshot& shown) { ++shown.bad_answers; });
  }

  // Outcomes that are known at once still come from the loop.
  template <class What>
  void later(What what) {
    boost::asio::post(loop, [weak = weak_from_this(), what = std::move(what)]() mutable {
      if (auto alive = weak.lock()) what(*alive);
    });
  }

  boost::asio::io_context& loop;
  Options options;
  Events events;
  std::shared_ptr<Status> status;
  bool probing = false, connected = false, alone = false;
  bool pubsub_on = false, refusing = false, streams_on = false;
  std::string probe_trouble;  ///< What the last probe found amiss though Kubo is there.
  std::tuple<bool, bool, bool> told_state;    ///< The last arguments of `on_state`.
  std::pair<bool, std::string> told_streams;  ///< Those of `on_streams`.
  engine::Contact told_contact;
  bool has_secret = false;
  std::string told_trouble;
  std::string kubo_version;  ///< These two: as found by the probe under way.
  engine::Contact own;

  Api api{loop};
  Retry retry{loop, options.retry_ms_min, options.retry_ms_max};
  Retry clock{loop, options.check_ms, options.check_ms};
  Publisher publisher{api, [this](const ipld::Cid& channel, bool ok) { published(channel, ok); },
                      [this](bool takes) { tried_pubsub(takes); }};
  BlockPuts puts{api, events.on_stored, [this] { refused(); }};
  BlockGets gets{loop,
                 api,
                 options.block_timeout_ms,
                 {events.on_block, [this] { refused(); }, events.on_blocks_progress}};
  Pins pins{api, events.on_pinned};
  Presence presence{loop, api,
                    [this](const std::string& id, const std::set<ipld::Cid>& channels) {
                      peers.call_soon(id);
                      for (const ipld::Cid& channel : channels) events.on_published(channel, false);
                    },
                    [this](bool nobody) {
                      alone = nobody;
                      tell_state();
                    }};
  Removals removals{api, events.on_removed};
  Subscriptions subscriptions{loop,
                              api,
                              options.stream_retry_ms_max,
                              {[this](const ipld::Cid& channel, std::string_view from, Bytes data) {
                                 presence.heard(channel, from);
                                 events.on_message(channel, from, std::move(data));
                               },
                               [this] { refused(); }, [this] { suspect(); }}};
  Routing routing{api, options.seek_ms};
  Swarm swarm{loop,
              api,
              routing,
              {[this](const ipld::Cid& channel, const std::string& id) {
                 peers.call_soon(id);
                 peers.found(channel, id);
                 events.on_published(channel, false);
               },
               [this](size_t channels) {
                 status->change([&](Snapshot& shown) { shown.relayed_channels = channels; });
               },
               events.on_dialled,
               [this](engine::Connectivity seen) {
                 status->change([&](Snapshot& shown) {
                   shown.connectivity.connected = std::move(seen.connected);
                   shown.connectivity.failures = std::move(seen.failures);
                   shown.connectivity.high_water = seen.high_water;
                   shown.connectivity.full_networks = std::move(seen.full_networks);
                 });
               }}};
  Peers peers{
      loop,
      api,
      routing,
      options.seek_ms,
      options.streams_max,
      {events.on_peer, events.on_peer_address, events.on_peer_message, events.on_sent,
       [this](const std::string& kind) {
         status->change([&](Snapshot& shown) { ++shown.streams_refused[kind]; });
       },
       [this](size_t open) { status->change([&](Snapshot& shown) { shown.streams_open = open; }); },
       [this](const std::string& id) {
         presence.broke(id);
         swarm.look_soon();
       },
       events.on_peer_progress}};
};

Client::Client(boost::asio::io_context& loop, Options options, Events events)
    : status_(std::make_shared<Status>()),
      impl_(std::make_shared<Impl>(loop, std::move(options), std::move(events), status_)) {}

Client::~Client() { stop(); }

void Client::start() {
  if (impl_ && !impl_->probing && !impl_->connected) impl_->probe();
}

void Client::stop() {
  impl_.reset();
  status_->change([](Snapshot& shown) { shown = Snapshot{.bad_answers = shown.bad_answers}; });
}

Result<void> Client::reload() {
  if (!impl_ || impl_->options.auth_file.empty()) return {};
  PTWOP_CHECK(impl_->read_secret());
  impl_->api.clear_forbidden();  // The new secret may allow other paths.
  impl_->retry.reset();
  if (!impl_->probing) impl_->probe();
  return {};
}

void Client::subscribe(const ipld::Cid& channel) {
  if (impl_) impl_->subscriptions.want(channel);
}

void Client::unsubscribe(const ipld::Cid& channel) {
  if (impl_) impl_->subscriptions.unwant(channel);
}

void Client::publish(const ipld::Cid& channel, Bytes message) {
  if (!impl_) return;
  if (impl_->can_publish() && impl_->publisher.add(channel, std::move(message))) return;
  impl_->later([channel](Impl& impl) { impl.events.on_published(channel, false); });
}

void Client::put(uint64_t ticket, std::vector<engine::Block> blocks) {
  if (!impl_) return;
  const bool nothing = blocks.empty();
  if (!nothing && impl_->connected && impl_->puts.add(ticket, std::move(blocks))) return;
  impl_->later([ticket, nothing](Impl& impl) { impl.events.on_stored(ticket, nothing); });
}

void Client::get(const ipld::Cid& cid) {
  if (!impl_) return;
  const bool connected = impl_->connected;
  if (connected && impl_->gets.add(cid)) return;
  impl_->later([cid, connected](Impl& impl) {
    impl.events.on_block(
        cid, connected ? fail(Code::overloaded, "too many blocks are being fetched; retry later")
                       : kubo_unreachable());
  });
}

void Client::read(const ipld::Cid& cid) {
  if (!impl_) return;
  look(cid, false, [impl = impl_.get(), cid](Result<Bytes> block) {
    impl->later([cid, block = std::move(block)](Impl& its) mutable {
      its.events.on_local_block(cid, std::move(block));
    });
  });
}

void Client::keep(const ipld::Cid& channel, std::vector<engine::Contact> contacts, bool search) {
  if (impl_) impl_->swarm.keep(channel, std::move(contacts), search);
}

void Client::pin(const ipld::Cid& last, const ipld::Cid& next) {
  if (impl_) impl_->pins.add(last, next);
}

void Client::unpin(const ipld::Cid& cid) {
  if (impl_) impl_->pins.add(cid, ipld::Cid());
}

void Client::remove(std::vector<ipld::Cid> cids) {
  if (impl_ && impl_->connected) impl_->removals.start(std::move(cids));
}

void Client::look(const ipld::Cid& cid, bool fetch, std::function<void(Result<Bytes>)> done) {
  if (!impl_ || !impl_->connected) return done(kubo_unreachable());
  Call call = block_get(cid, fetch ? impl_->options.block_timeout_ms : kLookMs, !fetch);
  impl_->api.start(std::move(call), [cid, fetch, done = std::move(done)](Result<Bytes> body) {
    if (is_other(cid, body))
      return done(
          fail(Code::corrupt, "Kubo returned data that does not match block " + cid.text()));
    const Code code = body ? Code::internal : body.error().code;
    if (code == Code::kubo_refused || (fetch && code == Code::timed_out))
      return done(fail(Code::not_found, body.error().message));
    done(std::move(body));
  });
}

void Client::look_at_pin(const ipld::Cid& cid, std::function<void(Result<bool>)> done) {
  if (!impl_ || !impl_->connected) return done(kubo_unreachable());
  Call call{.path = "pin/ls?type=recursive&arg=" + cid.text(), .timeout_ms = kLookMs};
  impl_->api.start(std::move(call), [done = std::move(done)](const Result<Bytes>& body) {
    if (body) return done(true);
    if (error_says(body, "is not pinned")) return done(false);
    done(body.error());
  });
}

void Client::list_pins(std::function<void(Result<std::vector<ipld::Cid>>)> done) {
  if (!impl_ || !impl_->connected) return done(kubo_unreachable());
  Call call{.path = "pin/ls?type=recursive", .timeout_ms = 120'000};
  call.body_bytes_max = 128 << 20;  // More than a million pins.
  impl_->api.start(std::move(call), [done = std::move(done)](const Result<Bytes>& body) {
    const auto listed = body ? json::parse(*body) : body.error();
    if (!listed) return done(listed.error());
    std::vector<ipld::Cid> pins;
    for (const auto& pin : json::member(*listed, "Keys").members)
      if (const auto cid = ipld::Cid::from_text(pin.name)) pins.push_back(*cid);
    done(std::move(pins));
  });
}

void Client::open_streams(access::Identity me, Entropy& entropy) {
  if (!impl_) return;
  impl_->swarm.open(me.key());  // With --no-connect, it only removes our earlier peerings.
  impl_->peers.open(std::move(me), entropy, impl_->options.connects);
}
void Client::want(std::vector<engine::PeerAddress> peers) {
  if (impl_) impl_->peers.want(std::move(peers));
}
void Client::meet(std::vector<ipld::Cid> channels, std::vector<ipld::Cid> sought) {
  if (impl_) impl_->peers.meet(std::move(channels), std::move(sought));
}
void Client::send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool urgent) {
  if (impl_) impl_->peers.send(to, ticket, std::move(message), urgent);
}
void Client::drop(const list::PublicKey& peer) {
  if (impl_) impl_->peers.drop(peer);
}
void Client::consumed(uint64_t link, size_t message_bytes) {
  if (impl_) impl_->peers.consumed(link, message_bytes);
}

Snapshot Client::snapshot() const {
  const std::lock_guard lock(status_->mutex);
  return status_->shown;
}

}  // namespace ptwop::kubo
