// The overview's tables of machines and open invitations, across all channels.
import {call} from "./daemon.js";
import {h, update} from "./dom.js";
import {ago, listed, number, plural, when} from "./format.js";
import {icon} from "./icons.js";
import {connectMachine, inviteMachine} from "./invite.js";
import {memberState, renameButton} from "./members.js";
import {onChange, onStatus, status} from "./monitor.js";
import {isolated, nameOf, person, shortId, whoExactly} from "./names.js";
import {poll} from "./poll.js";
import {revokeMachine, withdraw} from "./revoke.js";
import {managedChannels} from "./roles.js";
import {badge, card, empty, failure, input, rowButton, table} from "./widgets.js";

const REFRESH_MS = 5000, PAGE_ROWS = 50, CHANNELS_NAMED = 3;
const APP_BEHIND = "App is behind";

const dim = (text) => h("span", {class: "dim"}, text);

/** Returns {level, label} for a machine. `memberships` are its entries in the channels' `others`. */
function machineState(memberships) {
  const count = (level) => memberships.filter((one) => one.level === level).length;
  const silent = memberships.every((one) => one.silent);
  return count("behind") && !silent ? {level: "behind", label: `Behind in ${plural(count("behind"), "channel")}`}
    : memberState(["unknown", "checking", "good"].find(count), silent);
}

/** Adds what the monitor knows to the rows of member.list. Silent machines come first, the latest on top. */
function withStates(members, channels) {
  const byId = new Map(members.map(({id}) => [id, []]));
  for (const {others} of channels) for (const one of others) byId.get(one.id)?.push(one);
  return members.map((member) => {
    const its = byId.get(member.id);
    return {...member, name: nameOf(member.id), state: its.length > 0 && machineState(its),
      silent: its.length > 0 && its.every((one) => one.silent),
      hasStream: its.some(({peer}) => peer?.lane === "stream")};
  }).sort((a, b) => b.silent - a.silent || (a.silent ? b.heard_ms - a.heard_ms : 0));
}

/** Returns the machines or invitations that contain each word of `filter`. */
function matching(rows, filter) {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return !words.length ? rows : rows.filter(({id, name, roles, version, state, app_behind: isAppBehind}) => {
    const text = [name, version, state?.label, isAppBehind && APP_BEHIND,
      ...roles.map(({channel, role}) => `${channel}:${role}`)].filter(Boolean).join(" ").toLowerCase();
    // A short word would occur in many identities by chance.
    return words.every((word) => text.includes(word)
      || (word.length >= 8 && id.toLowerCase().includes(word.replace(/^…/, ""))));
  });
}

const roleLines = (roles) => [...new Set(roles.map(({role}) => role))].map((role) => {
  const channels = roles.filter((one) => one.role === role).map(({channel}) => channel);
  return h("div", {title: channels.join(", ")}, role, dim(` in ${listed(channels, CHANNELS_NAMED)}`));
});

/** Splits the channels of `roles` into those that the user may manage, and the others. */
function byControl(roles, managed = managedChannels()) {
  const names = new Set(managed.map(({name}) => name)), channels = roles.map(({channel}) => channel);
  return {managed: channels.filter((one) => names.has(one)), others: channels.filter((one) => !names.has(one))};
}

/** `button(label, row, run)` returns a button if the user may manage one of the row's channels. */
const machineTable = (rows, button) =>
  table("Machines", ["Machine", "Status", "Roles", "Last write", "Last heard", "Release", ""], rows.map((row) => [
    h("b", {}, person(row.id, whoExactly)),
    row.state && badge(row.state.level, row.state.label),
    roleLines(row.roles),
    row.wrote_ms ? h("span", {title: when(row.wrote_ms)}, ago(row.wrote_ms)) : dim("none"),
    !row.self && [row.heard_ms ? h("span", {title: when(row.heard_ms)}, ago(row.heard_ms)) : dim("not yet"),
      row.hasStream && h("div", {class: "hint unbroken"}, "direct stream")],
    [row.version ?? dim("–"), row.app_behind && [" ", badge("behind", APP_BEHIND)]],
    [renameButton(row.id), !row.self && button("Revoke", row, revokeMachine)],
  ]), {stack: true});

