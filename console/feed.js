// SPDX-License-Identifier: Apache-2.0
// The records that a topic's page holds, and the two ways in which they come: scanning, following.
import { call, eventsOf, path, send, whenVisible } from './api.js';
import { DECODED, WHOLE_BYTES } from './bytes.js';
import { count, ranges } from './format.js';
import { parse } from './json.js';
import { retryMs } from './panel.js';
import { conditionsOf, filterOf } from './question.js';

const PAGE_RECORDS = 50;
const KEPT_RECORDS_MAX = 1000;
const KEPT_BYTES_MAX = 16 * 2 ** 20;
const CURSOR_IN_ADDRESS_MAX = 4000;
const ID_LENGTH_MAX = 8000; // A proxy may refuse a longer header.
const BACKLOG_RECORDS_MAX = 100 * KEPT_RECORDS_MAX;
const RETRY_MS_MAX = 4000;

/** While a feed follows, its list can also have notes about gaps. */
export const isRecord = item => !item.note;

export const placeOf = record => `${record.partition}/${record.offset}`;

/** What its texts take in the browser's memory, at most. */
const weightOf = item => [item, ...item.headers ?? []].reduce((bytes, { key, name, value }) =>
  bytes + 200 + 2 * (((key ?? name)?.length ?? 0) + (value?.length ?? 0)), 0);

