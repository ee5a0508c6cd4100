// SPDX-License-Identifier: Apache-2.0
// Runs the jobs of a queue.
//
// One loop asks for as many jobs as there are free slots, and its takes acknowledge the jobs that
// have ended. While that loop waits, and whenever a take does not confirm them, they get a request
// of their own. A take is never abandoned, because its jobs would wait for their lease to end.
import type { Client } from "./client.ts";
import {
  ConflictError, EskerError, InvalidError, isAny, NotFoundError, type Refusal,
} from "./errors.ts";
import { checkOptions, type Message, messageOf, type RawRecord } from "./records.ts";
import { FAREWELL_MS, Service, type ServiceOptions } from "./service.ts";
import { Change, nextTurn, waitFor } from "./waiting.ts";

// An idle take delays a stop, and with several topics also the jobs of the less urgent ones.
const [WAIT_MS, SHARED_WAIT_MS] = [1000, 250];
const TAKE_RECORDS_MAX = 10_000;
const DELAY_MS_MAX = 604_800_000;
const REASON_CHARACTERS = 256;
const OLD_BROKER_PAUSE_MS = 60_000; // Takes have no `ack` after a broker has not known it.
const RETURNED = { action: "postpone", delay_ms: 0 }; // It costs no attempt.
const RENEWED = { action: "renew" };

export interface WorkerOptions extends ServiceOptions {
  /** The most jobs that run at once; 1 by default. */
  maxJobs?: number;
  /** Overrides the queue's setting. */
  leaseMs?: number;
}

/** When its handler ends, a job is accepted, or released if the handler has thrown an error. The
 * methods choose another outcome for that moment. */
export interface Job<T = unknown> extends Message<T> {
  deliveryCount: number;
  /** It is aborted when the job's lease is lost, or a stop has returned the job. */
  readonly signal: AbortSignal;
  /** The attempt has failed, and the job is retried after the queue's back-off. */
  release(reason?: string): void;
  /** The job runs again after the delay, and this attempt does not count. */
  postpone(delayMs: number): void;
  /** The job becomes a dead letter without a retry. */
  reject(reason?: string): void;
}

interface Taken {
  lease: string;
  lease_ms: number;
  records: (RawRecord & { delivery_count: number })[];
  acks?: Refusal[];
}

interface Held<T> {
  job: Job<T>;
  lease: string;
  outcome?: object;
  lost: AbortController;
}

function failure(action: string, reason: unknown = "") {
  const text = String(reason instanceof Object || Object(reason) !== reason ? reason : "an object");
  return { action, reason: text.slice(0, REASON_CHARACTERS).toWellFormed() };
}

const nameOf = ({ job }: Held<unknown>) => `job ${job.topic}/${job.partition}/${job.offset}`;
const byLease = <T>(all: Iterable<Held<T>>) => [...Map.groupBy(all, (held) => held.lease).values()];
const ackOf = (part: Held<unknown>[], chosen?: object) => ({
  lease: part[0].lease,
  records: part.map(({ job: { topic, partition, offset }, outcome }) =>
    ({ topic, partition, offset, ...(chosen ?? outcome) })),
});

function hold<T>(message: Message<T>, lease: string, deliveryCount: number): Held<T> {
  const job: Job<T> = {
    ...message,
    deliveryCount,
    get signal() { return held.lost.signal; },
    release(reason) { held.outcome = failure("release", reason); },
    reject(reason) { held.outcome = failure("reject", reason); },
    postpone(delayMs) {
      if (!(delayMs >= 0 && delayMs <= DELAY_MS_MAX)) {
        throw new RangeError(`a job can be postponed by 0 to 7 days, not by ${delayMs} ms`);
      }
      held.outcome = { action: "postpone", delay_ms: Math.round(delayMs) };
    },
  };
  const held: Held<T> = { job, lease, lost: new AbortController() };
  return held;
}

/** Runs `handler` for each job, and renews the leases meanwhile. Of several topics, the first is
 * the most urgent. A stop returns the jobs that outlast `stopTimeoutMs` to the queue. */
export class Worker<T = unknown> extends Service {
  #handler: (job: Job<T>) => unknown;
  #maxJobs: number;
  #leaseMs: number | undefined;
  #running = new Set<Held<T>>();
  #ended: Held<T>[] = [];
  #leases = new Set<Promise<void>>();
  #timers = new Set<ReturnType<typeof setInterval>>();
  #acks = new Set<Promise<void>>();
  #freed = new Change();
  #isWaiting = false;
  #combinesFrom = 0;

