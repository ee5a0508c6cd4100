// SPDX-License-Identifier: Apache-2.0
// Cold storage on #/cluster: its state, what each partition has there, and a partition's objects.
import { path } from './api.js';
import { h, update } from './dom.js';
import { count, size } from './format.js';
import { dialog } from './forms.js';
import { panel } from './panel.js';
import { Table } from './table.js';
import { second, zone } from './time.js';
import { badge, button, curlBox, facts, soft } from './widgets.js';

const SKEW_MS_MAX = 900000;
const STATES = {
  claimed: ['good', 'in use'],
  unreached: ['warn', 'not reached yet'],
  contested: ['bad', 'contested', 'A copy of this broker has used it. See esk tier claim.'],
  missing: ['bad', 'no claim found', 'Is it mounted, and the right store?'],
};
const RESTORES = {
  unfinished: 'Unfinished: topics are hidden until esk tier restore has ended.',
  unadopted: 'Restored records do not expire until esk tier adopt.',
};

const nameOf = ({ topic, partition }) => `${topic} / ${partition}`;

export function coldDialog(page, group) {
  const request = { path: path`/admin/tiered/${group.topic}/${group.partition}` };
  const table = new Table(page, {
    label: 'Segments',
    keyOf: row => row.start_offset,
    columns: [
      { title: 'Object', kind: 'main', cell: row => row.object },
      { title: 'Offsets', cell: row => `${row.start_offset}–${row.end_offset}` },
      { title: 'Size', kind: 'number', cell: row => size(row.size_bytes) },
      { title: `Uploaded (${zone})`, kind: 'minor', cell: row => second(row.uploaded_ms) },
    ],
  });
  const more = soft();
  const show = ({ segments, next_offset }) => {
    table.show(segments, { empty: 'No segment of this partition is in cold storage.' });
    update(more, next_offset && `The first ${count(segments.length)}; esk admin tiered lists all.`);
  };
  dialog(`Cold storage of ${nameOf(group)}`,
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
      'Differs from the store’s: nothing is deleted by age.',
    'Last error': status.last_error && `${second(status.last_error_ms)}: ${status.last_error}`,
  }).filter(([, value]) => value)));
}

/** Shows nothing on a broker without cold storage. */
export function coldPanel(page) {
  const summary = h('div.card');
  const figure = (title, name, format) =>
    ({ title, kind: 'number', cell: row => name in row ? format(row[name]) : '–' });
  const table = new Table(page, {
    label: 'Partitions in cold storage',
    keyOf: nameOf,
    columns: [
      { title: 'Partition', kind: 'main', cell: nameOf },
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
    if (!body.firstChild) body.append(h('h2', 'Cold storage'), summary, table.node);
    update(summary, factsOf(status));
    table.show(status.partitions, { empty: 'No topic has the setting tiered.' });
  }

  return panel(page, { request: { path: '/admin/tier' }, show, polls: true }, body);
}
