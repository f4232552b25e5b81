// The editor for a key of a kv or raft channel. It overwrites only the version that it shows
// (compare-and-set), and keeps the key's expiry.
import {action, asText, dialog, h, shown, when, who} from "./dom.js";
import {same} from "./json.js";
import {ask, find, once} from "./raft.js";
import {valueField} from "./value.js";

/**
 * Per channel type: `read` returns null for a missing key, and may be stale if `quick`. `expiry`
 * returns the parameters that make a put keep the expiry.
 */
const TYPES = {
  kv: {
    read: (channel, key) => find("kv.get", {channel, key, siblings: true}),
    about: (now) => `Written by ${who(now.writer)}, ${when(now.time_ms)}${now.expires_ms ? `. Expires ${when(now.expires_ms)}` : ""}`,
    expiry: () => ({keep_ttl: true}),
  },
  raft: {
    read: (channel, key, quick) => find("raft.get", {channel, key, stale: quick}),
    about: (now) => `Version ${now.version}, last changed ${when(now.time_ms)}`,
    // Raft keys expire by the group's own clock, which only a transaction reads.
    expiry: async (channel, key) => {
      const {results: [now]} = await ask("raft.txn", {channel, if: [], then: [{get: {key}}]}).catch((error) => {
        throw /^Nothing was written/.test(error.message) ? error : new Error("Nothing was written: the key's expiry could not be read. Try again.");
      });
      return now?.left_ms === undefined ? {} : {ttl_ms: now.left_ms || 1};
    },
  },
};

export const keyEditor = (type) => async (channel, key, _, writable) => {
  const {read, about, expiry} = TYPES[type];
  let version = 0;  // The version last shown. Writes are conditional on it.
  let saveUnedited = false;
  const field = valueField(), state = h("p", {class: "dim small"}), lost = h("div", {}), notice = h("div", {role: "alert", tabindex: "-1"});
  field.text.readOnly = !writable;
  const notify = (...parts) => {
    notice.replaceChildren(...parts);
    if (parts.length) notice.focus();
  };
  const show = (now) => {
    version = now?.version ?? 0;
    state.textContent = now ? about(now) : "This key does not exist yet.";
    remove.hidden = !now;
    const others = (now?.siblings ?? []).filter((one) => !same(one.value, now.value));
    saveUnedited = others.length > 0;  // A write settles the conflict.
    lost.replaceChildren(...(others.length ? [h("h3", {}, "Concurrent writes that lost the conflict"),
      h("ul", {}, others.map((one) => h("li", {}, `${who(one.writer)}: ${one.deleted ? "deleted" : shown(one.value)}`)))] : []));
  };
  const compare = async () => {
    const now = await read(channel, key, false);
    show(now);
    saveUnedited = true;  // The field no longer shows what is stored.
    if (!now) return notify(h("p", {}, "The key no longer exists. Save creates it again, without an expiry."));
    notify(h("h3", {}, "Current value"), h("pre", {}, asText(now.value)), h("p", {}, "Save replaces it with your value."),
      action("Edit the current value instead", () => {
        field.set(now.value);
        show(now);
        notify();
        field.text.focus();
      }));
  };
  const buttons = h("div", {class: "row"});
  const {write, again} = once({buttons, waits: (now) => { field.text.readOnly = now; }, written: () => box.close(),
    conflicted: ({data}) => notify(h("p", {class: "bad"}, `The key ${data.version ? "has changed" : "was deleted or has expired"} since you opened it. Nothing was written.`),
      action("Show the current value", compare))});
  const save = async () => {
    notify();
    if (!field.edited() && !saveUnedited) return box.close();
    return write(`${type}.put`, {channel, key, if_version: version, value: field.get(), ...(version ? await expiry(channel, key) : {})});
  };
  const remove = action("Delete", () => {
    notify();
    return write(`${type}.del`, {channel, key, if_version: version});
  });
  buttons.append(action("Save", save, {class: "main"}), remove, field.format);
  let box;
  try {
    const now = await read(channel, key, true);
    field.set(now?.value);
    show(now);
    box = dialog(key, state, field.text, writable && buttons, again, notice, lost);
  } catch (error) {
    dialog(key, h("p", {class: "bad", role: "alert"}, error.message));
  }
};
