// The first screen: whether everything is in sync, the activity, the channels and the machines.
import {activity} from "./charts.js";
import {conflictsLink} from "./conflicts.js";
import {h, update} from "./dom.js";
import {isOffline} from "./findings.js";
import {batches, number, plural, size} from "./format.js";
import {icon} from "./icons.js";
import {channelButtons} from "./join.js";
import {machines} from "./machines.js";
import {onStatus} from "./monitor.js";
import {findingList, notices} from "./problems.js";
import {channelUrl} from "./routes.js";
import {badge, card, empty, table} from "./widgets.js";

/** Words the writes of the channels without another member, or returns undefined if they have none. */
function withoutCopy(channels) {
  const alone = channels.filter(({level, only_here: onlyHere}) => level === "local" && onlyHere > 0);
  const total = alone.reduce((sum, channel) => sum + channel.only_here, 0);
  if (!total) return undefined;
  const which = alone.length === 1 ? `The channel ${alone[0].name} has` : `${number(alone.length)} channels have`;
  return {headline: `${plural(total, "batch has", "batches have")} no copy on another replica`,
    detail: `${which} no other member. Invite one, or keep a backup.`};
}

/** Returns the headline, the sentence below it, and the level to show if it is not `level`. */
function verdict({level, channels, system}, findings) {
  const uncopied = withoutCopy(channels);
  if (uncopied && level === "local") return [`Nothing is replicated: ${uncopied.headline}`, uncopied.detail];
  if (uncopied && level === "good")
    return [uncopied.headline, `${uncopied.detail} The rest is in sync with the reachable members.`, "local"];
  const cause = isOffline(system) && "This daemon has no Kubo, so it cannot reach the other members.";
  const count = (its) => channels.filter((channel) => channel.level === its).length;
  const local = count("local")
    ? ` ${plural(count("local"), "channel has", "channels have")} no other member.` : "";
  const problems = findings.filter((one) => one.level === "problem").length;
  const conflicts = channels.reduce((sum, channel) => sum + (channel.conflicts ?? 0), 0);
  const isAllConnected = channels.every(({others}) =>
    others.every(({role, peer}) => role === "read" || role === "relay" || peer?.lane === "stream"));
  const inSync = isAllConnected ? "Everything is in sync" : "In sync with the reachable members";
  return {
    problem: [`${plural(problems, "problem needs", "problems need")} attention`,
      "Data may be stuck until this is resolved."],
    behind: ["Not everything is in sync",
      cause || "Some writes are not applied here, or not confirmed by other members."],
    unknown: ["The sync status is unknown", cause || "Other members may have writes that are missing here."],
    checking: system ? ["Checking…", "Waiting for the daemon's answers."]
      : ["The sync status is unknown", "Only some channels are visible."],
    local: ["Nothing is replicated yet", channels.length
      ? "No channel has another member. Invite one to share a channel."
      : "Create a channel, or join one with an invitation."],
    good: [conflicts ? `In sync, with ${plural(conflicts, "open conflict")}` : inSync,
      `At the last check, no writes were unconfirmed or known to be missing here.${
        isAllConnected ? "" : " A member without a stream to this daemon may have newer ones."}${local}`],
  }[level];
}

function lag({missing, unapplied, queued, job_open: jobOpen, deriving, only_here: onlyHere, others, level}) {
  const behind = others.filter((member) => member.level === "behind").length;
  return [missing > 0 && `${batches(missing)} to receive`,
    unapplied > 0 && `${batches(unapplied)} to apply`,
    queued > 0 && `${plural(queued, "message")} to process`,
    jobOpen && "a large change in progress",
    deriving && "tables to update",
    onlyHere > 0 && `${batches(onlyHere)} only here`,
    behind > 0 && `${plural(behind, "member")} behind`].filter(Boolean).join(", ")
    || h("span", {class: "dim"}, level === "good" ? "none" : "–");
}

function channelTable({channels, system}) {
  if (!channels.length) return empty(system ? "No channels yet." : "This token sees no channels.");
  const columns = ["Channel", "Type", "Status", "Lag", {title: "Members", number: true},
    {title: "Size", number: true}];
  return table("Channels", columns, channels.map((channel) => [
    h("a", {class: "name", href: channelUrl(channel.name)}, icon(channel.type), channel.name),
    channel.type ?? "unknown",
    h("span", {}, badge(channel.level, channel.label), " ", conflictsLink(channel)),
    lag(channel),
    channel.members ? number(channel.members.length) : "–",
    channel.space ? size(channel.space.state + channel.space.nodes) : "–",
  ]), {stack: true});
}

export function overview(signal) {
  const [banner, plots, channels] = ["", "plots", ""].map((kind) => h("div", {class: kind}));
  onStatus(signal, (now) => {
    const findings = notices(now), [headline, detail, level = now.level] = verdict(now, findings);
    update(banner, h("section", {class: `card verdict ${level}`},
      h("div", {class: "headline"}, icon(level),
        h("div", {}, h("h2", {"aria-live": "polite"}, headline), h("p", {}, detail))),
      findingList(findings)));
    update(plots, activity(now.samples));
    update(channels, channelTable(now));
  });
  return [h("div", {class: "title"}, h("h1", {}, "Overview"), h("div", {class: "row"}, channelButtons())),
    banner, plots,
    card("Channels", h("span", {class: "hint"}, "Writes replicate in batches."), channels),
    machines(signal)];
}
