// The About tab: a channel's address, storage and replication, and leaving it.
import {h, update} from "./dom.js";
import {batches, duration, number, size} from "./format.js";
import {change, onChannel} from "./monitor.js";
import {withNames} from "./names.js";
import {findingList} from "./problems.js";
import {isDaemonAdmin, ownRole} from "./roles.js";
import {go} from "./routes.js";
import {card, copyable, dialog, facts, field, formDialog, input} from "./widgets.js";

const yesNo = (value) => (value ? "yes" : "no");

function leave({address, name, only_here: onlyHere}) {
  const typed = input({id: "name", required: true});
  formDialog(`Leave ${name}?`, [
    h("p", {}, "This deletes the channel's data on this machine. It deletes nothing on other machines."),
    onlyHere > 0 && h("p", {class: "notice problem"},
      `No other replica has confirmed ${batches(onlyHere)}. Those writes may be lost for good.`),
    field("Type the channel's name to confirm", typed),
  ], "Leave and delete", async () => {
    if (typed.value !== name) throw new Error("Nothing was deleted: the name does not match.");
    const {warning} = await change("channel.leave", {channel: address, only_if_safe: true, force: onlyHere > 0});
    if (!warning) return go("#overview");
    // A change of the view closes all dialogs, so it waits for this one.
    dialog(`You have left ${name}`, h("p", {class: "notice problem", role: "alert"}, withNames(warning)))
      .addEventListener("close", () => go("#overview"));
  }, "danger");
}

const details = (now) => [
  card("Replication", h("span", {class: "hint"}, "Writes replicate in batches."),
    findingList(now.findings.filter((one) => one.level !== "problem" && !one.isUrgent)), facts([
    ["Batches stored", number(now.nodes)], ["Batches known to be missing", number(now.missing)],
    ["Batches not yet applied", number(now.unapplied)],
    ["Batches without a confirmed copy", number(now.only_here)],
    ["This daemon's role", ownRole(now)], ["Readable", yesNo(now.readable)], ["Writable", yesNo(now.writable)],
    ["Encrypted", now.public === undefined ? undefined : yesNo(!now.public)],
    ["Apps must upgrade to use converted tables",
      now.require_upgrade === undefined ? undefined : yesNo(now.require_upgrade)],
    ["Migration journal", now.journal],
  ])),
  card("Storage", null, facts([
    ["Current state", size(now.space.state)], ["History", size(now.space.nodes)],
    ["Also in Kubo", size(now.space.kubo)],
    ["History is kept for", now.history_ms === undefined ? undefined : duration(now.history_ms)],
    ["Entries are kept for", now.keep_ms === undefined ? undefined : duration(now.keep_ms)],
  ])),
];

export function about(channel, signal) {
  const live = h("div", {class: "flow"});
  let latest = channel;
  onChannel(channel, signal, (now) => {
    latest = now;
    update(live, !now.error && details(now));
  });
  return [card("Address", null, h("div", {class: "padded"}, copyable(channel.address))), live,
    isDaemonAdmin() && h("div", {}, h("button", {onclick: () => leave(latest)}, "Leave the channel"))];
}
