// SPDX-License-Identifier: Apache-2.0
// Batches records, and stores each once and in order.
//
// Each record has an idempotency key, so any attempt can be repeated on any node, and no producer
// id is used. A topic has one request in flight, and the records that arrive meanwhile form the
// next one. The broker refuses a whole request for one bad record, so a refused batch is halved
// until that record is alone.
import type { Client } from "./client.ts";
import { EskerError, ForbiddenError, UnauthenticatedError, UnavailableError } from "./errors.ts";
import { checkOptions, encode, jsonOf, type Written } from "./records.ts";
import { pathOf, type Transport } from "./transport.ts";
import { Change, nextTurn, Turns } from "./waiting.ts";

const BATCH_RECORDS = 1000;
const BATCH_BYTES = 1 << 20;
const RECORD_OVERHEAD_BYTES = 400; // About the memory of a waiting record besides its JSON.

export interface ProducerOptions {
  /** Sends wait while so much is buffered; 32 MiB by default. */
  bufferBytes?: number;
  /** No attempt begins after this time, which must stay below the topic's
   * `idempotency_window_ms`; two minutes by default. */
  deliveryTimeoutMs?: number;
}

export interface RecordOptions {
  /** A string or a Uint8Array, or any JSON value if the topic has a schema for keys. */
  key?: unknown;
  headers?: Record<string, string>;
  partition?: number;
  /** Only queues observe `delayMs` and `deliverAtMs`. */
  delayMs?: number;
  deliverAtMs?: number;
  /** Choose one from your data if your own program may repeat the send. */
  idempotencyKey?: string;
  /** True encodes the value with the topic's newest schema, and a number with that schema. */
  schema?: boolean | number;
}

interface Pending {
  text: string;
  /** The request's JSON before its records. */
  head: string;
  deadline: number;
  maybeWritten: boolean;
  resolve(written: Written): void;
  reject(error: unknown): void;
}

const whole = (ms: number | undefined) => (ms === undefined ? ms : Math.round(ms));

function serialize(value: unknown, options: RecordOptions): { text: string; head: string } {
  checkOptions("a record", options,
               "key, headers, partition, delayMs, deliverAtMs, idempotencyKey, schema");
  const { key, headers, partition, delayMs, deliverAtMs, idempotencyKey, schema } = options;
  const record = {
    ...encode("value", value), ...encode("key", key), headers, partition,
    delay_ms: whole(delayMs), deliver_at_ms: whole(deliverAtMs),
    // A page without TLS has no crypto.randomUUID.
    idempotency_key: idempotencyKey ?? crypto.getRandomValues(new Uint8Array(16)).toHex(),
  };
  const schema_id = schema === true ? null : schema || null;
  const head = { encoding: schema ? "schema" : "json", schema_id };
  return { text: jsonOf(record), head: JSON.stringify(head).slice(0, -1) };
}

export class Producer {
  #transport: Transport;
  #bufferBytes: number;
  #deliveryTimeoutMs: number;
  #usedBytes = 0;
  #turns = new Turns();
  #finished = new Change();
  #queues = new Map<string, Pending[]>();
  #failure: unknown;

  constructor(client: Client, options: ProducerOptions = {}) {
    checkOptions("a producer", options, "bufferBytes, deliveryTimeoutMs");
    this.#transport = client._transport;
    this.#bufferBytes = options.bufferBytes ?? 32 << 20;
    this.#deliveryTimeoutMs = options.deliveryTimeoutMs ?? 120_000;
  }

  /** Resolves when the record is durable. Bytes are stored as they are, null as a tombstone, and
   * any other value as JSON. */
  send(topic: string, value: unknown, options: RecordOptions = {}): Promise<Written> {
    return new Promise((resolve, reject) => {
      this.#add(topic, value, options, resolve, reject).catch(reject);
    });
  }

  /** Resolves when the record is in the buffer. `flush` reports its failure. */
  enqueue(topic: string, value: unknown, options: RecordOptions = {}): Promise<void> {
    return this.#add(topic, value, options, () => {}, (error) => { this.#failure ??= error; });
  }

