// The data tab of every type but sql: a live table of the channel's entries, which open editors.
import {allNumbers, cell, expiry} from "./cells.js";
import {countEntries, emptyFields, fieldOf, fieldsOf, readAllEntries, readPage, shapeForExport}
  from "./channel_source.js";
import {call, follow} from "./daemon.js";
import {editDocument} from "./documents.js";
import {h} from "./dom.js";
import {size, when} from "./format.js";
import {grid} from "./grid.js";
import {isNumber, isRecord} from "./json.js";
import {editKey} from "./keys.js";
import {logPanel} from "./log_panel.js";
import {looksLikeTime} from "./log_time.js";
import {status} from "./monitor.js";
import {person, withNames} from "./names.js";
import {mayWrite} from "./roles.js";
import {editCounter, showLogEntry} from "./small_editors.js";
import {fromJsonOrText} from "./value.js";
import {quorumWarning} from "./voters.js";
import {action, badge, dialog, failure, input} from "./widgets.js";

const FIELDS_SHOWN = 24, FIELDS_OFFERED = 200, HIGHLIGHT_MS = 1500;
/** The first feature that a type has decides how its entries are shown. */
const VIEWS = Object.entries({
  signatures: {tab: "Records", noun: ["record", "records"], key: "Key", open: editKey},
  documents: {tab: "Documents", noun: ["document", "documents"], key: "ID", add: "document ID", open: editDocument},
  sums: {tab: "Counters", noun: ["counter", "counters"], key: "Counter", add: "counter", open: editCounter},
  sequence: {tab: "Entries", noun: ["entry", "entries"], key: "Time", add: "entry: JSON or text", open: showLogEntry},
  keys: {tab: "Keys", noun: ["key", "keys"], key: "Key", open: editKey},
});
export const viewOf = (has) => VIEWS.find(([feature]) => has[feature])?.[1];

/** `fields` are the columns that an editor offers even if the entry lacks them. */
const open = (channel, key, fields) => viewOf(channel.has).open(channel, key, fields)
  .catch((error) => dialog(key, failure(error)));

/** Returns a column for each top-level field of the page's objects, and one for its other values. */
function valueColumns({has}, page, sort) {
  const values = page.map((entry) => entry.value).filter((value) => value !== undefined);
  const column = (title, id, read) => ({
    id, title, sort: id, number: allNumbers(values.map(read)), hasNumbers: values.map(read).some(isNumber),
    hasTimes: values.map(read).some(looksLikeTime), show: (entry) => cell(read(entry.value)),
  });
  const fields = (has.ids && fieldsOf(values.filter(isRecord))) || [];
  if (!fields.length) return [column("Value", "value", (value) => value)];
  // The sorted column stays, even if no entry on this page has the field.
  const names = [...new Set([...(sort.startsWith("field:") ? [sort.slice(6)] : []), ...fields])];
  const shown = new Set(names.slice(0, FIELDS_SHOWN));
  const columns = names.slice(0, FIELDS_OFFERED).sort().map((name) =>
    ({...column(name, `field:${name}`, (value) => fieldOf(value, name)), name, optional: !shown.has(name)}));
  return values.every(isRecord) ? columns
    : [...columns, column("Other value", "value", (value) => (isRecord(value) ? undefined : value))];
}

function columnsOf(channel, page, sort) {
  const {has} = channel;
  return [
    {title: viewOf(has).key, fixed: true, sort: has.sequence ? "time" : "key", show: (entry) => [
      entry.conflict && badge("behind", "conflict"),
      entry.value === undefined
        && h("span", {class: "tag"}, entry.gone ? "deleted" : `${size(entry.bytes)}, open to view`)]},
    ...valueColumns(channel, page, sort),
    page.some((entry) => entry.expires_ms)
      && {id: "expiry", title: "Expires", show: (entry) => entry.expires_ms && expiry(entry.expires_ms)},
    !has.sums && {id: "writer", title: has.signatures ? "Author" : "Writer",
      show: (entry) => h("span", {class: "dim"}, person(entry.writer))},
    !has.sums && !has.sequence
      && {id: "time", title: "Updated", sort: "time", show: (entry) => h("span", {class: "dim"}, when(entry.time_ms))},
  ].filter(Boolean);
}