const invitationTable = (rows, button) =>
  table("Open invitations", ["Invitation", "Roles", "Expires", ""], rows.map((row) => {
    const name = row.name && isolated(row.name);
    return [h("b", {title: row.id}, name ?? shortId(row.id)), roleLines(row.roles), when(row.expires_ms),
      button("Withdraw", row, (id, channels) => withdraw(id, channels, name))];
  }), {stack: true});

/** Shows one page of rows at a time. Returns {element, show(rows), rewind()}. */
function paged(noun, render) {
  const element = h("div", {});
  let all, first = 0;
  const turn = (label, by, isPossible) => h("button", {
    // A disabled button would lose the focus.
    "data-key": `${label} ${noun}`, "aria-disabled": !isPossible && "true",
    onclick: () => {
      first = Math.max(0, first + by);
      show(all);
    },
  }, label);
  function show(rows) {
    all = rows;
    first = Math.min(first, Math.max(0, Math.ceil(rows.length / PAGE_ROWS) - 1) * PAGE_ROWS);
    const page = rows.slice(first, first + PAGE_ROWS), end = first + page.length;
    update(element, rows.length ? render(page) : empty(`No ${noun} match this filter.`),
      rows.length > PAGE_ROWS && h("div", {class: "card-foot"},
        h("p", {role: "status"}, `${number(first + 1)}–${number(end)} of ${number(rows.length)} ${noun}`),
        h("div", {class: "row"}, turn("Previous", -PAGE_ROWS, first > 0), turn("Next", PAGE_ROWS, end < rows.length))));
  }
  return {element, show, rewind: () => { first = 0; }};
}

export function machines(signal) {
  if (!status().system)
    return card("Machines", null, empty("With this token, each channel's Members tab lists its members."));
  let list, error, managed;
  // `update` keeps a button's first listener, so the listener looks up the current roles.
  const button = (label, {id, roles}, run) => byControl(roles, managed).managed.length > 0
    && rowButton(label, id, () =>
      run(id, byControl([...list.members, ...list.invitations].find((one) => one.id === id).roles)));
  const members = paged("machines", (rows) => machineTable(rows, button));
  const invitations = paged("invitations", (rows) => invitationTable(rows, button));
  const filter = input({id: "machine-filter", type: "search", "aria-label": "Filter machines and invitations",
    placeholder: "Name, role or status", oninput: () => {
      members.rewind();
      invitations.rewind();
      draw();
    }});
  const tools = h("div", {class: "row"}), notice = h("div", {});
  const invitationCard = card("Open invitations", null, invitations.element);
  function draw() {
    managed = managedChannels();
    update(tools, managed.length > 0 && [
      h("button", {"data-key": "connect", onclick: connectMachine}, "Connect to a machine"),
      h("button", {"data-key": "invite", onclick: inviteMachine}, icon("plus"), "Invite a machine")]);
    update(notice, error ? failure(error) : !list?.members.length && empty(list ? "No machines yet." : "Loading…"));
    filter.hidden = members.element.hidden = !list?.members.length;
    invitationCard.hidden = !list?.invitations.length;
    if (!list) return;
    members.show(matching(withStates(list.members, status().channels), filter.value));
    invitations.show(matching(list.invitations, filter.value));
  }
  onStatus(signal, draw);
  onChange(signal, poll(signal, REFRESH_MS, async () => {
    try {
      [list, error] = [await call("member.list", {}, signal), undefined];
    } catch (cause) {
      error = new Error(`The list of machines could not be read, so it may be out of date. ${cause.message}`);
    }
    if (!signal.aborted) draw();
  }));
  return [card("Machines", [filter, tools], notice, members.element), invitationCard];
}