  constructor(client: Client, group: string, topics: string | readonly string[],
              handler: (job: Job<T>) => unknown, options: WorkerOptions = {}) {
    super(client, group, topics, handler, options);
    checkOptions("a worker", options, "maxJobs, leaseMs, schema, raw, stopTimeoutMs");
    this.#handler = handler;
    this.#maxJobs = options.maxJobs ?? 1;
    this.#leaseMs = options.leaseMs;
    if (!(this.#maxJobs >= 1)) throw new RangeError("maxJobs must be at least 1");
  }

  protected async work(): Promise<void> {
    for (let failures = 0, isIdle = false; !this.isStopping; await nextTurn()) {
      if (this.#running.size >= this.#maxJobs) {
        await this.#freed.next;
        continue;
      }
      try {
        for (const [index, topic] of this.topics.entries()) {
          isIdle = !(await this.#take(topic, isIdle && index === 0));
          if (!isIdle || this.isStopping) break;
        }
        failures = 0;
      } catch (error) {
        this.#beginWaiting();
        await this.transport.pause(error, failures++, this.stopping.signal);
        // A take before the acks would get the same jobs again if their leases have ended.
        while (this.#acks.size && !this.isStopping) await waitFor(this.#acks, WAIT_MS);
      }
    }
  }

  #beginWaiting(): void {
    this.#isWaiting = true;
    this.#flush();
  }

  /** Returns whether it has got a job. */
  async #take(topic: string, mayWait: boolean): Promise<boolean> {
    const waitMs = !mayWait ? 0 : this.topics.length === 1 ? WAIT_MS : SHARED_WAIT_MS;
    this.#isWaiting = false;
    if (mayWait || performance.now() < this.#combinesFrom) this.#beginWaiting();
    const parts = byLease(this.#ended.splice(0));
    let taken: Taken | undefined;
    let acks: Refusal[] | undefined;
    try {
      taken = await this.transport.request<Taken>("POST", this.path("take"), {
        topic, encoding: this.encoding, lease_ms: this.#leaseMs, wait_ms: waitMs,
        max_records: Math.min(this.#maxJobs - this.#running.size, TAKE_RECORDS_MAX),
        ack: parts.length ? parts.map((part) => ackOf(part)) : undefined,
      }, { signal: this.signal, timeoutMs: this.transport.requestTimeoutMs + waitMs });
      acks = taken.acks;
    } catch (error) {
      if (error instanceof EskerError) acks = error.response?.acks; // A quota spares the acks.
      if (!parts.length || !(error instanceof InvalidError)) throw error; // 0.11 refuses `ack`.
    } finally {
      for (const [index, part] of parts.entries()) {
        if (!acks || acks[index].error !== undefined) this.#acknowledge(part);
      }
    }
    if (parts.length && !acks) this.#combinesFrom = performance.now() + OLD_BROKER_PAUSE_MS;
    if (!taken) return await this.#take(topic, mayWait);
    if (!taken.records.length) return false;
    const { lease, lease_ms } = taken;
    const all = taken.records.map((record) =>
      hold(messageOf<T>(topic, record, this.encoding), lease, record.delivery_count));
    if (this.isStopping) {
      this.#acknowledge(all, RETURNED);
    } else {
      this.#isWaiting = false;
      this.#track(this.#leases, this.#runLease(all, lease_ms));
    }
    return true;
  }

  async #runLease(all: Held<T>[], leaseMs: number): Promise<void> {
    let isRenewing = false;
    const renew = async () => {
      const part = all.filter((held) => this.#running.has(held) && !held.lost.signal.aborted);
      if (isRenewing || !part.length) return;
      isRenewing = true;
      const renewal = this.spawn(this.#settle(part, RENEWED, Math.max(leaseMs / 3, 1000)));
      if (!(await waitFor([renewal], leaseMs * 2 / 3))) {
        const cause = new Error("its lease could not be renewed in time");
        for (const held of part) if (this.#running.has(held)) this.#lose(held, cause);
      }
      isRenewing = false;
    };
    const timer = setInterval(() => this.spawn(renew()), leaseMs / 3);
    this.#timers.add(timer);
    await Promise.all(all.map((held) => this.#runJob(held)));
    clearInterval(timer);
    this.#timers.delete(timer);
  }

  async #runJob(held: Held<T>): Promise<void> {
    this.#running.add(held);
    try {
      await this.#handler(held.job);
    } catch (error) {
      if (!this.#running.has(held)) return;
      this.transport.log(`${nameOf(held)} has failed in delivery ${held.job.deliveryCount}`, error);
      held.outcome ??= failure("release", error);
    }
    if (!this.#running.delete(held)) return;
    if (this.#ended.push(held) > 1) return;
    this.#freed.announce();
    if (this.#isWaiting || this.isStopping) void nextTurn().then(() => this.#flush());
  }

  #track(tasks: Set<Promise<void>>, work: Promise<void>): void {
    const task: Promise<void> = this.spawn(work).then(() => void tasks.delete(task));
    tasks.add(task);
  }

  #flush(): void {
    for (const part of byLease(this.#ended.splice(0))) this.#acknowledge(part);
  }

  #acknowledge(part: Held<T>[], outcome?: object): void {
    this.#track(this.#acks, this.#settle(part, outcome));
  }

  /** The broker refuses a whole acknowledgement for one job, so a refused one is split. */
  async #settle(part: Held<T>[], outcome?: object, timeoutMs?: number): Promise<void> {
    try {
      await this.transport.call("POST", this.path("ack"), ackOf(part, outcome),
                                { signal: this.signal, timeoutMs });
    } catch (error) {
      if (!isAny(error, ConflictError, InvalidError, NotFoundError)) throw error;
      const [held] = part;
      if (part.length > 1) {
        await this.#settle(part.slice(0, part.length >> 1), outcome, timeoutMs);
        await this.#settle(part.slice(part.length >> 1), outcome, timeoutMs);
      } else if (outcome !== RENEWED || this.#running.has(held)) {
        this.#lose(held, error);
      }
    }
  }

  #lose(held: Held<T>, cause: Error): void {
    if (held.lost.signal.aborted) return;
    held.lost.abort(cause);
    this.transport.log(`${nameOf(held)} may run again: ${cause.message}`);
  }

  protected async windDown(main: Promise<void>): Promise<void> {
    this.#flush();
    await waitFor(this.#leases, this.stopTimeoutMs);
    for (const timer of this.#timers) clearInterval(timer);
    const late = [...this.#running];
    this.#running.clear();
    for (const part of byLease(late)) this.#acknowledge(part, RETURNED);
    for (const held of late) held.lost.abort(new Error("a stop has returned the job"));
    this.#freed.announce();
    await waitFor([main], FAREWELL_MS);
    this.#flush();
    await waitFor(this.#acks, FAREWELL_MS);
    if (this.#acks.size) {
      this.transport.log("the worker stops before its last ack, so jobs may run again");
    }
  }
}
