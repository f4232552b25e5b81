// Repeats a request for as long as a view is shown.

/**
 * Calls the async `run` now and then every `everyMs`, until `signal` aborts. Calls never overlap,
 * pause while the tab is hidden, and are spaced out if they stay slow, so that the console takes a
 * small share of the daemon's time. `run` must handle its errors.
 *
 * Returns `soon`, which asks for an early call. Its promise resolves once that call has ended.
 */
export function poll(signal, everyMs, run, {slowdown = 3} = {}) {
  let timer, running = false, waiting = [], earliest = 0, tookBefore = 0;
  const schedule = (ms) => {
    clearTimeout(timer);
    timer = setTimeout(tick, ms);
  };
  const tick = async () => {
    if (signal.aborted || running) return;
    if (document.hidden) return schedule(500);
    const started = performance.now(), served = waiting;
    [running, waiting] = [true, []];
    try {
      await run();
    } finally {
      // One slow call is no measure of the work: the network or this computer may have stalled.
      const took = performance.now() - started, pause = Math.min(took, tookBefore) * slowdown;
      [running, earliest, tookBefore] = [false, performance.now() + Math.max(pause, 200), took];
      schedule(waiting.length ? Math.max(pause, 200) : Math.max(everyMs, pause * 5));
      served.forEach((resolve) => resolve());
    }
  };
  tick();
  return () => new Promise((resolve) => {
    if (waiting.push(resolve) === 1 && !running) schedule(earliest - performance.now());
  });
}
