// Shows findings (findings.js) as a list, and groups them by their cause for the overview.
import {h} from "./dom.js";
import {isOffline} from "./findings.js";
import {icon} from "./icons.js";
import {channelUrl} from "./routes.js";

const ORDER = ["problem", "behind", "checking", "note"];
const CHANNELS_NAMED = 6;

const worstFirst = (findings) => [...findings].sort((a, b) => ORDER.indexOf(a.level) - ORDER.indexOf(b.level));

const tags = ({channels = [], tab}) => [
  channels.slice(0, CHANNELS_NAMED).map((name) => [" ", h("a", {class: "tag", href: channelUrl(name, tab)}, name)]),
  channels.length > CHANNELS_NAMED && ` and ${channels.length - CHANNELS_NAMED} more`];

/**
 * A finding may have `channels`: the names of the channels that it applies to, and the `tab` to open.
 * Its `effects` are findings too, and are shown without their advice.
 */
export function findingList(findings) {
  return findings.length > 0 && h("ul", {class: "findings"},
    worstFirst(findings).map((one) => h("li", {class: one.level}, icon(one.level),
      h("div", {}, h("p", {}, h("b", {}, one.text), tags(one)),
        one.advice && h("p", {class: "hint"}, one.advice),
        one.effects?.map((effect) => h("p", {}, effect.text, tags(effect)))))));
}

/** Returns a finding's text without the counts and times in which channels differ. */
const gist = ({text}) => text.replace(/^\d+ batch(es)?/, "Batches")
  .replace(/^\d+ members have/, "Several members have")
  .replace(/(?<=^This replica is behind): .*|(?<=has been seen) for .*|, and some have been missing .*/, ".");

/** Merges the findings that have the same gist. The result has the advice for the first channel. */
function merged(findings) {
  const all = new Map();
  for (const one of findings) {
    const key = gist(one), first = all.get(key) ?? {...one, channels: []};
    all.set(key,
      {...first, text: first.text === one.text ? one.text : key, channels: [...first.channels, one.channel]});
  }
  return [...all.values()];
}

const isOnQuorum = ({kind}) => kind === "no_leader" || kind === "no_fault_tolerance";

/** Whether a finding is to be expected while no other replica can be reached. */
const isOnIsolation = ({check, kind, level, text}) => (check === "peers" && kind === "no_peers")
  || (check === "network" && level === "note")
  || (check === "sync" && /only on this machine|may be|have left/.test(text));

/** Returns the absent member that accounts for a finding of `channel`, if there is one. */
function absentMember(one, {findings, others}, absent) {
  if (isOnQuorum(one)) return findings.find(({kind}) => kind === "voter_away")?.member;
  return isOnIsolation(one) && others.every(({id}) => absent.has(id)) ? others[0]?.id : one.member;
}

/** Returns one notice for each cause. What follows from the absence of Kubo or a member is listed as its `effects`. */
export function notices({findings, channels, system}) {
  const kubo = findings.find(({kind}) => kind === "kubo_unreachable")
    ?? (isOffline(system) && findings.find(({check}) => check === "kubo"));
  const shown = (channel) => channel.findings.filter(({level}) => level !== "note" || channel.level !== "local");
  const absent = new Set(channels.flatMap(shown).map(({member}) => member));
  const byCause = new Map(), rest = [];
  for (const channel of channels) {
    for (const one of shown(channel)) {
      const member = absentMember(one, channel, absent);
      const cause = kubo && (member || one.kind === "no_leader" || isOnIsolation(one)) ? kubo : member;
      if (cause && !byCause.has(cause)) byCause.set(cause, []);
      (byCause.get(cause) ?? rest).push({...one, channel: channel.name});
    }
  }
  const grouped = [...byCause].map(([cause, its]) => {
    const all = worstFirst(merged(its)), head = cause === kubo ? kubo : all.find(({member}) => member === cause);
    return {...head, level: worstFirst([head, ...all])[0].level, effects: all.filter((one) => one !== head),
      channels: [...new Set(its.map(({channel}) => channel))]};
  });
  return [...findings.filter((one) => !byCause.has(one)), ...grouped, ...merged(rest)];
}
