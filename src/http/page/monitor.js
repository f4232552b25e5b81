// Keeps a current picture of the daemon and its channels, which the views subscribe to.
import {BATCH_MAX, call, callAll, NOT_PERMITTED, NOT_REACHED, Refused} from "./daemon.js";
import {judge} from "./findings.js";
import {setNames} from "./names.js";
import {poll} from "./poll.js";

const FACTS_MS = 2000, CHECK_MS = 3000, CONFIRM_MS = 2500, OVERDUE_MS = 10_000, QUIET_MS = 10_000;
const SAMPLES_MS = 180_000, RECONFIRM_MS = 30_000;
const NO_CHANNEL = 101;
/** Each member that is asked gets one token per list. This many take 2 MB, half of a request's limit. */
const TOKENS_MAX = 50_000;

const listeners = new Set(), changeListeners = new Set();
let known, latest, refreshFacts;

const result = (outcome) => (outcome instanceof Refused ? undefined : outcome);

function publish() {
  if (!known.channels) return;
  latest = judge(known);
  for (const listener of [...listeners]) if (listeners.has(listener)) listener(latest);
}

/** Reads what the daemon knows without asking its peers. A restricted token gets no `system`. */
async function readFacts(state, signal) {
  const [list, system, stats, names] = await callAll(
    [["channel.list"], ["system.info"], ["system.stats"], ["member.names"]], signal);
  if (list instanceof Refused) throw list;
  if (system instanceof Refused && system.code !== NOT_PERMITTED) throw system;
  const infos = await callAll(list.channels.map(({address: channel}) =>
    ["channel.info", {channel, wait: false, all_lists: false}]), signal);
  // Any other request would wait for the end of a channel's open job.
  const idle = list.channels.filter((_, i) => !infos[i].job_open).map(({address}) => address);
  const outcomes = await callAll(idle.map((channel) => ["channel.members", {channel}]), signal);
  const members = new Map([...(state.channels ?? []).map((one) => [one.address, one.members]),
    ...idle.map((address, i) => [address, result(outcomes[i])?.members])]);
  state.channels = list.channels.map((summary, i) => {
    const info = infos[i];
    const unknown = info instanceof Refused && {peers: [], lists: [], error: info};
    const {noun, features = []} = (unknown && state.channels?.find((one) => one.address === summary.address)) || info;
    const has = Object.fromEntries(features.map((name) => [name, true]));
    return {...summary, ...(unknown || info), noun, features, has, members: members.get(summary.address)};
  }).filter((channel) => channel.error?.code !== NO_CHANNEL);
  state.system = result(system);
  setNames(result(names)?.names ?? [], state.system?.identity,
    new Set(state.channels.flatMap((channel) => channel.members ?? []).map(({id}) => id)));
  if (result(stats)) {
    state.samples = [...state.samples, {at: Date.now(), ...stats}]
      .filter((sample) => sample.at > Date.now() - SAMPLES_MS);
  }
}

/** The request for tokens that cover a channel. A member need not hold other SQL partitions. */
const positionCall = ({address: channel, has, readable}) => (has.tables && has.consensus && readable
  ? ["sql.query", {channel, sql: "SELECT 1", stale: true}] : ["channel.clock", {channel}]);

/**
 * Asks each member that can read or relay whether it has everything that this replica has. A
 * confirmation can be withdrawn, so it is requested again after a while, or once `only_here` changes.
 * The members asked longest ago go first.
 */
async function confirm(state, signal) {
  const {confirmations} = state;  // If the map is replaced meanwhile, the results are dropped.
  const asked = (channel) => (channel.members ?? [])
    .filter(({id, role}) => id !== state.system?.identity && role !== "send");
  const channels = state.channels.filter((channel) => asked(channel).length && !channel.job_open);
  const positions = await callAll(channels.map(positionCall), signal);
  const due = channels.flatMap((channel, i) => {
    const at = result(positions[i])?.at, position = `${at} ${channel.only_here}`;
    return asked(channel).map(({id}) => {
      const key = `${channel.address} ${id}`;
      return {key, last: confirmations.get(key), channel, id, at, position};
    });
  }).filter(({last, position}) => last?.level !== "good" || last.position !== position
    || Date.now() - last.time > RECONFIRM_MS)
    .sort((a, b) => (a.last?.time ?? 0) - (b.last?.time ?? 0));
  let tokens = 0;
  const fitting = due.filter(({at}) => (tokens += Array.isArray(at) ? at.length : 1) <= TOKENS_MAX).length;
  due.splice(Math.max(1, Math.min(fitting, BATCH_MAX)))
    .forEach(({key, last, position}) => last?.level === "good" && last.position !== position
      && confirmations.delete(key));
  const outcomes = await callAll(due.map(({channel, id, at}) =>
    ["channel.wait", {channel: channel.address, at, peer: id, timeout_ms: CONFIRM_MS}]), signal);
  const levelOf = (outcome) => (result(outcome) ? "good" : outcome.code === NOT_REACHED ? "behind" : "checking");
  due.forEach(({key, position}, i) => confirmations.set(key,
    {position, level: levelOf(outcomes[i]), time: Date.now()}));
}

