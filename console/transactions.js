// SPDX-License-Identifier: Apache-2.0
// #/transactions, and the notice about those that keep readers from the end of a partition.
import { call, isAdmin, isReachable, path } from './api.js';
import { h } from './dom.js';
import { duration, ranges } from './format.js';
import { removalDialog } from './forms.js';
import { actionColumn, listPanel, sortable } from './list.js';
import { badge, heading, link, soft } from './widgets.js';

const OPEN = { path: '/admin/transactions' };
const DESCRIBED_MAX = 50; // the list has no partitions, so the oldest are asked for one by one
const NAMED_MAX = 3;

const hasPath = ({ transactional_id: id }) => id !== null && isReachable(id);
const pathOf = ({ transactional_id }) => path`/admin/transactions/${transactional_id}`;

/** The listed transactions, the oldest first, with `topics` where they are known. */
const withTopics = ({ transactions }, signal) => Promise.all(
  transactions.sort((a, b) => b.open_ms - a.open_ms).map(async (each, index) => {
    if (each.topic) return { ...each, topics: [{ ...each, partitions: [each.partition] }] };
    const described = index < DESCRIBED_MAX && hasPath(each) &&
      await call({ path: pathOf(each) }, signal).catch(() => null);
    return { ...each, topics: described?.topics };
  }));

/** The open transactions that have written to one of `partitions`, the oldest first. */
async function transactionsOf(topic, partitions, signal) {
  const all = await withTopics(await call(OPEN, signal), signal);
  return all.filter(each => each.transactional_id && each.topics?.some(written =>
    written.topic === topic && written.partitions.some(number => partitions.includes(number))));
}

export function transactionsPage(page) {
  const abort = row => removalDialog({
    label: 'Abort transaction',
    name: row.transactional_id,
    warning: 'The records of this transaction are discarded. Its producer gets a fatal error, ' +
      'and must be restarted. If the transaction has ended meanwhile, nothing is aborted.',
    request: () => ({ method: 'DELETE', path: pathOf(row), query: { serial: row.serial } }),
    success: 'The transaction is aborted.',
    done: () => list.refresh(),
  });
  const written = ({ topics }) => topics?.map(({ topic, partitions }) => [
    link(path`/topics/${topic}`, topic), ` ${ranges(partitions.toSorted((a, b) => a - b))} `]);
  const list = listPanel(page, {
    label: 'Transactions',
    request: OPEN,
    expand: withTopics,
    columns: [
      { title: 'Transactional id', kind: 'main', sort: 'transactional_id',
        cell: row => row.transactional_id ?? soft('none') },
      { title: 'State', kind: 'minor', width: 8,
        cell: ({ state }) => badge(state === 'orphaned' ? 'warn' : 'plain', state) },
      sortable('Open for', 'open_ms', duration),
      { title: 'Timeout', kind: 'number minor', width: 7, cell: row => duration(row.timeout_ms) },
      { title: 'Producer', kind: 'number minor', width: 12, field: 'producer_id' },
      { title: 'Partitions', kind: 'minor', cell: row => written(row) ?? soft('not loaded') },
      actionColumn('Abort…', abort, row => row.state === 'ongoing' && hasPath(row)),
    ],
    keyOf: row => `${row.producer_id} ${row.topic} ${row.partition}`,
    textOf: row => [row.transactional_id, row.topics?.map(each => each.topic)].join(' '),
    sort: '-open_ms',
    empty: () => 'No transaction is open.',
  });
  return [heading('Open transactions'), list];
}

/** A node that names those transactions as soon as they are known. */
export function transactionNames(page, partitions) {
  if (!isAdmin()) return h('span', 'An admin can see its transactional id.');
  const node = h('span');
  const name = ({ transactional_id, open_ms }) =>
    ['Transaction ', h('code', transactional_id), ` has been open for ${duration(open_ms ?? 0)}. `];
  transactionsOf(page.name, partitions, page.signal).then(
    found => node.append(...found.slice(0, NAMED_MAX).flatMap(name)),
    () => null); // the sentence before this node stands without the names
  return node;
}