/** The first ones, as many as may be kept. */
function bounded(records) {
  let bytes = 0;
  return records.slice(0, KEPT_RECORDS_MAX)
    .filter(item => (bytes += weightOf(item)) <= KEPT_BYTES_MAX);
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
  #topicPath;
  #isUnfiltered;
  // While it follows:
  #position = null; // the id of the last event
  #end = 0; // about the sum of the partitions' offsets at that event
  #newest = new Map(); // for each partition, the highest offset that was listed
  #reached = new Map(); // for each partition, an offset below which the stream needs nothing
  #unread = []; // the partitions that have been unavailable from the start

  constructor(topic, query, changed) {
    const form = { ...DECODED, partial: true };
    this.request = { path: path`/topics/${topic}/records`, query: { ...query, ...form } };
    this.tailRequest = { path: path`/topics/${topic}/tail`, flags: '-N',
      query: { ...filterOf(query), preview_bytes: query.preview_bytes ?? 2048, ...form } };
    this.changed = changed;
    this.#topicPath = path`/topics/${topic}`;
    this.#isUnfiltered = !conditionsOf(query).length && !query.partition;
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
      await new Promise(go => setTimeout(go, Math.min(retryMs(failures), RETRY_MS_MAX)));
    }
  }

  /** Adds records, oldest first, except those that are already past. Returns how many it added. */
  #add(records) {
    const fresh = records.filter(({ partition, offset }) =>
      !(offset <= this.#newest.get(partition)) && this.#newest.set(partition, offset)).reverse();
    const all = [...fresh, ...this.records ?? []];
    this.records = bounded(all);
    this.dropped += all.slice(this.records.length).filter(isRecord).length;
    return fresh.length;
  }

  /** Marks a gap in the list, and lets the next stream begin at the end of the topic. */
  #interrupt(note) {
    if (!this.records[0]?.note) this.records = [{ note }, ...this.records];
    this.#position = null;
  }

  #forgetTopic() {
    this.dropped += this.records.filter(isRecord).length;
    this.records = [];
    this.#newest.clear();
    this.#interrupt('The topic was deleted and created again.');
  }

  /** Interrupts the list if the stream cannot continue it, or would need long to catch up. */
  #checkPosition(partitions) {
    const hasShrunk = row => row.high_watermark <= this.#newest.get(row.partition);
    const end = partitions.filter(row => !this.#position || !this.#unread.includes(row.partition))
      .reduce((sum, row) => sum + Number(row.high_watermark), 0);
    if (!this.#position && partitions.some(hasShrunk)) {
      this.#forgetTopic();
    } else if (this.records && !this.#position) {
      this.#interrupt('Records may be missing here, because the stream could not resume.');
    } else if (this.records && this.#isUnfiltered && end - this.#end > BACKLOG_RECORDS_MAX) {
      this.#interrupt(`About ${count(end - this.#end)} records were skipped here.`);
    }
    if (!this.#position) this.#end = end;
    this.#noteDeletions(partitions);
  }

  /** A search does not tell how far it has read, so only its matches show what it has passed. */
  #noteDeletions(partitions) {
    const wanted = this.request.query.partition;
    const cut = partitions.filter(({ partition, start_offset, high_watermark }) => {
      const listed = this.#newest.get(partition) ?? -1;
      const next = Math.max(this.#reached.get(partition) ?? 0, listed + 1);
      this.#reached.set(partition, this.#position ? Math.max(next, start_offset) : high_watermark);
      return this.#position && start_offset > next && (!wanted || partition === Number(wanted));
    }).map(row => row.partition);
    const note = `Records may be missing here, because of deletions in partition ${ranges(cut)}.`;
    if (cut.length) this.records = [{ note }, ...this.records];
  }

  /** A new tail is opened before the newest records are read, so that none falls between them. */
  async #stream(signal) {
    const topic = await call({ path: this.#topicPath, query: { partial: true } }, signal);
    this.#checkPosition(topic.partitions);
    const headers = this.#position?.length <= ID_LENGTH_MAX && { 'Last-Event-ID': this.#position };
    const response = await send({ ...this.tailRequest, more: headers }, signal).catch(error => {
      if (!headers || error.status !== 400) throw error;
    });
    if (!response) return this.#forgetTopic(); // The id is that of another topic.
    if (headers) {
      await this.#noteUnavailable(topic.unavailable_partitions ?? [], signal);
    } else {
      const newest = await call(this.request, signal);
      const isFirst = !this.records;
      const added = this.#add(newest.records.reverse());
      this.arrived += isFirst ? 0 : added;
      this.#unread = newest.unavailable_partitions ?? [];
      if (isFirst) this.#addOlder(newest);
    }
    this.unavailable = this.#unread;
    this.error = null;
    this.changed();
    for await (const { data, id } of eventsOf(response)) {
      const items = data.map(parse);
      const report = items.findLast(item => item.unavailable_partitions);
      if (report) await this.#noteUnavailable(report.unavailable_partitions, signal);
      const added = this.#add(items.filter(item => 'offset' in item && !item.error));
      this.arrived += added;
      this.#end += added;
      this.#position = id ?? this.#position;
      const failure = items.find(item => item.error);
      if (failure) throw new Error(failure.error);
      this.changed();
    }
  }

  /** One request scans only a part of a topic, so the first page fills up while the tail runs. */
  async #addOlder(answer) {
    const { signal } = this.#work;
    try {
      for (let found = answer.records.length; !answer.done && found < PAGE_RECORDS;) {
        this.isBusy = true;
        answer = await call(this.#nextRequest(answer.next), signal);
        found += answer.records.length;
        this.records = bounded([...this.records, ...answer.records]);
      }
    } catch {
      this.records = [...this.records, { note: 'The search of older records has stopped here.' }];
    }
    this.isBusy = false;
  }

  /** The tail reads a partition that it has never reached only from its end. */
  async #noteUnavailable(numbers, signal) {
    for (const partition of this.#unread.filter(number => !numbers.includes(number))) {
      const query = { ...this.request.query, partition };
      const { records, done } = await call({ ...this.request, query }, signal);
      const note = `Partition ${partition} is readable again. Its older records are not listed.`;
      if (!done) this.records = [{ note }, ...this.records];
      this.#end += Number(records[0]?.offset ?? 0);
      this.#add(records.reverse());
      this.#unread = this.#unread.filter(number => number !== partition);
    }
    this.unavailable = numbers;
  }
}
