// The navigation: the views and the channels. On a narrow screen it folds into a menu.
import {signOut} from "./daemon.js";
import {h, update} from "./dom.js";
import {icon} from "./icons.js";
import {onStatus, status} from "./monitor.js";
import {nameOf, who} from "./names.js";
import {channelUrl, route} from "./routes.js";

const VIEWS = {overview: "Overview", query: "SQL query", daemon: "Daemon"};

export const brand = () =>
  h("span", {class: "brand"}, h("span", {class: "logo"}), "PtwopDB");

const mark = (level, label) => ["problem", "behind", "unknown"].includes(level)
  && h("span", {class: `mark ${level}`, role: "img", "aria-label": label, title: label}, icon(level));

function links(now) {
  const {view, channel} = route();
  const link = (href, current, ...parts) =>
    h("li", {}, h("a", {href, "data-key": href, "aria-current": current && "page"}, parts));
  return [
    h("ul", {}, Object.entries(VIEWS).map(([name, title]) =>
      link(`#${name}`, view === name, icon(name), h("span", {class: "label"}, title),
        name === "overview" && mark(now?.level, "Needs attention")))),
    now?.channels.length > 0 && h("p", {class: "heading"}, "Channels"),
    h("ul", {class: "channels"}, now?.channels.map(({name, type, level, label}) =>
      link(channelUrl(name), name === channel, icon(type), h("span", {class: "label"}, name),
        mark(level, label), h("small", {}, type ?? "?")))),
    h("div", {class: "account"},
      h("span", {class: "label"}, nameOf(now?.system?.identity) ? who(now.system.identity) : "Signed in",
        now?.system && h("small", {}, ` ${now.system.role}`)),
      h("button", {class: "plain", "data-key": "sign out", onclick: () => signOut()}, "Sign out")),
  ];
}

/** Builds the sidebar, which follows the status and the URL until `signal` aborts. */
export function sidebar(signal) {
  const nav = h("nav", {id: "menu", "aria-label": "Main"});
  const toggle = h("button", {class: "plain menu", "aria-controls": "menu", "aria-expanded": "false",
    onclick: () => toggle.setAttribute("aria-expanded", toggle.getAttribute("aria-expanded") !== "true"),
  }, icon("menu"), "Menu");
  const skip = h("button", {class: "skip", onclick: () => document.querySelector("main").focus()},
    "Skip to content");
  const draw = () => update(nav, links(status()));
  const close = () => toggle.setAttribute("aria-expanded", "false");
  nav.addEventListener("click", (event) => event.target.closest("a") && close());
  addEventListener("hashchange", draw, {signal});
  onStatus(signal, draw);
  draw();
  return [skip, brand(), toggle, nav];
}
