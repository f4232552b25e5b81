// Support for raft and sql channels: idempotent writes, availability status and the Voters tab.
import {call, Refused} from "./daemon.js";
import {action, dialog, h, table, when, who} from "./dom.js";

const SHUTTING_DOWN = -32000, NOT_FOUND = 102, NO_MAJORITY = 601, OUTCOME_UNKNOWN = 602, OTHER_VERSION = 603;
const STATES = {leader: "leader", follower: "follower", "catching up": "catching up, not voting yet", away: "unreachable"};
const FAULTS = {voter_behind: ", behind", disk_full: ", disk full", storage_failed: ", disk failed"};
const unique = () => Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join("-");

const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;
/** Returns a list item for one of the problems that system.health or raft.status reports. */
export const problemItem = ({message, advice}) => h("li", {}, h("span", {class: "bad"}, `${message}.`), ` ${advice}`);
export const ask = (method, params) => call(method, params).catch((error) => {
  if (error.code === NO_MAJORITY) error.message = sentence(error.message);
  throw error;
});

/** Calls a read method, and returns null if the key or document does not exist. */
export const find = (method, params) => ask(method, params).catch((error) => {
  if (error.code !== NOT_FOUND) throw error;
  return null;
});

/**
 * Returns `write`, which sends a write that is safe to retry, and `again`, an element with a Retry
 * button. `buttons` is disabled during a write. If the outcome is unknown, `again` replaces
 * `buttons` and `waits(true)` is called. `written` is called on success, and `conflicted` on a
 * version conflict.
 */
export function once({buttons, waits, written, conflicted}) {
  let pending = null;  // The write whose outcome is not known yet.
  const wait = (now) => {
    again.hidden = !now;
    buttons.hidden = now;
    waits(now);
    if (now) retry.focus();
  };
  const write = async (method, params) => {
    const repeated = pending !== null;
    pending ??= {method, params: method === "kv.del" ? params : {...params, request: unique()}};  // kv.del relies on `if_version` alone
    buttons.inert = true;  // one write at a time
    try {
      const answer = await ask(pending.method, pending.params);
      pending = null;
      wait(false);
      written(answer);
    } catch (error) {
      const silent = !(error instanceof Refused) || error.code === OUTCOME_UNKNOWN || error.code === SHUTTING_DOWN;
      if (error.code === OTHER_VERSION) {
        pending = null;
        wait(false);
        conflicted(error);
      } else if (repeated) {  // An error on a retry says nothing about the first attempt.
        throw silent || error.code === NO_MAJORITY ? new Error("The outcome is still unknown.") : error;
      } else if (silent) {
        wait(true);
      } else {
        pending = null;
        throw error;
      }
    } finally {
      buttons.inert = false;
    }
  };
  const retry = action("Retry", () => write(), {class: "main"});
  const again = h("div", {hidden: true}, h("p", {class: "bad", role: "alert"}, "The outcome is unknown: the write may have taken effect, or may still do so. Retrying never applies it twice."), h("div", {class: "row"}, retry));
  return {write, again};
}

/** Polls raft.status and passes each result to `then`, until `signal` aborts. Returns a function that polls at once. */
function watch(channel, signal, every_ms, then) {
  const look = async () => {
    if (document.hidden) return;
    try {
      const now = await call("raft.status", {channel});
      if (!signal.aborted) await then(now);
    } catch { /* The next poll retries, and the page already reports an unreachable daemon. */ }
  };
  const timer = setInterval(look, every_ms);
  signal.addEventListener("abort", () => clearInterval(timer));
  look();
  return look;
}

function setStatus(line, text, bad) {
  if (line.textContent !== text) line.textContent = text;  // A screen reader announces every assignment.
  line.className = bad ? "bad" : "good";
}

const whyNot = (now) => sentence(`writes are unavailable: ${now.why}`);

/** Returns a status line that shows a warning while the channel has a problem. */
export function trouble(channel, signal) {
  const line = h("div", {role: "status"});
  watch(channel, signal, 10_000, (now) => setStatus(line, now.can_write ? now.problems.map((one) => `${one.message}.`).join(" ")
    : `${whyNot(now)} The data shown may be stale.`, true));
  return line;
}

