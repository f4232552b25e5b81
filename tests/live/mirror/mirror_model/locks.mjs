// Exclusive Web Locks.

export class Locks {
  #queues = new Map();  // The first request of each holds the lock.

  request(tab, name, { signal, steal, ifAvailable }, work) {
    const queue = this.#queues.get(name) ?? this.#queues.set(name, []).get(name);
    return new Promise((resolve, reject) => {
      const run = async (lock) => work(lock);
      const request = {
        tab,
        grant: () => tab.after(1, () => run({}).finally(() => this.#remove(queue, request)).then(resolve, reject)),
        abort: () => tab.after(1, () => reject(new DOMException("", "AbortError"))),
      };
      if (ifAvailable && queue.length) return tab.after(1, () => resolve(run(null)));
      if (steal) queue.splice(0, 1, request)[0]?.abort();
      else queue.push(request);
      if (queue[0] === request) request.grant();
      signal?.addEventListener("abort", () => {
        if (queue[0] === request) return;
        this.#remove(queue, request);
        request.abort();
      });
    });
  }

  releaseAll(tab) {
    for (const queue of this.#queues.values()) for (const request of queue.filter((one) => one.tab === tab)) this.#remove(queue, request);
  }

  #remove(queue, request) {
    const at = queue.indexOf(request);
    if (at >= 0) queue.splice(at, 1);
    if (at === 0) queue[0]?.grant();
  }
}
