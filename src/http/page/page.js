// The page's views, selected by the URL fragment: #channels, #channel=NAME, #query, #daemon.
import {call, on, signIn, signInByLink, signOut, token} from "./daemon.js";
import {action, dialog, h, plot, svg, table, when, who} from "./dom.js";
import {entries} from "./entries.js";
import {qr} from "./qr.js";
import {problemItem, voters} from "./raft.js";
import {box, databases} from "./sql.js";

const $ = (id) => document.getElementById(id);
const VIEWS = {channels: "Channels", query: "SQL", daemon: "Daemon"};
let leaving = new AbortController();

function code(text) {
  const grid = qr(text);
  if (!grid) return h("p", {class: "dim"}, "The ticket is too long for a QR code.");
  const path = grid.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x + 4} ${y + 4}h1v1h-1z` : ""))).join("");
  return svg("svg", {class: "code", viewBox: `0 0 ${grid.length + 8} ${grid.length + 8}`, role: "img", "aria-label": "The ticket as a QR code"},
    svg("path", {d: path}));
}

async function invite(channel, info) {
  const role = h("select", {id: "role"}, ["read", "write", "admin"].map((name) => h("option", {}, name)));
  const out = h("div", {});
  dialog(`Invite to ${channel}`, h("label", {for: "role"}, "Role"), h("div", {class: "row"}, role, action("Create a ticket", async () => {
    const {invitation} = await call("channel.invite", {channel, role: role.value});
    out.replaceChildren(code(invitation), h("pre", {}, `ptwopctl channel join ${invitation}`));
    if (info.not_for_older) out.append(h("p", {class: "bad"}, "The new member must update ptwopd first: an older version would miss values that have been compacted."));
  }, {class: "main"})), out);
}

function people(channel, info, members) {
  const seen = Object.fromEntries(info.peers.map((peer) => [peer.id, peer]));
  return h("div", {}, table(["Member", "Role", "Last seen"], members.map(({id, role}) =>
    [h("span", {title: id}, who(id)), role, seen[id] ? when(seen[id].last_seen_ms) : ""])),
  h("p", {}, h("button", {onclick: () => invite(channel, info)}, "Invite a member")));
}

function about(info) {
  return table(["", ""], [["Address", info.address], ["Nodes stored", info.nodes], ["Nodes missing", info.missing],
    ["Nodes not yet replicated", info.only_here], ["Readable", info.readable ? "yes" : "no"], ["Writable", info.writable ? "yes" : "no"]]);
}

async function showChannel(name) {
  const info = await call("channel.info", {channel: name});
  const members = await call("channel.members", {channel: name}).then((all) => all.members, () => []);
  const pane = h("div", {role: "tabpanel"});
  let closing = new AbortController();
  leaving.signal.addEventListener("abort", () => closing.abort());
  const [title, look] = info.type === "sql" ? ["Tables", databases] : ["Entries", entries];
  const tabs = {[title]: () => (info.readable ? look(info, closing.signal) : h("p", {}, "This daemon does not have the channel's read key. Ask a channel admin to grant access.")),
    ...(["raft", "sql"].includes(info.type) ? {Voters: () => voters(name, closing.signal)} : {}), Members: () => people(name, info, members), About: () => about(info)};
  const buttons = Object.entries(tabs).map(([title, make]) => h("button", {role: "tab", class: "plain", "aria-selected": "false", onclick: (event) => {
    buttons.forEach((button) => button.setAttribute("aria-selected", button === event.currentTarget));
    closing.abort();
    closing = new AbortController();
    pane.replaceChildren(make());
  }}, title));
  queueMicrotask(() => buttons[0].click());
  return h("section", {}, h("h2", {}, name, h("span", {class: "dim small"}, ` ${info.type ?? "type not known yet"}${info.missing ? `, ${info.missing} nodes behind` : ""}`)),
    h("div", {role: "tablist"}, buttons), pane);
}

async function channels(chosen) {
  const {channels: all} = await call("channel.list");
  const list = h("ul", {class: "list"}, all.map((one) => h("li", {}, h("button", {"aria-current": one.name === chosen ? "true" : null, onclick: () => go(`channel=${encodeURIComponent(one.name)}`)},
    h("span", {}, one.name), h("span", {class: "dim small"}, one.readable ? one.type : "locked")))));
  const name = h("input", {id: "name", autocomplete: "off"});
  const type = h("select", {"aria-label": "Type"}, ["kv", "owned", "doc", "log", "count", "raft", "sql"].map((kind) => h("option", {}, kind)));
  const make = h("details", {}, h("summary", {}, "New channel"), h("label", {for: "name"}, "Name"), h("div", {class: "row"}, h("div", {class: "wide"}, name), type,
    action("Create", async () => { await call("channel.create", {name: name.value, type: type.value}); go(`channel=${encodeURIComponent(name.value)}`); }, {class: "main"})));
  return h("div", {class: "columns"}, h("aside", {}, h("h2", {}, "Channels"), list, make),
    chosen ? await showChannel(chosen) : h("section", {}, h("p", {class: "dim"}, all.length ? "Choose a channel." : "No channels yet. Create one.")));
}

function query() {
  const first = sessionStorage.getItem("ptwop-sql") ?? "SELECT name, type, columns FROM channels";
  const {parts, out} = box("Each channel is a table", first, (sql) => {
    sessionStorage.setItem("ptwop-sql", sql);
    return call("query.run", {sql});
  });
  return h("section", {}, h("h2", {}, "Query across channels"), parts, out);
}

/** Returns a message for each problem that prevents replication or reading. */
async function findings(info) {
  const out = [];
  if (info.kubo.state !== "connected") out.push("Kubo is not reachable. Local writes are not replicated until it is.");
  if (info.kubo.trouble) out.push(info.kubo.trouble);
  const {channels: all} = await call("channel.list");
  for (const one of all) {
    const its = await call("channel.info", {channel: one.name});
    if (its.damaged) out.push(`${one.name}: ${its.damaged}`);
    if (its.outdated) out.push(`${one.name}: some of its data needs a newer version. Update ptwopd.`);
    if (!one.readable) out.push(`${one.name}: this daemon does not have the read key. Ask a channel admin to grant access.`);
    if (its.missing) out.push(`${one.name}: ${its.missing} nodes have not arrived yet.`);
  }
  return out;
}

async function daemon() {
  const info = await call("system.info");
  const [health, others] = await Promise.all([call("system.health"), findings(info)]);
  const problems = [...health.problems.map(problemItem), ...others.map((one) => h("li", {class: "bad"}, one))], plots = h("div", {class: "plots"});
  const lines = {"Writes per second": [], "Requests per second": [], "Traffic": [], "Waiting for Kubo": []};
  let before = null;
  const look = async () => {
    const now = {at: performance.now(), ...await call("system.stats")};
    if (before) {
      const rate = (value) => value * 1000 / (now.at - before.at);
      lines["Writes per second"].push(rate(now.writes.operations - before.writes.operations));
      lines["Requests per second"].push(rate(now.requests.total - before.requests.total));
      lines.Traffic.push(rate(now.bytes.sent + now.bytes.received - before.bytes.sent - before.bytes.received) / 1024);
      lines["Waiting for Kubo"].push(now.queues.outbox);
    }
    before = now;
    plots.replaceChildren(...Object.entries(lines).map(([title, values]) => plot(title, values.slice(-90), title === "Traffic" ? " KiB/s" : "")));
  };
  const again = setInterval(() => look().catch(() => {}), 2000);
  leaving.signal.addEventListener("abort", () => clearInterval(again));
  look().catch(() => {});
  return h("section", {}, h("h2", {}, "Problems"),
    problems.length ? h("ul", {}, problems) : h("p", {class: "good"}, "None."),
    h("h2", {}, "Activity"), plots,
    h("h2", {}, "This daemon"), table(["", ""], [["Version", info.version], ["Identity", info.identity], ["Up since", when(Date.now() - info.uptime_s * 1000)],
      ["Kubo", info.kubo.version ?? "not connected"], ["Your role", info.role]]),
    h("p", {}, h("button", {onclick: signOut}, "Sign out")));
}

function signInForm(why = "") {
  const given = h("input", {id: "token", type: "password", autocomplete: "off", required: true});
  return h("section", {}, h("h2", {}, "Sign in"), h("p", {}, "Enter a token from ", h("code", {}, "ptwopctl token add NAME --role read"), ", or run ", h("code", {}, "ptwopctl page"), "."),
    why && h("p", {class: "bad", role: "alert"}, why),
    h("form", {class: "row", onsubmit: (event) => { event.preventDefault(); signIn(given.value); show(); }},
      h("div", {class: "wide"}, h("label", {for: "token"}, "Token"), given), h("button", {class: "main"}, "Sign in")));
}

function go(where) {
  if (location.hash === `#${where}`) show();
  else location.hash = where;
}

async function show() {
  leaving.abort();
  leaving = new AbortController();
  const mine = leaving;
  const [view, chosen] = location.hash.slice(1).split("=");
  $("views").replaceChildren(...(token() ? Object.entries(VIEWS).map(([name, title]) =>
    h("button", {class: "plain", "aria-current": name === (view === "channel" ? "channels" : view || "channels") ? "page" : null, onclick: () => go(name)}, title)) : []));
  if (!token()) return $("main").replaceChildren(signInForm());
  try {
    const parts = view === "query" ? query() : view === "daemon" ? await daemon() : await channels(chosen && decodeURIComponent(chosen));
    if (mine === leaving) $("main").replaceChildren(parts);
  } catch (error) {
    if (mine === leaving) $("main").replaceChildren(token() ? h("p", {class: "bad", role: "alert"}, error.message) : signInForm(error.message));
  }
}

on("gone", (gone) => {
  const back = !gone && !$("gone").hidden;
  $("gone").hidden = !gone;
  if (back) show();
  if (gone) setTimeout(() => { if (!$("gone").hidden) call("system.ready").catch(() => {}); }, 2000);
});
on("out", () => show());
async function arrive() {
  await signInByLink();
  show();
}
window.addEventListener("hashchange", arrive);
arrive();
