// SPDX-License-Identifier: Apache-2.0
// #/connections: the client connections of all nodes, the busiest first.
import { nodeLabel } from './api.js';
import { h, update } from './dom.js';
import { count, duration, rate } from './format.js';
import { bytesColumn, listPanel, missedNodes } from './list.js';
import { heading, warning } from './widgets.js';

const addressOf = ({ address, port }) =>
  `${address.includes(':') ? `[${address}]` : address}:${port}`;

/** Notices about the connections that the list lacks. */
const omissions = ({ connections: { length }, total, nodes_missed }) => [
  total > length &&
    warning(`These are the busiest ${count(length)} of ${count(total)} connections.`),
  missedNodes('connections', nodes_missed),
];

export function connectionsPage(page) {
  const notices = h('div');
  const list = listPanel(page, {
    label: 'Connections',
    request: { path: '/admin/connections' },
    rowsOf(answer) {
      update(notices, omissions(answer));
      return answer.connections;
    },
    columns: [
      { title: 'Address', kind: 'main', sort: 'address', cell: addressOf },
      { title: 'User', sort: 'user' },
      { title: 'Client id', sort: 'client_id' },
      { title: 'Software', kind: 'minor', field: 'software' },
      { title: 'Listener', kind: 'minor', sort: 'listener', width: 6 },
      { title: 'Node', kind: 'minor', sort: 'node', format: nodeLabel },
      { title: 'Open for', kind: 'number minor', sort: 'open_ms', width: 6, format: duration },
      { title: 'Requests', kind: 'number', sort: 'requests_per_sec', width: 6, format: rate },
      bytesColumn('In', 'bytes_received_per_sec'),
      bytesColumn('Out', 'bytes_sent_per_sec'),
    ],
    keyOf: row => `${row.node} ${row.listener} ${addressOf(row)}`,
    textOf: row => [addressOf(row), row.user, row.client_id, row.software, row.listener].join(' '),
    sort: '-bytes_received_per_sec',
    empty: () => 'No client is connected.',
  });
  return [heading('Connections'), notices, list];
}
