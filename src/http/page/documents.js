// The editor for a document. It sends a merge patch (RFC 7396) of the edited fields, so other
// fields and the expiry stay as they are.
import {fieldOf} from "./channel_source.js";
import {call} from "./daemon.js";
import {h, update} from "./dom.js";
import {cannotSave, confirmDeletion, history, openEditor, stateLine, valueChanges} from "./editor.js";
import {recordEditor} from "./form.js";
import {when} from "./format.js";
import {isRecord, same} from "./json.js";
import {who} from "./names.js";
import {poll} from "./poll.js";
import {find} from "./requests.js";
import {mayWrite} from "./roles.js";
import {action} from "./widgets.js";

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
    if (after === null) {
      throw new Error(`Nothing was written: the page cannot set "${name}" to null. `
        + "Remove the field, or use ptwopctl doc put.");
    }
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

/** Returns the name of a field that differs between `before` and `now`, and that `patch` would replace. */
const overwritten = (before, now, patch) => Object.keys(patch).find((name) => {
  const [old, current] = [before, now].map((value) => fieldOf(value, name));
  return [old, current, patch[name]].every(isRecord)
    ? overwritten(old, current, patch[name]) !== undefined : !same(old, current);
});

/** `columns` are the fields that the table shows, as `recordEditor` takes them. */
export async function editDocument(info, id, columns) {
  const {address: channel} = info, writable = mayWrite(info), closed = new AbortController();
  const current = () => find("doc.get", {channel, id});
  const entry = await current(), base = entry?.value ?? {};
  let stored = base;  // Others may change the document while it is being edited.
  let known = base;  // The values that Save may replace without a warning.
  const editor = recordEditor(base, {label: "The document", columns, extensible: true, readOnly: !writable,
    kinds: ["text", "number", "boolean", "json", "unset"]});
  const preview = h("div", {class: "flow"});
  const edits = () => difference(base, editor.get());
  const redraw = () => {
    try {
      const result = patched(stored, edits());
      update(preview, !same(stored, base) && h("p", {class: "notice note"},
        "The document has changed since you opened it. Changes to other fields are kept."),
      valueChanges(stored, result));
    } catch (error) {
      update(preview, cannotSave(error));
    }
  };
  const save = async () => {
    const patch = edits();
    if (!entry || !same(patch, {})) {
      // Patching a deleted document would recreate it with only the edited fields and no expiry.
      const now = await current();
      if (entry && !now) throw new Error("Nothing was written: the document has been deleted or has expired.");
      const field = overwritten(known, now?.value, patch);
      if (field !== undefined) {
        known = stored = now?.value ?? {};
        redraw();
        throw new Error(`Nothing was written: "${field}" has changed since you opened it. Save again to replace it.`);
      }
      await call("doc.patch", {channel, id, patch, if_version: now?.version ?? 0});
    }
    box.close();
  };
  const remove = async () => {
    if (!await confirmDeletion("this document", info)) return;
    await call("doc.del", {channel, id});
    box.close();
  };
  const restore = async (write) => {
    editor.set(write.put ?? (await call("doc.get", {channel, id, as_of: write.time_ms})).value);
    redraw();
    editor.element.scrollIntoView({block: "nearest"});
  };
  editor.element.addEventListener("input", redraw);
  redraw();
  const box = openEditor(id, {
    state: h("p", {class: "hint"}, entry
      ? stateLine(`Last changed by ${who(entry.writer)}, ${when(entry.time_ms)}`, entry.expires_ms)
      : "This document does not exist yet."),
    text: editor.element, value: base, isEdited: editor.isEdited,
    controls: writable && h("div", {class: "row"}, action("Save", save, {class: "main"}),
      entry && action("Delete", remove, {class: "danger last"})),
    side: [writable && [h("h3", {}, "Changes"), preview],
      history("doc.history", {channel, id}, writable && restore)],
  });
  box.addEventListener("close", () => closed.abort());
  poll(closed.signal, 1000, () => current().then((now) => {
    stored = now?.value ?? {};
    redraw();
  }, () => {}));  // Save reports the error.
}
