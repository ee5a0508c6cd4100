// SPDX-License-Identifier: Apache-2.0
// The records that a topic's page holds, and the two ways in which they come: scanning, following.
import { call, eventsOf, path, send, whenVisible } from './api.js';
import { DECODED, WHOLE_BYTES } from './bytes.js';
import { parse } from './json.js';
import { retryMs } from './panel.js';
import { filterOf } from './question.js';

const PAGE_RECORDS = 50;
const KEPT_RECORDS_MAX = 1000;
const KEPT_BYTES_MAX = 16 * 2 ** 20;
const CURSOR_IN_ADDRESS_MAX = 4000;

export const placeOf = record => `${record.partition}/${record.offset}`;

/** What its texts take in the browser's memory, at most. */
const weightOf = record => [record, ...record.headers].reduce((bytes, { key, name, value }) =>
  bytes + 200 + 2 * (((key ?? name)?.length ?? 0) + (value?.length ?? 0)), 0);

/** The first ones, as many as may be kept. */
function bounded(records) {
  let bytes = 0;
  return records.slice(0, KEPT_RECORDS_MAX).filter(record =>
    (bytes += record.weight ??= weightOf(record)) <= KEPT_BYTES_MAX);
}

/** One question to one topic. `changed()` is called whenever its public fields have. */
export class Feed {
  records = null; // until the first answer
  scanned = 0;
  remaining = 0;
  arrived = 0;
  dropped = 0;
  isBusy = false;
  isComplete = false;
  error = null;
  unavailable = []; // the partitions that the last answer left out
  #next = null;
  #work = null;

  constructor(topic, query, changed) {
    const form = { ...DECODED, partial: true };
    this.request = { path: path`/topics/${topic}/records`, query: { ...query, ...form } };
    this.tailRequest = { path: path`/topics/${topic}/tail`, flags: '-N',
      query: { ...filterOf(query), preview_bytes: query.preview_bytes ?? 2048, ...form } };
    this.changed = changed;
  }

  stop() {
    this.#work?.abort();
    this.isBusy = false;
  }

  #begin() {
    this.stop();
    this.error = null;
    this.#work = new AbortController();
    return this.#work.signal;
  }

  #nextRequest(next, limits) {
    const query = { ...this.request.query, ...limits };
    return next?.length > CURSOR_IN_ADDRESS_MAX
      ? { method: 'POST', path: `${this.request.path}/more`, query, body: { next } }
      : { path: this.request.path, query: { ...query, next } };
  }

  /** Goes on until it has another page of records, or has seen all. */
  async scan() {
    const signal = this.#begin();
    this.isBusy = true;
    try {
      for (let wanted = PAGE_RECORDS; wanted > 0 && !this.isComplete;) {
        this.changed();
        const answer = await call(this.#nextRequest(this.#next, { max_records: wanted }), signal);
        wanted -= answer.records.length;
        this.records = [...this.records ?? [], ...answer.records];
        this.scanned += answer.scanned;
        this.remaining = answer.remaining;
        this.isComplete = answer.done;
        this.unavailable = answer.unavailable_partitions ?? [];
        this.#next = answer.next;
      }
    } catch (error) {
      if (signal.aborted) return;
      this.error = error;
    }
    this.isBusy = false;
    this.changed();
  }

  /** Yields pages of the records that the scan has not reached, uncut. The feed stays as it is.
   * An unavailable partition is an error here, because a file cannot show what it lacks. */
  async *rest(signal) {
    const limits = { max_records: KEPT_RECORDS_MAX, preview_bytes: WHOLE_BYTES, partial: null };
    for (let answer = { next: this.#next }; !answer.done;) {
      answer = await call(this.#nextRequest(answer.next, limits), signal);
      yield answer.records;
    }
  }

  /** Browsers have six connections to a host for all tabs, so a hidden one gives its own up. */
  async follow() {
    const signal = this.#begin();
    let connection, failures = 0;
    document.addEventListener('visibilitychange',
      () => document.hidden && connection?.abort(), { signal });
    while (!signal.aborted) {
      await whenVisible();
      connection = new AbortController();
      const either = AbortSignal.any([signal, connection.signal]);
      try {
        await this.#stream(either);
        failures = 0;
      } catch (error) {
        if (either.aborted) continue;
        failures = this.error ? failures + 1 : 0;
        this.error = error;
        this.changed();
      }
      connection.abort();
      await new Promise(go => setTimeout(go, retryMs(failures)));
    }
  }

  /** The tail is opened before the newest records are read, so that none falls between them. */
  async #stream(signal) {
    const response = await send(this.tailRequest, signal);
    const newest = await call(this.request, signal);
    this.records = newest.records;
    this.unavailable = newest.unavailable_partitions ?? [];
    const known = new Set(this.records.map(placeOf));
    this.error = null;
    this.changed();
    for await (const events of eventsOf(response)) {
      const items = events.map(parse);
      for (const { unavailable_partitions: now = this.unavailable } of items) {
        // A new stream also lists the records of a partition that has come back.
        if (this.unavailable.some(number => !now.includes(number))) return;
        this.unavailable = now;
      }
      const fresh = items.filter(item => !item.unavailable_partitions && !known.has(placeOf(item)))
        .reverse();
      if (fresh[0]?.error) throw new Error(fresh[0].error);
      const all = [...fresh, ...this.records];
      this.records = bounded(all);
      this.arrived += fresh.length;
      this.dropped += all.length - this.records.length;
      this.changed();
    }
  }
}
