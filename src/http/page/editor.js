// The frame that the editors for keys, documents and rows share: the input, its diff and the history.
import {expiry, media, shortText} from "./cells.js";
import {call, NOT_FOUND} from "./daemon.js";
import {diff} from "./diff.js";
import {h} from "./dom.js";
import {when} from "./format.js";
import {inStoredOrder, same, stringify} from "./json.js";
import {who} from "./names.js";
import {editableText} from "./value.js";
import {action, confirmed, dialog, failure} from "./widgets.js";

const HISTORY_PAGE = 20;
/** A shorter history leaves too little time to notice a mistake. */
const UNDO_MS = 3_600_000;

/** Describes a stored entry: `text`, followed by its expiry if it has one. */
export const stateLine = (text, expiresMs) => [text, expiresMs && [" · Expires ", expiry(expiresMs)]];

export const cannotSave = (error) =>
  h("p", {class: "notice behind"}, error.message.replace(/^Nothing was written/, "Cannot save"));

/** Resolves to true if `what` may be deleted. Asks unless the history of `channel` can restore it. */
export const confirmDeletion = async (what, channel = undefined) =>
  (channel?.has.revert && !channel.first_sync && (channel.history_ms ?? Infinity) >= UNDO_MS)
    || await confirmed(`Delete ${what}?`, "It is deleted on all replicas. This cannot be undone.", "Delete");

export const changes = (before, after) =>
  (before === after ? h("p", {class: "hint"}, "No changes.") : diff(before, after));

/** Compares two values as they are stored, so that the layout and the order of fields do not count. */
export function valueChanges(...values) {
  const [before, after] = values.map(inStoredOrder), texts = [before, after].map(editableText);
  return texts[0] === texts[1] && !same(before, after)
    ? changes(stringify(before) ?? "", stringify(after) ?? "") : changes(...texts);
}

/**
 * Lists the writes that `method` (kv.history or doc.history) returns. If `restore` is given, each
 * write that is not a deletion has a button that passes it to `restore`.
 */
export function history(method, params, restore) {
  const list = h("ol", {class: "history"}), end = h("div", {});
  const item = (write) => h("li", {},
    h("div", {class: "row"}, h("span", {class: "hint"}, `${when(write.time_ms)} · ${who(write.writer)}`),
      restore && !write.deleted && action("Restore", () => restore(write), {class: "plain"})),
    h("p", {class: "value json"}, write.deleted ? "deleted"
      : `${"put" in write ? "put" : "patched"} ${shortText("put" in write ? write.put : write.patch)}`));
  const load = async (after) => {
    const {entries, next} = await call(method, {...params, after, limit: HISTORY_PAGE});
    list.append(...entries.map(item));
    end.replaceChildren(next ? action("Older writes", () => load(next)) : "");
  };
  load().catch((error) => end.replaceChildren(
    error.code === NOT_FOUND ? h("p", {class: "hint"}, "No writes yet.") : failure(error)));
  return [h("h3", {}, "History"), list, end];
}

/**
 * Opens an editor. `text` holds its input, with `state` above and `controls` below it. `side` is
 * shown beside them, after the images and links in `value`. While `isEdited()`, closing asks first.
 */
export function openEditor(title, {state, text, controls, side, value, isEdited}) {
  const found = media(value);
  const box = dialog(title, [h("div", {class: "editing"}, state, text, controls),
    h("div", {class: "flow side", role: "group", "aria-label": "Changes and history", tabindex: "0"},
      found.length > 0 && [h("h3", {}, "Images and links"), h("div", {class: "media"}, found)], side)],
  "editor", isEdited);
  text.addEventListener("input", () => box.querySelectorAll(".editing .wrong").forEach((one) => one.remove()));
  return box;
}
