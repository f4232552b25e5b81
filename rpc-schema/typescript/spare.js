// Keeps a copy from going back in time while it follows a gateway that lacks writes which another one has shown.
//
// The copy's `meta.ahead` lists the positions {gateway, at, time_ms, since_ms} that the current gateway has not
// reached. Meanwhile only newer rows are taken. If any row is refused, the copy is reloaded once the list is empty.

const HOLD_MS = 86_400_000;  // Writes that are missing for longer count as lost.

export const isHeld = (meta) => meta.ahead?.length > 0;

/** The fields of `meta` that change when `gateway` responds with `page` to a position of another gateway. */
export function afterSwitch(meta, gateway, page) {
  if (!page.behind) return { audit: true };
  const { ahead = [], at, time_ms } = meta, others = ahead.filter((one) => one.gateway !== meta.gateway);
  const left = { gateway: meta.gateway, at, time_ms, since_ms: gateway.now() };
  return { audit: true, ahead: [...others, left], stale: meta.stale || others.length < ahead.length };
}

/** Whether a held copy that has the row `known` can take `row`. It does not know the deletions before `listed_ms`. */
export function isProgress(row, known, listed_ms) {
  if (!known) return row.json === undefined || !(row.time_ms < listed_ms);
  // A blocked author's deletions have the times of the records.
  return row.time_ms > known.time_ms || (row.time_ms === known.time_ms && (known.json !== undefined || row.json === undefined));
}

const asReset = (error) => (error.kind === "invalid_params" ? { anew: true } : Promise.reject(error));

/** Resolves with `meta`, less the positions that `gateway` has reached or never will. `probe(at)` reads its feed. */
export async function release(meta, gateway, probe) {
  const next = { ...meta, ahead: [] };
  for (const position of meta.ahead) {
    const { behind, anew } = await probe(position.at).catch(asReset);
    const lost = position.gateway === gateway.url || Math.abs(gateway.now() - position.since_ms) > HOLD_MS;
    if (behind && !lost) next.ahead.push(position);
    else next.stale ||= behind || anew;
  }
  return next;
}
