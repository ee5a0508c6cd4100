// SPDX-License-Identifier: Apache-2.0
// Tiered storage on #/cluster: its state, each partition's totals, and a partition's objects.
import { path } from './api.js';
import { h, update } from './dom.js';
import { count, partitionName, size } from './format.js';
import { dialog } from './forms.js';
import { panel } from './panel.js';
import { PARTITION, Table, figure } from './table.js';
import { second, zone } from './time.js';
import { badge, button, curlBox, facts, soft } from './widgets.js';

const SKEW_MS_MAX = 900000;
const STATES = {
  claimed: ['good', 'in use'],
  unreached: ['warn', 'not reached yet'],
  inquiring: ['warn', 'inquiring',
    'Uploads begin soon, unless this broker is a copy of a running one.'],
  rehearsal: ['good', 'read only', 'This cluster was declared a rehearsal.'],
  contested: ['bad', 'contested',
    'A copy of this broker has used the object store, so uploads are off. See esk tier claim.'],
  missing: ['bad', 'no claim found',
    'Check that --tier names the right object store, and that a folder is mounted.'],
};
const RESTORES = { unadopted: 'Restored records do not expire until you run esker recover.' };

export function coldDialog(page, group) {
  const request = { path: path`/admin/tiered/${group.topic}/${group.partition}` };
  const table = new Table(page, {
    label: 'Segments',
    keyOf: row => row.start_offset,
    columns: [
      { title: 'Object', kind: 'main', field: 'object' },
      { title: 'Offsets', cell: row => `${row.start_offset}–${row.end_offset}` },
      figure('Size', 'size_bytes', size),
      { title: `Uploaded (${zone})`, kind: 'minor', cell: row => second(row.uploaded_ms) },
    ],
  });
  const more = soft();
  const show = ({ segments, next_offset }) => {
    table.show(segments, { empty: 'No segment of this partition is in tiered storage.' });
    update(more, next_offset &&
      `Only the first ${count(segments.length)} are shown. esk admin tiered lists all segments.`);
  };
  dialog(`Tiered storage of ${partitionName(group)}`,
    panel(page, { request, show }, table.node, more, curlBox({}, request)));
}

function factsOf(status) {
  const [tone, word, advice] = STATES[status.state];
  return facts(Object.fromEntries(Object.entries({
    Store: status.store,
    State: [badge(tone, word), ' ', advice],
    Restore: RESTORES[status.restore],
    'Catalogue copied': status.copied_ms && second(status.copied_ms),
    Clock: Math.abs(status.clock_skew_ms) > SKEW_MS_MAX &&
      'The clocks of the broker and the object store differ, so nothing expires by age.',
    'Last error': status.last_error && `${second(status.last_error_ms)}: ${status.last_error}`,
  }).filter(([, value]) => value)));
}

/** Shows nothing on a broker without tiered storage. */
export function coldPanel(page) {
  const summary = h('div.card');
  const table = new Table(page, {
    label: 'Partitions in tiered storage',
    columns: [
      PARTITION,
      figure('In the store', 'cold_bytes', size), figure('On disk', 'local_bytes', size),
      figure('To upload', 'pending_bytes', size),
      figure('On disk from', 'local_start_offset', String),
      { title: 'Objects', width: 8, cell: row =>
        row.objects ? button(count(row.objects), () => coldDialog(page, row), 'link') : '–' },
    ],
  });
  const body = h('div.stack');

  function show(status) {
    if (!status.store) return;
    if (!body.firstChild) body.append(h('h2', 'Tiered storage'), summary, table.node);
    update(summary, factsOf(status));
    table.show(status.partitions, { empty: 'No topic has the setting tiered=true.' });
  }

  return panel(page, { request: { path: '/admin/tier' }, show, polls: true }, body);
}
