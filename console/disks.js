// SPDX-License-Identifier: Apache-2.0
// The disk use of each node, for the cluster's page.
import { nodeLabel } from './api.js';
import { h } from './dom.js';
import { size } from './format.js';
import { panel } from './panel.js';
import { bar } from './plot.js';
import { Table } from './table.js';
import { curlBox, soft } from './widgets.js';

const DISKS = { path: '/cluster', query: { disks: 1 } };

export function disksPanel(page) {
  const table = new Table(page, {
    label: 'Disk use',
    keyOf: row => String(row.node),
    columns: [
      { title: 'Node', kind: 'main', cell: row => nodeLabel(row.node) },
      { title: 'Records', kind: 'number', width: 9, cell: row => size(row.records_bytes) },
      { title: 'Free', kind: 'number', width: 9,
        cell: ({ free_bytes }) => free_bytes === null ? soft('unknown') : size(free_bytes) },
      { title: 'Records as a share of records and free space', kind: 'minor',
        cell: ({ records_bytes, free_bytes }) => free_bytes !== null &&
          bar(['own', records_bytes / (records_bytes + Number(free_bytes) || 1)]) },
    ],
  });
  return panel(page, { request: DISKS, show: ({ disks }) => table.show(disks), polls: true },
    h('h2', 'Disk use'), table.node, curlBox({}, DISKS));
}
