// The Daemon view: this daemon's identity, version, backups and Kubo.
import {h, update} from "./dom.js";
import {ago, duration, size} from "./format.js";
import {renameButton} from "./members.js";
import {onStatus, status} from "./monitor.js";
import {nameOf, who} from "./names.js";
import {findingList} from "./problems.js";
import {badge, card, copyable, empty, facts, table} from "./widgets.js";

const onOff = (value) => (value === null ? "unknown" : value ? "on" : "off");

function backupTable(backups) {
  if (!backups) return empty("Checking…");
  if (!backups.length) return empty("No backup is known. Make one with ptwopctl backup FOLDER.");
  return table("Backups", ["Folder", "Status", "Last success", "Last error"], backups.map((one) => [
    one.path,
    one.failed ? badge("problem", "Failed") : one.overdue ? badge("problem", "Overdue")
      : one.vanished_ms ? badge("behind", "Earlier backup gone") : badge("good", "OK"),
    one.success_ms ? ago(one.success_ms) : "never",
    one.error ? `${ago(one.error_ms)}: ${one.error}` : "none",
  ]), {stack: true});
}

export function daemonView(signal) {
  const title = h("h1", {}, "Daemon"), details = h("div", {class: "flow"});
  if (!status().system) return [title, empty("This token is restricted to some channels.")];
  const {identity} = status().system;
  onStatus(signal, ({system, findings, backups}) => system && update(details,
    findings.length > 0 && card("Problems", null, findingList(findings)),
    card("This daemon", renameButton(identity), facts([
      ["Name", nameOf(identity) && who(identity)], ["Version", system.version],
      ["Uptime", duration(system.uptime_s * 1000)], ["Data folder", system.data],
      ["Your role", system.role],
      ["Working on", system.work ? `${system.work.method}, ${size(system.work.done_bytes)} done` : undefined],
    ])),
    card("Backups", null, backupTable(backups)),
    card("Kubo", null, facts([
      ["Version", system.kubo.version ?? "not connected"], ["Peer ID", system.kubo.peer_id ?? undefined],
      ["Pubsub", onOff(system.kubo.pubsub)], ["P2P streams", onOff(system.kubo.streams)],
    ]))));
  return [title, card("Identity", null, h("div", {class: "flow padded"},
    h("p", {class: "hint"}, "Give it to a channel's admin, who can then grant this daemon a role."),
    copyable(identity))), details];
}
