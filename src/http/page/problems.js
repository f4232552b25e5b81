// Shows findings (findings.js) as a list.
import {h} from "./dom.js";
import {icon} from "./icons.js";
import {channelUrl} from "./routes.js";

const ORDER = ["problem", "behind", "away", "checking", "note"];
const CHANNELS_NAMED = 6;

/** A finding may have `channels`: the names of the channels that it applies to, and the `tab` to open. */
export function findingList(findings) {
  const sorted = [...findings].sort((a, b) => ORDER.indexOf(a.level) - ORDER.indexOf(b.level));
  return findings.length > 0 && h("ul", {class: "findings"},
    sorted.map(({level, text, advice, channels = [], tab}) => h("li", {class: level}, icon(level),
      h("div", {}, h("p", {}, h("b", {}, text),
        channels.slice(0, CHANNELS_NAMED).map((name) =>
          [" ", h("a", {class: "tag", href: channelUrl(name, tab)}, name)]),
        channels.length > CHANNELS_NAMED && ` and ${channels.length - CHANNELS_NAMED} more`),
      advice && h("p", {class: "hint"}, advice)))));
}

/**
 * Returns the findings of the daemon and all channels. One that several channels share is merged,
 * and has the advice for the first.
 */
export function allFindings({findings, channels}) {
  const merged = new Map();
  for (const channel of channels) {
    for (const one of channel.findings) {
      if (one.level === "note" && channel.level === "local") continue;
      const key = one.text;
      if (!merged.has(key)) merged.set(key, {...one, channels: []});
      merged.get(key).channels.push(channel.name);
    }
  }
  return [...findings, ...merged.values()];
}
