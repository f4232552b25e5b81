// Time in a browser, whose wall clock can be set at any moment, and whose monotonic clock can stop during sleep.

export const SKEW_MAX_MS = 300_000;  // How far a signed time may be ahead of a daemon.
// A gateway's clock is believed only this far ahead, so that it cannot collect postdated records.
export const OFFSET_MAX_MS = 86_400_000;
const TOLERANCE_MS = 2000;

export class Stopwatch {
  #wall_ms = Date.now();
  #monotonic_ms = performance.now();

  /** A lower bound for the time since the start. */
  least() { return Math.floor(performance.now() - this.#monotonic_ms); }

  /** The time since the start, including any that may have been slept through. */
  most() { return Math.max(this.least(), Date.now() - this.#wall_ms); }

  /** Whether the wall clock was set, or the machine has slept. */
  jumped() { return Math.abs(Date.now() - this.#wall_ms - this.least()) > TOLERANCE_MS; }
}

/**
 * When a write was made, by a gateway's clock that now shows `now_ms`. The browser's clock may have been set before
 * or after the write, so either the old or the present offset applies. In doubt the result is too late, not too early.
 */
export function madeAt({ made_ms, offset_ms, earliest_ms = 0 }, now_ms) {
  if (offset_ms === undefined) return now_ms;
  const possible = [made_ms + offset_ms, made_ms + now_ms - Date.now()]
    .filter((ms) => ms >= earliest_ms - TOLERANCE_MS && ms <= now_ms + TOLERANCE_MS);
  return possible.length ? Math.min(Math.max(...possible), now_ms) : now_ms;
}

/** Limits a time that nobody signed, since the author's next record must be later. */
export const believedTime = (time_ms, now_ms) =>
  (Number.isSafeInteger(time_ms) ? Math.min(time_ms, Math.min(now_ms, Date.now() + OFFSET_MAX_MS) + SKEW_MAX_MS - 1) : 0);
