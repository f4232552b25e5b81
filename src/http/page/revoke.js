// The dialogs that revoke a member and cancel an invitation, in one channel or in all.
import {NOT_FOUND, NOT_REACHED} from "./daemon.js";
import {h} from "./dom.js";
import {listed} from "./format.js";
import {change} from "./monitor.js";
import {who, withNames} from "./names.js";
import {confirmed, copyable, dialog, formDialog, warningNotice} from "./widgets.js";

/** Asks again if another member may hold writes of `id` that this replica lacks. Resolves to {} if declined. */
const revokeSafely = (id, method, params) => change(method, {...params, only_if_safe: true})
  .catch(async (error) => {
    if (error.code !== NOT_REACHED) throw error;
    return await confirmed(`Revoke ${who(id)} anyway?`, withNames(error.message), "Revoke anyway")
      ? change(method, {...params, now: true}) : {};
  });

/** `channels` are the names of those in which `id` will lose its roles. */
const revokeDialog = (id, channels, run, ...more) => formDialog(`Revoke ${who(id)}?`, [
  h("p", {}, `The member loses all its roles in ${listed(channels)}. Its writes that have not reached this `
    + "daemon are undone on every replica. It may keep the data that it has already read."),
  more, copyable(id),
], "Revoke", run, "danger");

const cancelledTickets = (tickets) => tickets && [
  h("p", {}, "The member could have returned with these invitations, so they are cancelled too. Newcomers "
    + "that have not used theirs yet need a new one."), tickets.map(copyable)];

export function revokeMember({address: channel, name}, id) {
  revokeDialog(id, [name], async () => {
    const {cancelled_tickets: tickets} = await revokeSafely(id, "channel.revoke", {channel, id});
    if (tickets) dialog("Invitations cancelled", h("div", {class: "flow"}, cancelledTickets(tickets)));
  });
}

const notManaged = (what, channels) => channels.length > 0
  && warningNotice(`${what} in ${listed(channels)}, because this daemon is not an admin there.`);

/** `managed` and `others` name the machine's channels in which this daemon is, and is not, an admin. */
export function revokeMachine(id, {managed, others}) {
  const name = who(id);
  revokeDialog(id, managed, async () => {
    const {revoked, remaining, cancelled_tickets: tickets, warning}
      = await revokeSafely(id, "member.revoke", {member: id});
    if (!revoked) return;
    dialog(`${name} is ${remaining.length ? "not revoked everywhere" : "revoked"}`, h("div", {class: "flow"},
      revoked.length > 0 && h("p", {}, `It has lost its roles in ${listed(revoked)}.`),
      remaining.length > 0 && h("p", {class: "notice problem", role: "alert"},
        `It still has access to ${listed(remaining)}. Ask another admin to revoke it there.`),
      warningNotice(warning && withNames(warning)), cancelledTickets(tickets)));
  }, notManaged("It keeps its roles", others));
}

/**
 * Cancels the invitation `id` in the channels `managed`. It does not call member.revoke, which would
 * also revoke a machine that has used a part of the invitation.
 */
export function withdraw(id, {managed, others = []}, name = undefined) {
  formDialog(name ? `Withdraw the invitation of ${name}?` : "Withdraw this invitation?", [
    h("p", {}, "Nobody can join with it any more. Members who have already used it keep their roles."),
    notManaged("It stays valid", others),
  ], "Withdraw", () => Promise.all(managed.map((channel) => change("channel.revoke", {channel, id})
    // An earlier attempt, or another admin, may have cancelled it in this channel.
    .catch((error) => { if (error.code !== NOT_FOUND) throw error; }))), "danger");
}
