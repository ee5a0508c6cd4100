// SPDX-License-Identifier: Apache-2.0
// Saves the records that were found as JSON lines or CSV. Records are saved whole, or not at all.
import { call, path, unconfirmed } from './api.js';
import { DECODED, WHOLE_BYTES, bytesOf, partOf } from './bytes.js';
import { fill, h } from './dom.js';
import { count, counted, size } from './format.js';
import { dialog } from './forms.js';
import { stringify } from './json.js';
import { moment, zone } from './time.js';
import { announce, field, problem, saveBlob, select, soft, warning } from './widgets.js';

const FILE_BYTES_MAX = 256 * 2 ** 20;

// Where a cell could begin with a formula. Spreadsheets that split at semicolons or tabs ignore the
// quotes, so a cell may also begin after one of those, or after a line break.
const FORMULA = /(^|[;\t\r\n])(?=(?:[^\S\t\r\n]|["\0])*[=+\-@＝＋－＠])/g;
// A cell that is wholly a number, with a decimal point or a decimal comma, is no formula.
const NUMBERS = [/^[+-](?=\.?\d)(\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d*)?(e[+-]?\d+)?$/i,
  /^[+-](?=,?\d)(\d*|[1-9]\d{0,2}(\.\d{3})+)(,\d*)?(e[+-]?\d+)?$/i];

const guarded = text => NUMBERS.some(form => form.test(text)) ? text : text.replace(FORMULA, "$1'");
const FIELDS = ['partition', 'offset', 'timestamp_ms', 'key', 'key_encoding', 'value',
  'value_encoding'];

/** Spreadsheets need a byte order mark to recognize UTF-8, but programs take it for data. */
function csvFormat(textOf, mark = '') {
  const cellOf = value =>
    typeof value === 'string' ? `"${textOf(value).replaceAll('"', '""')}"` : value ?? '';
  const rowOf = cells => cells.map(cellOf).join(',') + '\r\n';
  return {
    extension: 'csv',
    head: () => mark + rowOf([`time (${zone})`, ...FIELDS, 'headers']),
    line: record => rowOf([moment(record.timestamp_ms),
      ...FIELDS.map(name => partOf(record, name).data), stringify(record.headers)]),
  };
}

const FORMATS = {
  jsonl: { extension: 'jsonl', head: () => '', line: record => stringify(record) + '\n' },
  csv: csvFormat(guarded, '\ufeff'),
  exact_csv: csvFormat(String),
};

const isCut = record => record.headers.length < record.header_count ||
  [record, ...record.headers].some(holder => ['key', 'name', 'value'].some(name =>
    holder[name] != null && bytesOf(partOf(holder, name)).length < partOf(holder, name).size));

/** The list holds only the beginning of a large record. */
async function whole(topic, record, signal) {
  if (!isCut(record)) return record;
  const { partition, offset } = record;
  const { records: [found] } = await call({ path: path`/topics/${topic}/records`, query: {
    partition, offset, order: 'oldest', max_records: 1, preview_bytes: WHOLE_BYTES, ...DECODED,
  } }, signal);
  if (found?.offset === offset && !isCut(found)) return found;
  throw new Error(`Offset ${offset} of partition ${partition} was removed, or is too large.`);
}

/** `all(signal)` yields pages of all records that match; it is left out if they are all `listed`.
 * `lacking` says what is missing from the list. */
export function downloadDialog(topic, { listed, lacking, all, prefersAll }) {
  const format = select('format',
    [['jsonl', 'JSON lines'], ['csv', 'CSV for spreadsheets'], ['exact_csv', 'CSV for programs']]);
  const scope = select('scope', [['listed', `The ${count(listed.length)} in the list`],
    ...all ? [['all', 'All that match']] : []], { value: all && prefersAll ? 'all' : 'listed' });
  const state = h('div');
  let work;

  async function save({ extension, head, line }, signal) {
    const isAll = scope.value === 'all';
    const lines = [];
    let bytes = 0;
    for await (const records of isAll ? all(signal) : [listed]) {
      for (const record of records) {
        lines.push(line(await whole(topic, record, signal)));
        if ((bytes += lines.at(-1).length) > FILE_BYTES_MAX) {
          throw new Error(`The file would exceed ${size(FILE_BYTES_MAX)}. ` +
            'Narrow the search, or use esk topic export.');
        }
      }
      fill(state, soft(`${counted(lines.length, 'record')} so far…`));
    }
    signal.throwIfAborted();
    const isIncomplete = lacking && !isAll;
    const mark = (isIncomplete ? '.incomplete' : '') + (unconfirmed.size ? '.unconfirmed' : '');
    saveBlob(new Blob([head()].concat(lines)), `${topic}${mark}.${extension}`);
    announce(`Downloaded ${counted(lines.length, 'record')}`,
      isIncomplete ? `, without ${lacking}.` : '.');
    node.close();
  }

  function onsubmit(event) {
    event.preventDefault();
    work?.abort();
    const { signal } = work = new AbortController();
    fill(state, soft('Loading…'));
    save(FORMATS[format.value], signal)
      .catch(error => signal.aborted || fill(state, problem(error)));
  }

  const node = dialog('Download records', h('form.stack', { onsubmit },
    h('div.fields', field('Records', scope), field('Format', format)),
    h('small', 'CSV for spreadsheets puts an apostrophe before text that could run as a ' +
      'formula, also inside a value. The other formats keep text unchanged.'),
    lacking &&
      warning(`The list lacks ${lacking}, so a file of it has “incomplete” in its name.`),
    state, h('div.row', h('button.primary', 'Save file'))));
  node.addEventListener('close', () => work?.abort());
  addEventListener('hashchange', () => work?.abort(), { once: true });
}
