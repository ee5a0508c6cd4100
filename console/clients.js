// SPDX-License-Identifier: Apache-2.0
// #/clients: the clients of the last 15 minutes, and #/clients/details: the accounts of one client.
import { queryText } from './api.js';
import { h, update } from './dom.js';
import { byteRate, count, duration, rate, size } from './format.js';
import { adminNotices, ownWarnings, remarkNotices, withCode } from './health.js';
import { TRAFFIC, listPanel, missedNodes, sortable } from './list.js';
import { panel } from './panel.js';
import { Table } from './table.js';
import { badge, curlBox, facts, heading, legible, link, soft, warning } from './widgets.js';

const PATH = '/admin/clients';
const nameOf = client => client.client_id ?? `${client.protocol} client`;
const keyOf = client => [client.client_id, client.user, client.address, client.protocol].join(' ');
const linkTo = ({ client_id, user, address }, text) =>
  link(`/clients/details${queryText({ client_id, user, address })}`, text);

/** Only a remedy has commands. An explanation quotes the client, so it stays plain text. */
const refusalsOf = (client, more) => client.errors.filter(error => !error.transient).map(error =>
  warning(error.explanation, ' ', withCode(error.remedy), ' ', more));

const omissions = ({ truncated, nodes_missed }) => [
  truncated && warning('There are more clients than this page shows.'),
  missedNodes('clients', nodes_missed),
];

/** Notices about the clients that a `topic` or a `group` has refused. Only admins see them. */
export const refusedClients = (page, query) =>
  adminNotices(page, 'div.stack', { path: PATH, query: { ...query, limit: 5 } }, ({ clients }) =>
    clients.map(client => refusalsOf(client, linkTo(client, 'Show the client'))));

export function clientsPage(page) {
  const list = listPanel(page, {
    label: 'Clients',
    request: { path: PATH, query: { limit: 1000 } },
    rowsOf: answer => answer.clients,
    noticesOf: omissions,
    columns: [
      { title: 'Client id', kind: 'main', sort: 'client_id',
        cell: row => linkTo(row, legible(nameOf(row))) },
      { title: 'User', sort: 'user' },
      { title: 'Address', sort: 'address' },
      { title: 'Software', kind: 'minor', field: 'software' },
      sortable('Requests', 'requests_per_sec', rate, 6, 'number minor'),
      ...TRAFFIC,
      { title: 'Throttled', kind: 'number', sort: 'throttled_ms', width: 6,
        cell: row => row.throttled_ms ? duration(row.throttled_ms) : soft('–') },
      { title: 'Refusals', kind: 'number', sort: 'refusals', width: 6,
        cell: row => row.refusals ? badge('warn', count(row.refusals)) : soft('–') },
    ],
    keyOf,
    textOf: row => `${keyOf(row)} ${row.software ?? ''}`,
    sort: '-refusals',
    empty: () => 'No client was active in the last 15 minutes.',
  });
  return [heading('Clients'), list];
}

const TOPIC_COLUMNS = [
  { title: 'Topic', kind: 'main', sort: 'topic' },
  sortable('Producing', 'bytes_produced_per_sec', byteRate),
  sortable('Consuming', 'bytes_consumed_per_sec', byteRate),
  sortable('Produced', 'bytes_produced', size),
  sortable('Consumed', 'bytes_consumed', size),
];
const ERROR_COLUMNS = [
  { title: 'Error', kind: 'main', sort: 'kind' },
  { title: 'Operation', kind: 'minor', field: 'operation' },
  { title: 'Topic', sort: 'topic' },
  { title: 'Group', sort: 'group' },
  { title: 'Count', kind: 'number', sort: 'count', format: count },
  { title: 'Last', kind: 'number', sort: 'last_ms', cell: row => `${duration(row.last_ms)} ago` },
];

export function clientPage(page) {
  const { client_id, user, address } = page.query;
  const request = { path: PATH, query: { client_id, user, address, details: 1 } };
  const summary = h('div.stack');
  const topics = new Table(page,
    { label: 'Topics', columns: TOPIC_COLUMNS, keyOf: row => row.topic });
  const errors = new Table(page, { label: 'Errors', columns: ERROR_COLUMNS,
    keyOf: row => [row.kind, row.topic, row.group, row.transient].join(' ') });

  function show(answer) {
    // A URL cannot ask for the clients that have no id or no user.
    const named = answer.clients.filter(client => client_id || !client.client_id);
    const exact = named.filter(client => user || !client.user);
    const found = exact.length ? exact : named; // Some warnings do not know the user.
    update(summary, omissions(answer),
      !found.length && h('p.empty', 'This client was not active in the last 15 minutes.'),
      found.map(client => [
        client.throttling && warning(client.throttling), refusalsOf(client),
        remarkNotices(client),
        h('div.card', facts({ User: client.user, Address: client.address, Protocol: client.protocol,
          Software: client.software, Requests: rate(client.requests_per_sec),
          In: byteRate(client.bytes_received_per_sec),
          Out: byteRate(client.bytes_sent_per_sec), Idle: duration(client.idle_ms) }))]));
    topics.show(found.flatMap(client => client.topics), { empty: 'The client moved no records.' });
    errors.show(found.flatMap(client => client.errors), { empty: 'The client had no errors.' });
  }

  // The summary already has the refusals and the throttling. A trailing * stands for several ids.
  const isOwn = problem => problem.address
    && !['client_refused', 'client_throttled'].includes(problem.reason)
    && (problem.client_id ?? '').startsWith((client_id ?? '').replace(/\*$/, ''));
  return [heading(client_id ?? 'Client without an id'), ownWarnings(page, { address }, isOwn),
    panel(page, { request, show, polls: true }, summary, h('h2', 'Topics'), topics.node,
      h('h2', 'Errors'), errors.node, curlBox({}, request))];
}
