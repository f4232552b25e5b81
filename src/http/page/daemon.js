// The page's client for the daemon. The access token is kept in sessionStorage, so only this tab
// has it.
import {parse, stringify} from "./json.js";

const TOKEN_KEY = "ptwop-token";
const listeners = {gone: [], out: []};
export const on = (what, then) => listeners[what].push(then);
const emit = (what, ...more) => listeners[what].forEach((then) => then(...more));

export const token = () => sessionStorage.getItem(TOKEN_KEY);
export function signIn(given) { sessionStorage.setItem(TOKEN_KEY, given.trim()); }
export function signOut() {
  sessionStorage.removeItem(TOKEN_KEY);
  emit("out");
}

/** Exchanges the one-time code in the fragment of a `ptwopctl page` link for a session token. */
export async function signInByLink() {
  const code = new URLSearchParams(location.hash.slice(1)).get("once");
  if (!code) return;
  history.replaceState(null, "", "/");
  const reply = await fetch("/session", {method: "POST", headers: {Authorization: `Bearer ${code}`}});
  if (reply.ok) signIn((await reply.json()).token);
}

export class Refused extends Error {
  constructor(error) {
    super(error.message ?? error.detail ?? "The request failed.");
    this.code = error.code;
    this.data = error.data;
  }
}

async function request(target, options = {}) {
  let reply;
  try {
    reply = await fetch(target, {...options, headers: {Authorization: `Bearer ${token()}`, ...options.headers}});
  } catch (error) {
    if (error.name !== "AbortError") emit("gone", true);
    throw error;
  }
  // A 5xx that is not a problem document comes from a proxy, which means that the daemon is down.
  const gone = reply.status >= 500 && !reply.headers.get("Content-Type")?.startsWith("application/problem+json");
  emit("gone", gone);
  if (gone) throw new Error(`The daemon did not respond (HTTP ${reply.status}). A write may or may not have taken effect.`);
  if (reply.status === 401) {
    signOut();
    throw new Refused({message: "The token is invalid or has expired."});
  }
  return reply;
}

/** Calls a JSON-RPC method and returns its result. Throws `Refused` if the request is rejected. */
export async function call(method, params = {}) {
  const body = stringify({jsonrpc: "2.0", id: 1, method, params});
  const response = await request("/rpc", {method: "POST", headers: {"Content-Type": "application/json"}, body});
  if (!response.ok) throw new Refused(await response.json().catch(() => ({message: `The request was refused (HTTP ${response.status}).`})));
  const reply = parse(await response.text());
  if (reply.error) throw new Refused(reply.error);
  return reply.result;
}

/**
 * Calls `then` with each page of a channel's changes until `signal` aborts. Resumes from its
 * position after an outage.
 */
export async function follow(channel, signal, then) {
  let last = "";
  while (!signal.aborted) {
    try {
      const headers = {Accept: "text/event-stream", ...(last && {"Last-Event-ID": last})};
      const reply = await request(`/changes/${encodeURIComponent(channel)}${last ? "" : "?since=now"}`, {headers, signal});
      if (reply.status >= 500) throw new Error("The daemon is starting, stopping or overloaded.");
      if (!reply.ok) return;
      const reader = reply.body.pipeThrough(new TextDecoderStream()).getReader();
      let text = "";
      for (;;) {
        const {value, done} = await reader.read();
        if (done) break;
        text += value;
        for (let end = text.indexOf("\n\n"); end >= 0; end = text.indexOf("\n\n")) {
          const event = Object.fromEntries(text.slice(0, end).split("\n").map((line) => line.split(/: (.*)/s)));
          text = text.slice(end + 2);
          last = event.id ?? last;
          if (event.data) then(parse(event.data));
        }
      }
    } catch (error) {
      if (signal.aborted || error instanceof Refused) return;
    }
    await new Promise((resolve) => { setTimeout(resolve, 1000); });
  }
}