/**
 * Makes the daemon ask the members of each CRDT channel that has no stream and is quiet. If
 * none responds, channel.info reports `unknown`. By itself, the daemon asks only after minutes.
 */
function askQuietChannels({system, channels}, signal) {
  const isQuiet = ({lane, last_seen_ms: seen}) => lane !== "stream" && Date.now() - seen > QUIET_MS;
  const quiet = channels.filter(({has, sync, peers}) =>
    system?.kubo.streams && !has.consensus && sync === "caught_up" && peers.every(isQuiet));
  return callAll(quiet.slice(0, BATCH_MAX)
    .map(({address: channel}) => ["channel.sync", {channel, timeout_ms: CONFIRM_MS}]), signal);
}

/** Starts monitoring, until `signal` aborts. Resolves after the first attempt to read the facts. */
export function startMonitor(signal) {
  const state = {samples: [], confirmations: new Map(), isCurrent: false, failures: {}};
  [known, latest] = [state, undefined];
  let shown = 0;  // Counts the changes of the tab's visibility.
  const fail = (name, error) => {
    state.failures[name] = error;
    if (name === "facts") state.isCurrent = false;
  };
  const step = (name, run) => async () => {
    const overdue = setTimeout(() => {
      fail(name, new Error("The daemon has not responded yet."));
      if (!signal.aborted) publish();
    }, OVERDUE_MS);
    try {
      await run();
      delete state.failures[name];
    } catch (error) {
      fail(name, error);
    }
    clearTimeout(overdue);
    if (!signal.aborted) publish();
  };
  const facts = step("facts", async () => {
    const began = shown;
    await readFacts(state, signal);
    state.isCurrent = began === shown;
  });
  const check = step("check", async () => {
    const began = shown;
    const [[health]] = await Promise.all(
      [callAll([["system.health"]], signal), confirm(state, signal), askQuietChannels(state, signal)]);
    if (health instanceof Refused && state.system) throw health;
    if (began === shown) state.health = result(health);
  });
  // Nothing is checked while the tab is hidden, so earlier results must not be shown as current.
  document.addEventListener("visibilitychange", () => {
    shown += 1;
    Object.assign(state, {confirmations: new Map(), health: undefined, isCurrent: false});
    publish();
  }, {signal});
  return new Promise((resolve, reject) => {
    let checking = false;
    refreshFacts = poll(signal, FACTS_MS, async () => {
      await facts();
      if (!state.channels) return reject(state.failures.facts);
      if (!checking) poll(signal, CHECK_MS, check, {slowdown: 0});
      checking = true;
      resolve();
    }, {slowdown: 0.5});
  });
}

/** The latest result of `judge`, or undefined before the first. */
export const status = () => latest;

/** Calls `listener` with the status now and after every change, until `signal` aborts. */
export function onStatus(signal, listener) {
  if (signal.aborted) return;
  listeners.add(listener);
  signal.addEventListener("abort", () => listeners.delete(listener));
  if (latest) listener(latest);
}

/** Calls `listener` after each successful `change`, until `signal` aborts. */
export function onChange(signal, listener) {
  changeListeners.add(listener);
  signal.addEventListener("abort", () => changeListeners.delete(listener));
}

/** Calls a method that changes channels, members or names, and waits for the status to show it. */
export async function change(method, params) {
  const outcome = await call(method, params);
  changeListeners.forEach((listener) => listener());
  await refreshFacts();
  return outcome;
}

/** Like `onStatus`, but passes only the current state of `channel`, for as long as it exists. */
export const onChannel = ({address}, signal, listener) => onStatus(signal, ({channels}) => {
  const now = channels.find((one) => one.address === address);
  if (now) listener(now);
});
