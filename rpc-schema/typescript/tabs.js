// Web Locks that a suspended tab cannot keep. They only save traffic: the data is safe with two holders at once.

const TURN_PATIENCE_MS = 5000;
const PINGS_MAX = 2;

/** Runs `work` under the lock `name`, or without it if its holder takes too long. */
export async function takeTurn(name, work) {
  const impatient = new AbortController(), timer = setTimeout(() => impatient.abort(), TURN_PATIENCE_MS);
  let done;
  await navigator.locks.request(name, { signal: impatient.signal }, () => {
    clearTimeout(timer);
    return done = work();
  }).catch(() => {});
  return done ?? work();
}

/** Elects one of the tabs that give the same `name`, and another one if it stops responding. */
export class Election {
  #name;
  #lead;
  #term;
  #unanswered = 0;

  /** `lead(signal)` runs in the elected tab, until `signal` aborts. */
  constructor(name, lead) {
    [this.#name, this.#lead] = [name, lead];
    this.#stand(false);
  }

  /** Notes that this tab has pinged the leader. */
  pinged() {
    if (++this.#unanswered > PINGS_MAX) this.#stand(true);
  }

  answered() { this.#unanswered = 0; }

  close() { this.#term.abort(); }

  #stand(steal) {
    this.#term?.abort();
    this.#unanswered = 0;
    const { signal } = this.#term = new AbortController();
    navigator.locks.request(this.#name, steal ? { steal } : { signal }, () => signal.aborted || this.#lead(signal)).catch((error) => {
      if (signal.aborted) return;
      if (error.name === "AbortError") return this.#stand(false);  // Another tab has taken over.
      this.close();
      reportError(error);
    });
  }
}
