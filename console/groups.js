// SPDX-License-Identifier: Apache-2.0
// #/groups and #/groups/G: consumer groups and their lag.
import { call, isAdmin, isReachable, path } from './api.js';
import { refusedClients } from './clients.js';
import { h, update } from './dom.js';
import { count, duration, ranges, rate } from './format.js';
import { removalDialog } from './forms.js';
import { STATUS, problemNotice, remarkNotices } from './health.js';
import { listPanel, sortable } from './list.js';
import { Trends, panel } from './panel.js';
import { sparkline } from './plot.js';
import { effectOnJobs, jobsPanel } from './queue.js';
import { seekDialog } from './seek.js';
import { Table } from './table.js';
import { second } from './time.js';
import {
  badge, curlBox, facts, field, heading, legible, link, select, soft, writeButton,
} from './widgets.js';

export const GROUPS = { path: '/groups', query: { totals: 1 } };
export const DIAGNOSED_GROUPS = { ...GROUPS, query: { ...GROUPS.query, ...STATUS.query } };
export const noGroups = () => isAdmin()
  ? 'There are no groups yet. A group appears when a consumer joins it or commits an offset.'
  : 'There are no groups that you may see.';

const RETENTION_WARNING_PERCENT = 80; // as in the alert EskerGroupNearRetention
const STEADY_SHARE = 0.2; // Rates that differ by less count as equal.
const COMMIT_PAUSE_MS = 60000; // A younger lag may only be waiting for the next commit.
const lags = new Trends(13); // a minute of polls

export const withTrends = groups => groups.map(group =>
  ({ ...group, trend: group.lag === null ? null : lags.note(group.group, group.lag) }));

function lagOf({ lag, unavailable_partitions }) {
  if (lag === null) return soft(unavailable_partitions ? 'unknown' : 'none');
  if (lag < 0) return badge('bad', 'beyond the end');
  return unavailable_partitions ? `≥ ${count(lag)}` : count(lag);
}

/** Such a partition adds 0 to the group's lag. The list of groups has no partitions. */
const hasCommitBeyondEnd = ({ partitions }) => partitions?.some(row => row.lag < 0);

/** The broker's rates decide, because the lag rises and falls between a group's commits. */
function trendOf(group) {
  const { lag, lag_ms, trend, unavailable_partitions, produced_per_s, consumed_per_s } = group;
  if (unavailable_partitions) return badge('warn', `${count(unavailable_partitions)} unreadable`);
  if (lag === null) return soft('no topics');
  if (hasCommitBeyondEnd(group)) return soft('unknown');
  if (lag === 0) return group.has_warnings ? soft('–') : badge('good', 'no lag');
  if (consumed_per_s == null) return soft('measuring…');
  const growth = (produced_per_s - consumed_per_s) / Math.max(produced_per_s, consumed_per_s);
  const awaitsCommit = consumed_per_s > 0 && lag_ms < COMMIT_PAUSE_MS;
  const grows = growth > STEADY_SHARE && !awaitsCommit;
  return [sparkline(trend.values), ' ', grows ? badge('warn', 'growing')
    : growth < -STEADY_SHARE ? badge('good', 'shrinking') : badge('plain', 'steady')];
}

/** The figures include topics that the group no longer reads, and silenced ones. */
const isJudgedHealthy = ({ has_warnings, remarks, problems }) =>
  has_warnings === false || Boolean(remarks && !problems);

const isNearRetention = group =>
  group.retention_percent >= RETENTION_WARNING_PERCENT && !isJudgedHealthy(group);

/** The age of the oldest unread record, marked if retention is about to delete that record. */
function ageOf(group) {
  const { lag, lag_ms } = group;
  if (lag_ms == null || lag <= 0) return soft('–');
  const age = duration(Math.max(1000, Math.round(lag_ms / 1000) * 1000));
  return isNearRetention(group) ? badge('bad', age) : age;
}

