// The dialogs for a counter and for a log entry, neither of which is edited as text.
import {media} from "./cells.js";
import {call} from "./daemon.js";
import {h} from "./dom.js";
import {confirmDeletion} from "./editor.js";
import {when} from "./format.js";
import {Numeral} from "./json.js";
import {who} from "./names.js";
import {mayWrite} from "./roles.js";
import {asText} from "./value.js";
import {action, dialog, field, input} from "./widgets.js";

export async function editCounter(info, key) {
  const {address: channel} = info;
  const total = h("p", {class: "total", role: "status"}, String((await call("count.get", {channel, key})).value));
  const by = input({value: "1"});  // The arrow keys of a number field would round a long integer.
  const add = async () => {
    if (!/^[-+]?\d+$/.test(by.value.trim())) throw new Error("Nothing was added: enter a whole number.");
    const {value} = await call("count.add", {channel, key, by: new Numeral(String(BigInt(by.value)))});
    total.textContent = String(value);
  };
  dialog(key, h("div", {class: "flow"}, total, mayWrite(info) && h("form", {class: "row"},
    field("Amount, which may be negative", by), action("Add", add, {type: "submit", class: "main"}))));
}

export async function showLogEntry(info, id) {
  const {address: channel} = info, {value, writer, time_ms: time} = await call("log.get", {channel, id});
  const remove = async () => {
    if (!await confirmDeletion("this entry")) return;
    await call("log.del", {channel, id});
    box.close();
  };
  const box = dialog("Log entry", h("div", {class: "flow"},
    h("p", {class: "hint"}, `Written by ${who(writer)}, ${when(time)}`),
    h("div", {class: "media"}, media(value)), h("pre", {tabindex: "0"}, asText(value)),
    mayWrite(info) && h("div", {class: "row"}, action("Delete", remove, {class: "danger"}))));
}
