// The editor for a key of a kv, owned or raft channel. It overwrites only the version that it shows
// (compare-and-set), and keeps the key's expiry.
import {plainText} from "./cells.js";
import {h, update} from "./dom.js";
import {cannotSave, changes, confirmDeletion, history, openEditor, stateLine, valueChanges} from "./editor.js";
import {when} from "./format.js";
import {same, stringify} from "./json.js";
import {status} from "./monitor.js";
import {who} from "./names.js";
import {ask, find, once} from "./requests.js";
import {hasAdminRole, mayWrite} from "./roles.js";
import {asText, editableText, formatOf, valueField} from "./value.js";
import {action, rowButton} from "./widgets.js";

/**
 * Per family of methods: `read` returns null for a missing key, and may be stale if `quick`.
 * `expiry` returns the parameters that make a put keep the expiry.
 */
const FAMILIES = {
  kv: {
    read: (channel, key) => find("kv.get", {channel, key, siblings: true}),
    about: (now) => `Written by ${who(now.writer)}, ${when(now.time_ms)}`,
    expiry: () => ({keep_ttl: true}),
  },
  raft: {
    async read(channel, key, quick) {
      const now = await find("raft.get", {channel, key, stale: quick});
      const left = (now && await find("raft.ttl", {channel, key}))?.left_ms ?? null;
      return left === null ? now : {...now, expires_ms: Date.now() + Number(left)};
    },
    about: (now) => `Version ${now.version}, last changed ${when(now.time_ms)}`,
    // Raft keys expire by the group's own clock, which only a transaction reads exactly.
    async expiry(channel, key) {
      const {results: [now]} = await ask("raft.txn", {channel, if: [], then: [{get: {key}}]}).catch((error) => {
        throw /^Nothing was written/.test(error.message) ? error
          : new Error("Nothing was written: the key's expiry could not be read. Try again.");
      });
      return now?.left_ms === undefined ? {} : {ttl_ms: now.left_ms || 1};
    },
  },
};

/** In an owned channel, only its author can write a key, and an admin can also delete it. */
function rights(info, key) {
  const identity = status().system?.identity, writable = mayWrite(info);
  if (!info.has.signatures || !identity) return {mayPut: writable, mayDelete: writable};
  const isAuthor = key.startsWith("~") ? key.startsWith(`~${identity}/`) : hasAdminRole(info);
  return {mayPut: writable && isAuthor, mayDelete: writable && (isAuthor || hasAdminRole(info))};
}

/** Lists the writes that lost a conflict. If `choose` is given, each has a button that calls it. */
function lostWrites(now, choose) {
  const lost = (now?.siblings ?? []).filter((one) => !same(one.value, now.value));
  return lost.length > 0 && [h("h3", {}, "Concurrent writes that lost the conflict"),
    h("ul", {class: "history"}, lost.map((one) => h("li", {},
      h("div", {class: "row"}, h("span", {class: "hint"}, `${when(one.time_ms)} · ${who(one.writer)}`),
        choose && !one.deleted && rowButton("Use this value", stringify(one), () => choose({put: one.value}))),
      h("p", {class: "value json"}, one.deleted ? "deleted" : plainText(one.value))))),
    choose && h("p", {class: "hint"}, "Save resolves the conflict, with the value in the editor.")];
}

export async function editKey(info, key) {
  const {address: channel} = info, family = info.noun;
  const {read, about, expiry} = FAMILIES[family], {mayPut, mayDelete} = rights(info, key);
  let stored;  // The entry last shown. Writes are conditional on its version.
  let saveUnedited = false;
  const field = valueField(), state = h("p", {class: "hint"}), lost = h("div", {class: "flow"});
  const difference = h("div", {class: "flow"}), notice = h("div", {class: "flow", role: "alert", tabindex: "-1"});
  field.text.readOnly = !mayPut;
  const notify = (...parts) => {
    notice.replaceChildren(...parts);
    if (parts.length) notice.focus();
  };
  const redraw = () => {
    try {
      update(difference, valueChanges(stored?.value, field.get()));
    } catch (error) {
      update(difference, cannotSave(error), changes(editableText(stored?.value), field.text.value));
    }
  };
  const show = (now) => {
    stored = now;
    update(state, now ? stateLine(about(now), now.expires_ms) : "This key does not exist yet.",
      mayWrite(info) && !mayPut && " · Only its owner can edit this key.");
    remove.hidden = !now || !mayDelete;
    update(lost, lostWrites(now, mayPut && restore));
    saveUnedited = lost.hasChildNodes();  // A write settles the conflict.
    redraw();
  };
  const compare = async () => {
    const now = await read(channel, key, false);
    show(now);
    saveUnedited = true;  // The field no longer shows what is stored.
    if (!now) return notify(h("p", {}, "The key no longer exists. Save creates it again, without an expiry."));
    notify(h("h3", {}, "Current value"), h("pre", {tabindex: "0"}, asText(now.value)),
      h("div", {class: "row"}, h("p", {}, "Save replaces it with your value."),
        action("Edit the current value instead", () => {
          field.set(now.value);
          show(now);
          notify();
          field.text.focus();
        })));
  };
  const buttons = h("div", {class: "row"});
  const {write, again} = once({
    buttons, waits: (now) => { field.text.readOnly = now || !mayPut; }, written: () => box.close(),
    conflicted: ({data}) => notify(h("p", {class: "notice problem"}, `The key ${
      data.version ? "has changed" : "was deleted or has expired"} since you opened it. Nothing was written.`),
    h("div", {class: "row"}, action("Show the current value", compare))),
  });
  const save = async () => {
    notify();
    if (!field.edited() && !saveUnedited) return box.close();
    return write(`${family}.put`, {channel, key, if_version: stored?.version ?? 0, value: field.get(),
      ...(stored && await expiry(channel, key))});
  };
  const remove = action("Delete", async () => {
    notify();
    return await confirmDeletion("this key", info)
      && write(`${family}.del`, {channel, key, if_version: stored.version});
  }, {class: "danger last"});
  buttons.append(...(mayPut ? [action("Save", save, {class: "main"}), field.format] : []), remove);
  for (const control of [field.text, field.format]) control.addEventListener("input", redraw);
  const restore = ({put}) => {
    if (field.text.readOnly) return;
    field.propose(put);
    redraw();
    field.text.focus();
  };

  const first = await read(channel, key, true);
  field.set(first?.value);
  show(first);
  const box = openEditor(key, {
    state, text: field.text, controls: [buttons, again, notice], value: first?.value,
    isEdited: () => field.text.value !== editableText(stored?.value)
      || (!!stored && field.format.value !== formatOf(stored.value)),
    side: [mayPut && [h("h3", {}, "Changes"), difference], lost,
      family === "kv" && history("kv.history", {channel, key}, mayPut && restore)],
  });
}
