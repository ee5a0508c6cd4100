// SPDX-License-Identifier: Apache-2.0
// The jobs of a share group by state, which are a part of #/groups/G.
import { path } from './api.js';
import { h, update } from './dom.js';
import { count } from './format.js';
import { panel } from './panel.js';
import { redriveDialog } from './redrive.js';
import { Table } from './table.js';
import { facts, link, soft, writeButton } from './widgets.js';

const STATES = { waiting: 'Waiting', in_flight: 'In flight', delayed: 'Delayed', dead: 'Dead' };

const COLUMNS = [
  { title: 'Topic and partition', kind: 'main', sort: 'topic',
    cell: row => `${row.topic} / ${row.partition}` },
  ...Object.entries(STATES).map(([state, title]) =>
    ({ title, kind: 'number', sort: state, width: 8, cell: row => count(row[state]) })),
];

export function jobsPanel(page) {
  const summary = h('div.card');
  const notices = h('div');
  const redrive = writeButton('Send dead jobs back', () => redriveDialog(page.name, node.refresh));
  redrive.hidden = true;
  const table = new Table(page, { label: 'Jobs', columns: COLUMNS,
    keyOf: row => `${row.topic}/${row.partition}` });

  function show(queue) {
    const topic = queue.dead_letter_topic;
    const total = number => number === null ? soft('unknown')
      : `${queue.unavailable_partitions ? '≥ ' : ''}${count(number)}`;
    redrive.hidden = !topic;
    update(summary, facts({
      ...Object.fromEntries(Object.entries(STATES).map(([state, title]) =>
        [title, total(queue[state])])),
      'Awaiting a dead letter': total(queue.archiving),
      'Removed by retention': total(queue.removed),
      'Dead letters': topic ? link(path`/topics/${topic}`, topic) : soft('off'),
    }));
    update(notices, queue.dead_letter_error &&
      h('p.notice.bad', `Dead letters cannot be written: ${queue.dead_letter_error}.`));
    table.show(queue.partitions, { empty: 'The group has not read a topic that you may read.' });
  }

  const node = panel(page,
    { request: { path: path`/groups/${page.name}/queue` }, show, polls: true },
    h('div.heading', h('h2', 'Jobs'), redrive), notices, summary, table.node);
  return node;
}
