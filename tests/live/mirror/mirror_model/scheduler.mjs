// Virtual time and seeded chance.
import { setImmediate as microtasksDone } from "node:timers/promises";

export class Scheduler {
  now = 1_800_000_000_000;
  #tasks = [];  // The next one is last.
  #state;

  constructor(seed) { this.#state = Math.imul(seed, 0x9e3779b1) | 1; }

  random = () => {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return (this.#state >>> 0) / 2 ** 32;
  };

  chance(probability) { return this.random() < probability; }

  pick(items) { return items[Math.floor(this.random() * items.length)]; }

  after(ms, run) {
    const at = this.now + Math.max(ms, 0);
    this.#tasks.splice(this.#tasks.findLastIndex((task) => task.at > at) + 1, 0, { at, run });
  }

  async advance(ms) {
    const until = this.now + ms;
    for (await microtasksDone(); this.#tasks.at(-1)?.at <= until; await microtasksDone()) {
      const { at, run } = this.#tasks.pop();
      this.now = at;
      run();
    }
    this.now = until;
  }
}