function catchUpOf(group) {
  const { lag, catch_up_ms, consumed_per_s, unavailable_partitions } = group;
  if (hasCommitBeyondEnd(group)) return 'unknown: a commit is beyond the end';
  if (consumed_per_s == null || lag <= 0 || unavailable_partitions) return null;
  return catch_up_ms === null ? 'not at these rates'
    : `in ${duration(Math.ceil(catch_up_ms / 1000) * 1000)}`;
}

const retentionOf = group => isNearRetention(group)
  ? badge('bad', `${group.retention_percent}% used: unread records may be deleted`) : null;

const removedOf = group => group.removed_records
  ? badge(isJudgedHealthy(group) ? 'plain' : 'bad', count(group.removed_records)) : null;

const stateOf = ({ state, problems }) => problems ? badge('warn', `${state}, with warnings`)
  : badge({ stable: 'good', empty: 'plain' }[state] ?? 'warn', state);

export const groupColumns = {
  name: { title: 'Group', kind: 'main', sort: 'group',
    cell: row => link(path`/groups/${row.group}`, legible(row.group)) },
  lag: { title: 'Lag', kind: 'number', sort: 'lag', width: 9, cell: lagOf },
  trend: { title: 'Trend', kind: 'bare', width: 11, cell: trendOf },
  age: { title: 'Age', kind: 'number', sort: 'lag_ms', width: 8, cell: ageOf },
  members: sortable('Members', 'members', count),
  state: { title: 'State', kind: 'minor', width: 7,
    cell: group => group.has_warnings ? badge('warn', 'warning') : stateOf(group) },
  topics: { title: 'Topics', kind: 'minor', cell: group => group.topics.join(', ') },
};

export const groupsPage = page => [
  heading('Groups'),
  listPanel(page, {
    label: 'Groups',
    request: DIAGNOSED_GROUPS,
    rowsOf: ({ groups }) => withTrends(groups),
    columns: Object.values(groupColumns),
    keyOf: group => group.group,
    textOf: group => `${group.group} ${group.topics}`,
    sort: '-lag',
    empty: noGroups,
  }),
];

/** A row leads to the records that the group will read next. */
const PARTITION_COLUMNS = [
  { title: 'Topic and partition', kind: 'main', sort: 'topic',
    cell: ({ topic, partition, committed }) => link(
      path`/topics/${topic}?partition=${partition}&order=oldest&offset=${committed ?? 0}`,
      `${topic} / ${partition}`) },
  { title: 'Committed', kind: 'number', width: 12, cell: row => row.committed ?? soft('none') },
  { title: 'End', kind: 'number', width: 9, field: 'high_watermark' },
  { ...groupColumns.lag, width: 10 },
  groupColumns.age,
  { title: 'Member', kind: 'minor', cell: row => row.member_id ?? soft('unassigned') },
];

function assignmentOf({ assignment }) {
  const text = [...Map.groupBy(assignment ?? [], each => each.topic)].map(([topic, all]) =>
    `${topic} ${ranges(all.map(each => each.partition).sort((a, b) => a - b))}`).join('; ');
  return text ? h('span', { title: text }, text) : soft('nothing');
}

const MEMBER_COLUMNS = [
  { title: 'Member', kind: 'main', cell: member => h('code', member.member_id) },
  { title: 'Client', kind: 'minor', width: 13, field: 'client_id' },
  { title: 'Host', kind: 'minor', width: 11, field: 'host' },
  { title: 'Assignment', cell: assignmentOf },
];

const REBALANCE_COLUMNS = [
  { title: 'Time', width: 12, cell: event => second(event.time_ms) },
  { title: 'Generation', kind: 'number', width: 8, field: 'generation' },
  { title: 'Cause', kind: 'main', cell: ({ cause, reason }) =>
    [cause.replaceAll('_', ' '), reason && soft(` (${reason})`)] },
  ...MEMBER_COLUMNS.slice(1, 3),
  { title: 'Member', kind: 'minor', field: 'member_id' },
];

