// The dialogs that create and join a channel.
import {h} from "./dom.js";
import {icon} from "./icons.js";
import {change} from "./monitor.js";
import {isDaemonAdmin} from "./roles.js";
import {channelUrl, go} from "./routes.js";
import {checkbox, field, formDialog, input, select} from "./widgets.js";

const TYPES = [
  ["kv", "kv: settings and caches"],
  ["doc", "doc: JSON documents"],
  ["log", "log: events and readings"],
  ["count", "count: counters"],
  ["owned", "owned: records that only their authors can edit"],
  ["raft", "raft: locks and compare-and-swap"],
  ["tables", "tables: SQLite tables that every device writes offline"],
  ["tables own", "tables, schema=own: the same, and each device runs its app's migrations"],
  ["sql", "sql: SQLite tables with a quorum"],
];

async function open(method, params) {
  const {name} = await change(method, params);
  go(channelUrl(name));
}

function create() {
  const name = input({id: "name", required: true}), type = select(TYPES, {id: "type"});
  const isPublic = input({type: "checkbox"});
  formDialog("New channel", [field("Name", name),
    field("Type", type, "Writes to raft and sql need a quorum. The other types also work offline."),
    checkbox("Public: not encrypted, and readable by anyone", isPublic),
  ], "Create", () => {
    const [kind, schema] = type.value.split(" ");
    return open("channel.create", {name: name.value, type: kind, ...schema && {schema}, public: isPublic.checked});
  });
}

function join() {
  const address = input({id: "invitation", required: true, placeholder: "ptwop-ticket:… or /ptwop/…"});
  const name = input({id: "name"});
  formDialog("Join a channel", [
    field("Invitation or address", address, "An admin of the channel creates an invitation under Members."),
    field("Local name", name, "Optional with an invitation, which suggests one."),
  ], "Join", () => open("channel.join", {
    // The invitation dialog shows a whole command, which people paste as it is.
    address: address.value.trim().split(/\s+/).at(-1), name: name.value || undefined,
  }));
}

export const channelButtons = () => isDaemonAdmin() && [
  h("button", {onclick: join}, icon("join"), "Join a channel"),
  h("button", {class: "main", onclick: create}, icon("plus"), "New channel"),
];
