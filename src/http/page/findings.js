// Combines the daemon's findings (system.health) with the members' confirmations into the status
// that the views show. Only the daemon decides what is a problem.
import {batches, plural, sentence} from "./format.js";
import {who, withNames} from "./names.js";

const AWAY_MS = 10_000, STREAMS_PER_CHANNEL = 4, BEHIND_NAMED = 5;
/** From worst to best. A finding may also be a "note", which does not affect the level. */
const LEVELS = ["problem", "behind", "away", "checking", "local", "good"];
const LABELS = {
  problem: "Problem", behind: "Not in sync", away: "Disconnected", checking: "Checking",
  local: "Local only", good: "In sync",
};

const finding = (level, text, advice = "") => ({level, text, advice});
const worst = (levels) => LEVELS.find((level) => levels.includes(level)) ?? "good";

/** Converts a finding of system.health, or a problem of raft.status. `isUrgent` marks a note that every tab shows. */
export function fromHealth({check, message, advice, channel, verdict = "problem"}) {
  if (verdict === "pending") return finding("checking");
  // A message begins with "CHANNEL: " or "CHANNEL (PARTITIONS): ", and the views name the channel.
  const text = channel && message.startsWith(channel)
    ? message.slice(channel.length).replace(/^: |^ \(partition main\): /, "").replace(/^ \((.*?)\): /s, "$1: ")
    : message;
  if (channel && /^\d+ open conflict/.test(text))
    return {...finding(verdict, sentence(text), "Review them on the channel's Conflicts tab."), tab: "conflicts"};
  if (check === "app_behind") return {...finding(verdict, sentence(text), advice), isUrgent: true};
  const named = sentence(withNames(text));
  if (channel && /^\d+ members? silent/.test(text))
    return {...finding(verdict, named, "The channel's Members tab lists them first."), tab: "members"};
  return finding(verdict, named, advice);
}

/**
 * The findings for a channel, or for the daemon if `name` is null, that a user can act on. The notes
 * on sync are left out, because channel.info has the same facts and is read more often.
 */
const reported = (health, name) => (health?.findings ?? [])
  .filter((one) => one.channel === name && one.check !== "sync" && (one.advice || one.verdict === "pending"))
  .map(fromHealth);

/** Returns the reasons why this replica is behind in a channel, as phrases. */
export const backlog = ({missing, unapplied, queued, job_open: jobOpen, deriving}) => [
  missing > 0 && `${batches(missing)} to receive`,
  unapplied > 0 && `${batches(unapplied)} to apply`,
  queued > 0 && `${plural(queued, "message")} to process`,
  jobOpen && "a large change in progress",
  deriving && "tables to update",
].filter(Boolean);

function* daemonFindings({system, health, failures, checks}) {
  for (const error of Object.values(failures).slice(0, 1))
    yield finding("problem", "The status could not be read, so it may be out of date.", error.message);
  if (!system) {
    yield finding("checking", "This token is restricted, so the daemon's health is unknown.",
      "Sign in with ptwopctl page to see everything.");
    return;
  }
  yield* reported(health, null);
  if (!checks) yield finding("checking");
}

function* syncFindings(channel, others) {
  if (channel.sync === "local") {
    yield finding("local");
    return;
  }
  if (channel.sync === "behind") yield finding("behind", `This replica is behind: ${backlog(channel).join(", ")}.`);
  else if (channel.first_sync) yield finding("checking", "The first sync has not ended, so data may be missing.");
  else if (channel.sync !== "caught_up")
    yield finding("checking", "No other replica has confirmed that this one is up to date.");
  const behind = others.filter(({level}) => level === "behind").length;
  if (behind > BEHIND_NAMED)
    yield {...finding("behind", `${plural(behind, "member")} have not confirmed the latest writes.`), tab: "members"};
  for (const {id, level, peer} of others) {
    if (level === "checking") yield finding("checking");
    else if (level === "behind" && behind <= BEHIND_NAMED) {
      yield finding("behind", `${who(id)} has not confirmed the latest writes.`,
        peer?.lane === "stream" ? "" : "Check that its daemon is running. If it is gone for good, revoke it.");
    } else if (level === "away") yield finding("away", `${who(id)} has no stream to this daemon.`);
  }
  // On a busy channel `only_here` is rarely 0, so a member's confirmation takes precedence. That
  // does not cover the partitions of a `sql` channel.
  const isCovered = channel.readable && !(channel.has.tables && channel.has.consensus)
    && others.some((one) => one.level && one.level !== "behind");
  if (channel.only_here && !isCovered)
    yield finding("behind", `${plural(channel.only_here, "batch is", "batches are")} only on this machine.`);
}

/** Returns the other members. `level` is unset for a sender, which need not store others' writes. */
function otherMembers(channel, {system, confirmations}) {
  if (!system) return [];  // This daemon's identity is unknown, so nobody can be told from it.
  const peers = new Map(channel.peers.map((peer) => [peer.id, peer]));
  const others = (channel.members ?? []).filter(({id}) => id !== system.identity)
    .map((member) => ({...member, peer: peers.get(member.id)}));
  // Silence is normal in a quiet channel, so only a missing stream shows that a writer has gone. In
  // a large group or behind a hub, most members have no stream to this daemon.
  const streams = others.filter(({peer}) => peer?.lane === "stream");
  const expectsStream = system.kubo.streams && (!streams.length
    || (others.length <= STREAMS_PER_CHANNEL && streams.every(({role}) => role !== "send")));
  const levelOf = ({id, role, peer}) => {
    if (role === "send") return undefined;
    const check = confirmations.get(`${channel.address} ${id}`);
    if (!check?.confirmed) return check ? "behind" : "checking";
    const present = peer?.lane === "stream" || Date.now() - peer?.last_seen_ms < AWAY_MS;
    return expectsStream && role !== "read" && !present ? "away" : "good";
  };
  return others.map((member) => ({...member, level: levelOf(member)}));
}

function judgeChannel(channel, known) {
  const others = otherMembers(channel, known);
  const all = channel.error
    ? [finding("problem", "The channel's status could not be read.", channel.error.message)]
    : [...reported(known.health, channel.name), ...(known.system ? syncFindings(channel, others) : [])];
  // A confirmation says nothing about writes that cannot get here.
  const cutOff = others.length > 0 && (known.system.kubo.state !== "connected"
    || known.health?.problems.some(({kind}) => kind === "kubo_unreachable"));
  const blind = !known.system || Object.keys(known.failures).length > 0;
  const isChecked = known.health?.findings.some((one) => one.channel === channel.name);
  const level = worst([...all.map((one) => one.level), cutOff && "away",
    (blind || !known.checks || !isChecked) && "checking"]);
  const label = level === "checking" && blind ? "Unknown" : LABELS[level];
  return {...channel, others, level, label, findings: all.filter((one) => one.text)};
}

/**
 * Judges what the monitor knows. Returns {system, samples, backups, level, findings, channels}, where
 * each channel is its channel.info with `members`, `others`, `level`, `label` and `findings`.
 */
export function judge(known) {
  const channels = known.channels.map((channel) => judgeChannel(channel, known));
  const own = [...daemonFindings(known)];
  const shared = channels.filter((channel) => channel.level !== "local");
  const level = worst([...own, ...shared].map((one) => one.level).concat(shared.length ? [] : "local"));
  const {system, samples} = known;
  const backups = known.health?.backups ?? [];
  return {system, samples, backups, level, channels, findings: own.filter((one) => one.text)};
}
