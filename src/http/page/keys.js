// The editor for a key of a kv or raft channel. It writes only over the version that it shows, and keeps the key's expiry.
import {action, asText, dialog, h, shown, when, who} from "./dom.js";
import {same} from "./json.js";
import {ask, find, once} from "./raft.js";
import {valueField} from "./value.js";

/** `read` gives null for a missing key, and may be out of date if `quick`. `expiry` gives the parameters that make a put keep the expiry. */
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
  let version = 0;  // of what was shown last: only that is written over
  let saveUnedited = false;
  const field = valueField(), state = h("p", {class: "dim small"}), lost = h("div", {}), told = h("div", {role: "alert", tabindex: "-1"});
  field.text.readOnly = !writable;
  const tell = (...parts) => {
    told.replaceChildren(...parts);
    if (parts.length) told.focus();
  };
  const show = (now) => {
    version = now?.version ?? 0;
    state.textContent = now ? about(now) : "Nothing is there yet.";
    remove.hidden = !now;
    const others = (now?.siblings ?? []).filter((one) => !same(one.value, now.value));
    saveUnedited = others.length > 0;  // A write settles the conflict.
    lost.replaceChildren(...(others.length ? [h("h3", {}, "Written at the same time, and lost"),
      h("ul", {}, others.map((one) => h("li", {}, `${who(one.writer)}: ${one.deleted ? "deleted" : shown(one.value)}`)))] : []));
  };
  const compare = async () => {
    const now = await read(channel, key, false);
    show(now);
    saveUnedited = true;  // The field no longer shows what is stored.
    if (!now) return tell(h("p", {}, "It is not there any more. Save puts it there again, without an expiry."));
    tell(h("h3", {}, "What is there now"), h("pre", {}, asText(now.value)), h("p", {}, "Save puts yours in its place."),
      action("Edit this one instead", () => {
        field.set(now.value);
        show(now);
        tell();
        field.text.focus();
      }));
  };
  const buttons = h("div", {class: "row"});
  const {write, again} = once({buttons, waits: (now) => { field.text.readOnly = now; }, written: () => box.close(),
    overtaken: ({data}) => tell(h("p", {class: "bad"}, `Somebody ${data.version ? "changed it meanwhile" : "deleted it meanwhile, or it expired"}: nothing was done.`),
      action("Look at what is there now", compare))});
  const save = async () => {
    tell();
    if (!field.edited() && !saveUnedited) return box.close();
    return write(`${type}.put`, {channel, key, if_version: version, value: field.get(), ...(version ? await expiry(channel, key) : {})});
  };
  const remove = action("Delete", () => {
    tell();
    return write(`${type}.del`, {channel, key, if_version: version});
  });
  buttons.append(action("Save", save, {class: "main"}), remove, field.format);
  let box;
  try {
    const now = await read(channel, key, true);
    field.set(now?.value);
    show(now);
    box = dialog(key, state, field.text, writable && buttons, again, told, lost);
  } catch (error) {
    dialog(key, h("p", {class: "bad", role: "alert"}, error.message));
  }
};
