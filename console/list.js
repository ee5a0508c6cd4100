// SPDX-License-Identifier: Apache-2.0
// A page's table of named things, with a field that filters them.
import { nodeLabel } from './api.js';
import { h, update } from './dom.js';
import { byteRate, count } from './format.js';
import { panel } from './panel.js';
import { Table } from './table.js';
import { curlBox, input, soft, warning } from './widgets.js';

export const bytesColumn = (title, sort, format = byteRate) =>
  ({ title, kind: 'number', sort, width: 7, format });

/** Notices about the nodes whose `things` a list lacks. */
export const missedNodes = (things, nodes) => nodes.map(node =>
  warning(`The ${things} of ${nodeLabel(node)} are missing: it does not answer.`));

/** `rowsOf(answer)` gives the rows; other options are those of a panel and of a table. */
export function listPanel(page, { request, expand, rowsOf = rows => rows, empty, textOf,
  ...options }) {
  const table = new Table(page, options);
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
    all = rowsOf(answer);
    draw();
  }

  return panel(page, { request, expand, show, polls: true },
    h('div.row', filter, tally), table.node, curlBox({}, request));
}
