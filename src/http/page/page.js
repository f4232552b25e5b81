// Starts the console, and shows the view that the URL names.
import {channelView} from "./channel.js";
import {on, signInByLink, token} from "./daemon.js";
import {h} from "./dom.js";
import {startMonitor} from "./monitor.js";
import {overview} from "./overview.js";
import {queryView} from "./query.js";
import {route} from "./routes.js";
import {sidebar} from "./sidebar.js";
import {signInForm} from "./signin.js";
import {daemonView} from "./system.js";
import {empty, failure, hasUnsavedEdits, mayDiscard} from "./widgets.js";

const VIEWS = {overview, query: queryView, daemon: daemonView, channel: channelView};
const RETRY_MS = 2000;

const $ = (id) => document.getElementById(id);
let session = new AbortController(), view = new AbortController(), ready = false, shownUrl;

function show(build) {
  shownUrl = location.href;
  const focusedTab = document.activeElement?.closest(".tabs");
  view.abort();
  view = new AbortController();
  document.querySelectorAll("dialog").forEach((box) => box.close());
  $("main").replaceChildren(h("div", {class: "flow"}, build(view.signal)));
  const next = focusedTab ? $("main").querySelector(".tabs [aria-current]") : null;
  return next ?? $("main");
}

const showRoute = () => show((signal) => VIEWS[route().view](signal, route()));

/** Starts a session with the stored token, or asks for one. `error` says why the last one ended. */
async function start(error, isRetry = false) {
  session.abort();
  session = new AbortController();
  const {signal} = session;
  ready = false;
  $("sidebar").replaceChildren(...(token() ? sidebar(signal) : []));
  if (!token()) return show(() => signInForm(() => start(), error));
  // A retry keeps its error on the screen.
  if (!isRetry) show(() => empty("Waiting for the daemon's status…"));
  try {
    await startMonitor(signal);
    if (signal.aborted) return;
    ready = true;
    showRoute();
  } catch (cause) {
    if (signal.aborted) return;
    show(() => failure(cause));
    setTimeout(() => signal.aborted || start(undefined, true), RETRY_MS);
  }
}

on("gone", (gone) => { $("gone").hidden = !gone; });
on("out", start);
addEventListener("beforeunload", (event) => { if (hasUnsavedEdits()) event.preventDefault(); });
addEventListener("hashchange", async ({isTrusted}) => {
  // The browser's Back has already changed the URL, so keeping the edits must restore it.
  if (isTrusted && hasUnsavedEdits() && !await mayDiscard()) return history.pushState(null, "", shownUrl);
  if (await signInByLink()) return start();
  if (!ready) return;
  showRoute().focus({preventScroll: true});
  scrollTo(0, 0);
});
await signInByLink();
start();
