// A tab's link to the gateways: through its own `Sync` if it is elected, and otherwise through the elected tab.
import { Stopwatch } from "./clock.js";
import { mirrorError, plainError } from "./errors.js";
import { isFrozen } from "./storage.js";
import { POLL_MS } from "./sync.js";
import { Election } from "./tabs.js";

const TICK_MS = 2000;
const SILENCE_MAX_MS = POLL_MS + 5000;

export class TabLink {
  /** Set while this tab is elected. */
  sync;
  #group;
  #channel;
  #election;
  #on;
  #timer;
  #closed = new AbortController();
  #heard = { online: false };
  #sinceHeard = new Stopwatch();
  #sinceTick = new Stopwatch();

  /**
   * Tabs with the same `name` exchange messages, and those of one `group` elect a tab. `on.sync(signal, notify)` returns
   * a `Sync`, `on.wanted()` this tab's window size, `on.refresh()` reads the database, and `on.update(events)` notifies the app.
   */
  constructor(name, group, on) {
    [this.#group, this.#channel, this.#on] = [group, new BroadcastChannel(name), on];
    this.#channel.onmessage = ({ data }) => this.#receive(data);
    for (const type of ["online", "offline"]) addEventListener(type, () => this.sync?.wake({ network: true }), { signal: this.#closed.signal });
    this.#election = new Election(`${name} ${group}`, (signal) => this.#lead(signal));
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
    this.ping();
  }

  /** `{online, current, gateway, error}`. Being online expires by itself, whatever has stopped. */
  get state() {
    const { age_ms, ...state } = this.#heard;
    if (!state.online || age_ms + this.#sinceHeard.most() <= SILENCE_MAX_MS) return state;
    return { ...state, online: false, error: plainError(mirrorError("gateway_silent", `${state.gateway} has not responded lately.`)) };
  }

  /** Makes the other tabs read the database. */
  post(message = {}) {
    if (!this.#closed.signal.aborted) this.#channel.postMessage(message);
  }

  ping() {
    if (this.sync) this.sync.want(this.#on.wanted());
    else this.post({ group: this.#group, ping: true, wanted: this.#on.wanted() });
  }

  close() {
    if (this.sync) this.post({ group: this.#group, link: { ...this.#heard, online: false } });
    this.#closed.abort();
    clearInterval(this.#timer);
    this.#election.close();
    this.#channel.close();
  }

  #lead(signal) {
    const notify = (events) => {
      if (signal.aborted) return;
      this.post({ group: this.#group, link: this.sync.link, events });
      this.#hear(this.sync.link, new Stopwatch(), events);
    };
    const sync = this.sync = this.#on.sync(signal, notify);
    signal.addEventListener("abort", () => {
      this.sync = null;
      this.#hear({ ...this.#heard, online: false }, new Stopwatch());
    });
    this.ping();
    notify();
    return sync.run();
  }

  #hear(link, since, events) {
    [this.#heard, this.#sinceHeard] = [link, since];
    this.#on.update(events);
  }

  #tick() {
    if (this.#sinceTick.jumped()) this.sync?.wake({ network: true });
    this.#sinceTick = new Stopwatch();
    this.ping();
    this.#on.update();
    // A tab may have closed between its commit and its message. The other tabs refresh when their ping is answered.
    if (this.sync) this.#on.refresh();
    else this.#election.pinged();
  }

  async #receive({ group = this.#group, ping, wanted, link, events }) {
    // A frozen tab can still receive messages, and must not look alive.
    if (group !== this.#group || isFrozen()) return;
    if (ping) {
      this.sync?.want(wanted);
      if (this.sync) this.post({ group, link: this.sync.link });
      return;
    }
    if (link) this.#election.answered();
    const since = new Stopwatch();
    await this.#on.refresh();
    if (link && !this.sync) this.#hear(link, since, events);
    else if (events) this.#on.update(events);
  }
}
