// The transport over HTTP: one POST /rpc for each request.
import { Disconnected, invalidRequest } from "./errors.js";
import { parse } from "./values.js";

const NOT_CONNECTED = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"];  // Only Node gives the reason.

function parsedOrNull(text) {
  try {
    return parse(text);
  } catch {
    return null;
  }
}

export class Http {
  constructor(url, token) {
    this.url = new URL(`${url.replace(/\/$/, "")}/rpc`).href;
    this.headers = new Headers({ ...(token && { Authorization: `Bearer ${token}` }), "Content-Type": "application/json" });
  }

  /** Resolves with the JSON-RPC response to `body`. `signal` stops waiting for it. */
  async send(_id, body, signal) {
    let response, text;
    try {
      response = await fetch(this.url, { method: "POST", headers: this.headers, body, signal });
      text = await response.text();
    } catch (cause) {
      const reason = cause.cause?.code;
      throw new Disconnected(`No response from ${this.url} (${reason ?? cause.message})`, !NOT_CONNECTED.includes(reason), { cause });
    }
    const content = parsedOrNull(text);
    if (response.ok && content?.jsonrpc === "2.0") return content;
    if (Number.isInteger(content?.code) && typeof content.kind === "string") {
      const { code, detail, status: _status, title: _title, ...data } = content;
      if (data.kind === "rate_limited") data.retry_ms ??= Number(response.headers.get("Retry-After")) * 1000 || 1000;
      return { error: { code, message: detail, data } };
    }
    // The response did not come from the daemon. A proxy's 4xx means that the request was not
    // forwarded; after any other status it may have been.
    const what = `${this.url} returned HTTP ${response.status} without a response from ptwopd`;
    if (response.status >= 400 && response.status < 500) throw invalidRequest(`${what}. Check the URL and the proxy's limits.`, { status: response.status });
    throw new Disconnected(what, true);
  }

  close() {}
}