export function groupPage(page) {
  if (!isReachable(page.name)) {
    return [heading(page.name),
      h('p.empty', 'A browser cannot put this group name in a URL. Use esk group instead.')];
  }
  const request = { path: path`/groups/${page.name}`, query: STATUS.query };
  const notices = h('div.warnings');
  const summary = h('div.card');
  const actions = h('div.row');
  const jobs = h('div');
  const members = new Table(page,
    { label: 'Members', columns: MEMBER_COLUMNS, keyOf: member => member.member_id });
  const partitions = new Table(page, { label: 'Partitions', columns: PARTITION_COLUMNS,
    sort: '-lag' });

  const rebalances = new Table(page, { label: 'Last rebalances', columns: REBALANCE_COLUMNS,
    keyOf: event => `${event.time_ms} ${event.cause} ${event.member_id}` });
  const history = h('div.stack', h('h2', 'Last rebalances'), rebalances.node);

  const remove = ({ kind }) => removalDialog({
    label: 'Delete group',
    effect: kind === 'share' ? () => effectOnJobs(page.name) : null,
    name: page.name,
    warning: 'The committed offsets are deleted permanently, so consumers lose their positions.',
    path: request.path,
    // A queue's position moves while its workers run.
    idOf: () => call(request).then(({ kind, partitions }) =>
      [kind, partitions.map(row => [row.topic, kind === 'share' || row.committed])]),
    success: `${page.name} is deleted.`,
    done: () => page.go('/groups'),
  });

  const removeOffsets = topics => removalDialog({
    label: 'Delete offsets',
    name: page.name,
    warning: 'The group loses its position in this topic. No member may subscribe to it.',
    fields: field('Topic', select('topic', topics)),
    request: ({ topic }) =>
      ({ method: 'DELETE', path: path`/groups/${page.name}/offsets/${topic}` }),
    success: 'The offsets are deleted.',
    done() {
      if (topics.length > 1) body.refresh();
      else page.go('/groups'); // The group may have gone with its last offsets.
    },
  });

  function show(answer) {
    const [group] = withTrends([answer]);
    const topics = [...new Set(group.partitions.filter(row => row.committed !== null)
      .map(row => row.topic))];
    update(notices, group.problems?.map(problemNotice), remarkNotices(group));
    update(actions, group.may_delete && writeButton('Delete…', () => remove(group), 'danger'),
      group.may_delete && group.kind !== 'share' && topics.length > 0
        && writeButton('Delete offsets…', () => removeOffsets(topics), 'danger'),
      group.may_move && writeButton('Move offsets…',
        () => seekDialog(page, group, body.refresh), 'primary'));
    update(summary, facts({ Lag: lagOf(group), 'Oldest unread record': ageOf(group),
      Trend: trendOf(group), Produced: rate(group.produced_per_s),
      Consumed: rate(group.consumed_per_s), 'Caught up': catchUpOf(group),
      Retention: retentionOf(group), 'Deleted unread': removedOf(group), State: stateOf(group),
      Kind: group.kind, Members: group.members.length, Generation: group.generation,
      Assignor: group.protocol }));
    if (group.kind === 'share' && !jobs.firstChild) update(jobs, jobsPanel(page));
    members.show(group.members, { empty: group.kind === 'share'
      ? 'The group has no members. Workers that use HTTP or ES01 are not listed.'
      : 'The group has no members.' });
    partitions.show(group.partitions,
      { empty: 'The group has no committed offsets for topics that you may read.' });
    rebalances.show(group.rebalances ?? []);
    history.hidden = !group.rebalances;
  }

  const body = panel(page, { request, show, polls: true }, notices, summary, jobs,
    h('h2', 'Members'), members.node, h('h2', 'Partitions'), partitions.node, history,
    curlBox({}, request));
  return [heading(page.name, actions), refusedClients(page, { group: page.name }), body];
}
