// The History tab of kv and doc channels: compares the channel with an earlier time, and reverts it.
import {call} from "./daemon.js";
import {h} from "./dom.js";
import {valueChanges} from "./editor.js";
import {duration, number, plural, when} from "./format.js";
import {once} from "./requests.js";
import {mayWrite} from "./roles.js";
import {action, card, dialog, empty, field, input} from "./widgets.js";

const HOUR_MS = 3_600_000;

function confirmRevert(info, params, changes, done) {
  const buttons = h("div", {class: "row"});
  const {write, again} = once({buttons, waits: () => {}, conflicted: () => {}, written: (result) => {
    box.close();
    done(result);
  }});
  buttons.append(action("Revert", () => write("channel.revert", params), {class: "danger"}));
  const box = dialog(`Revert ${info.name}?`, h("div", {class: "flow"},
    h("p", {}, `This restores ${changes} to the state at ${when(params.to)}, on all replicas. `
      + "Writes made since the comparison are reverted too. The current values stay in the history."),
    buttons, again));
}

function change({key, id, now, then}) {
  const effect = then === undefined ? "would be deleted" : now === undefined ? "would come back" : "would change";
  return h("li", {}, h("p", {}, h("b", {}, h("bdi", {}, key ?? id)), h("span", {class: "dim"}, ` ${effect}`)),
    valueChanges(now, then));
}

export function revert(info) {
  const noun = info.has.documents ? "document" : "key";
  const time = input({id: "time", type: "datetime-local", step: "1", required: true,
    value: when(Date.now() - HOUR_MS).replace(" ", "T")});
  const prefix = input({id: "prefix"}), out = h("div", {class: "flow", "aria-live": "polite"});
  const compare = async () => {
    out.replaceChildren();
    // The field has whole seconds. Writes within the chosen second are kept.
    const to = new Date(time.value).getTime() + 999;
    const params = {channel: info.address, to, prefix: prefix.value || undefined};
    const {changed, places} = await call("channel.revert", {...params, dry_run: true});
    if (!changed) return out.append(empty(`Nothing differs from the state at ${when(to)}.`));
    const done = (result) => out.replaceChildren(h("p", {class: "notice good"},
      `Reverted ${plural(result.changed, noun)} to the state at ${when(to)}.`));
    out.append(card(`A revert to ${when(to)} changes ${plural(changed, noun)}`,
      h("button", {class: "danger", onclick: () => confirmRevert(info, params, plural(changed, noun), done)},
        "Revert…"),
      h("ul", {class: "changes"}, places.map(change)),
      changed > places.length
        && h("p", {class: "hint padded"}, `Only the first ${number(places.length)} are shown.`)));
  };
  const kept = info.history_ms === undefined ? "" : ` History is kept for ${duration(info.history_ms)}.`;
  return [card("Go back in time", null, h("div", {class: "flow padded"},
    h("p", {class: "hint"}, `Open a ${noun} to see its own history.${kept} `, mayWrite(info)
      ? "Comparing writes nothing." : "Comparing and reverting the channel need write access."),
    mayWrite(info) && h("form", {class: "row", oninput: () => out.replaceChildren()},
      field("Point in time", time), field("Only with this prefix", prefix),
      action("Compare", compare, {type: "submit", class: "main"})))), out];
}
