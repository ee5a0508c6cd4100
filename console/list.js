// SPDX-License-Identifier: Apache-2.0
// A page's table of named things, with a field that filters them.
import { isAdmin, nodeLabel } from './api.js';
import { h, update } from './dom.js';
import { byteRate, count } from './format.js';
import { panel } from './panel.js';
import { Table } from './table.js';
import { curlBox, input, soft, warning, writeButton } from './widgets.js';

/** A column of numbers by which the table can be sorted. */
export const sortable = (title, sort, format, width = 7, kind = 'number') =>
  ({ title, kind, sort, width, format });

export const TRAFFIC = [sortable('In', 'bytes_received_per_sec', byteRate),
  sortable('Out', 'bytes_sent_per_sec', byteRate)];

/** A column with one button, in the rows for which `isOffered` holds. Only admins get it. */
export const actionColumn = (label, open, isOffered = () => true) =>
  ({ title: 'Action', kind: 'bare', width: 7,
    cell: row => isAdmin() && isOffered(row) && writeButton(label, () => open(row), 'link') });

/** Notices about the nodes whose `things` a list lacks. */
export const missedNodes = (things, nodes) => nodes.map(node =>
  warning(`The ${things} of ${nodeLabel(node)} are missing: it does not answer.`));

/** `rowsOf(answer)` gives the rows, and `noticesOf(answer)` what stands above them. Other options
 * are those of a panel and of a table. */
export function listPanel(page, { request, expand, rowsOf = rows => rows, empty, textOf,
  noticesOf, ...options }) {
  const table = new Table(page, options);
  const notices = h('div');
  const tally = soft();
  const label = `Filter ${options.label.replace(/^.(?=[a-z])/, first => first.toLowerCase())}`;
  const filter = input('filter', {
    type: 'search',
    value: page.query.filter,
    placeholder: label,
    'aria-label': label,
    oninput() {
      page.remember({ filter: filter.value });
      draw();
    },
  });
  let all = [];

  function draw() {
    const wanted = filter.value.trim().toLowerCase();
    const rows = all.filter(row => (textOf ?? options.keyOf)(row).toLowerCase().includes(wanted));
    update(tally, wanted && `${count(rows.length)} of ${count(all.length)}`);
    table.show(rows, { empty: all.length ? 'No name matches the filter.' : empty() });
  }

  function show(answer) {
    update(notices, noticesOf?.(answer));
    all = rowsOf(answer);
    draw();
  }

  return panel(page, { request, expand, show, polls: true },
    notices, h('div.row', filter, tally), table.node, curlBox({}, request));
}
