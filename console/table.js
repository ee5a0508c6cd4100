// SPDX-License-Identifier: Apache-2.0
// A real table of any length. In a short table, long names wrap. In a long table, only the rows
// near the window are in the page, so all rows are equally high and a name has at most two lines.
import { h, update } from './dom.js';
import { partitionName } from './format.js';
import { button, soft } from './widgets.js';

const WHOLE_ROWS_MAX = 100;
const MARGIN_ROWS = 20;
const UNBROKEN_LENGTH_MAX = 24; // Addresses, times and ids stay on one line.
const TARGET = 'a, button';

/**
 * A column is {title, cell(row), kind, width (rem), sort (a field of the rows)}. Without `cell`, it
 * shows the row's `field`, by default that of `sort`, through `format`. Kinds are classes:
 * number; and for a phone main (a line of its own), bare (needs no label), minor (left out).
 * A row with a `note` is one line of text. With `onslice` the owner sorts and gives slices.
 * `keyOf(row)` identifies a row, by default by its partition. With `isDense`, no cell wraps.
 */
export class Table {
  #rows = [];
  #from = 0;
  #rowHeight = 36;
  #head = h('thead');
  #body = h('tbody', { onkeydown: event => this.#step(event), onclick: openRow,
    onpointerover: nameCutCell });
  #empty = h('div.empty', { hidden: true });
  #table;
  #frame;
  total = 0;

  constructor(page, { label, columns, keyOf = partitionName, sort, onslice, isDense }) {
    Object.assign(this, { page, columns, keyOf, onslice, isDense });
    this.sort = sort && (page.query.sort ?? sort);
    const widths = columns.map(({ width }) => {
      const column = h('col');
      if (width) column.style.width = `${width}rem`;
      return column;
    });
    this.#table = h('table', { 'aria-label': label, hidden: true },
      h('colgroup', widths), this.#head, this.#body);
    this.#frame = h('div', this.#table);
    this.node = h('div.table', this.#frame, this.#empty);
    // A table that scrolls sideways cannot keep its head in view, so it scrolls only if it must.
    const sizes = new ResizeObserver(() =>
      this.node.classList.toggle('scrolls', this.#table.offsetWidth > this.#frame.offsetWidth));
    for (const node of [this.#table, this.#frame]) sizes.observe(node);
    page.signal.addEventListener('abort', () => sizes.disconnect());
    for (const type of ['scroll', 'resize']) {
      addEventListener(type, () => this.#scrolled(), { signal: page.signal, capture: true });
    }
  }

  /** `empty` is what to say without rows. */
  show(rows, { empty, from = 0, total = rows.length } = {}) {
    this.#rows = this.sort && !this.onslice ? sorted(rows, this.sort) : rows;
    this.#from = from;
    this.total = total;
    this.place = null;
    this.#table.hidden = total === 0;
    this.#table.className = this.isDense ? 'dense' : total > WHOLE_ROWS_MAX ? 'sliced' : 'whole';
    this.#table.setAttribute('aria-rowcount', total + 1);
    this.#empty.hidden = total > 0 || !empty;
    update(this.#empty, empty);
    update(this.#head,
      h('tr', { 'aria-rowindex': 1 }, this.columns.map(column => this.#title(column))));
    this.draw();
  }

  /** The rows that belong into the page now. */
  get slice() {
    if (this.total <= WHOLE_ROWS_MAX) return { from: 0, count: WHOLE_ROWS_MAX };
    const count = Math.ceil(innerHeight / this.#rowHeight) + 3 * MARGIN_ROWS;
    const above = -this.#frame.getBoundingClientRect().top / this.#rowHeight;
    const from = (Math.floor(above / MARGIN_ROWS) - 1) * MARGIN_ROWS;
    return { from: Math.max(0, Math.min(from, this.total - count)), count };
  }

  focus(key) {
    [...this.#body.rows].find(row => row.dataset.key === key)?.querySelector(TARGET)?.focus();
  }

  #scrolled() {
    const place = `${Object.values(this.slice)} ${innerWidth}`;
    if (this.total <= WHOLE_ROWS_MAX || place === this.place) return;
    this.place = place;
    this.draw();
    this.onslice?.();
  }

  draw() {
    const { from, count } = this.slice;
    const length = Math.min(count, this.total - from);
    update(this.#body, Array.from({ length }, (_, index) => this.#row(from + index)));
    const pad = () => this.#frame.style.padding =
      `${from * this.#rowHeight}px 0 ${(this.total - from - length) * this.#rowHeight}px`;
    pad(); // before anything is measured, or the page would be short for a moment and scroll
    if (length < this.total) {
      this.#rowHeight = this.#body.rows[1].getBoundingClientRect().height || this.#rowHeight;
      pad();
    }
  }

  #row(index) {
    const row = this.#rows[index - this.#from] ?? { note: '…' };
    const key = row.note ? `\0${index}` : this.keyOf(row);
    return h('tr', { 'aria-rowindex': index + 2, 'data-key': key }, row.note
      ? h('td.note.main', { colspan: this.columns.length }, row.note)
      : this.columns.map(column => this.#cell(column, row)));
  }

  #cell({ title, kind, cell, sort, field = sort, format = String }, row) {
    const node = h('td', { class: kind, 'data-label': title },
      [cell ? cell(row) : row[field] == null ? soft('–') : format(row[field])]);
    if (!this.isDense && node.textContent.length > UNBROKEN_LENGTH_MAX) {
      node.append(h('div.wraps', [...node.childNodes]));
    }
    return node;
  }

  #title({ title, kind, sort }) {
    if (!sort || !this.sort) return h('th', { scope: 'col', class: kind }, title);
    const orders = kind?.includes('number') ? [`-${sort}`, sort] : [sort, `-${sort}`];
    const direction = { [sort]: 'ascending', [`-${sort}`]: 'descending' }[this.sort];
    return h('th', { scope: 'col', class: kind, 'aria-sort': direction }, button(title, () => {
      this.sort = orders[this.sort === orders[0] ? 1 : 0];
      this.page.remember({ sort: this.sort });
      if (this.onslice) this.onslice();
      else this.show(this.#rows);
    }));
  }

  #step(event) {
    const way = { ArrowDown: 'nextSibling', ArrowUp: 'previousSibling' }[event.key];
    if (!way) return;
    event.preventDefault();
    let row = event.target.closest('tr')[way];
    while (row && !row.querySelector(TARGET)) row = row[way];
    row?.querySelector(TARGET).focus();
  }
}

export const PARTITION = { title: 'Partition', kind: 'main', cell: partitionName };

export const figure = (title, field, format, width) =>
  ({ title, kind: 'number', field, format, width });

/** A cell that is cut shows its whole text as a tooltip. */
function nameCutCell({ target }) {
  const cell = target.closest('td');
  const text = cell?.querySelector('.wraps') ?? cell;
  if (text && (text.scrollWidth > text.clientWidth || text.scrollHeight > text.clientHeight)) {
    cell.title = cell.textContent;
  }
}

/** A click anywhere in a row is one on its link, unless it selects text. */
function openRow({ target }) {
  if (!target.closest(TARGET) && getSelection().isCollapsed) {
    target.closest('tr')?.querySelector('a')?.click();
  }
}

/** By a field, or by "-field" descending; null is the least. */
export function sorted(rows, sort) {
  const [sign, name] = sort.startsWith('-') ? [-1, sort.slice(1)] : [1, sort];
  const value = row => row[name] ?? -Infinity;
  return rows.toSorted((a, b) => sign * ((value(a) > value(b)) - (value(a) < value(b))));
}
