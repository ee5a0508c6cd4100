// SPDX-License-Identifier: Apache-2.0
// The nodes of a cluster, and their problems, as /cluster reports them.
import { nodeLabel, session } from './api.js';
import { h, update } from './dom.js';
import { count, counted, size } from './format.js';
import { panel } from './panel.js';
import { PARTITION, Table, figure } from './table.js';
import { badge, curlBox, facts, link } from './widgets.js';

export const CLUSTER = { path: '/cluster' };

const TROUBLES = [
  ['without_majority', 'bad', 'without a majority'],
  ['leaderless', 'bad', 'without a leader'],
  ['without_room', 'bad', 'on full disks'],
  ['under_replicated', 'warn', 'under-replicated'],
  ['moving', 'plain', 'moving'],
  ['to_move', 'plain', 'still to move'],
  ['held_back', 'plain', 'held back by disk use'],
  ['displaced_leaders', 'plain', 'not on the preferred leader'],
];

const toneOf = ({ health }) => ({ alive: 'good', dead: 'bad' })[health] ?? 'warn';

function kafkaAddresses({ kafka, listeners = [] }) {
  const all = listeners.filter(each => each.protocol === 'kafka');
  return all.length > 1 ? all.map(each => `${each.name}: ${each.address}`)
    : [all[0]?.address ?? kafka ?? '–'];
}

function verdicts({ nodes, partitions }) {
  const found = [
    ...nodes.filter(each => each.health !== 'alive').map(each =>
      badge(toneOf(each), `${nodeLabel(each.node)}: ${each.health}`)),
    ...TROUBLES.filter(([name]) => partitions[name]).map(([name, tone, words]) =>
      badge(tone, `${counted(partitions[name], 'partition')} ${words}`)),
  ];
  return found.length ? found : badge('good', 'All replicas in sync');
}

/** A line for the overview; nothing for a single broker. */
export function clusterLine(page) {
  const body = h('div.stack');
  const show = view => {
    line.hidden = view.nodes.length === 1;
    session.identity.nodes = view.nodes;
    update(body, h('p.row', link('/cluster', `Cluster of ${view.nodes.length}`),
      `This is ${nodeLabel(view.node)}.`));
  };
  const line = panel(page, { request: CLUSTER, show, polls: true }, body);
  return line;
}

export function nodesPanel(page) {
  const summary = h('div.card');
  const text = (title, field, width) => ({ title, field, width });
  const table = new Table(page, {
    label: 'Nodes',
    keyOf: row => String(row.node),
    columns: [
      { title: 'Node', kind: 'main', width: 6, cell: row => `node ${row.node}` },
      { title: 'Health', kind: 'bare', width: 7, cell: row => badge(toneOf(row), row.health) },
      text('State', 'state', 7), text('Name', 'name'), text('Rack', 'rack'),
      text('Address', 'address'), text('HTTP', 'http'),
      { title: 'Kafka', cell: row => kafkaAddresses(row).map(each => h('div', each)) },
      figure('Replicas', 'replicas', count, 7), figure('Leaders', 'leaders', count, 7),
      { title: 'Version',
        cell: row => row.version ? [row.version, h('span.minor', ` (${row.commit})`)] : '–' },
      { title: 'Disk', kind: 'number', width: 6, cell: ({ disk_used_percent }) =>
        disk_used_percent === undefined ? '–' : `${disk_used_percent} %` },
    ],
  });
  const blockers = h('div.stack');
  const moves = new Table(page, {
    label: 'Moves',
    columns: [
      { ...PARTITION, title: 'Moving' },
      { title: 'From', cell: ({ leaving }) => leaving.map(nodeLabel).join(', ') || '–' },
      { title: 'To', cell: ({ adding }) => adding.map(nodeLabel).join(', ') || '–' },
      figure('Size', 'size_bytes', size, 8),
      { title: 'Reason', cell: ({ reason }) => reason?.replace('_', ' ') ?? '–' },
    ],
  });
  const moving = h('div', moves.node);

  function show(view) {
    session.identity.nodes = view.nodes;
    update(summary, facts({
      'This node': nodeLabel(view.node),
      Nodes: view.nodes.length === 1 ? '1, so nothing is replicated' : view.nodes.length,
      Partitions: `${count(view.partitions.total)} (${view.internal_partitions} internal)`,
      State: h('div.row', verdicts(view)),
    }));
    table.show(view.nodes);
    const blocked = view.nodes.filter(each => each.disk_advice);
    update(blockers, blocked.map(({ node, disk_advice }) => h('p',
      `The disk of ${nodeLabel(node)} stays above ${view.balance_disk_percent} %: `,
      disk_advice, '.')));
    blockers.hidden = blocked.length === 0;
    moves.show(view.moves);
    moving.hidden = view.moves.length === 0;
  }

  return panel(page, { request: CLUSTER, show, polls: true },
    summary, table.node, blockers, moving, curlBox({}, CLUSTER));
}
