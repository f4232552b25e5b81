// Channels with one order for all: writes that are applied once, and the voters.
import {call, Refused} from "./daemon.js";
import {action, dialog, h, table, when, who} from "./dom.js";

const SHUTTING_DOWN = -32000, NOT_FOUND = 102, NO_MAJORITY = 601, OUTCOME_UNKNOWN = 602, OTHER_VERSION = 603;
const STATES = {leader: "leads", follower: "votes", "catching up": "catches up, then votes", away: "away"};
const unique = () => Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join("-");

/** The first part of a reason: what follows is for who types. */
const sentence = (text) => `${text[0].toUpperCase()}${text.split(";")[0].slice(1)}.`;
export const ask = (method, params) => call(method, params).catch((error) => {
  if (error.code === NO_MAJORITY) error.message = sentence(error.message);
  throw error;
});

/** A read that gives null for a missing key or document. */
export const find = (method, params) => ask(method, params).catch((error) => {
  if (error.code !== NOT_FOUND) throw error;
  return null;
});

/**
 * Writes that count once, however often they are asked for. Between its answer and the next write nothing in `buttons` can be used; where there is no answer
 * (`waits(true)`) only `again` can.
 */
export function once({buttons, waits, written, overtaken}) {
  let asked = null;  // a write without an answer
  const wait = (now) => {
    again.hidden = !now;
    buttons.hidden = now;
    waits(now);
    if (now) askAgain.focus();
  };
  const write = async (method, params) => {
    const repeated = asked !== null;
    asked ??= {method, params: method === "kv.del" ? params : {...params, request: unique()}};  // kv.del relies on `if_version` alone
    buttons.inert = true;  // one write at a time
    try {
      const answer = await ask(asked.method, asked.params);
      asked = null;
      wait(false);
      written(answer);
    } catch (error) {
      const silent = !(error instanceof Refused) || error.code === OUTCOME_UNKNOWN || error.code === SHUTTING_DOWN;
      if (error.code === OTHER_VERSION) {
        asked = null;
        wait(false);
        overtaken(error);
      } else if (repeated) {  // what a refusal says is true of this time, not of the first
        throw silent || error.code === NO_MAJORITY ? new Error("There is still no answer.") : error;
      } else if (silent) {
        wait(true);
      } else {
        asked = null;
        throw error;
      }
    } finally {
      buttons.inert = false;
    }
  };
  const askAgain = action("Ask again", () => write(), {class: "main"});
  const again = h("div", {hidden: true}, h("p", {class: "bad", role: "alert"}, "There is no answer: it may have been written, or may still be. Asking again never writes it twice."), h("div", {class: "row"}, askAgain));
  return {write, again};
}

/** Asks who decides, and whether they can, again and again until `signal`. */
function watch(channel, signal, every_ms, then) {
  const look = async () => {
    if (document.hidden) return;
    try {
      const now = await call("raft.status", {channel});
      if (!signal.aborted) await then(now);
    } catch { /* The next look may do better, and the page says where the daemon is gone. */ }
  };
  const timer = setInterval(look, every_ms);
  signal.addEventListener("abort", () => clearInterval(timer));
  look();
  return look;
}

function say(line, text, bad) {
  if (line.textContent !== text) line.textContent = text;  // a screen reader reads out what is set
  line.className = bad ? "bad" : "good";
}

const whyNot = (now) => sentence(`nothing can be written now: ${now.why}`);

/** Says above the keys that they cannot be written, while that is so. */
export function trouble(channel, signal) {
  const line = h("div", {role: "status"});
  watch(channel, signal, 10_000, (now) => say(line, now.can_write ? "" : `${whyNot(now)} What is shown may be old.`, true));
  return line;
}

function askToRemove(channel, id, then) {
  const box = dialog(`Shall ${who(id)} vote no longer?`, h("p", {}, "It stays a member and goes on following. More than half of the voters who are left then decide."),
    action("Remove", async () => {
      await ask("raft.remove", {channel, id});
      box.close();
      then();
    }, {class: "main"}));
}

function askToGoOn(channel, id, then) {
  const box = dialog("Did nobody decide anything since?", h("p", {}, "This copy is from a backup. If somebody wrote to the channel after it was made, another copy has what is missing here: wait for that one."),
    action("Nobody did: go on", async () => {
      await ask("raft.add", {channel, id});
      box.close();
      then();
    }, {class: "main"}));
}

export function voters(channel, signal) {
  const line = h("p", {role: "status"}), list = h("div", {}), change = h("div", {});
  const known = Promise.all([call("system.info"), call("channel.members", {channel})]);
  const rows = new Map();
  let before = "";
  const look = watch(channel, signal, 2000, async (now) => {
    const [{identity, role}, {members}] = await known;
    const name = (id) => `${who(id)}${id === identity ? " (this daemon)" : ""}`;
    const ids = now.voters.map((one) => one.id);
    const admin = role === "admin" && members.some((one) => one.id === identity && one.role === "admin");
    say(line, now.can_write ? `It can be written: ${name(now.leader)} leads.` : whyNot(now), !now.can_write);
    // Only who leads knows who is there, and nothing of who never was: then it counts when they were heard in the channel.
    const unsure = (one) => one.last_seen_ms === null || one.state === "catching up";
    const {peers} = now.voters.some(unsure) ? await call("channel.info", {channel}) : {peers: []};
    for (const voter of now.voters) {
      const {id, state} = voter;
      const seen = (unsure(voter) ? peers.find((one) => one.id === id) : voter)?.last_seen_ms;
      if (!rows.has(id)) rows.set(id, {state: h("span", {}), seen: h("span", {}), remove: action("Remove", () => askToRemove(channel, id, look), {"aria-label": `Remove ${who(id)}`})});
      const row = rows.get(id);
      row.state.textContent = STATES[state];
      row.seen.textContent = !seen ? "not seen yet" : Date.now() - seen < 5000 ? "now" : when(seen);
    }
    const restored = /backup/.test(now.why) && ids[0] === identity;
    const shape = JSON.stringify([ids, restored]);
    if (shape === before) return;  // so that the keyboard stays where it is
    before = shape;
    list.replaceChildren(table(["Voter", "State", "Last seen", ""], ids.map((id) => {
      const row = rows.get(id);
      return [h("span", {title: id}, name(id)), row.state, row.seen, admin && ids.length > 1 ? row.remove : ""];
    })));
    const others = members.filter((one) => one.role !== "read" && !ids.includes(one.id));
    const choice = h("select", {id: "voter"}, others.map((one) => h("option", {value: one.id}, `${name(one.id)}, ${one.role}`)));
    change.replaceChildren(h("p", {class: "dim small"}, "A write counts once more than half of the voters have it."),
      !admin ? h("p", {class: "dim"}, "An admin of the channel adds and removes voters.")
        : restored ? action("Go on without the others", () => askToGoOn(channel, identity, look))
          : others.length ? h("div", {class: "row"}, h("div", {}, h("label", {for: "voter"}, "Let a member vote"), choice),
            action("Add", async () => { await ask("raft.add", {channel, id: choice.value}); look(); }, {class: "main"}))
            : h("p", {class: "dim"}, "All members who may write are voters."));
  });
  known.catch((error) => say(line, error.message, true));
  return h("div", {}, line, list, change);
}
