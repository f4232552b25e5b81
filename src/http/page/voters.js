// The Voters tab of raft and sql channels, and the warning that a channel cannot be written.
import {call} from "./daemon.js";
import {h, update} from "./dom.js";
import {fromHealth} from "./findings.js";
import {ago, plural, sentence} from "./format.js";
import {onChannel, onStatus, status} from "./monitor.js";
import {person, who, whoExactly, withNames} from "./names.js";
import {poll} from "./poll.js";
import {findingList} from "./problems.js";
import {ask} from "./requests.js";
import {mayManage} from "./roles.js";
import {action, badge, card, field, formDialog, rowButton, table} from "./widgets.js";

const STATES = {
  leader: "leader", follower: "follower", "catching up": "catching up, not voting yet",
  away: "unreachable",
};
const FAULTS = {voter_behind: ", behind", disk_full: ", disk full", storage_failed: ", disk failed"};

/** Polls raft.status and passes each result to `then`. Returns a function that polls soon. */
const watch = (channel, signal, everyMs, then) => poll(signal, everyMs, () =>
  // The next poll retries, and the page already reports an unreachable daemon.
  call("raft.status", {channel}, signal).then(then, () => {}), {slowdown: 0});

const whyNot = (now) => sentence(`writes are unavailable: ${withNames(now.why)}`);

/** Returns a status line that shows a warning while the channel cannot be written. */
export function quorumWarning(channel, signal) {
  const line = h("div", {role: "status"});
  watch(channel, signal, 10_000, (now) => update(line, !now.can_write
    && h("p", {class: "notice problem"}, `${whyNot(now)} The data shown may be stale.`)));
  return line;
}

function remove(channel, id, then) {
  formDialog(`Remove ${who(id)} from the voters?`, h("p", {}, "It remains a member and keeps "
    + "replicating. Writes then need a majority of the remaining voters."),
  "Remove", () => ask("raft.remove", {channel, id}).then(then), "danger");
}

function resume(channel, id, then) {
  formDialog("Is this backup up to date?", h("p", {}, "This replica was restored from a backup. If "
    + "the channel was written after the backup was made, another replica has writes that are "
    + "missing here. In that case, wait for that replica."),
  "No later writes: continue", () => ask("raft.add", {channel, id}).then(then));
}

function voterRow(voter, channel, removable, then) {
  // Only the leader tracks when voters were last seen, and it has no time for one that never
  // responded. For those, and for voters that are catching up, use the channel's peer list.
  const unsure = voter.last_seen_ms === null || voter.state === "catching up";
  const seen = (unsure ? channel.peers.find(({id}) => id === voter.id) : voter)?.last_seen_ms;
  const level = voter.state === "catching up" ? "behind"
    : voter.problem || voter.state === "away" ? "problem" : "good";
  return [h("b", {}, person(voter.id, whoExactly)),
    badge(level, STATES[voter.state] + (FAULTS[voter.problem] ?? "")),
    seen ? ago(seen) : "not seen yet",
    removable && rowButton("Remove", voter.id, () => remove(channel.address, voter.id, then))];
}

export function voters(first, signal) {
  const {address} = first, admin = mayManage(first);
  const line = h("div", {role: "status"}), list = h("div", {}), hint = h("div", {class: "flow"});
  const choice = h("select", {id: "voter"});
  const add = h("div", {class: "row", hidden: true}, field("New voter", choice), action("Add", async () => {
    await ask("raft.add", {channel: address, id: choice.value});
    await look();
  }, {class: "main"}));
  let channel = first;
  onChannel(first, signal, (now) => { channel = now; });
  onStatus(signal, ({isCurrent}) => { line.hidden = !isCurrent; });
  const look = watch(address, signal, 2000, (now) => {
    update(line, h("p", {class: `notice ${now.can_write ? "good" : "problem"}`},
      now.can_write ? `Writes are available: ${whoExactly(now.leader)} is the leader.` : whyNot(now)),
    // The channel's heading shows these, unless the token cannot call system.health.
    !status().system && findingList(now.problems.map(fromHealth)));
    update(list, table("Voters", ["Voter", "State", "Last seen", ""], now.voters.map((voter) =>
      voterRow(voter, channel, admin && now.voters.length > 1, look)), {stack: true}));
    const restored = now.problems.some((one) => one.kind === "restored");
    const others = (channel.members ?? [])
      .filter(({id, role}) => role !== "read" && !now.voters.some((voter) => voter.id === id));
    update(choice, others.map(({id, role}) =>
      h("option", {value: id, "data-key": id}, `${whoExactly(id)}, ${role}`)));
    add.hidden = !admin || restored || !others.length;
    update(hint, h("p", {class: "hint"}, "A write commits once a majority of the voters has it. ",
      now.can_write && `The group tolerates ${plural(now.failures_tolerated, "more failure")}. `,
      !admin ? "Only a channel admin can add or remove voters."
        : !restored && !others.length && "All members with write access are already voters."),
    admin && restored && h("div", {}, h("button", {
      "data-key": "resume", onclick: () => resume(address, status().system?.identity, look),
    }, "Continue from this backup")));
  });
  return [line, card("Voters", null, list), hint, add];
}
