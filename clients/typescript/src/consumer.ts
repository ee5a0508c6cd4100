// SPDX-License-Identifier: Apache-2.0
// A member of a consumer group.
//
// One task sends the heartbeats, and each partition has a reader, which commits after each page and
// each heartbeat. A revoked reader finishes its record, commits and ends. Only then do the
// heartbeats release the generation, which lets the new owner start. No record is handled once the
// session may have expired, because the partitions may then have moved without this member.
import type { Client } from "./client.ts";
import { ConflictError, isAny, NotFoundError } from "./errors.ts";
import { checkOptions, type Message, messageOf, type RawRecord } from "./records.ts";
import { FAREWELL_MS, Service, type ServiceOptions } from "./service.ts";
import { pathOf } from "./transport.ts";
import { Change, host, nextTurn, sleep, Turns, waitFor } from "./waiting.ts";

const BEAT_INTERVAL_MS = 1000;
const HANDOVER_BEAT_INTERVAL_MS = 100;
const WAIT_MS = 10_000;
// A waiting read takes a connection, of which a browser has six. A member with more partitions
// polls them instead.
const WAITING_READS_MAX = host.process ? 64 : 3;
const POLL_MS_PER_PARTITION = host.process ? 5 : 50;

export type ConsumerOptions = ServiceOptions;

interface Share {
  topic: string;
  partition: number;
}

interface Reader extends Share {
  memberId: string | undefined;
  revoked: AbortController;
  topicId?: number;
  /** The offset after the last handled record. */
  position?: number;
  committed?: number;
  committing?: Promise<void>;
  /** The group has moved on without this reader. */
  isRefused?: boolean;
  task?: Promise<void>;
}

interface Page {
  records: RawRecord[];
  next_offset: number;
  topic_id: number;
}

/** Runs `handler` for one record at a time, in the order of each partition. If it throws an error,
 * the member commits the earlier records and leaves, and `run` throws that error. */
export class Consumer<T = unknown> extends Service {
  #handler: (message: Message<T>) => unknown;
  #memberId: string | undefined;
  #generation = 0;
  #released = 0;
  #assigned = new Map<string, Share>();
  #readers = new Map<string, Reader>();
  #sessionMs = 10_000;
  #sessionUntil = 0;
  #changed = new Change();
  #woken = new AbortController();
  #turns = new Turns();

  constructor(client: Client, group: string, topics: string | readonly string[],
              handler: (message: Message<T>) => unknown, options: ConsumerOptions = {}) {
    super(client, group, topics, handler, options);
    checkOptions("a consumer", options, "schema, raw, stopTimeoutMs");
    this.#handler = handler;
  }

  #assign(shares: Share[]): void {
    this.#assigned = new Map(shares.map((share) => [`${share.topic}/${share.partition}`, share]));
    for (const [name, reader] of this.#readers) {
      if (!this.#assigned.has(name) || reader.memberId !== this.#memberId) reader.revoked.abort();
    }
    this.#changed.announce();
  }

