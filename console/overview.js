// SPDX-License-Identifier: Apache-2.0
// #/ : the health and load of the broker.
import { isAdmin, session } from './api.js';
import { h, update } from './dom.js';
import { byteRate, counted, duration, rate, size } from './format.js';
import { GROUPS, groupColumns, noGroups, withTrends } from './groups.js';
import { STATUS, problemList, silencesNotice } from './health.js';
import { CLUSTER, clusterLine } from './nodes.js';
import { panel } from './panel.js';
import { bar, plot } from './plot.js';
import { Table, sorted } from './table.js';
import { second } from './time.js';
import { TOPICS, noTopics, topicColumns, withRates } from './topics.js';
import { badge, curlBox, heading, soft } from './widgets.js';

const HISTORY = { path: '/history' };
const TOP_ROWS = 5;

const VERDICTS = {
  healthy: ['good', 'Healthy'], degraded: ['warn', 'Degraded'], unavailable: ['bad', 'Unavailable'],
};

/** The cluster's verdict, followed by warnings about this node. */
function verdicts({ health, accepts_produces, disk, memory, time_ms }) {
  const skew = Math.abs(time_ms - Date.now());
  return [
    health.verdict === 'healthy' && health.problems ? badge('warn', 'Healthy, with warnings')
      : badge(...VERDICTS[health.verdict]),
    accepts_produces && disk && disk.free_bytes + disk.pool_bytes < disk.total_bytes / 10 &&
      badge('warn', 'The disk is nearly full'),
    memory && memory.used_bytes > memory.budget_bytes * 0.7 && badge('warn', 'Memory is low'),
    skew > 60000 && badge('warn', `The broker’s clock differs from yours by ${duration(skew)}`),
  ].filter(Boolean);
}

const card = (title, figure, beside, ...more) =>
  h('div.card', h('h2', title), h('p.figure', h('b', figure), ' ', soft(beside)), more);

function cards({ disk, memory, topics, partitions, shards }) {
  const own = disk.records_bytes + disk.journal_bytes + disk.pool_bytes + disk.reserve_bytes;
  const others = Math.max(0, disk.total_bytes - disk.free_bytes - own);
  const share = bytes => bytes / (disk.total_bytes || 1);
  return h('div.cards',
    card('Disk', size(disk.free_bytes), `free of ${size(disk.total_bytes)}`,
      bar(['own', share(own)], ['others', share(others)]),
      h('small', `Esker uses ${size(own)} and other files use ${size(others)}. Produce ` +
        `requests are refused when less than ${size(disk.refuses_below_bytes)} is free.`)),
    card('Memory', size(memory.resident_bytes), `resident, ${counted(shards, 'shard')}`,
      bar(['own', memory.used_bytes / memory.budget_bytes]),
      h('small', `Requests and buffers use ${size(memory.used_bytes)} of their budget of ` +
        `${size(memory.budget_bytes)}.`)),
    card('Records', size(disk.records_bytes),
      `in ${counted(topics, 'topic')}, ${counted(partitions, 'partition')}`,
      bar(['own', disk.records_bytes / (own || 1)]),
      h('small', `Also on disk: journal ${size(disk.journal_bytes)}, reuse pool ` +
        `${size(disk.pool_bytes)}, reserve ${size(disk.reserve_bytes)}.`)));
}

function statusPanel(page) {
  const body = h('div.stack');
  const show = status => update(body,
    h('p.row.verdict', verdicts(status),
      soft(`Esker ${status.version}, up since ${second(status.time_ms - status.uptime_ms)}`)),
    problemList(status.health),
    silencesNotice(status.health),
    status.disk && cards(status));
  return panel(page, { request: STATUS, show, polls: true }, body);
}

function historyPanel(page) {
  const perSecond = name => point => point[name] * 1000 / (point.span_ms || 1);
  const plots = [
    plot(page, 'Records', rate,
      { in: perSecond('records_produced'), out: perSecond('records_out') }),
    plot(page, 'Traffic', byteRate,
      { in: perSecond('bytes_produced'), out: perSecond('bytes_out') }),
    plot(page, 'Journal latency', us => us ? duration(us / 1000) : '–',
      { mean: point => point.flush_mean_us, '99th percentile': point => point.flush_p99_us }),
    plot(page, 'Free disk', size, { free: point => point.disk_free_bytes }),
    plot(page, 'Memory', size,
      { process: point => point.resident_bytes, 'of the budget': p => p.memory_used_bytes }),
    plot(page, 'Records stored', size, { size: point => point.records_bytes }),
  ];
  const show = ({ points }) => plots.forEach(each => each.show(points));
  const isCluster = session.identity.nodes?.length > 1;
  return panel(page, { request: HISTORY, show, polls: true },
    h('h2', isCluster ? 'The last hour on this node' : 'The last hour'),
    isCluster && h('small', '“In” counts what clients wrote to the partitions that this node ' +
      'leads, and “out” what they read from it. Neither counts copies between nodes.'),
    h('div.cards', plots));
}

function topPanel(page, { label, request, columns, keyOf, rowsOf, empty }) {
  const table = new Table(page, { label, columns, keyOf });
  const show = answer => table.show(rowsOf(answer).slice(0, TOP_ROWS), { empty: empty() });
  return panel(page, { request, show, polls: true }, h('h2', label), table.node);
}

// The diagnosis above the table says which topics refuse writes.
const topicName = { ...topicColumns.name,
  cell: topic => topicColumns.name.cell({ ...topic, unwritable_partitions: null }) };

export const overviewPage = page => [
  heading('Overview'),
  isAdmin() && clusterLine(page),
  statusPanel(page),
  h('div.halves',
    topPanel(page, {
      label: 'Busiest topics',
      request: TOPICS,
      columns: [topicName, topicColumns.in, topicColumns.size],
      keyOf: topic => topic.name,
      rowsOf: ({ topics }) => sorted(sorted(withRates(topics), '-records_in'), '-in'),
      empty: () => noTopics(page),
    }),
    topPanel(page, {
      label: 'Groups with the most lag',
      request: GROUPS,
      columns: [groupColumns.name, groupColumns.lag, groupColumns.trend],
      keyOf: group => group.group,
      rowsOf: ({ groups }) => sorted(withTrends(groups), '-lag'),
      empty: noGroups,
    })),
  isAdmin() && historyPanel(page),
  curlBox({}, STATUS, TOPICS, GROUPS, ...isAdmin() ? [CLUSTER, HISTORY] : []),
];
