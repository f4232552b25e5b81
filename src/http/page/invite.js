// The dialogs that invite to one channel or to several, and connect to an invited machine.
import {h, svg} from "./dom.js";
import {listed} from "./format.js";
import {change} from "./monitor.js";
import {isolated} from "./names.js";
import {managedChannels, rolesIn} from "./roles.js";
import {action, checkbox, copyable, dialog, field, input, pastedWord, select, warningNotice} from "./widgets.js";

const DAY_MS = 86_400_000;
const LIFETIMES = [[7 * DAY_MS, "7 days"], [DAY_MS, "1 day"], [DAY_MS / 24, "1 hour"]];
const QUIET_ZONE = 4, CHANNELS_MAX = 16;

let library;
/** Loads qrcode-generator, which is a classic script. Rejects if the daemon was built without it. */
const loadLibrary = () => (library ??= new Promise((onload, onerror) => {
  document.head.append(h("script", {src: "/qrcode.js", onload, onerror}));
}));

async function qrCode(text) {
  try {
    await loadLibrary();
    const code = window.qrcode(0, "L");
    code.addData(text);
    code.make();
    const count = code.getModuleCount(), side = count + 2 * QUIET_ZONE;
    let path = "";
    for (let y = 0; y < count; ++y)
      for (let x = 0; x < count; ++x) if (code.isDark(y, x)) path += `M${x} ${y}h1v1h-1z`;
    return svg("svg", {class: "code", viewBox: `${-QUIET_ZONE} ${-QUIET_ZONE} ${side} ${side}`,
      role: "img", "aria-label": "The invitation as a QR code"}, svg("path", {d: path}));
  } catch {
    return h("p", {class: "hint"}, window.qrcode ? "The invitation is too long for a QR code."
      : "This daemon was built without support for QR codes.");
  }
}

/** A form whose button `verb` calls `run`. The elements that `run` resolves to replace the form. */
function stepForm(fields, verb, run) {
  const form = h("form", {class: "flow"}, fields, h("div", {class: "row"}, action(verb, async () => {
    const result = h("div", {class: "flow", tabindex: "-1"}, await run());
    form.replaceWith(result);
    result.focus();
  }, {type: "submit", class: "main"})));
  return form;
}

/** Shows an invitation as a command and as a QR code. `effect` completes "Anyone who has it can". */
const handover = async ({invitation, warning}, effect) => [
  warningNotice(warning),
  h("p", {}, `Anyone who has this invitation can ${effect}, so keep it secret. `
    + "Paste it into Join a channel on the other machine, or run it there."),
  copyable(`ptwopctl channel join ${invitation}`), await qrCode(invitation)];

export function invite(channel) {
  const role = select(rolesIn(channel), {id: "role"}), lifetime = select(LIFETIMES);
  const once = input({type: "checkbox"});
  dialog(`Invite to ${channel.name}`, stepForm([field("Role", role), field("Valid for", lifetime),
    checkbox("Single use: only the first member to join gets the role", once),
  ], "Create a ticket", async () => handover(await change("channel.invite",
    {channel: channel.address, role: role.value, ttl_ms: Number(lifetime.value), once: once.checked}),
  `get the role ${role.value}`)));
}

function connectForm() {
  const address = input({id: "reachable-at", required: true, placeholder: "ptwop-at:…"}), host = input({id: "host"});
  return stepForm([
    field("The machine's address", address, "It shows this as reachable_at when it joins with its invitation."),
    field("Host (optional)", host,
      "A DNS name or public IP address that replaces the machine's own addresses. A cloud server needs one."),
  ], "Connect", async () => {
    const {channels, addresses, warning} = await change("member.connect",
      {reachable_at: pastedWord(address), host: host.value.trim() || undefined});
    return [warningNotice(warning),
      h("p", {}, `This daemon now tries these addresses for ${listed(channels)}. The overview shows when the `
        + "machine was last heard."),
      h("pre", {}, addresses.join("\n")), warning && connectForm()];
  });
}

export function connectMachine() {
  dialog("Connect to a machine", h("div", {class: "flow"},
    h("p", {}, "Use this if an invited machine, such as a hub, cannot reach this one."), connectForm()))
    .querySelector("input").focus();
}

export function inviteMachine() {
  const name = input({id: "name", dir: "auto", required: true}), lifetime = select(LIFETIMES);
  const choices = managedChannels()
    .map((channel) => ({channel, role: select([["", "No access"], ...rolesIn(channel)])}));
  dialog("Invite a machine", stepForm([
    field("Name", name, "Every reader of its private channels sees this name."),
    h("div", {class: "flow roles", role: "group", "aria-label": "Its role in each channel"},
      choices.map(({channel, role}) => field(channel.name, role))),
    field("Valid for", lifetime),
  ], "Create an invitation", async () => {
    const roles = choices.filter(({role}) => role.value).map(({channel, role}) => `${channel.address}:${role.value}`);
    if (!roles.length || roles.length > CHANNELS_MAX)
      throw new Error(`No invitation was created. Choose a role in 1 to ${CHANNELS_MAX} channels.`);
    const given = name.value.trim();
    const created = await change("member.invite", {name: given, roles, ttl_ms: Number(lifetime.value)});
    return [await handover(created, `become the member ${isolated(given)}`),
      h("details", {}, h("summary", {}, "If that machine cannot reach this one"), connectForm())];
  }));
  name.focus();
}
