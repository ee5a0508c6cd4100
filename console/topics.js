// SPDX-License-Identifier: Apache-2.0
// #/topics, #/topics/T/partitions, and the head of every page of a topic.
import { call, isAdmin, nodeLabel, path, session } from './api.js';
import { refusedClients } from './clients.js';
import { h, update } from './dom.js';
import { count, counted, duration, rate, readSpan, size } from './format.js';
import { actionDialog, dialog } from './forms.js';
import { ownWarnings, remarkNotices, unavailableNotice } from './health.js';
import { listPanel } from './list.js';
import { Trends, panel } from './panel.js';
import { ifWritable, produceDialog } from './produce.js';
import { Table } from './table.js';
import {
  badge, curlBox, field, heading, input, link, problem, select, writeButton,
} from './widgets.js';

export const TOPICS = { path: '/topics', query: { totals: 1 } };
export const POLICIES = ['delete', 'compact', 'compact,delete'];

const counters = new Trends(2);

export function withRates(topics) {
  const rateOf = (topic, name) => {
    const { perSecond } = counters.note(`${name} ${topic.name}`, topic[name]);
    return perSecond < 0 ? null : perSecond; // the broker has started anew
  };
  return topics.map(topic =>
    ({ ...topic, in: rateOf(topic, 'records_in'), out: rateOf(topic, 'records_out') }));
}

const figure = (title, sort, format, kind = '') =>
  ({ title, sort, kind: `number ${kind}`, width: 8.5,
    cell: row => row.isUnavailable ? '–' : format(row[sort]) });

const trouble = (tone, numbers, state) => numbers && [' ', badge(tone,
  [numbers.length > 1 ? counted(numbers.length, 'partition') : `partition ${numbers}`, state])];

const mirroredBadge = () => badge('plain', 'mirrored, read-only');

export const topicColumns = {
  name: { title: 'Topic', kind: 'main', sort: 'name',
    cell: topic => [link(path`/topics/${topic.name}`, topic.name),
      topic.mirrored && [' ', mirroredBadge()],
      trouble('bad', topic.unavailable_partitions, ' unreadable'),
      trouble('bad', topic.unwritable_partitions, ' unwritable')] },
  policy: { title: 'Cleanup', kind: 'minor', width: 9, field: 'cleanup_policy' },
  partitions: figure('Partitions', 'partitions', count),
  records: { ...figure('Records, at most', 'records_max', count, 'minor'), width: 11 },
  in: figure('In', 'in', rate),
  out: figure('Out', 'out', rate, 'minor'),
  size: figure('Size', 'size_bytes', size),
};

/** Returns null for no limit, and undefined for the default. */
function readRetention(text) {
  if (['', 'default'].includes(text)) return undefined;
  if (text === 'unlimited') return null;
  const ms = readSpan(text);
  if (ms !== null) return ms;
  throw new Error(`“${text}” is not a duration with a unit. Write 30min, 12h, 7d or unlimited.`);
}

function createDialog(page) {
  const meaning = h('span');
  const cleanup = select('policy', [['', 'default'], ...POLICIES], { oninput });
  const span = input('retention', { placeholder: 'default, 7d, unlimited', oninput });
  let defaults;
  function oninput() {
    const ms = readSpan(span.value);
    const policy = cleanup.value || defaults?.cleanup_policy;
    update(meaning, ms !== null && policy && (policy.includes('delete')
      ? `Records are deleted after ${duration(ms)}.` : 'This has no effect with compact alone.'));
  }
  call({ path: '/cluster/defaults' }).then(({ config }) => {
    defaults = config;
    oninput();
  }, () => null);
  actionDialog('New topic', {
    fields: [
      field('Name', input('name', { required: true }), 'Letters, digits, and . - _'),
      h('div.fields.top',
        field('Partitions', input('partitions', { type: 'number', min: 1, value: 1 })),
        field('Replicas', select('replicas', [['', 'automatic'], '1', '3', '5'])),
        field('Cleanup', cleanup), field('Keep records for', span, meaning)),
      field('Partitioner', select('partitioner',
        [['', 'automatic'], ['murmur2', 'murmur2, as in Kafka’s Java client'],
          ['crc32', 'crc32, as in librdkafka'], ['fnv1a', 'fnv1a, as in Sarama']]),
      'It maps the keys of HTTP and ES01 records to partitions, and cannot be changed later.'),
    ],
    label: 'Create topic',
    request({ name, partitions, replicas, policy, retention, partitioner }) {
      // A setting that is left out follows the cluster-wide default.
      const config = { retention_ms: readRetention(retention.trim()) };
      if (partitioner) config.partitioner = partitioner;
      if (replicas) config.replicas = Number(replicas);
      if (policy) config.cleanup_policy = policy;
      const body = { name, partitions: Number(partitions), config };
      return { method: 'POST', path: '/topics', body };
    },
    done: ({ name }) => page.go(path`/topics/${name}`),
  });
}

export const noTopics = page => isAdmin()
  ? [h('p', 'There are no topics yet.'), writeButton('Create the first', () => createDialog(page))]
  : 'You may not read any topic. An admin can give you that right.';

