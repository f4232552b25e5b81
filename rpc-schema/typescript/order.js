// Keeps a retry from undoing a write that was made on top of the failed one. A write has these fields:
//
// known      The highest id in its tab's queue when it was made. A write that has failed with a higher id was still queued for that tab.
// origin     Of a retry: the `request` of the first attempt.
// behind     Of a conflict: the origins of the conflicts that it builds on. It cannot be retried while one of them is listed.
// overtaken  Of a failed write: one that builds on it has been delivered, so it cannot be retried.
import { overlap } from "./patch.js";

export const originOf = ({ origin, request }) => origin ?? request;

/**
 * Whether `write` was made before `failed` was known to have failed, and changes some of the same fields.
 * Puts and deletions do not build on each other, because each has the whole value.
 */
export function buildsOn(write, failed) {
  // `known` is missing in retries and in writes of earlier versions, and can be too high in one from another database.
  const known = Math.min(write.known ?? Infinity, write.first ?? write.id);
  return failed.id > known && Boolean(write.patch ?? failed.patch) && overlap(write.patch, failed.patch);
}

/** The conflicts among the key's `writes` that `write` builds on. */
export const conflictsUnder = (write, writes) => writes.filter((one) => one.state === "conflict" && buildsOn(write, one));

/** Whether a retry of `failed` keeps the order of the key's `writes`. */
export const isInOrder = (failed, writes) =>
  !failed.overtaken && !writes.some((one) => one.state !== "sent" && failed.behind?.includes(originOf(one)));
