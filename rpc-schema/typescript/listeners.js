// A mirror's subscribers, and the calls that wait for a condition.

export class Listeners {
  #subscribers = new Set();
  #waiters = new Set();
  #closed;

  get any() { return this.#subscribers.size > 0; }

  subscribe(subscriber) {
    const own = (event) => subscriber(event);
    this.#subscribers.add(own);
    return () => void this.#subscribers.delete(own);
  }

  emit(event) {
    for (const subscriber of [...this.#subscribers]) {
      try {
        subscriber(event);
      } catch (error) {
        reportError(error);
      }
    }
  }

  /** Resolves once `condition()` holds, now or at a `check`. */
  until(condition) {
    return new Promise((resolve, reject) => {
      const check = () => {
        if (condition()) resolve();
        else if (this.#closed) reject(this.#closed);
        else return;
        this.#waiters.delete(check);
      };
      this.#waiters.add(check);
      check();
    });
  }

  check() { this.#waiters.forEach((check) => check()); }

  close(reason) {
    this.#closed = reason;
    this.#subscribers.clear();
    this.check();
  }
}