  async #join(): Promise<void> {
    type Joined = { member_id: string; generation: number; assignment: Share[] };
    try {
      const joined = await this.transport.call<Joined>(
        "POST", this.path("join"), { topics: this.topics, member_id: this.#memberId },
        { signal: this.signal, timeoutMs: this.#memberId ? this.#sessionMs / 3 : undefined });
      if (joined.member_id !== this.#memberId) this.#released = 0;
      [this.#memberId, this.#generation] = [joined.member_id, joined.generation];
      this.#assign(joined.assignment);
    } catch (error) { // The member may have been removed during its join.
      if (!(error instanceof ConflictError && this.#memberId)) throw error;
      this.#memberId = undefined;
      await this.#join();
    }
  }

  async #beat(): Promise<string> {
    if (!this.#readers.values().some((reader) => reader.revoked.signal.aborted)) {
      this.#released = this.#generation;
    }
    const sentAt = performance.now();
    const beat = await this.transport.postNewer<{ status: string; member_timeout_ms?: number }>(
      this.path("heartbeat"), { member_id: this.#memberId, generation: this.#generation },
      { released_generation: this.#released },
      { signal: this.signal, timeoutMs: this.#sessionMs / 3 });
    this.#sessionMs = beat.member_timeout_ms ?? this.#sessionMs;
    if (beat.status === "unknown_member") {
      this.transport.log(`group ${this.group} has removed this member, so records may repeat`);
      this.#assign([]);
    } else {
      this.#sessionUntil = sentAt + this.#sessionMs;
      this.#changed.announce();
    }
    return beat.status;
  }

  protected async work(): Promise<void> {
    for (let status = "unknown_member"; this.#readers.size > 0 || !this.isStopping; ) {
      this.#woken = new AbortController();
      if (status !== "ok" && status !== "handover") await this.#join();
      status = await this.#beat();
      for (const [name, share] of status === "ok" && !this.isStopping ? this.#assigned : []) {
        if (this.#readers.has(name)) continue;
        const revoked = new AbortController();
        const reader: Reader = { ...share, memberId: this.#memberId, revoked };
        this.#readers.set(name, reader);
        reader.task = this.spawn(this.#own(name, reader));
      }
      for (const reader of this.#readers.values()) {
        if (!reader.committing) void this.spawn(this.#commit(reader));
      }
      const intervalMs = status === "ok" ? BEAT_INTERVAL_MS : HANDOVER_BEAT_INTERVAL_MS;
      await sleep(Math.min(intervalMs, this.#sessionMs / 10), this.#woken.signal);
    }
  }

  /** After a deleted topic or a refused commit, the next heartbeat starts another reader. */
  async #own(name: string, reader: Reader): Promise<void> {
    try {
      await this.#read(reader).catch((error) => {
        if (!(error instanceof NotFoundError || reader.revoked.signal.aborted)) this.fail(error);
      });
      await this.#commit(reader);
    } finally {
      this.#readers.delete(name);
      if (reader.revoked.signal.aborted) this.#woken.abort();
    }
  }

  async #fetch({ topic, partition, position, revoked: { signal } }: Reader): Promise<Page> {
    const wait_ms = this.#assigned.size <= WAITING_READS_MAX ? WAIT_MS : 0;
    const query = { partition, encoding: this.encoding, with_topic_id: 1, wait_ms };
    const path = position === undefined
      ? pathOf(["groups", this.group, "consume"], { topic, ...query })
      : pathOf(["topics", topic, "consume"], { offset: position, ...query });
    const page = await this.transport.call<Page>(
      "GET", path, undefined, { signal, timeoutMs: this.transport.requestTimeoutMs + WAIT_MS });
    if (!wait_ms && !page.records.length) {
      await sleep((0.5 + Math.random()) * this.#assigned.size * POLL_MS_PER_PARTITION, signal);
    }
    return page;
  }

  async #read(reader: Reader): Promise<void> {
    do {
      const page = await this.#fetch(reader);
      reader.topicId ??= page.topic_id;
      if (reader.topicId !== page.topic_id) return;
      const isUnmoved = reader.position === undefined && !page.records.length;
      if (isUnmoved) reader.committed = page.next_offset;
      for (const record of page.records) {
        if (!(await this.#deliver(reader, record))) return;
      }
      reader.position = page.next_offset;
      await this.#commit(reader);
    } while (!reader.isRefused);
  }

  /** Returns whether the record was handled. A revoked reader does not wait for its turn. */
  #deliver(reader: Reader, record: RawRecord): Promise<boolean> {
    const { signal } = reader.revoked;
    if (signal.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const giveUp = () => resolve(false);
      signal.addEventListener("abort", giveUp);
      void this.#turns.take(async () => {
        while (!signal.aborted && performance.now() >= this.#sessionUntil) await this.#changed.next;
        signal.removeEventListener("abort", giveUp);
        if (signal.aborted || this.isStopping || reader.isRefused) return giveUp();
        try {
          await this.#handler(messageOf<T>(reader.topic, record, this.encoding));
          reader.position = record.offset + 1;
          // A handler that never waits must not hold up the heartbeats.
          if (host.setImmediate) await nextTurn();
          resolve(true);
        } catch (error) {
          this.fail(error);
          giveUp();
        }
      });
    });
  }

  async #commit(reader: Reader): Promise<void> {
    while (reader.committing) await reader.committing;
    const { topic, partition, position: offset } = reader;
    if (offset === undefined || offset === reader.committed || reader.isRefused) return;
    reader.committing = this.transport.postNewer(
      this.path("commit"), { topic, partition, offset, member_id: reader.memberId },
      { topic_id: reader.topicId }, { signal: this.signal },
    ).then(() => { reader.committed = offset; }, (error) => {
      if (!isAny(error, ConflictError, NotFoundError)) throw error;
      this.transport.log(`records of ${topic}/${partition} may repeat: ${error.message}`);
      reader.isRefused = true;
    }).finally(() => { reader.committing = undefined; });
    await reader.committing;
  }

  protected async windDown(main: Promise<void>): Promise<void> {
    this.#assign([]);
    this.#woken.abort();
    await waitFor(this.#readers.values().map(async (reader) => reader.task), this.stopTimeoutMs);
    await waitFor([main], BEAT_INTERVAL_MS); // Only a join's response tells who has to leave.
    if (this.#readers.size) { // A handler may still work, so its partition must not move yet.
      this.transport.log("the member stops without its last commits, so records may repeat");
    } else if (this.#memberId) { // If this fails, the session expires instead.
      const body = { member_id: this.#memberId };
      const left = this.transport.call("POST", this.path("leave"), body, { signal: this.signal });
      await waitFor([left], FAREWELL_MS);
    }
    this.#woken.abort();
  }
}
