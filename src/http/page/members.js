// The Members tab: roles, local names, open tickets and the history of grants.
import {call, NOT_REACHED} from "./daemon.js";
import {h, update} from "./dom.js";
import {ago, plural, when} from "./format.js";
import {icon} from "./icons.js";
import {invite} from "./invite.js";
import {change, onChannel} from "./monitor.js";
import {nameOf, person, who, whoExactly} from "./names.js";
import {isDaemonAdmin, mayManage, ROLES} from "./roles.js";
import {badge, card, confirmed, copyable, dialog, failure, field, formDialog, input, rowButton, select, table}
  from "./widgets.js";

const STATES = {good: "Confirmed", behind: "Behind", checking: "Checking", unknown: "Unknown"};
const NAME_HINT = "Only this daemon knows the name. It applies to all channels, also in ptwopctl.";
const HISTORY_SHOWN = 100, MEMBERS_SHOWN = 100;

/** `level` is that of a member in findings.js. */
export function memberBadge(level, silent) {
  if (silent) return badge("unknown", "Silent");
  return level ? badge(level, STATES[level]) : badge("note", "Only sends");
}

function rename(did) {
  const name = input({id: "name", value: nameOf(did) ?? ""});
  formDialog("Name a member", [copyable(did), field("Name", name, `${NAME_HINT} Leave it empty to remove it.`)],
    "Save", () => change("member.name", {did, name: name.value.trim() || undefined}));
}

export const renameButton = (did) => isDaemonAdmin() && rowButton("Rename", did, () => rename(did));

function grant({address: channel, name: title}) {
  const id = input({id: "identity", required: true, placeholder: "did:key:…"});
  const role = select(ROLES, {id: "role"}), name = input({id: "name"});
  formDialog(`Grant a role in ${title}`, [
    field("Identity", id, "The member finds it under Daemon, or with ptwopctl identity show."),
    field("Role", role, "A grant only adds rights. To reduce them, revoke the member first."),
    field("Name (optional)", name, NAME_HINT),
  ], "Grant", async () => {
    const did = id.value.trim();
    await change("channel.grant", {channel, id: did, role: role.value});
    if (!name.value.trim()) return;
    await change("member.name", {did, name: name.value.trim()}).catch((error) => {
      throw new Error(`The role was granted, but the name was not saved. ${error.message}`);
    });
  });
}

/** Asks again if another member may hold writes of `id` that this replica lacks. Resolves to {} if declined. */
const revokeSafely = (channel, id) => change("channel.revoke", {channel, id, only_if_safe: true})
  .catch(async (error) => {
    if (error.code !== NOT_REACHED) throw error;
    return await confirmed(`Revoke ${who(id)} anyway?`, error.message, "Revoke anyway")
      ? change("channel.revoke", {channel, id, now: true}) : {};
  });

function revoke({address: channel, name}, id) {
  formDialog(`Revoke ${who(id)}?`, [
    h("p", {}, `The member loses all its roles in ${name}. Its writes that have not reached this `
      + "daemon are undone on every replica. It may keep the data that it has already read."),
    copyable(id),
  ], "Revoke", async () => {
    const {cancelled_tickets: tickets} = await revokeSafely(channel, id);
    if (!tickets) return;
    dialog("Tickets cancelled", [h("p", {}, "The member could have returned with these tickets, so they are "
      + "cancelled too. Newcomers that have not used theirs yet need a new invitation."), ...tickets.map(copyable)]);
  }, "danger");
}

function cancel({address: channel}, id) {
  formDialog("Cancel this ticket?", h("p", {}, "Nobody can join with it any more. Members who "
    + "have already used it keep their roles."),
  "Cancel the ticket", () => change("channel.revoke", {channel, id}), "danger");
}

/** `showAll` is the action that lifts the limit on rows, or null once it is lifted. */
function memberTable(channel, {members: all, history}, showAll) {
  const columns = ["Member", "Role", "Status", "Last seen", "Since", ""];
  const ids = new Set(all.map(({id}) => id)), others = new Map(channel.others.map((one) => [one.id, one]));
  const strangers = channel.peers.filter(({id}) => !ids.has(id)).length;
  const shown = [...all.filter(({silent}) => silent).sort((a, b) => b.active_ms - a.active_ms),
    ...all.filter(({silent}) => !silent)].slice(0, showAll ? MEMBERS_SHOWN : undefined);
  const isManager = mayManage(channel);
  return [table("Members", columns, shown.map(({id, role, since_ms: since, active_ms: active, silent}) => {
    const isSelf = whoExactly(id) !== who(id), isCreator = id === history[0]?.id;
    return [h("b", {}, person(id, whoExactly)), role,
      (silent || others.has(id)) && memberBadge(others.get(id)?.level, silent),
      !isSelf && (active ? ago(active) : "not seen yet"), when(since),
      [renameButton(id), isManager && !isCreator && rowButton("Revoke", id, () => revoke(channel, id))]];
  }), {stack: true}),
  shown.length < all.length && h("p", {class: "padded"},
    h("button", {"data-key": "all members", onclick: showAll}, `Show all ${plural(all.length, "member")}`)),
  strangers > 0 && h("p", {class: "hint padded"}, `Also seen: ${plural(strangers, "peer")} without a role.`)];
}

const ticketTable = (channel, tickets) =>
  table("Open tickets", ["Role", "Valid for", "Created by", "Expires", ""], tickets.map((ticket) => [
    ticket.role, ticket.once ? "one member" : "any number of members", person(ticket.by),
    when(ticket.expires_ms),
    mayManage(channel) && rowButton("Cancel", ticket.id, () => cancel(channel, ticket.id)),
  ]), {stack: true});

const historyTable = (history) => table("Membership history", ["Time", "Member", "Change", "By"],
  history.slice(-HISTORY_SHOWN).reverse().map(({time_ms: time, id, role, by}) =>
    [when(time), person(id), role ? `granted ${role}` : "revoked", person(by)]), {stack: true});

export function members(channel, signal) {
  const list = h("div", {}), more = h("div", {class: "flow"});
  let latest = channel, showAll = () => {
    showAll = null;
    show(latest);
  };
  async function show(now) {
    latest = now;
    try {
      const all = await call("channel.members", {channel: now.address, history: true}, signal);
      if (now !== latest) return;
      update(list, memberTable(now, all, showAll));
      update(more, all.invitations?.length > 0 && card("Open tickets", null, ticketTable(now, all.invitations)),
        card("History", all.history.length > HISTORY_SHOWN && `The last ${HISTORY_SHOWN} changes`,
          historyTable(all.history)));
    } catch (error) {
      if (!signal.aborted) update(list, failure(error));
    }
  }
  onChannel(channel, signal, show);
  return [card("Members", mayManage(channel) && [
    h("button", {onclick: () => grant(latest)}, "Grant a role"),
    h("button", {class: "main", onclick: () => invite(latest)}, icon("plus"), "Invite a member"),
  ], list), more];
}
