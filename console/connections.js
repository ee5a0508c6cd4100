// SPDX-License-Identifier: Apache-2.0
// #/connections: the client connections of all nodes, the busiest first.
import { nodeLabel } from './api.js';
import { count, duration, rate } from './format.js';
import { TRAFFIC, listPanel, missedNodes, sortable } from './list.js';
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
  const list = listPanel(page, {
    label: 'Connections',
    request: { path: '/admin/connections' },
    rowsOf: answer => answer.connections,
    noticesOf: omissions,
    columns: [
      { title: 'Address', kind: 'main', sort: 'address', cell: addressOf },
      { title: 'User', sort: 'user' },
      { title: 'Client id', sort: 'client_id' },
      { title: 'Software', kind: 'minor', field: 'software' },
      { title: 'Listener', kind: 'minor', sort: 'listener', width: 6 },
      { title: 'Node', kind: 'minor', sort: 'node', format: nodeLabel },
      sortable('Open for', 'open_ms', duration, 6, 'number minor'),
      sortable('Requests', 'requests_per_sec', rate, 6),
      ...TRAFFIC,
    ],
    keyOf: row => `${row.node} ${row.listener} ${addressOf(row)}`,
    textOf: row => [addressOf(row), row.user, row.client_id, row.software, row.listener].join(' '),
    sort: '-bytes_received_per_sec',
    empty: () => 'No client is connected.',
  });
  return [heading('Connections'), list];
}
