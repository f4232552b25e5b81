// Node only. Spaces out this process's writes to the daemons of a test pair, so that the later call wins.
// Disconnected daemons order their writes by the millisecond. Each write also advances its daemon's
// clock by up to a quarter of one. So every write gets a millisecond of its own before its call ends.

/** The sockets of the open pairs. @type {Set<string>} */
export const pacedSockets = new Set();

/** Blocks for a millisecond, so that concurrent calls wait in turn, and a test's fake timers cannot stall them. */
export function pace() { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1); }
