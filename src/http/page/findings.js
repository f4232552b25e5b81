// Turns the daemon's answers into the status that the views show. The daemon decides what is a
// problem (system.health), whether this replica is in sync (channel.info), and whether a member has
// confirmed its writes (channel.wait). No answer overrides another: the worst one is shown.
import {NOT_PERMITTED} from "./daemon.js";
import {plural, sentence} from "./format.js";
import {who, withNames} from "./names.js";

const BEHIND_NAMED = 5, UNCONFIRMED = "not confirmed the latest writes.";
/** From worst to best. A finding may also be a "note", which does not affect the level. */
const LABELS = {
  problem: "Problem", behind: "Not in sync", unknown: "Unknown", checking: "Checking",
  local: "Local only", good: "In sync",
};
const SYNC_LEVELS = {behind: "behind", local: "local", caught_up: "good"};

/** True if the daemon reports that it has no Kubo, so that it can reach no member. */
export const isOffline = (system) => system?.kubo.state === "offline";

const finding = (level, text, advice = "") => ({level, text, advice});
const worst = (levels) => Object.keys(LABELS).find((level) => levels.includes(level)) ?? "good";

/**
 * Converts a finding of system.health, or a problem of raft.status. `isUrgent` marks a note that
 * every tab shows, and `member` is the one member that the finding reports as absent.
 */
export function fromHealth({check, kind, voter, message, advice, channel, verdict = "problem"}) {
  if (verdict === "pending") return finding("checking");
  // A message begins with "CHANNEL: " or "CHANNEL (PARTITIONS): ", and the views name the channel.
  const text = channel && message.startsWith(channel)
    ? message.slice(channel.length).replace(/^: |^ \(partition main\): /, "").replace(/^ \((.*?)\): /s, "$1: ")
    : message;
  if (channel && /^\d+ open conflict/.test(text))
    return {...finding(verdict, sentence(text), "Review them on the channel's Conflicts tab."), tab: "conflicts"};
  if (check === "app_behind" || check === "no_schema")
    return {...finding(verdict, sentence(text), advice), isUrgent: true};
  const named = withNames(sentence(text));
  if (check === "members") {
    return finding(verdict, named, text.startsWith("did:")
      ? "If that machine was lost or retired, an admin of those channels can revoke it under Machines on the overview."
      : "Machines on the overview shows the roles of each.");
  }
  if (channel && /^\d+ members? silent/.test(text)) {
    return {...finding(verdict, named, "The channel's Members tab lists them first."), tab: "members",
      member: /^1 member .*(did:key:\w+)/.exec(text)?.[1]};
  }
  return {...finding(verdict, named, advice), check, kind, member: kind === "voter_away" ? voter : undefined};
}

/** The findings for a channel, or for the daemon if `name` is null, that a user can act on. */
const reported = (health, name) => (health?.findings ?? [])
  .filter((one) => one.channel === name && (one.advice || one.verdict === "pending"))
  .map((one) => fromHealth({...health.problems.find(({message}) => message === one.message), ...one}));

function* daemonFindings({system, health, failures}) {
  for (const error of Object.values(failures).slice(0, 1))
    yield finding("problem", "The status could not be read, so it may be out of date.", error.message);
  if (!system) {
    yield finding("checking", "This token is restricted, so the daemon's health is unknown.",
      "Sign in with ptwopctl page to see everything.");
    return;
  }
  yield* reported(health, null);
  if (!health) yield finding("checking");
}

function unconfirmed({members = []}, others, system) {
  const behind = others.filter(({level}) => level === "behind");
  if (behind.length > BEHIND_NAMED)
    return [{...finding("behind", `${plural(behind.length, "member")} have ${UNCONFIRMED}`), tab: "members"}];
  const mayManage = system?.role === "admin"
    && members.some(({id, role}) => id === system.identity && role === "admin");
  // Whether an admin can be revoked depends on who became one first.
  const advice = (role) =>
    `Check that its daemon is running.${mayManage && role !== "admin" ? " If it is gone for good, revoke it." : ""}`;
  return behind.map(({id, role, peer}) =>
    ({member: id, ...finding("behind", `${who(id)} has ${UNCONFIRMED}`, peer?.lane === "stream" ? "" : advice(role))}));
}

/** Returns the other members. `level` is unset for a sender, which need not store others' writes. */
function otherMembers(channel, {system, confirmations, isCurrent}) {
  if (!system) return [];  // This daemon's identity is unknown, so nobody can be told from it.
  const peers = new Map(channel.peers.map((peer) => [peer.id, peer]));
  const levelOf = ({id, role}) => (role === "send" ? undefined : isOffline(system) ? "unknown"
    : (isCurrent && confirmations.get(`${channel.address} ${id}`)?.level) || "checking");
  return (channel.members ?? []).filter(({id}) => id !== system.identity)
    .map((member) => ({...member, peer: peers.get(member.id), level: levelOf(member)}));
}

function judgeChannel(channel, known) {
  const others = otherMembers(channel, known);
  const sync = channel.only_here > 0 && channel.sync !== "local" ? "behind" : SYNC_LEVELS[channel.sync] ?? "unknown";
  // channel.info is read more often than system.health, so a note on sync can be out of date.
  const told = reported(known.health, channel.name).filter(({check}) => check !== "sync" || sync !== "good")
    .map((one) => (one.check === "sync" && channel.first_sync ? {...one, isUrgent: true} : one));
  // A token that is limited to key prefixes may not read a channel's status.
  const all = channel.error && channel.error.code !== NOT_PERMITTED
    ? [finding("problem", "The channel's status could not be read.", channel.error.message)]
    : [...told, ...unconfirmed(channel, others, known.system)];
  const isBlind = !known.system || Object.keys(known.failures).length > 0;
  const isChecked = channel.members && known.health?.findings.some((one) => one.channel === channel.name);
  const level = worst([...[...all, ...others].map((one) => one.level),
    known.isCurrent && sync, (isBlind || !known.isCurrent || !isChecked) && "checking"]);
  const label = LABELS[level === "checking" && isBlind ? "unknown" : level];
  return {...channel, others, level, label, findings: all.filter((one) => one.text)};
}

/**
 * Judges what the monitor knows. Returns {system, samples, backups, isCurrent, level, findings,
 * channels}, where each channel is its channel.info with `members`, `others`, `level`, `label` and
 * `findings`. `backups` is undefined until the daemon has reported them.
 */
export function judge(known) {
  const channels = known.channels.map((channel) => judgeChannel(channel, known));
  const own = [...daemonFindings(known)];
  const shared = channels.filter((channel) => channel.level !== "local");
  const level = worst([...own, ...shared].map((one) => one.level).concat(shared.length ? [] : "local"));
  const {system, samples, health, isCurrent} = known;
  const backups = health && (health.backups ?? []);
  return {system, samples, backups, isCurrent, level, channels, findings: own.filter((one) => one.text)};
}
