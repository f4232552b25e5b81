#include <fmt/format.h>
#include <fmt/ranges.h>

#include "access/control.h"
#include "access/identity.h"
#include "access/ticket.h"
#include "base/json_lazy.h"
#include "base/multiaddr.h"
#include "base/phrases.h"
#include "list/position.h"
#include "rpc/methods/catch_up.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/invitation.h"
#include "rpc/methods/retention.h"
#include "rpc/reply.h"
#include "types/tables.h"

namespace ptwop::rpc {
namespace {

using engine::ChannelView;
using engine::Engine;

constexpr int64_t kGuestWaitMsMax = 60'000;          ///< Of who is no user of this machine.
constexpr uint64_t kHistoryMs = 30 * 86'400'000ull;  ///< Of new channels.

void render_summary(json::Writer& w, const ChannelView& channel, uint64_t nodes) {
  render_opened(w, channel);
  w.key("nodes").number(nodes).key("readable").boolean(channel.readable.load());
  w.key("writable").boolean(channel.writable.load());
}

void render_set(json::Writer& w, const engine::RetentionResult& set) {
  w.key("at").string(set.at);
  render_unready(w, set.unready);
}

void render_losses(json::Writer& w, const engine::ChannelInfo& info) {
  if (!info.cut_off.empty()) {
    w.key("cut_off").array();
    for (const auto& [writer, count] : info.cut_off)
      w.object_of("writer", access::did_from(writer), "writes", count.writes, "needed",
                  count.needed, "kept", count.kept, "kept_keys", count.kept_keys);
    w.end_array();
  }
  if (info.lost.empty()) return;
  w.key("lost").array();
  for (const auto& [list, writer, seen_ms] : info.lost)
    w.object_of("list", list, "writer", writer, "seen_ms", seen_ms);
  w.end_array();
}

void render_features(json::Writer& w, const types::Type& type) {
  w.key("noun").string(type.noun()).key("features").array();
  for (size_t i = 0; i < types::kFeatureNames.size(); ++i)
    if (type.has(static_cast<types::Feature>(i))) w.string(types::kFeatureNames[i]);
  w.end_array();
}

Result<uint64_t> wait_limit(const Request& request, int64_t timeout_ms) {
  if (timeout_ms < 0) return fail(Code::invalid_params, "\"timeout_ms\" must not be negative.");
  return static_cast<uint64_t>(request.on_socket() ? timeout_ms
                                                   : std::min(timeout_ms, kGuestWaitMsMax));
}

void render_info(json::Writer& w, const engine::ChannelInfo& info, std::string_view identity) {
  render_summary(w, *info.channel, info.nodes);
  if (const types::Type* type = info.channel->type) {
    render_features(w, *type);
    w.key("public").boolean(info.channel->is_public.load());
  }
  w.key("lists").array();
  for (const engine::ListInfo& list : info.lists) {
    w.object().key("list").string(list.list).key("writer").string(list.writer);
    w.key("count").number(list.count).key("head").string(list.head);
    if (list.control) w.key("control").boolean(true);
    if (!list.cut.empty()) w.key("cut").string(list.cut);
    if (!list.root.empty()) w.key("root").string(list.root);
    if (list.only_here > 0) w.members("only_here", list.only_here);
    w.end_object();
  }
  w.end_array().key("peers").array();
  for (const engine::PeerInfo& peer : info.peers)
    w.object_of("id", peer.id, "last_seen_ms", peer.last_seen_ms, "clock_lead_ms",
                peer.clock_lead_ms, "lane", peer.stream ? "stream" : "pubsub");
  w.end_array().key("epoch").number(info.epoch);
  if (!info.silent.empty()) w.members("silent", info.silent);
  render_sync(w, info);
  if (info.missing > 0) w.key("missing_for_ms").number(info.missing_for_ms);
  if (!info.carries) w.key("carry").boolean(false);
  if (const uint64_t open = info.channel->conflicts()) w.members("conflicts", open);
  w.key("listening").boolean(info.listening).key("root").string_or_null(info.root);
  if (is_relay(*info.channel, identity)) w.key("relay").boolean(true);
  if (info.channel->revoked) w.key("revoked").boolean(true);
  if (info.ticket_expires_ms) w.key("ticket_expires_ms").number(info.ticket_expires_ms);
  w.key("space").object().key("state").number(info.state_bytes);
  w.key("nodes").number(info.nodes_bytes).key("kubo").number(info.kubo_bytes);
  render_stays(w, info.staying);
  w.end_object();
  if (info.kept.history_ms) w.key("history_ms").number(*info.kept.history_ms);
  if (info.kept.keep_ms) w.key("keep_ms").number(*info.kept.keep_ms);
  if (info.kept.tombstone_ms) w.key("tombstone_ms").number(*info.kept.tombstone_ms);
  // During the first sync, the setting may not have arrived.
  if (info.channel->has(types::Feature::own_schema) && !info.channel->first_sync)
    w.key("require_upgrade").boolean(info.upgrades.is_required);
  if (!info.upgrades.journal.empty()) w.key("journal").string(info.upgrades.journal);
  if (info.channel->app_behind) w.key("app_behind").boolean(true);
  if (info.late.nodes > 0)
    w.key("late").object_of("nodes", info.late.nodes, "writer", access::did_from(info.late.writer),
                            "seen_ms", info.late.seen_ms);
  render_losses(w, info);
  if (info.only_admin) w.key("only_admin").boolean(true);
  if (!info.older.empty()) w.members("older", info.older);
  if (!info.damaged.empty()) w.key("damaged").string(info.damaged);
  if (info.outdated) w.key("outdated").boolean(true);
}

/// Like with_channel(), for a change of membership. In a Raft channel, it needs a quorum.
template <class Use>
Result<void> with_majority(Request& request, Use use) {
  return with_channel(request, [use](Engine& engine, const ChannelCall& call) {
    after_majority(
        call.backend, engine, call.channel, [use, call](Engine& now) { use(now, call); },
        [later = call.later](const Error& error) { later.fail(error); });
  });
}

engine::Done<engine::ChannelRef> done_opened(const Later& later) {
  return later.done<engine::ChannelRef>(
      [](json::Writer& w, const auto& channel) { render_opened(w, *channel); });
}

template <class Params>
engine::Retention keeping_of(const Params& params) {
  return {.history_ms = params.history_ms,
          .keep_ms = params.keep_ms,
          .tombstone_ms = params.tombstone_ms};
}

/// Whether a new channel has retention by default (engine/compaction/README.md).
bool forgets(const types::Type& type) { return type.is_crdt() && !type.is_sum(); }

Result<void> check_keeping(const engine::Retention& kept, const types::Type& type) {
  if (kept.history_ms && !type.is_crdt())
    return fail(Code::wrong_type, "\"history_ms\" does not apply to channels of type {}.",
                type.name());
  if (kept.keep_ms && !type.has(types::Feature::sequence))
    return fail(Code::wrong_type,
                "\"keep_ms\" applies only to log channels. In kv, set a time to live on each key.");
  if (kept.tombstone_ms && type.is_signed())
    return fail(Code::wrong_type,
                "\"tombstone_ms\" cannot be set: an owned channel keeps its tombstones for good, "
                "so that a deleted record cannot be relayed again.");
  if (kept.tombstone_ms && !forgets(type))
    return fail(Code::wrong_type,
                "\"tombstone_ms\" applies only to kv, doc, log and tables channels.");
  return {};
}

Result<void> check_own_schema(std::string_view parameter, const types::Type& type) {
  if (type.has(types::Feature::own_schema)) return {};
  return fail(Code::wrong_type, "\"{}\" applies only to tables channels with schema=own.",
              parameter);
}

Result<engine::UpgradeSettings> upgrades_of(const ChannelCreateParams& params,
                                            const types::Type& type) {
  if (params.require_upgrade.value_or(false))
    PTWOP_CHECK(check_own_schema("require_upgrade", type));
  if (params.journal) PTWOP_CHECK(check_own_schema("journal", type));
  if (params.journal && !access::is_journal_name(*params.journal))
    return fail(Code::invalid_params,
                "\"journal\" must be a table name of 1 to 200 bytes, without control characters, "
                "that does not begin with ptwop_ or sqlite_. Nothing was created.");
  return engine::UpgradeSettings{params.require_upgrade.value_or(true),
                                 std::string(params.journal.value_or(""))};
}

void render_members(bool history, bool only_silent, json::Writer& w,
                    const engine::Members& members) {
  w.key("members").array();
  for (const engine::Member& member : members.now) {
    if (only_silent && !member.is_silent) continue;
    w.object().members("id", member.id, "role", member.role, "since_ms", member.since_ms);
    if (!member.version.empty()) w.key("version").string(member.version);
    if (member.active_ms) w.members("active_ms", member.active_ms);
    if (member.is_silent) w.members("silent", true);
    w.end_object();
  }
  w.end_array();
  if (!history) return;
  w.key("history").array();
  for (const engine::MemberEvent& event : members.history)
    w.object_of("time_ms", event.time_ms, "by", event.by, "id", event.id, "role",
                json::or_null(event.role));
  w.end_array().key("invitations").array();
  for (const engine::Invitation& invitation : members.invitations)
    w.object_of("id", invitation.id, "by", invitation.by, "role", invitation.role, "expires_ms",
                invitation.expires_ms, "once", invitation.once);
  w.end_array();
}

/// A revocation that no quorum has confirmed is in effect on this daemon, so it cannot be repeated.
Error with_cancelled(Error error, const std::vector<std::string>& tickets) {
  if (error.code == Code::outcome_unknown && !tickets.empty())
    error.message += fmt::format(". It also cancels these tickets: {}.", fmt::join(tickets, ", "));
  return error;
}

/// A voter hands its groups over before the check, because that is what gives them another copy.
Error refusal_to_leave(const Loss& loss, const engine::ChannelRef& channel) {
  if (!channel || !channel->has(types::Feature::consensus)) return refuse_loss(loss, false).error();
  return fail(loss.code,
              "{} No data was deleted. {} To go on regardless, pass force=true. If this daemon was "
              "a voter and stays, check with raft status whether it still votes.",
              loss.cause, loss.remedy);
}

}  // namespace

Result<void> channel_create(Request& request, const ChannelCreateParams& params) {
  PTWOP_CHECK(check_name(params.name));
  std::string_view type = params.type;
  if (params.schema != "shared") {
    if (params.schema != "own" || type != types::tables_type().name())
      return fail(Code::invalid_params,
                  "\"schema\" is \"shared\" or \"own\", and applies only to channels of type "
                  "tables. Nothing was created.");
    type = types::own_tables_type().manifest_name();
  }
  if (!types::find_type(type)) {
    std::vector<std::string_view> names;
    for (const types::Type* known : types::all_types()) names.push_back(known->name());
    return fail(Code::invalid_params, "There is no type \"{}\": use one of {}.", shown(type),
                fmt::join(names, ", "));
  }
  engine::Retention kept = keeping_of(params);
  if (!kept.history_ms && forgets(*types::find_type(type))) kept.history_ms = kHistoryMs;
  PTWOP_CHECK(check_keeping(kept, *types::find_type(type)));
  PTWOP_TRY(const auto upgrades, upgrades_of(params, *types::find_type(type)));
  request.backend.submit([name = std::string(params.name), type = std::string(type),
                          is_public = params.public_, kept, upgrades,
                          later = request.later()](Engine& engine) {
    engine.create(name, type, is_public, done_opened(later), kept, upgrades);
  });
  return {};
}

Result<void> channel_set(Request& request, const ChannelSetParams& params) {
  if (params.journal)
    return fail(Code::invalid_params,
                "Only channel.create takes \"journal\", because a channel's journal can never "
                "change. Nothing was set.");
  const engine::Retention kept = keeping_of(params);
  const std::optional<bool> require_upgrade = params.require_upgrade;
  if (!kept.history_ms && !kept.keep_ms && !kept.tombstone_ms && !require_upgrade)
    return fail(Code::invalid_params,
                "Nothing to set: pass \"history_ms\", \"keep_ms\", \"tombstone_ms\" or "
                "\"require_upgrade\".");
  if (const auto channel = request.backend.directory->find(params.channel))
    if (const types::Type* type = channel->type) {
      PTWOP_CHECK(check_keeping(kept, *type));
      if (require_upgrade) PTWOP_CHECK(check_own_schema("require_upgrade", *type));
    }
  return with_channel(request, [kept, require_upgrade](Engine& engine, const ChannelCall& call) {
    engine.keep(call.channel, kept, call.later.done<engine::RetentionResult>(render_set),
                require_upgrade);
  });
}

Result<void> channel_join(Request& request, const ChannelJoinParams& params) {
  if (access::is_machine_invitation(params.address)) return join_as_machine(params, request);
  if (params.address.starts_with(access::kTicketPrefix))
    PTWOP_CHECK(access::invitation_from(params.address));
  else if (!check_address(params.address))
    return fail(Code::invalid_params,
                "Nothing was joined. Give only the invitation, which begins with "
                "\"ptwop-invitation:\" or \"ptwop-ticket:\". Or give the channel's address, which "
                "is \"/ptwop/\" followed by the CID of its manifest.");
  engine::JoinOptions options{.carry = params.carry.value_or(true)};
  if (params.via) {
    PTWOP_TRY(options.via, split_addresses(*params.via));
  }
  if (params.name || (options.via.empty() && !params.address.starts_with(access::kTicketPrefix)))
    PTWOP_CHECK(check_name(params.name.value_or("")));
  request.backend.submit(
      [address = std::string(params.address), name = std::string(params.name.value_or("")), options,
       now_ms = request.backend.clock->wall_ms(), later = request.later()](Engine& engine) {
        const auto done = [&engine, now_ms, later](const Result<engine::ChannelRef>& joined) {
          if (!joined) return later.fail(joined.error());
          const std::string warning = expiry_warning(engine, **joined, now_ms);
          later.respond([&](json::Writer& w) {
            render_opened(w, **joined);
            if (!warning.empty()) w.members("warning", warning);
          });
        };
        engine.join(address, name, done, options);
      });
  return {};
}

Result<void> channel_list(Request& request, const ChannelListParams&) {
  const AccessToken token = request.token();
  json::Writer w(request.result());
  w.object().key("channels").array();
  for (const auto& [name, channel] : request.backend.directory->all()) {
    if (!token.sees(channel->address)) continue;
    render_summary(w.object(), *channel, channel->nodes.load());
    w.end_object();
  }
  w.end_array().end_object();
  return {};
}

Result<void> channel_info(Request& request, const ChannelInfoParams& params) {
  const auto shown = params.all_lists ? engine::ShownLists::all : engine::ShownLists::cut_off;
  const auto render = [identity = request.backend.identity](json::Writer& w,
                                                            const engine::ChannelInfo& info) {
    render_info(w, info, identity);
  };
  return with_channel(
      request, [wait = params.wait, shown, render](Engine& engine, const ChannelCall& call) {
        engine.confirm_sync_state(call.channel, [=, &engine] {
          if (wait) engine.info(call.channel, call.later.done<engine::ChannelInfo>(render), shown);
        });
        if (wait) return;
        const auto facts = engine.inspect(call.channel, shown);
        if (!facts) return call.later.fail(no_channel(call.channel));
        call.later.respond([&](json::Writer& w) { render(w, facts->info); });
      });
}

Result<void> channel_leave(Request& request, const ChannelLeaveParams& params) {
  constexpr uint64_t kStopVotingMs = 10'000;
  const bool only_if_safe = params.only_if_safe, force = params.force;
  return with_channel(request, [=](Engine& engine, const ChannelCall& call) {
    engine.stop_voting(call.channel, kStopVotingMs, [=, &engine](const Result<std::string>& risk) {
      const auto done = call.later.done<uint64_t>([=](json::Writer& w, uint64_t only_here) {
        w.key("left").boolean(true).key("only_here").number(only_here);
        if (!risk->empty()) w.key("warning").string(*risk);
      });
      if (!risk) return done(risk.error());
      if (only_if_safe && !risk->empty())
        return done(fail(Code::no_majority, "The channel was not left. " + *risk));
      if (force) return engine.leave(call.channel, done);
      engine.check_leaving(call.channel, [=, &engine](const Result<std::optional<Loss>>& loss) {
        if (!loss) return done(loss.error());
        if (!*loss) return engine.leave(call.channel, done);
        done(refusal_to_leave(**loss, call.backend.directory->find(call.channel)));
      });
    });
  });
}

Result<void> channel_grant(Request& request, const ChannelGrantParams& params) {
  const std::string id(params.id), role(params.role);
  PTWOP_CHECK(access::key_from_did(id));
  PTWOP_CHECK(check_role(role));
  return with_majority(request, [=, adopt = params.adopt](Engine& engine, const ChannelCall& call) {
    engine.grant(call.channel, id, role, adopt, done_at(call.later));
  });
}

Result<void> channel_revoke(Request& request, const ChannelRevokeParams& params) {
  const std::string id(params.id);
  PTWOP_TRY(const list::PublicKey key, access::key_from_did(id));
  const CatchUp catch_up{key, params.now, params.only_if_safe};
  return with_majority(request, [id, catch_up](Engine& engine, const ChannelCall& call) {
    catch_up.run(engine, call, [id, call](Engine& now, const std::string& warning) {
      const auto cancelled = std::make_shared<std::vector<std::string>>();
      const auto done = [warning, cancelled, later = call.later](const Result<std::string>& at) {
        if (!at) return later.fail(with_cancelled(at.error(), *cancelled));
        later.respond([&](json::Writer& w) {
          w.key("at").string(*at);
          if (!cancelled->empty()) w.members("cancelled_tickets", *cancelled);
          if (!warning.empty()) w.key("warning").string(warning);
        });
      };
      now.revoke(call.channel, id, done,
                 [cancelled](std::string ticket) { cancelled->push_back(std::move(ticket)); });
    });
  });
}

Result<void> channel_invite(Request& request, const ChannelInviteParams& params) {
  const std::string role(params.role);
  const int64_t ttl_ms = params.ttl_ms;
  PTWOP_CHECK(check_role(role));
  PTWOP_CHECK(check_ticket_ttl(ttl_ms));
  const auto render = [kubo = request.backend.kubo()](json::Writer& w,
                                                      const engine::Invited& made) {
    const auto addresses = with_machine_addresses(made.addresses, kubo);
    w.members("ticket", made.ticket, "id", made.id, "at", made.at, "invitation",
              access::with_addresses(made.ticket, addresses, access::kInvitationTextMax));
    const std::string warning = invitation_warning(addresses, kubo);
    if (!warning.empty()) w.members("warning", warning);
  };
  return with_channel(request, [=, once = params.once](Engine& engine, const ChannelCall& call) {
    engine.invite(call.channel, role, static_cast<uint64_t>(ttl_ms), once,
                  call.later.done<engine::Invited>(render));
  });
}

Result<void> channel_rekey(Request& request, const ChannelRekeyParams&) {
  return with_majority(request, [](Engine& engine, const ChannelCall& call) {
    engine.rekey(call.channel, done_at(call.later));
  });
}

Result<void> channel_settle(Request& request, const ChannelSettleParams& params) {
  const int64_t upto = params.upto.value_or(INT64_MAX);
  if (upto < 1) return fail(Code::invalid_params, "\"upto\" must be a positive integer.");
  const std::string list(params.list);
  const auto render = [](json::Writer& w, const engine::Settled& settled) {
    w.members("at", settled.at, "from", settled.from, "upto", settled.upto);
  };
  return with_channel(request, [=](Engine& engine, const ChannelCall& call) {
    engine.settle(call.channel, list, static_cast<uint64_t>(upto),
                  call.later.done<engine::Settled>(render));
  });
}

Result<void> channel_members(Request& request, const ChannelMembersParams& params) {
  const auto render = std::bind_front(render_members, params.history, params.silent);
  return with_channel(request, [render](Engine& engine, const ChannelCall& call) {
    engine.members(call.channel, call.later.done<engine::Members>(render));
  });
}

Result<void> channel_wait(Request& request, const ChannelWaitParams& params) {
  std::vector<std::string> tokens;
  const json::Value& at = params.at;
  PTWOP_TRY(auto positions, tokens_from(at));
  if (at.is(json::Kind::string)) tokens.push_back(at.text);
  for (const json::Value& item : json::Items(at)) tokens.push_back(item.text);
  PTWOP_TRY(const uint64_t timeout_ms, wait_limit(request, params.timeout_ms));
  const std::string peer(params.peer.value_or(""));
  if (params.peer && peer != "any") PTWOP_CHECK(access::key_from_did(peer));
  if (!peer.empty()) positions.clear();
  Backend& backend = request.backend;
  const uint64_t until_ms = backend.clock->mono_ms() + timeout_ms;
  return with_channel(request, [=, &backend](Engine& engine, const ChannelCall& call) {
    const auto left = [later = call.later] { return later.left(); };
    // A newcomer that waits for its invitation expects the older data too. If that takes
    // longer, the call succeeds with `first_sync`.
    const auto wait_for_older = [=, &backend](Engine& now) {
      const auto respond = [later = call.later](const Result<bool>& synced) {
        later.result(synced ? R"({"reached":true})" : R"({"reached":true,"first_sync":true})");
      };
      const auto inviter = now.inviter_to_await(call.channel, positions);
      if (!inviter) return respond(true);
      now.sync(call.channel, until_ms - std::min(until_ms, backend.clock->mono_ms()), respond, left,
               inviter);
    };
    const auto on_reached = [=, &backend](const Result<bool>& reached) {
      const engine::ChannelRef view = backend.directory->find(call.channel);
      if (reached && view && view->first_sync) return backend.submit(wait_for_older);
      reached ? call.later.result(R"({"reached":true})") : call.later.fail(reached.error());
    };
    engine.wait(call.channel, tokens, timeout_ms, peer, on_reached, left);
  });
}

Result<void> channel_sync(Request& request, const ChannelSyncParams& params) {
  PTWOP_TRY(const uint64_t timeout_ms, wait_limit(request, params.timeout_ms));
  return with_channel(request, [timeout_ms](Engine& engine, const ChannelCall& call) {
    engine.sync(call.channel, timeout_ms,
                call.later.done<bool>([](json::Writer& w, bool) { w.key("synced").boolean(true); }),
                [later = call.later] { return later.left(); });
  });
}

Result<void> channel_clock(Request& request, const ChannelClockParams&) {
  const auto render = [](json::Writer& w, const auto& tokens) { w.members("at", tokens); };
  return with_channel(request, [render](Engine& engine, const ChannelCall& call) {
    engine.clock(call.channel, call.later.done<std::vector<std::string>>(render));
  });
}

}  // namespace ptwop::rpc
