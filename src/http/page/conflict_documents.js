// The conflicts of a doc channel, as cards (conflict_cards.js).
import {call} from "./daemon.js";
import {isRecord, same} from "./json.js";
import {find} from "./requests.js";
import {givenName} from "./row_names.js";
import {CHANGED} from "./table_reader.js";
import {confirmed} from "./widgets.js";

const CHANGES_SEARCHED = 20;

const namesIn = (path) => path.split("/").slice(1).map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"));
const fieldAt = (value, names) =>
  names.reduce((inner, name) => (isRecord(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined), value);

/** Returns the newest of `changes` that gave the field its current value, or removed it. */
function writeOf(changes, stored, names) {
  if (!stored) return changes.find((change) => change.deleted);
  const current = fieldAt(stored.value, names);
  const removes = (patch) => names.some((_, i) => fieldAt(patch, names.slice(0, i + 1)) === null);
  return changes.find(({put, patch}) => (put || patch)
    && (patch && current === undefined ? removes(patch) : same(fieldAt(put ?? patch, names), current)));
}

async function cardOf(channel, {id, conflicts}, written) {
  const read = () => find("doc.get", {channel, id});
  const [stored, history] = await Promise.all([read(), find("doc.history", {channel, id, limit: CHANGES_SEARCHED})]);
  const line = (lost) => {
    const {path, writer} = lost, names = namesIn(path), current = fieldAt(stored?.value, names);
    const name = names.join(".") || "the document";
    const choose = (restore) => async () => {
      if (restore && lost.value === undefined
        && !await confirmed(`Delete ${name} of ${id}?`, "It is deleted on all replicas.", "Delete")) return;
      const now = await read(), {entries: [listed]} = await call("doc.conflicts", {channel, prefix: id, limit: 1});
      if (!same(fieldAt(now?.value, names), current) || !now !== !stored
        || listed?.id !== id || !listed.conflicts.some((one) => same(one, lost))) throw new Error(CHANGED);
      await call("doc.resolve", {channel, id, path, writer, restore, if_version: now?.version ?? 0});
      await written();
    };
    return {name, versions: [
      {value: current, write: writeOf(history?.entries ?? [], stored, names),
        choice: {label: "Keep", run: choose(false)}},
      {value: lost.value, write: lost, choice: {label: "Restore", run: choose(true)}}]};
  };
  const fields = Object.entries(stored?.value ?? {}), name = givenName(fields);
  const disputed = conflicts.map(({path}) => namesIn(path)).filter((names) => names.length === 1).flat();
  return {
    title: name ?? id, place: name && id, state: [id, conflicts, stored?.value ?? null],
    details: fields.filter(([field]) => !disputed.includes(field)).map(([field, value]) => [field, {value}]),
    sections: [{
      ...(stored ? {label: "Changed twice", text: "Two devices changed this document before they synced."}
        : {label: "Deleted", text: "One device deleted this document while another changed it. "
          + "Restoring a value brings the document back."}),
      sides: [{title: "Current"}, {title: "Lost"}], lines: conflicts.map(line),
    }],
  };
}

/** Resolves to {cards, more}, with at most `limit` cards. `written` is awaited after each write. */
export async function inDocuments({address: channel}, limit, signal, written) {
  const found = [];
  let after;
  do {
    const {entries, next} = await call("doc.conflicts", {channel, after, limit}, signal);
    found.push(...entries);
    after = next;
  } while (after && found.length <= limit);
  const cards = await Promise.all(found.slice(0, limit).map((entry) => cardOf(channel, entry, written)));
  return {cards, more: found.length > limit};
}
