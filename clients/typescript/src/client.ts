// SPDX-License-Identifier: Apache-2.0
// The addresses of a cluster, and the requests that need no state.
import { ConflictError, errorOf, STATUSES, UnavailableError } from "./errors.ts";
import {
  checkOptions, encodingOf, type FeedEvent, messageOf, parse, type Place, type ReadOptions,
} from "./records.ts";
import { pathOf, Transport } from "./transport.ts";
import { host } from "./waiting.ts";

const FEED_SILENCE_MS = 45_000; // An idle feed has a comment every 15 s.
const START = "start"; // The cursor of a feed from the start, until the broker has sent one.

export interface ClientOptions {
  /** The API key. In Node.js, the default is in ESK_KEY. */
  key?: string;
  /** The longest time for one attempt; 15 s by default. */
  requestTimeoutMs?: number;
  /** For how long the methods of `Client` repeat their attempts; 30 s by default. */
  retryForMs?: number;
  /** Gets the outages, failed jobs and lost leases. The default is `console.warn`. */
  log?: (message: string, error?: unknown) => void;
}

export interface FeedOptions extends ReadOptions {
  /** Only the records with this key. */
  key?: string;
  /** The cursor of an earlier feed's event. */
  after?: string;
  fromStart?: boolean;
  /** Ends the feed, even while it waits. */
  signal?: AbortSignal;
}

export interface JobState {
  /** A finished job was accepted, given up or cancelled. */
  state: "delayed" | "waiting" | "running" | "finished";
  attempts: number | null;
  nextAttemptMs: number | null;
}

type Fields = Partial<Record<string, string>>;

const jobPath = (group: string, job: Place) =>
  pathOf(["groups", group, "jobs", job.topic, job.partition, job.offset]);
const isConflict = (error: unknown): error is ConflictError =>
  error instanceof ConflictError && error.code === "CONFLICT";
const warn = (message: string, error?: unknown) =>
  console.warn(`esker: ${message}`, ...(error === undefined ? [] : [error]));

export class Client {
  /** Only for the other classes of this package. */
  readonly _transport: Transport;
  #retryForMs: number;

  /** `servers` are the URLs of any nodes, as a list or with commas between them. In Node.js, the
   * default is in ESK_SERVER. */
  constructor(servers?: string | readonly string[], options: ClientOptions = {}) {
    checkOptions("a client", options, "key, requestTimeoutMs, retryForMs, log");
    const { ESK_SERVER = "http://localhost:9000", ESK_KEY = "" } = host.process?.env ?? {};
    const { key = ESK_KEY, requestTimeoutMs = 15_000, retryForMs = 30_000, log = warn } = options;
    const given = servers ?? ESK_SERVER;
    const urls = String(given).split(",");
    this._transport = new Transport(urls, key.trim(), requestTimeoutMs, log);
    this.#retryForMs = retryForMs;
  }

  /** Sends any request of the HTTP API that is safe to repeat, and returns its JSON. */
  call<R = unknown>(method: string, path: string, body?: object): Promise<R> {
    return this._transport.call(method, path, body, {}, this.#retryForMs);
  }

  /** Creates a topic, or leaves an existing one as it is. */
  async createTopic(name: string, options: { partitions?: number; config?: object } = {}) {
    await this.call("POST", "/topics", { name, ...options }).catch((error) => {
      if (!isConflict(error)) throw error;
    });
  }

  /** Sets up a queue with its topic, retries and dead letters, and keeps all that exists. */
  async createQueue(group: string, topic: string, options: { partitions?: number } = {}) {
    await this.call("PUT", pathOf(["groups", group, "queue"]), { topic, ...options });
  }

  async jobState(group: string, job: Place): Promise<JobState> {
    type Found = Omit<JobState, "nextAttemptMs"> & { next_attempt_ms: number | null };
    const found = await this.call<Found>("GET", jobPath(group, job));
    return { state: found.state, attempts: found.attempts, nextAttemptMs: found.next_attempt_ms };
  }

  /** Returns false if the job is running or finished. Throws a ConflictError if that may be the
   * effect of an attempt whose response was lost. */
  async cancelJob(group: string, job: Place): Promise<boolean> {
    return await this.call("DELETE", jobPath(group, job)).then(() => true, (error) => {
      if (!isConflict(error) || error.maybeWritten) throw error;
      return false;
    });
  }

  /** Yields the records that arrive from now on, each once and through any outage. */
  async *feed<T = unknown>(topic: string, options: FeedOptions = {}): AsyncGenerator<FeedEvent<T>> {
    checkOptions("a feed", options, "key, after, fromStart, schema, raw, signal");
    const { key, signal } = options;
    if ("key" in options && typeof key !== "string") { // A missing login must not show all records.
      throw new TypeError(`a feed's key must be a string, not ${key}`);
    }
    if (/[^ -~]/.test(options.after ?? "")) throw new TypeError("`after` is no feed's cursor");
    const decode = encodingOf(options);
    const seen = new Map<number, number>(); // The broker repeats a group that was cut off.
    let cursor = options.after || (options.fromStart ? START : "");
    for (let failures = 0; !signal?.aborted; failures++) {
      const [offset, lastId] = cursor === START ? [0, ""] : [undefined, cursor];
      const path = pathOf(["topics", topic, "tail"], { key, offset, decode });
      try {
        for await (const event of this.#events(path, lastId, signal)) {
          if (signal?.aborted) return;
          const data = parse(event.data ?? "null");
          if (event.event === "error") throw errorOf(STATUSES[data.code] ?? 503, data, topic);
          [cursor, failures] = [event.id ?? cursor, 0];
          if (data && data.offset > (seen.get(data.partition) ?? -1)) {
            seen.set(data.partition, data.offset);
            yield { ...messageOf<T>(topic, data, decode), cursor };
          }
        }
      } catch (error) {
        if (!signal?.aborted) await this._transport.pause(error, failures, signal);
      }
    }
  }

  async *#events(path: string, cursor: string, signal?: AbortSignal): AsyncGenerator<Fields> {
    const attempt = { signal, timeoutMs: FEED_SILENCE_MS, headers: { "Last-Event-ID": cursor } };
    const opened = await this._transport.open("GET", path, undefined, attempt);
    const reader = opened.response.body?.pipeThrough(new TextDecoderStream()).getReader();
    try {
      for (let rest = ""; ; ) {
        opened.touch();
        const text = (await reader?.read())?.value;
        if (text === undefined) throw new UnavailableError("the broker has ended a feed");
        rest += text;
        if (!text.includes("\n")) continue;
        const events = rest.split("\n\n");
        rest = events.pop() ?? "";
        for (const event of events) {
          yield Object.fromEntries(event.split("\n").map((line) => line.split(/: (.*)/s, 2)));
        }
      }
    } catch (cause) {
      throw opened.failure(cause);
    } finally {
      opened.close();
      reader?.cancel().catch(() => {});
    }
  }
}
