// SPDX-License-Identifier: Apache-2.0
// What deletes a topic's records: a change of its settings, a purge, or its deletion.
import { call, isReachable, path } from './api.js';
import { counted, duration, size } from './format.js';
import { removalDialog } from './forms.js';
import { announce, field, input } from './widgets.js';

export const describeRequest = name => ({ path: path`/topics/${name}`, query: { partial: true } });
const trimRequest = (name, body) => ({ method: 'POST', path: path`/topics/${name}/trim`, body });
const sum = (rows, amountOf) => rows.reduce((total, row) => total + Number(amountOf(row)), 0);

/** Returns the extent of a trim, and how many records it would delete at most. */
async function measured(name, question) {
  const { partitions: before } = await call(describeRequest(name));
  const { partitions, extent } = await call(trimRequest(name, { ...question, dry_run: true }));
  const starts = new Map(before.map(row => [row.partition, Number(row.start_offset)]));
  const stepOf = row => Number(row.start_offset) - (starts.get(row.partition) ?? 0);
  return { extent, records: sum(partitions, stepOf), partitions: partitions.length };
}

/** Says what the broker would delete if the topic's settings got these `edits`, or returns ''.
 * The settings named in `resets` get the defaults as they are now. */
export async function effectOfSettings(name, edits, resets) {
  const { config: old, defaults, partitions, unavailable_partitions } =
    await call(describeRequest(name));
  const next = { ...old, ...edits };
  for (const setting of resets.filter(each => each in defaults)) next[setting] = defaults[setting];
  const uses = (config, policy) => config.cleanup_policy.includes(policy);
  const isTighter = (limit, policy) => uses(next, policy) && next[limit] !== null &&
    (!uses(old, policy) || limit in edits && (old[limit] === null || next[limit] < old[limit]));
  const dropsTier = config => !config.tiered && config.remote_log_delete_on_disable;
  const effects = [];
  const beginsSealing = next.seal_expired && !old.seal_expired && uses(next, 'delete');
  if (isTighter('retention_ms', 'delete') || beginsSealing && next.retention_ms !== null) {
    const timestamp_ms = Math.max(0, Date.now() - Number(next.retention_ms));
    const records = (await measured(name, { timestamp_ms }).catch(() => null))?.records;
    const which = records ? `up to ${counted(records, 'record')}` : 'the records';
    if (records !== 0) {
      effects.push(`Retention will delete ${which} older than ${duration(next.retention_ms)}.`);
    }
  }
  if (isTighter('retention_bytes', 'delete')) {
    const bytes =
      sum(partitions, row => Math.max(0, Number(row.size_bytes) - Number(next.retention_bytes)));
    // The sizes leave out tiered storage, which can hold records even after it was turned off.
    if (unavailable_partitions || 'tiered' in old) {
      effects.push('Retention will delete each partition’s oldest records beyond ' +
        `${size(next.retention_bytes)}. Their amount is unknown.`);
    } else if (bytes > 0) {
      effects.push(`Retention will delete the oldest ${size(bytes)} of records.`);
    }
  }
  if (uses(next, 'compact') && !uses(old, 'compact') ||
    isTighter('min_compaction_lag_ms', 'compact')) {
    effects.push('Compaction will delete every record whose key has a newer record.');
  }
  if (uses(old, 'compact') && isTighter('tombstone_retention_ms', 'compact')) {
    const age = duration(next.tombstone_retention_ms);
    effects.push(`Compaction will delete tombstones after ${age}.`);
  }
  if (dropsTier(next) && !dropsTier(old)) {
    effects.push('Retention will delete the records that exist only in tiered storage.');
  }
  return effects.join(' ');
}

export function purgeDialog(page) {
  const shown = new Map(); // The purge deletes what was shown, and no record that came later.
  const all = partition => ({ all: true, partition: partition ? Number(partition) : undefined });
  removalDialog({
    label: 'Purge topic',
    name: page.name,
    warning: 'The records are deleted permanently. The topic, its settings, its committed ' +
      'offsets and the records that arrive from now on stay.',
    fields: field('Partition', input('partition', { type: 'number', min: 0, placeholder: 'all' })),
    async effect({ partition }) {
      if (!shown.has(partition)) shown.set(partition, await measured(page.name, all(partition)));
      const { records, partitions } = shown.get(partition);
      return `This deletes up to ${counted(records, 'record')} in ` +
        `${counted(partitions, 'partition')}.`;
    },
    request: ({ partition }) => trimRequest(page.name,
      shown.has(partition) ? { extent: shown.get(partition).extent } : all(partition)),
    done({ partitions }) {
      announce(`Purged ${counted(partitions.length, 'partition')} of ${page.name}.`);
      page.go(path`/topics/${page.name}`);
    },
  });
}

/** Says what a topic holds, and which queues need it. */
async function effectOfDeletion(name) {
  const [{ topic }, { groups }] = await Promise.all([
    call({ path: path`/topics/${name}/partitions`, query: { count: 0 } }),
    call({ path: '/groups', query: { totals: 1 } })]);
  const effects = [topic.unavailable_partitions ? 'The number of its records is unknown.'
    : topic.records_max > 0 && `The topic has up to ${counted(topic.records_max, 'record')}.`];
  for (const { group, topics } of groups.filter(each => each.kind === 'share')) {
    if (topics.includes(name)) effects.push(`The queue ${group} loses its jobs.`);
    const queue = isReachable(group) && await call({ path: path`/groups/${group}/queue` });
    if (queue.dead_letter_topic === name) {
      effects.push(`The queue ${group} loses its dead letters, and cannot write new ones.`);
    }
  }
  return effects.filter(Boolean).join(' ');
}

/** Resolves to the number that changes when a topic is created again. Only a read tells it. */
async function idOf(name) {
  const { partitions: [{ partition, high_watermark: offset }] } = await call(describeRequest(name));
  const query = { partition, offset, max_records: 1, encoding: 'base64', with_topic_id: 1 };
  return (await call({ path: path`/topics/${name}/consume`, query })).topic_id;
}

export function deletionDialog({ name, go }) {
  removalDialog({
    label: 'Delete topic',
    name,
    warning: 'The topic’s records and its committed offsets are deleted permanently.',
    effect: () => effectOfDeletion(name)
      .catch(error => `What the topic holds is unknown: ${error.message}`),
    idOf,
    path: path`/topics/${name}`,
    success: `${name} is deleted.`,
    done: () => go('/topics'),
  });
}