export const topicsPage = page => [
  heading('Topics', isAdmin() && writeButton('New topic', () => createDialog(page), 'primary')),
  listPanel(page, {
    label: 'Topics',
    request: TOPICS,
    rowsOf: ({ topics }) => withRates(topics),
    columns: Object.values(topicColumns),
    keyOf: topic => topic.name,
    sort: 'name',
    empty: () => noTopics(page),
  }),
];

export const topicSummary = topic => [counted(topic.partitions, 'partition'),
  `at most ${counted(topic.records_max, 'record')}`,
  `${size(topic.size_bytes)} on disk`].join(' · ');

let described; // A description lists every partition, so the tabs of a topic share one.
session.addEventListener('user', () => described = null);

function topicRemarks(page) {
  const notices = h('div.warnings');
  function show({ remarks, at = Date.now() }) {
    described = { name: page.name, remarks, at };
    update(notices, remarkNotices(described));
  }
  const request = { path: path`/topics/${page.name}`, query: { partial: true } };
  if (described?.name === page.name && Date.now() - described.at < 300000) show(described);
  else panel(page, { request, show });
  return notices;
}

/** `tab` is the end of the page's address. */
export function topicHead(page, tab, { summary, produced }) {
  const { name } = page;
  const tabs = { '': 'Records', '/partitions': 'Partitions', '/consumers': 'Consumers',
    ...isAdmin() && { '/replicas': 'Replicas' }, '/config': 'Settings' };
  const produce = () =>
    produceDialog(name, produced).catch(error => dialog(`Produce to ${name}`, problem(error)));
  return [
    heading(name, summary,
      ifWritable(page, writeButton('Produce', produce, 'primary'), mirroredBadge())),
    refusedClients(page, { topic: name }),
    ownWarnings(page, { topic: name },
      warning => warning.topic === name && warning.reason !== 'client_refused'),
    topicRemarks(page),
    h('nav.tabs', { 'aria-label': 'Topic' }, Object.entries(tabs).map(([end, label]) =>
      h('a', { href: path`#/topics/${name}` + end, 'aria-current': end === tab && 'page' },
        label))),
  ];
}

function growDialog(name, now, isCompacted, grown) {
  actionDialog(`Add partitions to ${name}`, {
    fields: [field('New number of partitions',
      input('partitions', { type: 'number', min: now + 1, value: now + 1, required: true }),
      'Keys map to different partitions afterwards. An HTTP or ES01 producer that sends sequence ' +
      'numbers must name the partition of each record, or new records can be refused. ' +
      'Partitions cannot be removed.'),
    isCompacted && field('Add them although the topic is compacted', select('force', ['no', 'yes']),
      'A key that moves to another partition keeps its old value, even after its deletion.')],
    label: 'Add partitions',
    warnsItself: true,
    request: ({ partitions, force }) => ({
      method: 'PUT',
      path: path`/topics/${name}/partitions`,
      body: { partitions: Number(partitions), ...force === 'yes' && { force: true } },
    }),
    done: grown,
  });
}

export function partitionsPage(page) {
  const summary = h('span.soft.minor');
  const curl = curlBox();
  const notice = h('div');
  const table = new Table(page, {
    label: 'Partitions',
    keyOf: row => row.partition,
    sort: 'partition',
    onslice: () => list.refresh(),
    columns: [
      { title: 'Partition', kind: 'main', sort: 'partition', cell: row =>
        [link(path`/topics/${page.name}?partition=${row.partition}`, `Partition ${row.partition}`),
          row.isUnavailable && [' ', badge('bad', 'unreadable')],
          row.isUnwritable && [' ', badge('bad', 'unwritable')]] },
      { ...figure('Leader', 'leader', id => id ? nodeLabel(id) : 'none', 'minor'), width: 14 },
      figure('Start', 'start_offset', String),
      figure('End', 'high_watermark', String),
      topicColumns.records,
      figure('Segments', 'segments', count, 'minor'),
      topicColumns.size,
    ],
  });
  const grow = () => growDialog(page.name, table.total, isCompacted, list.refresh);
  let asked, isCompacted;
  const list = panel(page, {
    polls: true,
    request: () => asked =
      { path: path`/topics/${page.name}/partitions`, query: { ...table.slice, sort: table.sort } },
    show({ topic, partitions }) {
      isCompacted = topic.cleanup_policy?.includes('compact');
      update(summary, topicSummary(topic));
      update(notice, unavailableNotice(topic.unavailable_partitions));
      for (const row of partitions) {
        row.isUnavailable = topic.unavailable_partitions?.includes(row.partition);
        row.isUnwritable = topic.unwritable_partitions?.includes(row.partition);
      }
      table.show(partitions, { from: asked.query.from, total: topic.partitions });
      curl.show(asked);
    },
  }, notice, isAdmin() && h('div.row', writeButton('Add partitions…', grow)), table.node, curl);
  return [topicHead(page, '/partitions', { summary, produced: list.refresh }), list];
}
