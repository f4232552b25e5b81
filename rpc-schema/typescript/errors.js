// The errors that calls reject with.

export const INVALID_REQUEST = -32600, SHUTTING_DOWN = -32000, STARTING = -32002, NOT_PERMITTED = -32003, OVERLOADED = -32004;
export const OUTCOME_UNKNOWN = 602, OTHER_VERSION = 603, LOCK_HELD = 604;

/** The request was refused. `kind` and `code` name the error; `retryable` says if the same request may succeed later. */
export class PtwopError extends Error {
  constructor({ code, message, data = {} }) {
    super(message);
    this.name = "PtwopError";
    this.code = code;
    this.kind = data.kind ?? "";
    this.retryable = data.retryable ?? false;
    this.data = data;
  }
}

/** The daemon could not be reached, or did not respond. If `sent` is true, the request may have taken effect. */
export class Disconnected extends Error {
  constructor(message, sent, options) {
    super(`${message}: ${sent ? "whether it took effect is not known" : "nothing was sent"}`, options);
    this.name = "Disconnected";
    this.sent = sent;
  }
}

/** Builds the error for a request that was rejected before it reached the daemon's dispatcher. */
export const invalidRequest = (message, data) => new PtwopError({ code: INVALID_REQUEST, message, data: { kind: "invalid_request", retryable: false, ...data } });

/** Builds an error that a mirror has found by itself, and that has no `code`. */
export const mirrorError = (kind, message) => new PtwopError({ message, data: { kind } });

/** The form in which an error is stored, or passed to other tabs. */
export const plainError = ({ code, message, data }) => ({ code, message, data });

const REFUSALS = ["invalid_params", "invalid_request", "too_large", "not_author", "wrong_type"];

/** Whether the write itself is at fault. Of a proxy's own responses, only 413 is about the write. */
export const isRefusal = (error) => REFUSALS.includes(error.kind) && (error.data.status ?? 413) === 413;
