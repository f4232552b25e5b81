// The Conflicts tab of doc and tables channels: lists what lost a merge, and lets the user choose.
import {conflictCard} from "./conflict_cards.js";
import {inDocuments} from "./conflict_documents.js";
import {inTables} from "./conflict_tables.js";
import {follow} from "./daemon.js";
import {h, update} from "./dom.js";
import {plural} from "./format.js";
import {poll} from "./poll.js";
import {mayWrite} from "./roles.js";
import {channelUrl} from "./routes.js";
import {empty, failure} from "./widgets.js";

const CARDS_MAX = 50;

/** A link to the tab, or false if the channel has no conflicts. */
export const conflictsLink = ({name, conflicts}) =>
  conflicts > 0 && h("a", {href: channelUrl(name, "conflicts")}, plural(conflicts, "conflict"));

export function conflictsTab(info, signal) {
  const out = h("div", {class: "flow", id: "conflicts"}), list = info.has.tables ? inTables : inDocuments;
  const refresh = poll(signal, 30_000, async () => {
    try {
      const {cards, more} = await list(info, CARDS_MAX, signal, () => refresh());
      update(out, cards.length ? cards.map((one) => conflictCard(one, mayWrite(info))) : empty("No conflicts."),
        more && h("p", {class: "hint"}, "More conflicts are shown once these are settled."));
    } catch (error) {
      if (!signal.aborted) update(out, failure(error));
    }
  });
  follow(info.address, signal, refresh);
  return out;
}
