// The dialog that creates an invitation, and shows it as text and as a QR code.
import {h, svg} from "./dom.js";
import {change} from "./monitor.js";
import {ROLES} from "./roles.js";
import {action, checkbox, copyable, dialog, field, input, select} from "./widgets.js";

const DAY_MS = 86_400_000;
const LIFETIMES = [[7 * DAY_MS, "7 days"], [DAY_MS, "1 day"], [DAY_MS / 24, "1 hour"]];
const QUIET_ZONE = 4;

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

export function invite({address: channel, name}) {
  const role = select(ROLES, {id: "role"}), lifetime = select(LIFETIMES);
  const once = input({type: "checkbox"});
  const create = async () => {
    const {invitation, warning} = await change("channel.invite",
      {channel, role: role.value, ttl_ms: Number(lifetime.value), once: once.checked});
    const ticket = h("div", {class: "flow", tabindex: "-1"},
      warning && h("p", {class: "notice behind"}, warning),
      h("p", {}, `Anyone who has this invitation can get the role ${role.value}, so keep it secret. `
        + "Paste it into Join a channel on the other machine, or run it there."),
      await qrCode(invitation), copyable(`ptwopctl channel join ${invitation}`));
    form.replaceWith(ticket);
    ticket.focus();
  };
  const form = h("form", {class: "flow"}, field("Role", role), field("Valid for", lifetime),
    checkbox("Single use: only the first member to join gets the role", once),
    h("div", {class: "row"}, action("Create a ticket", create, {type: "submit", class: "main"})));
  dialog(`Invite to ${name}`, form);
}
