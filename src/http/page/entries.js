// The Entries tab: lists a channel's entries, updates them live, and opens their editors.
import {call, follow} from "./daemon.js";
import {editDocument} from "./documents.js";
import {action, asText, dialog, h, shown, when, who} from "./dom.js";
import {Numeral} from "./json.js";
import {keyEditor} from "./keys.js";
import {trouble} from "./raft.js";
import {fromJsonOrText} from "./value.js";

const PLACE = {kv: "key", doc: "id", count: "key", log: "id", raft: "key"};

async function editCount(channel, key, _, writable) {
  const by = h("input", {value: "1", "aria-label": "Add"});  // The arrow keys of a number field would round a long integer.
  const value = h("p", {}, await call("count.get", {channel, key}).then((now) => String(now.value), (error) => error.message));
  const add = async () => {
    if (!/^[-+]?\d+$/.test(by.value.trim())) throw new Error("Nothing was added: enter a whole number.");
    value.textContent = String((await call("count.add", {channel, key, by: new Numeral(String(BigInt(by.value)))})).value);
  };
  dialog(key, value, writable && h("div", {class: "row"}, by, action("Add", add, {class: "main"})));
}

function showEntry(channel, id, entry, writable) {
  const box = dialog("Entry", h("p", {class: "dim small"}, `${who(entry.writer)}, ${when(entry.time_ms)}`), h("pre", {}, asText(entry.value)),
    writable && action("Delete", async () => { await call("log.del", {channel, id}); box.close(); }));
}

const OPEN = {kv: keyEditor("kv"), doc: editDocument, count: editCount, log: showEntry, raft: keyEditor("raft")};

/** Builds the tab. It follows the channel's changes until `signal` aborts. */
export function entries(channel, signal) {
  const {name, writable} = channel, type = channel.type === "owned" ? "kv" : channel.type, place = PLACE[type];
  const known = new Map();
  const list = h("ul", {class: "list"}), more = h("div", {});
  const search = h("input", {type: "search", id: "search", autocomplete: "off"});
  const option = {limit: 100, ...(type === "log" ? {reverse: true} : {}), ...(type === "kv" ? {details: true} : {}), ...(type === "raft" ? {stale: true} : {})};

  const put = (entry, fresh) => {
    const before = known.get(entry[place]);
    const element = before?.element ?? h("li", {}, h("button", {onclick: () => OPEN[type](name, entry[place], known.get(entry[place]) ?? entry, writable)}));
    const flash = fresh ? " new" : "";
    element.firstChild.replaceChildren(  // Reuse the row, so that it keeps the keyboard focus.
      h("span", {class: `key${flash}`}, type === "log" ? when(entry.time_ms) : entry[place], entry.conflict && h("span", {class: "dim small"}, " (conflict)")),
      h("span", {class: `value dim${flash}`}, shown(entry.value).slice(0, 300)));
    if (fresh && !before) {
      const next = type === "log" ? list.firstChild
        : [...known.values()].filter((one) => one[place] > entry[place]).sort((a, b) => (a[place] < b[place] ? -1 : 1))[0]?.element;
      list.insertBefore(element, next ?? null);
    } else if (!before) list.append(element);
    known.set(entry[place], {...entry, element});
  };
  let asked = 0;
  const load = async (after) => {
    const mine = ++asked;
    if (!after) {
      known.clear();
      list.replaceChildren();
    }
    const params = {channel: name, ...option, ...(after && {after}), ...(search.value && type !== "log" && {prefix: search.value})};
    const page = await call(`${type}.list`, params);
    if (mine !== asked) return;  // A newer request has superseded this one.
    page.entries.forEach((entry) => put(entry, false));
    more.replaceChildren(page.next ? action("More", () => load(page.next)) : "");
    if (!known.size) more.replaceChildren(h("p", {class: "dim"}, search.value ? "No entries match this prefix." : "No entries yet."));
  };
  search.addEventListener("input", () => load());
  follow(name, signal, ({changes, anew}) => {
    if (anew) return load();
    for (const change of changes) {
      if (search.value && !change[place].startsWith(search.value)) continue;
      const before = known.get(change[place]);
      if (change.deleted) {
        before?.element.remove();
        known.delete(change[place]);
      } else {
        if (!known.size) more.replaceChildren();
        put(change, true);
      }
    }
  });

  const fresh = h("input", {id: "fresh", autocomplete: "off"}), refusal = h("div", {class: "bad", role: "alert"});
  const add = async () => {
    refusal.textContent = "";
    if (type === "log") await call("log.add", {channel: name, value: fromJsonOrText(fresh.value)});
    else if (fresh.value) OPEN[type](name, fresh.value, known.get(fresh.value), true);
    fresh.value = "";
  };
  load().catch((error) => more.replaceChildren(h("p", {class: "bad"}, error.message)));
  return h("div", {}, type === "raft" && trouble(name, signal),
    h("div", {class: "row"},
      type !== "log" && h("div", {class: "wide"}, h("label", {for: "search"}, `Filter by ${place} prefix`), search),
      writable && h("form", {class: "row wide", onsubmit: (event) => { event.preventDefault(); add().catch((error) => { refusal.textContent = error.message; }); }},
        h("div", {class: "wide"}, h("label", {for: "fresh"}, type === "log" ? "New entry" : `New ${place}`), fresh), h("button", {class: "main"}, "Add"))),
    refusal, list, more);
}
