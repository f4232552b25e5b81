// DOM helpers. Strings always become text nodes and are never parsed as markup.
import {isNumber, stringify} from "./json.js";

function fill(element, parts) {
  for (const part of parts.flat()) if (part !== null && part !== undefined && part !== false) element.append(part);
  return element;
}

/** Creates an element: h("p", {class: "dim", onclick: …}, "text", h("b", {}, "more")). */
export function h(name, options = {}, ...parts) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(options)) {
    if (key.startsWith("on")) element.addEventListener(key.slice(2), value);
    else if (value === true) element.setAttribute(key, "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(key, value);
  }
  return fill(element, parts);
}

export function svg(name, options = {}, ...parts) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(options)) element.setAttribute(key, value);
  return fill(element, parts);
}

export const shown = (value) => (typeof value === "string" || isNumber(value) ? String(value) : stringify(value));
/** Formats a value as indented JSON. A string is quoted only if it could be mistaken for JSON. */
export function asText(value) {
  try {
    if (typeof value === "string") JSON.parse(value);
  } catch {
    return value;
  }
  return stringify(value, "  ");
}
const DATE_MAX_MS = 8.64e15;
export const when = (ms) => new Date(Math.min(ms, DATE_MAX_MS)).toLocaleString();
export const who = (did) => (did ? `…${did.slice(-8)}` : "");

export function table(columns, rows) {
  return h("div", {class: "scroll"}, h("table", {},
    h("thead", {}, h("tr", {}, columns.map((name) => h("th", {scope: "col"}, name)))),
    h("tbody", {}, rows.map((row) => h("tr", {}, row.map((cell) =>
      h("td", {class: isNumber(cell) ? "number" : null}, cell instanceof Node ? cell : cell === null ? "" : shown(cell))))))));
}

/** A line chart of `values`, scaled to their maximum. */
export function plot(title, values, unit = "") {
  const most = Math.max(1, ...values), last = values.at(-1) ?? 0;
  const points = values.map((value, i) => `${i ? "L" : "M"}${(i * 100) / Math.max(1, values.length - 1)} ${38 - (value * 36) / most}`);
  return h("figure", {}, h("figcaption", {class: "small"}, `${title}: ${Math.round(last).toLocaleString()}${unit} `,
    h("span", {class: "dim"}, `(peak ${Math.round(most).toLocaleString()})`)),
  svg("svg", {class: "plot", viewBox: "0 0 100 40", preserveAspectRatio: "none", "aria-hidden": "true"}, svg("path", {d: points.join(" ") || "M0 38"})));
}

/** A bar chart of `rows`. The first column is the label and the last is the number. */
export function bars(rows) {
  const most = Math.max(...rows.map((row) => Math.abs(row.at(-1))), 1);
  return svg("svg", {class: "bars", viewBox: `0 0 600 ${rows.length * 22}`, role: "img", "aria-label": "Bar chart of the last column"},
    rows.flatMap((row, i) => [
      svg("text", {x: 0, y: i * 22 + 15}, shown(row[0]).slice(0, 28)),
      svg("rect", {x: 200, y: i * 22 + 4, width: (Math.abs(row.at(-1)) * 330) / most, height: 14}),
      svg("text", {x: 206 + (Math.abs(row.at(-1)) * 330) / most, y: i * 22 + 15}, String(row.at(-1))),
    ]));
}

/** Opens a modal dialog, which is removed from the DOM when it closes. */
export function dialog(title, ...parts) {
  const close = () => box.close();
  const box = h("dialog", {"aria-label": title, onclose: () => box.remove()},
    h("div", {class: "row"}, h("h2", {class: "wide"}, title), h("button", {class: "plain", onclick: close}, "Close")), parts);
  document.body.append(box);
  box.showModal();
  return box;
}

/** A button that calls `run`. It is disabled while `run` is pending, and shows any error next to itself. */
export function action(text, run, options = {}) {
  const button = h("button", {type: "button", ...options, onclick: async () => {
    button.disabled = true;
    button.nextElementSibling?.classList.contains("wrong") && button.nextElementSibling.remove();
    try {
      await run();
    } catch (error) {
      button.after(h("span", {class: "wrong bad small", role: "alert"}, error.message));
    }
    button.disabled = false;
    if (document.activeElement === document.body) button.focus();  // Disabling the button removed its focus.
  }}, text);
  return button;
}
