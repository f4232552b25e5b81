// The daemon, as the page talks to it. Its token is kept for this tab alone.
import {parse, stringify} from "./json.js";

const KEPT = "ptwop-token";
const listeners = {gone: [], out: []};
export const on = (what, then) => listeners[what].push(then);
const tell = (what, ...more) => listeners[what].forEach((then) => then(...more));

export const token = () => sessionStorage.getItem(KEPT);
export function signIn(given) { sessionStorage.setItem(KEPT, given.trim()); }
export function signOut() {
  sessionStorage.removeItem(KEPT);
  tell("out");
}

/** A link of `ptwopctl page` has a code behind its # that is good once, for a token. */
export async function signInByLink() {
  const code = new URLSearchParams(location.hash.slice(1)).get("once");
  if (!code) return;
  history.replaceState(null, "", "/");
  const answer = await fetch("/session", {method: "POST", headers: {Authorization: `Bearer ${code}`}});
  if (answer.ok) signIn((await answer.json()).token);
}

export class Refused extends Error {
  constructor(error) {
    super(error.message ?? error.detail ?? "That failed.");
    this.code = error.code;
    this.data = error.data;
  }
}

async function ask(target, options = {}) {
  let answer;
  try {
    answer = await fetch(target, {...options, headers: {Authorization: `Bearer ${token()}`, ...options.headers}});
  } catch (error) {
    if (error.name !== "AbortError") tell("gone", true);
    throw error;
  }
  // A proxy responds in the daemon's place while that is down.
  const gone = answer.status >= 500 && !answer.headers.get("Content-Type")?.startsWith("application/problem+json");
  tell("gone", gone);
  if (gone) throw new Error(`The daemon did not respond (HTTP ${answer.status}). A write may or may not have taken effect.`);
  if (answer.status === 401) {
    signOut();
    throw new Refused({message: "That token is not good here, or not any more."});
  }
  return answer;
}

/** A method of the socket. */
export async function call(method, params = {}) {
  const body = stringify({jsonrpc: "2.0", id: 1, method, params});
  const response = await ask("/rpc", {method: "POST", headers: {"Content-Type": "application/json"}, body});
  if (!response.ok) throw new Refused(await response.json().catch(() => ({message: `The request was refused (HTTP ${response.status}).`})));
  const answer = parse(await response.text());
  if (answer.error) throw new Refused(answer.error);
  return answer.result;
}

/** Each page of changes of a channel, until `signal` says that it is enough; goes on where it was when the daemon was away. */
export async function follow(channel, signal, then) {
  let last = "";
  while (!signal.aborted) {
    try {
      const headers = {Accept: "text/event-stream", ...(last && {"Last-Event-ID": last})};
      const answer = await ask(`/changes/${encodeURIComponent(channel)}${last ? "" : "?since=now"}`, {headers, signal});
      if (answer.status >= 500) throw new Error("The daemon is starting, stopping or overloaded.");
      if (!answer.ok) return;
      const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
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
