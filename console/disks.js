// SPDX-License-Identifier: Apache-2.0
// The disk use of each node, for the cluster's page.
import { nodeLabel } from './api.js';
import { h } from './dom.js';
import { size } from './format.js';
import { panel } from './panel.js';
import { bar } from './plot.js';
import { Table, figure } from './table.js';
import { curlBox, soft } from './widgets.js';

const DISKS = { path: '/cluster', query: { disks: 1 } };

function useOf({ records_bytes, disk_total_bytes, disk_used_percent }) {
  if (!disk_total_bytes) return null;
  const used = disk_used_percent / 100;
  const records = Math.min(Number(records_bytes) / Number(disk_total_bytes), used);
  return bar(['own', records], ['others', used - records]);
}

export function disksPanel(page) {
  const table = new Table(page, {
    label: 'Disk use',
    keyOf: row => String(row.node),
    columns: [
      { title: 'Node', kind: 'main', cell: row => nodeLabel(row.node) },
      figure('Records', 'records_bytes', size, 9),
      { title: 'Free', kind: 'number', width: 9,
        cell: ({ free_bytes }) => free_bytes === null ? soft('unknown') : size(free_bytes) },
      { title: 'Used by records and by other files', kind: 'minor', cell: useOf },
    ],
  });
  const show = ({ disks, nodes }) =>
    table.show(disks.map(disk => ({ ...nodes.find(({ node }) => node === disk.node), ...disk })));
  return panel(page, { request: DISKS, show, polls: true },
    h('h2', 'Disk use'), table.node, curlBox({}, DISKS));
}
