// The Members tab: roles, names, open tickets and the history of grants.
import {call} from "./daemon.js";
import {h, update} from "./dom.js";
import {ago, plural, when} from "./format.js";
import {icon} from "./icons.js";
import {invite} from "./invite.js";
import {change, onChannel} from "./monitor.js";
import {hasSharedName, nameOf, person, who, whoExactly} from "./names.js";
import {revokeMember, withdraw} from "./revoke.js";
import {managedChannels, mayManage, mayManageDaemon, rolesIn} from "./roles.js";
import {badge, card, checkbox, copyable, failure, field, formDialog, input, rowButton, select, table}
  from "./widgets.js";

const STATES = {good: "Confirmed", behind: "Behind", checking: "Checking", unknown: "Unknown"};
const NAME_HINT = "The name applies to all channels, also in ptwopctl. Unless it is shared, only this daemon knows it.";
const HISTORY_SHOWN = 100, MEMBERS_SHOWN = 100;

/** Returns {level, label} for a badge. `level` is that of a member in findings.js. */
export function memberState(level, silent) {
  if (silent) return {level: "unknown", label: "Silent"};
  return level ? {level, label: STATES[level]} : {level: "note", label: "Only sends"};
}

function memberBadge(its, silent) {
  const {level, label} = memberState(its, silent);
  return badge(level, label);
}

const shareField = (box) => checkbox("Share the name with all readers of the member's private channels", box);

function rename(did) {
  const mayShare = managedChannels().some((one) => !one.public && one.members?.some(({id}) => id === did));
  const name = input({id: "name", dir: "auto", value: nameOf(did) ?? ""});
  const share = input({id: "share", type: "checkbox", checked: mayShare && hasSharedName(did)});
  formDialog("Name a member", [copyable(did), field("Name", name, `${NAME_HINT} Leave it empty to remove it.`),
    mayShare ? shareField(share)
      : hasSharedName(did) && h("p", {class: "hint"}, "An admin has shared this name. You can only override it here."),
  ], "Save", () => change("member.name", {did, name: name.value.trim() || undefined, share: share.checked}));
}

export const renameButton = (did) => mayManageDaemon() && rowButton("Rename", did, () => rename(did));

function grant(info) {
  const {address: channel, name: title} = info;
  const id = input({id: "identity", required: true, placeholder: "did:key:…"});
  const role = select(rolesIn(info), {id: "role"}), name = input({id: "name", dir: "auto"});
  const share = input({id: "share", type: "checkbox"});
  formDialog(`Grant a role in ${title}`, [
    field("Identity", id, "The member finds it under Daemon, or with ptwopctl identity show."),
    field("Role", role, "A grant only adds rights. To reduce them, revoke the member first."),
    field("Name (optional)", name, NAME_HINT),
    !info.public && mayManageDaemon() && shareField(share),
  ], "Grant", async () => {
    const did = id.value.trim();
    await change("channel.grant", {channel, id: did, role: role.value});
    if (!name.value.trim()) return;
    await change("member.name", {did, name: name.value.trim(), share: share.checked}).catch((error) => {
      throw new Error(`The role was granted, but the name was not saved. ${error.message}`);
    });
  });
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
      [renameButton(id), isManager && !isCreator && rowButton("Revoke", id, () => revokeMember(channel, id))]];
  }), {stack: true}),
  shown.length < all.length && h("p", {class: "padded"},
    h("button", {"data-key": "all members", onclick: showAll}, `Show all ${plural(all.length, "member")}`)),
  strangers > 0 && h("p", {class: "hint padded"}, `Also seen: ${plural(strangers, "peer")} without a role.`)];
}

const ticketTable = (channel, tickets) =>
  table("Open tickets", ["Role", "Valid for", "Created by", "Expires", ""], tickets.map((ticket) => [
    ticket.role, ticket.once ? "one member" : "any number of members", person(ticket.by),
    when(ticket.expires_ms),
    mayManage(channel) && rowButton("Withdraw", ticket.id, () => withdraw(ticket.id, {managed: [channel.address]})),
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