/** The form that appends to a log, or opens the editor for a key that need not exist yet. */
function addForm(channel, openKey) {
  const {has, address} = channel, identity = status().system?.identity;
  const label = `New ${viewOf(has).add ?? "key"}`;
  const text = input({id: "fresh", required: true, placeholder: label, "aria-label": label});
  const add = async () => {
    // In an owned channel, an author's keys begin with its identity.
    const own = has.signatures && identity && !text.value.startsWith("~") && scope.value === "own";
    if (has.sequence) await call("log.add", {channel: address, value: fromJsonOrText(text.value)});
    else await openKey(own ? `~${identity}/${text.value}` : text.value);
    text.value = "";
  };
  const scope = h("select", {"aria-label": "Owner of the new key"},
    h("option", {value: "own"}, "My key"), h("option", {value: "admins"}, "Admins' key"));
  return h("form", {class: "row add"}, has.signatures && identity && scope, text,
    action("Add", add, {type: "submit", class: "main"}));
}

/** A misspelt field is null in every entry, so `!=` would match all of them and `=` none. */
async function spellingWarnings(channel, view, signal) {
  // The rows are worth showing even if this scan times out.
  const names = await emptyFields(channel, view, signal).catch(() => []);
  const scope = (view.from ?? view.until) === undefined ? "" : " in this time range";
  return names.map((name) => h("p", {class: "notice behind"},
    `No ${viewOf(channel.has).noun[0]}${scope} has a value for “${name}”, so the filter treats it as null. `
    + "Check the field's spelling and case."));
}

export function entries(channel, signal) {
  const {has, name, address} = channel;
  let changed = new Set(), changedAt = 0, fields = [];
  const isNew = (key) => changed.has(key) && performance.now() - changedAt < HIGHLIGHT_MS;
  // A load appends rows in the order of the file, so a log is exported from its start.
  const isInLogOrder = (view) => has.sequence && view.sort === "time";
  const {element, refresh} = grid({
    id: address, name, noun: viewOf(has).noun,
    order: has.sequence ? {sort: "time", descending: true} : {sort: "key", descending: false},
    async page(view, offset, limit, loading) {
      const {entries: rows, more} = await readPage(channel, view, offset, limit, loading);
      const columns = columnsOf(channel, rows, view.sort);
      if (rows.length) fields = columns.filter((column) => "name" in column && !column.optional);
      return {columns, rows, more, notes: await spellingWarnings(channel, view, loading)};
    },
    opener: ({key, time_ms: time}) => h("button",
      {class: isNew(key) ? "open new" : "open", "data-key": `open ${key}`, title: key},
      has.sequence ? when(time) : has.signatures ? key.replace(/^~[^/]+/, withNames) : key),
    open: ({key}) => open(channel, key, fields),
    panel: has.sequence ? (change) => logPanel(channel, change) : undefined,
    count: (view, loading) => countEntries(channel, view, loading),
    all: (view, closed) => readAllEntries(channel, isInLogOrder(view) ? {...view, descending: false} : view, closed),
    exportOrder: (view) => (isInLogOrder(view) ? "oldest first" : undefined),
    shape: (table, format, closed) => shapeForExport(channel, table, format, closed),
  }, signal, mayWrite(channel) && addForm(channel, (key) => open(channel, key, fields)));
  follow(address, signal, ({changes}) => {
    [changed, changedAt] = [new Set(changes.map((one) => one.key ?? one.id)), performance.now()];
    refresh();
  });
  return [has.consensus && quorumWarning(address, signal), element];
}