  /** Waits for all earlier records, and throws the first error of the enqueued ones. */
  flush(): Promise<void> {
    return this.#turns.take(async () => {
      while (this.#usedBytes > 0) await this.#finished.next;
      const failure = this.#failure;
      this.#failure = undefined;
      if (failure) throw failure;
    });
  }

  close(): Promise<void> {
    return this.flush();
  }

  async #add(topic: string, value: unknown, options: RecordOptions,
             resolve: Pending["resolve"], reject: Pending["reject"]): Promise<void> {
    const deadline = performance.now() + this.#deliveryTimeoutMs;
    const record = { ...serialize(value, options), deadline, maybeWritten: false, resolve, reject };
    const size = record.text.length + RECORD_OVERHEAD_BYTES;
    await this.#turns.take(async () => {
      while (this.#usedBytes > Math.max(this.#bufferBytes - size, 0)) await this.#finished.next;
      this.#usedBytes += size;
      const queue = this.#queues.getOrInsert(topic, []);
      if (queue.push(record) === 1) void this.#drain(topic, queue);
    });
  }

  #finish(queue: Pending[], count: number, settle: (record: Pending, index: number) => void): void {
    for (const [index, record] of queue.splice(0, count).entries()) {
      this.#usedBytes -= record.text.length + RECORD_OVERHEAD_BYTES;
      settle(record, index);
    }
    this.#finished.announce();
  }

  #fail(queue: Pending[], count: number, error: unknown): void {
    this.#finish(queue, count, (record) => {
      if (!(error instanceof EskerError)) return record.reject(error);
      const own = new (error.constructor as typeof EskerError)(error.message);
      record.reject(Object.assign(own, error, { maybeWritten: record.maybeWritten }));
    });
  }

  async #post(topic: string, batch: Pending[]): Promise<Written[]> {
    const body = `${batch[0].head},"records":[${batch.map((each) => each.text).join(",")}]}`;
    const { results } = await this.#transport.request<{ results: Written[] }>(
      "POST", pathOf(["topics", topic, "produce"]), body);
    return batch.map((_, index) => {
      const { partition, offset, duplicate = false } = results[index];
      return { topic, partition, offset, duplicate };
    });
  }

  async #drain(topic: string, queue: Pending[]): Promise<void> {
    let [limit, failures] = [BATCH_RECORDS, 0];
    let cause: unknown = new UnavailableError(`a record for ${topic} was not sent in time`);
    await nextTurn();
    while (queue.length > 0) {
      const now = performance.now();
      if (queue[0].deadline <= now) {
        const first = queue.findIndex((record) => record.deadline > now);
        this.#fail(queue, first < 0 ? queue.length : first, cause);
        continue;
      }
      const batch = [queue[0]];
      for (let size = queue[0].text.length; batch.length < Math.min(limit, queue.length); ) {
        const record = queue[batch.length];
        size += record.text.length;
        if (size > BATCH_BYTES || record.head !== batch[0].head) break;
        batch.push(record);
      }
      try {
        const results = await this.#post(topic, batch);
        this.#finish(queue, batch.length, (record, index) => record.resolve(results[index]));
        [limit, failures] = [Math.min(2 * limit, BATCH_RECORDS), 0];
      } catch (error) {
        const refusal = error instanceof EskerError ? error : undefined;
        const isDenied = error instanceof UnauthenticatedError || error instanceof ForbiddenError;
        for (const record of batch) record.maybeWritten ||= refusal?.maybeWritten ?? true;
        if (refusal?.isRetriable) {
          cause = error;
          await this.#transport.pause(error, failures++, undefined, queue[0].deadline);
        } else if (!refusal || batch.length === 1 || isDenied) {
          this.#fail(queue, batch.length, error);
        } else {
          limit = batch.length >> 1;
        }
      }
    }
    this.#queues.delete(topic);
  }
}