function confirmRemove(channel, id, then) {
  const box = dialog(`Remove ${who(id)} from the voters?`, h("p", {}, "It remains a member and keeps replicating. Writes then need a majority of the remaining voters."),
    action("Remove", async () => {
      await ask("raft.remove", {channel, id});
      box.close();
      then();
    }, {class: "main"}));
}

function confirmContinue(channel, id, then) {
  const box = dialog("Is this backup up to date?", h("p", {}, "This replica was restored from a backup. If the channel was written after the backup was made, another replica has writes that are missing here. In that case, wait for that replica."),
    action("No later writes: continue", async () => {
      await ask("raft.add", {channel, id});
      box.close();
      then();
    }, {class: "main"}));
}

export function voters(channel, signal) {
  const line = h("p", {role: "status"}), problems = h("ul", {}), list = h("div", {}), change = h("div", {});
  const known = Promise.all([call("system.info"), call("channel.members", {channel})]);
  const rows = new Map();
  let before = "";
  const look = watch(channel, signal, 2000, async (now) => {
    const [{identity, role}, {members}] = await known;
    const name = (id) => `${who(id)}${id === identity ? " (this daemon)" : ""}`;
    const ids = now.voters.map((one) => one.id);
    const admin = role === "admin" && members.some((one) => one.id === identity && one.role === "admin");
    setStatus(line, now.can_write ? `Writes are available: ${name(now.leader)} is the leader.` : whyNot(now), !now.can_write);
    // The status line already shows the first problem if it blocks writes.
    problems.replaceChildren(...now.problems.slice(now.can_write ? 0 : 1).map(problemItem));
    // Only the leader tracks when voters were last seen, and it has no time for one that never
    // responded. For those, and for voters that are catching up, use the channel's peer list.
    const unsure = (one) => one.last_seen_ms === null || one.state === "catching up";
    const {peers} = now.voters.some(unsure) ? await call("channel.info", {channel}) : {peers: []};
    for (const voter of now.voters) {
      const {id, state} = voter;
      const seen = (unsure(voter) ? peers.find((one) => one.id === id) : voter)?.last_seen_ms;
      if (!rows.has(id)) rows.set(id, {state: h("span", {}), seen: h("span", {}), remove: action("Remove", () => confirmRemove(channel, id, look), {"aria-label": `Remove ${who(id)}`})});
      const row = rows.get(id);
      row.state.textContent = STATES[state] + (FAULTS[voter.problem] ?? "");
      row.seen.textContent = !seen ? "not seen yet" : Date.now() - seen < 5000 ? "now" : when(seen);
    }
    const restored = now.problems.some((one) => one.kind === "restored");
    const shape = JSON.stringify([ids, restored]);
    if (shape === before) return;  // Rebuilding would lose the keyboard focus.
    before = shape;
    list.replaceChildren(table(["Voter", "State", "Last seen", ""], ids.map((id) => {
      const row = rows.get(id);
      return [h("span", {title: id}, name(id)), row.state, row.seen, admin && ids.length > 1 ? row.remove : ""];
    })));
    const others = members.filter((one) => one.role !== "read" && !ids.includes(one.id));
    const choice = h("select", {id: "voter"}, others.map((one) => h("option", {value: one.id}, `${name(one.id)}, ${one.role}`)));
    change.replaceChildren(h("p", {class: "dim small"}, "A write commits once a majority of the voters has it."),
      !admin ? h("p", {class: "dim"}, "Only a channel admin can add or remove voters.")
        : restored ? action("Continue from this backup", () => confirmContinue(channel, identity, look))
          : others.length ? h("div", {class: "row"}, h("div", {}, h("label", {for: "voter"}, "New voter"), choice),
            action("Add", async () => { await ask("raft.add", {channel, id: choice.value}); look(); }, {class: "main"}))
            : h("p", {class: "dim"}, "All members with write access are already voters."));
  });
  known.catch((error) => setStatus(line, error.message, true));
  return h("div", {}, line, problems, list, change);
}
