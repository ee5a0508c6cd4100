// SPDX-License-Identifier: Apache-2.0
// Reads from the headers of a dead letter where its record came from, and finds out whether it was
// sent back.
import { call, path } from './api.js';
import { integerOf, isInteger, partOf } from './bytes.js';

const ESKER = '__dlq.errors.';

/** What precedes "topic" and "partition" in the headers' names. */
const WRITERS = [
  [ESKER, 'a share group'],
  ['kafka_dlt-original-', 'Spring'],
  ['kafka_original-', 'Spring'], // with retry topics
  ['x-original-', 'Spring'], // Spring Cloud Stream
  ['__connect.errors.', 'Kafka Connect'],
  ['__streams.errors.', 'Kafka Streams'],
];

/** How the headers begin in which the frameworks record a letter's origin, failure and attempts.
 * `esk produce` has the same list. */
const FAILURE_HEADERS = [
  'kafka_dlt-', 'kafka_original-', 'kafka_exception-', 'kafka_key-exception-',
  'kafka_deliveryAttempt', 'retry_topic-', 'springDeserializerException',
  'x-original-topic', 'x-original-partition', 'x-original-offset', 'x-original-timestamp',
  'x-exception-', '__connect.errors.', '__streams.errors.',
];

export const isFailureHeader = ({ name }) => FAILURE_HEADERS.some(each => name?.startsWith(each));

/** A share group's letter has the record's headers, and sometimes its key, under other names. */
function unwrapped(letter) {
  const key = letter.headers.find(({ name }) => name === `${ESKER}key`);
  const prefix = `${ESKER}header.`;
  return {
    ...letter,
    keep_empty: letter.keep_empty || letter.key === null,
    ...key && { key: key.value, key_encoding: key.value_encoding, key_bytes: key.value_bytes },
    headers: letter.headers.filter(({ name }) => name.startsWith(prefix))
      .map(header => ({ ...header, name: header.name.slice(prefix.length) })),
  };
}

/** @type {(letter: any) => string | undefined} */
const groupOf = ({ headers }) => headers?.findLast(({ name }) => name === `${ESKER}group`)?.value;

/** Returns {writer, topic, partition, group, record}, or null. A record that was sent back may keep
 * the headers of its earlier failures, so the last ones count. */
export function originOf(letter) {
  const headers = [...letter.headers].reverse();
  for (const header of headers) {
    const [prefix, writer] = WRITERS.find(([each]) => header.name === `${each}topic`) ?? [];
    const topic = partOf(header, 'value');
    if (!writer || !topic.isText || !/^[\w.-]+$/.test(topic.data ?? '')) continue;
    const partition =
      partOf(headers.find(({ name }) => name === `${prefix}partition`) ?? {}, 'value');
    const number = isInteger(partition) ? integerOf(partition) : partition.data;
    return { writer, topic: topic.data, partition: /^\d+$/.test(number) ? number : '',
      group: prefix === ESKER && groupOf(letter),
      record: prefix === ESKER ? unwrapped(letter) : letter };
  }
  return null;
}

/** A commit's metadata is "kept 5 1 3 handled 40 17": the steps to the earlier letters that are
 * still to be sent, and the later letters that are not (src/queues/redrive_progress.h). */
function isSettled(offset, { committed, metadata }) {
  const [kept, handled] = ['kept', 'handled'].map(word =>
    metadata?.match(`${word}( \\d+)+`)?.[0].match(/\d+/g).map(Number) ?? []);
  for (let at = 1; at < kept.length; at++) kept[at] += kept[at - 1];
  return offset < committed ? !kept.includes(offset) : handled.includes(offset);
}

/** Resolves to the places of those records of `topic` that are letters which no redrive will send
 * any more. */
export async function settledLetters(topic, records, signal) {
  const places = new Set();
  for (const [group, letters] of Map.groupBy(records, groupOf)) {
    const { partitions = [] } = !group ? {} :
      await call({ path: path`/groups/${group}.redrive` }, signal)
        .catch(error => error.status === 404 ? {} : Promise.reject(error));
    for (const { partition, offset } of letters) {
      const commit = partitions.find(row => row.topic === topic && row.partition === partition);
      if (commit && isSettled(offset, commit)) places.add(`${partition}/${offset}`);
    }
  }
  return places;
}

/** Resolves to a warning about sending a letter of `topic` again, or to nothing. */
export const letterWarning = (topic, letter) => settledLetters(topic, [letter]).then(
  ({ size }) => size > 0 && 'This letter was already sent back, or discarded.',
  error => `This letter may have been sent back already: ${error.message}.`);

/** The request after which the redrives of a share group leave out a letter of the topic `from`. */
export const handledRequest = (group, from, { partition, offset }, dry_run) => ({
  method: 'POST',
  path: path`/groups/${group}/redrive`,
  body: { from, handled: { partition, offset }, dry_run },
});
