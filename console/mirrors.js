// SPDX-License-Identifier: Apache-2.0
// Mirrors on #/cluster: the progress and warnings of each, and the state of their partitions.
import { call, path } from './api.js';
import { h, update } from './dom.js';
import { count, duration } from './format.js';
import { panel } from './panel.js';
import { PARTITION, Table, figure } from './table.js';
import { badge, facts, soft } from './widgets.js';

const TONES = { following: 'plain', failed: 'bad', promoted: 'good' };

const remaining = row => Math.max(0, Number(row.source_end_offset) - Number(row.copied_offset));
const withStatus = ({ mirrors }, signal) => Promise.all(
  mirrors.map(({ name }) => call({ path: path`/admin/mirrors/${name}` }, signal)));

function warningsOf({ warnings, warning_groups }) {
  const rest = [...warnings];
  return warning_groups.map(({ heading, severity, count: total, listed }) => [
    h('h3', `${heading[0].toUpperCase()}${heading.slice(1)} (${count(total)})`),
    rest.splice(0, listed).map(text =>
      h(severity === 'refused' ? 'p.notice.bad' : 'p.notice.warn', text)),
  ]);
}

function summaryOf(mirror) {
  const { name, state: ownState, bootstrap_servers, partitions, warning_groups } = mirror;
  const hasError = warning_groups.some(group => group.kind === 'error');
  const isKnown = field => partitions.length > 0 && partitions.every(row => row[field] !== null);
  const states = Object.entries(TONES).map(([state, tone]) => {
    const { length } = partitions.filter(row => row.state === state);
    return length > 0 && [badge(tone, `${count(length)} ${state}`), ' '];
  });
  return h('div.card.stack', facts({
    Mirror: [name, ' ', ownState === 'following' && hasError && !partitions.length
      ? badge('bad', 'not copying') : badge(TONES[ownState], ownState)],
    Source: bootstrap_servers,
    Partitions: partitions.length > 0 ? states : 'none',
    'Records to copy': isKnown('source_end_offset') && isKnown('copied_offset')
      ? count(partitions.reduce((sum, row) => sum + remaining(row), 0)) : soft('unknown'),
    Lag: isKnown('lag_ms')
      ? duration(partitions.reduce((most, row) => Math.max(most, row.lag_ms), 0)) : soft('unknown'),
  }), warningsOf(mirror));
}

/** Shows nothing on a cluster without mirrors. */
export function mirrorsPanel(page) {
  const table = new Table(page, {
    label: 'Mirrored partitions',
    columns: [
      PARTITION,
      { title: 'State', width: 8, cell: ({ state }) => badge(TONES[state], state) },
      figure('Copied to', 'copied_offset', String, 8),
      figure('Source end', 'source_end_offset', String, 8),
      figure('Lag', 'lag_ms', duration, 8),
      { title: 'Error', cell: ({ error }) => error ? h('span', { title: error }, error) : '–' },
    ],
  });
  const summaries = h('div.stack');
  const body = h('div.stack');

  function show(mirrors) {
    if (mirrors.length === 0) {
      body.replaceChildren();
      return;
    }
    if (!body.firstChild) body.append(h('h2', 'Mirrors'), summaries, table.node);
    update(summaries, mirrors.map(summaryOf));
    const rows = mirrors.flatMap(mirror => mirror.partitions);
    table.show(rows.sort((a, b) => !a.error - !b.error), { empty: 'No topic is copied yet.' });
  }

  const request = { path: '/admin/mirrors' };
  return panel(page, { request, expand: withStatus, show, polls: true }, body);
}
