// The editor for a document. It sends a merge patch (RFC 7396) of the edited fields, so other fields and the expiry stay as they are.
import {call} from "./daemon.js";
import {action, dialog, h, when, who} from "./dom.js";
import {isRecord, same, stringify} from "./json.js";
import {find} from "./raft.js";
import {fromJson} from "./value.js";

/**
 * Returns the merge patch that turns `from` into `to`. Throws if a field would have to become null,
 * because null in a patch deletes the field.
 */
function difference(from, to) {
  const before = new Map(Object.entries(from));
  const patch = Object.keys(from).filter((name) => !Object.hasOwn(to, name)).map((name) => [name, null]);
  for (const [name, after] of Object.entries(to)) {
    const old = before.get(name);
    if (same(old, after)) continue;
    if (after === null) throw new Error(`Nothing was written: the page cannot set "${name}" to null. Remove the field, or use ptwopctl doc put.`);
    const change = isRecord(after) ? difference(isRecord(old) ? old : {}, after) : after;
    if (!isRecord(old) || !same(change, {})) patch.push([name, change]);
  }
  return Object.fromEntries(patch);
}

function patched(target, patch) {
  if (!isRecord(patch)) return patch;
  const fields = new Map(isRecord(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, patched(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

function history(channel, id) {
  const list = h("ul", {class: "small"});
  call("doc.history", {channel, id, limit: 50}).then(({entries}) => {
    for (const one of entries) {
      const what = one.deleted ? "deleted" : "put" in one ? `put ${stringify(one.put)}` : `patched ${stringify(one.patch)}`;
      list.append(h("li", {}, `${when(one.time_ms)}, ${who(one.writer)}: ${what}`));
    }
  }, (error) => list.append(h("li", {class: "dim"}, error.message)));
  return list;
}

export async function editDocument(channel, id, _, writable) {
  const current = () => find("doc.get", {channel, id});
  let entry;
  try {
    entry = await current();
  } catch (error) {
    dialog(id, h("p", {class: "bad", role: "alert"}, error.message));
    return;
  }
  const base = entry?.value ?? {};
  const text = h("textarea", {"aria-label": "The document", spellcheck: "false"}), preview = h("pre", {"aria-live": "polite"});
  text.value = stringify(base, "  ");
  const edits = () => {
    const value = fromJson(text.value);
    if (!isRecord(value)) throw new Error("A document must be a JSON object.");
    return difference(base, value);
  };
  const show = async () => {
    const shownText = text.value;
    let outcome;
    try {
      const patch = edits(), now = (await current())?.value ?? {};
      const others = same(now, base) ? "" : "The document has changed since you opened it. Changes to other fields are kept.\n\n";
      outcome = `${others}Patch: ${stringify(patch)}\nResult: ${stringify(patched(now, patch), "  ")}`;
    } catch (error) {
      outcome = error.message;
    }
    if (text.value === shownText) preview.textContent = outcome;
  };
  const save = async () => {
    const patch = edits();
    if (!entry || !same(patch, {})) {
      // Patching a deleted document would recreate it with only the edited fields and no expiry.
      const now = await current();
      if (entry && !now) throw new Error("Nothing was written: the document has been deleted or has expired.");
      await call("doc.patch", {channel, id, patch, if_version: now?.version ?? 0});
    }
    box.close();
  };
  text.addEventListener("input", show);
  const box = dialog(id,
    entry && h("p", {class: "dim small"}, `Last changed by ${who(entry.writer)}, ${when(entry.time_ms)}${entry.expires_ms ? `. Expires ${when(entry.expires_ms)}` : ""}`), text,
    writable && h("div", {class: "row"}, action("Save", save, {class: "main"}), action("Delete", async () => { await call("doc.del", {channel, id}); box.close(); })),
    h("h3", {}, "Preview"), preview, h("h3", {}, "History"), history(channel, id));
  show();
}
