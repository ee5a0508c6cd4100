// SPDX-License-Identifier: Apache-2.0
// Sends requests to one of several brokers, and moves on to the next when that one fails.
import { EskerError, errorOf, InvalidError, ThrottledError, UnavailableError } from "./errors.ts";
import { parse } from "./records.ts";
import { sleep, TIMER_MS_MAX } from "./waiting.ts";

const LOG_INTERVAL_MS = 10_000;
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;
const UNSENT = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"];

export interface Attempt {
  timeoutMs?: number;
  signal?: AbortSignal;
  headers?: Record<string, string>;
}

export function pathOf(parts: (string | number)[], query: Record<string, unknown> = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  return `/${parts.map(encodeURIComponent).join("/")}${text.length ? "?" : ""}${text.join("&")}`;
}

export class Transport {
  readonly requestTimeoutMs: number;
  readonly log: (message: string, error?: unknown) => void;
  #servers: string[];
  #headers: Record<string, string>;
  #current: number;
  #loggedAt = -Infinity;

  constructor(servers: readonly string[], key: string, timeoutMs: number, log: Transport["log"]) {
    const urls = servers.map((each) => each.trim())
      .map((each) => URL.parse(each.includes("://") ? each : `http://${each}`));
    if (!urls.length || !urls.every((url) => url && /^https?:\/\/[^@]+$/.test(url.href))) {
      throw new TypeError(`servers must be URLs such as http://localhost:9000, not "${servers}"`);
    }
    if (/[^ -~]/.test(key)) throw new TypeError("the key has a character that no API key has");
    this.#servers = urls.map((url) => String(url).replace(/\/+$/, ""));
    this.#headers = key ? { "X-Es-Key": key } : {};
    this.#current = Math.floor(Math.random() * urls.length);
    this.requestTimeoutMs = timeoutMs;
    this.log = log;
  }

  /** Makes one attempt, and returns its successful response. While you read the body, `touch`
   * starts the timeout anew, and `failure` translates an error. Call `close` at the end. */
  async open(method: string, path: string, body: string | undefined, attempt: Attempt) {
    const { signal } = attempt;
    const timeoutMs = Math.min(attempt.timeoutMs ?? this.requestTimeoutMs, TIMER_MS_MAX);
    signal?.throwIfAborted();
    const used = this.#current;
    const where = `${method} ${this.#servers[used]}${path.split("?")[0]}`;
    const control = new AbortController();
    const abort = () => control.abort(new Error("no response in time"));
    let timer = setTimeout(abort, timeoutMs);
    signal?.addEventListener("abort", abort);
    const close = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    };
    const touch = () => {
      clearTimeout(timer);
      timer = setTimeout(abort, timeoutMs);
    };
    const failure = (cause: unknown) => {
      if (signal?.aborted) return signal.reason;
      const error = cause instanceof EskerError ? cause : networkError(cause, where);
      if (used === this.#current && error.isRetriable && !(error instanceof ThrottledError)) {
        this.#current = (used + 1) % this.#servers.length;
      }
      return error;
    };
    try {
      // Without a window or redirects, `fetch` needs no copy of the request and its body.
      const response = await fetch(this.#servers[used] + path, {
        method, body, signal: control.signal, redirect: "error", window: null,
        headers: { ...this.#headers, ...attempt.headers },
      });
      if (!response.ok) throw await refusalOf(response, where);
      return { response, touch, close, failure };
    } catch (cause) {
      close();
      throw failure(cause);
    }
  }

  /** Makes one attempt. A body that is a string is sent as it is. */
  async request<R>(method: string, path: string, body?: object | string, attempt: Attempt = {}) {
    const text = typeof body === "object" ? JSON.stringify(body) : body;
    const opened = await this.open(method, path, text, attempt);
    try {
      return parse(await opened.response.text()) as R;
    } catch (cause) {
      throw opened.failure(cause);
    } finally {
      opened.close();
    }
  }

  /** Throws an error that no retry can cure. Otherwise it logs the outage now and then, and waits
   * for the next attempt. */
  async pause(error: unknown, failures: number, signal?: AbortSignal, deadline = Infinity) {
    if (!(error instanceof EskerError && error.isRetriable)) throw error;
    const now = performance.now();
    if (now >= this.#loggedAt + LOG_INTERVAL_MS) {
      this.#loggedAt = now;
      this.log(`${error.message}; trying again`);
    }
    const pause = Math.min(PAUSE_MS_MIN * 2 ** failures, PAUSE_MS_MAX) * (1 - Math.random() / 2);
    await sleep(Math.max(0, Math.min(Math.max(pause, error.retryAfterMs), deadline - now)), signal);
  }

  /** Repeats a request until it succeeds, is refused, or has failed for `retryForMs`. */
  async call<R>(method: string, path: string, body?: object, attempt: Attempt = {},
                retryForMs = Infinity): Promise<R> {
    const deadline = performance.now() + retryForMs;
    for (let failures = 0, maybeWritten = false; ; failures++) {
      try {
        return await this.request<R>(method, path, body, attempt);
      } catch (error) {
        if (error instanceof EskerError) maybeWritten = error.maybeWritten ||= maybeWritten;
        if (performance.now() >= deadline) throw error;
        await this.pause(error, failures, attempt.signal, deadline);
      }
    }
  }

  /** Like `call`, but leaves out the fields in `newer` for a broker of 0.11, which refuses them. */
  async postNewer<R>(path: string, body: object, newer: object, attempt: Attempt): Promise<R> {
    try {
      return await this.call<R>("POST", path, { ...body, ...newer }, attempt);
    } catch (error) {
      if (!(error instanceof InvalidError && error.message.includes("unknown field"))) throw error;
      return await this.call<R>("POST", path, body, attempt);
    }
  }
}

/** Only Node.js tells that a request was never sent. */
function networkError(cause: unknown, where: string): EskerError {
  const inner = ((cause as Error).cause ?? cause) as Error & { code?: string };
  const message = `${where}: ${inner.message || inner.code}`;
  return new UnavailableError(message, undefined, !UNSENT.includes(inner.code ?? ""), { cause });
}

async function refusalOf(response: Response, where: string): Promise<EskerError> {
  const { status, headers } = response;
  // A node that is cut off may not know of a new topic.
  const isDoubtful = status === 404 && headers.has("X-Es-Unconfirmed");
  const error = errorOf(isDoubtful ? 503 : status, await response.json().catch(() => null), where);
  if (status === 429) error.retryAfterMs = 1000 * (Number(headers.get("Retry-After")) || 0);
  return error;
}
