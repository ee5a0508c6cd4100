// SPDX-License-Identifier: Apache-2.0
// #/topics/T/P/O: one record, in a drawer over the list.
import { call, mayWrite, path, send, session } from './api.js';
import {
  DECODED, WHOLE_BYTES, base64Of, bytesOf, glimpse, hexDump, integerOf, isBinary, isInteger,
  listing, partOf,
} from './bytes.js';
import { fill, h } from './dom.js';
import { counted, size } from './format.js';
import { dialog } from './forms.js';
import { indent, isJson, withLetters } from './json.js';
import { letterWarning, originOf } from './letters.js';
import { panel } from './panel.js';
import { produceDialog } from './produce.js';
import { moment, zone } from './time.js';
import { transactionNames } from './transactions.js';
import {
  button, copyButton, curlBox, facts, link, problem, quickButton, saveBlob, warning, writeButton,
} from './widgets.js';

const SHOWN_BYTES = 64 * 1024;

/** Key or value, in the forms that fit it. `whole(form)` fetches the record uncut. */
function partView(title, record, whole, ...actions) {
  const name = title.toLowerCase();
  const part = partOf(record, name);
  const violation = part.violation &&
    h('p.notice.bad', `This ${name} does not fit the topic’s schema: ${part.violation}.`);
  if (!part.size) return h('section.row', h('h3', title), glimpse(part), violation);
  const isCut = part.size > SHOWN_BYTES;
  const integer = name === 'key' && integerOf(part);
  const isNumber = integer && isInteger(part);
  const forms = Object.entries({
    JSON: part.isText && isJson(part.data, isCut) &&
      (() => listing(withLetters(indent(part.data)), { isJson: true })),
    Text: part.isText && (() => listing(part.data)),
    Hex: !part.schemaId && (() => listing(hexDump(bytesOf(part), innerWidth < 760 ? 6 : 16))),
    Integer: integer && (() => listing(integer)),
  }).filter(([, make]) => make);
  const body = h('div');
  const switches = forms.map(([label], index) => button(label, () => choose(index), 'small'));

  function choose(chosen) {
    switches.forEach((node, index) => node.setAttribute('aria-pressed', index === chosen));
    fill(body, forms[chosen][1]());
  }

  choose(isNumber ? forms.length - 1 : 0);
  return h('section.stack',
    h('div.heading',
      h('div.row', h('h3', title), forms.length > 1 && h('div.switch', switches)),
      h('div.row', copyButton(`Copy ${name}${part.isText || isNumber ? '' : ' as base64'}`,
        async () => isNumber ? integer : (isCut ? await whole(DECODED) : record)[name]), actions)),
    part.schemaId && h('small', `Decoded with schema ${part.schemaId}.`),
    part.error && !isNumber && h('small', `Not decoded: ${part.error}.`),
    violation,
    isCut && h('small',
      `The first ${size(SHOWN_BYTES)} of ${size(part.size)} are shown. Copying takes all bytes.`),
    body);
}

function headerView(header) {
  const value = partOf(header, 'value');
  const name = glimpse(partOf(header, 'name'), { most: SHOWN_BYTES });
  if (!isBinary(value) && !isInteger(value) && value.data?.includes('\n')) { // a stack trace
    return [h('dt.multiline', name),
      h('dd.multiline', { tabindex: 0 }, listing(value.data.replaceAll('\r\n', '\n')))];
  }
  const shown = isBinary(value) ? { ...value, data: base64Of(value), isText: false } : value;
  return [h('dt', name), h('dd', glimpse(shown, { most: SHOWN_BYTES, mayBeInteger: true }))];
}

function headersView({ headers, header_count }) {
  return header_count > 0 && h('section.stack', h('h3', 'Headers'),
    h('dl.pairs', headers.map(headerView)),
    header_count > headers.length && h('small',
      `Not shown: ${counted(header_count - headers.length, 'more header')}.`));
}

/** A link cannot carry the key, so the bytes are fetched first. */
const download = async (request, name) => saveBlob(await (await send(request)).blob(), name);

export function recordDrawer(page, { closed, produced }) {
  const [partition, offset] = page.rest.split('/').map(BigInt);
  const topic = path`/topics/${page.name}`;
  const requestFor = (preview_bytes, form = DECODED) => ({ path: `${topic}/records`,
    query: { partition, offset, order: 'oldest', max_records: 1, preview_bytes, ...form } });
  const valueRequest = { path: `${topic}/records/${page.rest}/value`, flags: '-OJ' };
  const isIt = record => record && BigInt(record.offset) === offset;
  const body = h('div.stack');
  const trouble = h('div');

  async function whole(form = {}) {
    const [record] = (await call(requestFor(WHOLE_BYTES, form))).records;
    if (!isIt(record)) throw new Error('The record has been removed in the meantime.');
    return record;
  }

  async function repeat() {
    try {
      const [stored, decoded] = await Promise.all([whole(), whole(DECODED)]);
      await produceDialog(page.name, () => {
        node.close();
        produced();
      }, stored, decoded);
    } catch (error) {
      fill(trouble, problem(error));
    }
  }

  /** Why an offset below the stable one has no committed record. */
  async function causeOfGap(start, policy) {
    if (offset < start) return 'was removed by retention or a trim';
    const request = requestFor(0);
    request.query.isolation = 'read_uncommitted';
    if (isIt((await call(request, page.signal)).records[0])) {
      return 'belongs to an aborted transaction';
    }
    return policy?.includes('compact') ?? true // an ACL can hide the policy
      ? 'was removed by compaction, or is the marker that ends a transaction'
      : 'is the marker that ends a transaction, or lies in a gap that a recovery left';
  }

  function missing(next) {
    const text = h('p.empty');

    function show({ topic: totals, open_transactions = [], partitions: [row] }) {
      const open = open_transactions.find(each => each.partition === row.partition);
      if (offset >= row.high_watermark) {
        fill(text, `Offset ${offset} is not written yet: `,
          `the partition ends before ${row.high_watermark}.`);
      } else if (open && offset >= open.stable_offset) {
        fill(text, `Offset ${offset} cannot be read yet: an open transaction blocks consumers at `,
          `offset ${open.stable_offset}. `, transactionNames(page, [row.partition]));
      } else {
        causeOfGap(row.start_offset, totals.cleanup_policy).then(
          cause => fill(text, `Offset ${offset} ${cause}. `,
            next && link(`${topic}/${partition}/${next.offset}`, `The next is at ${next.offset}.`)),
          error => fill(trouble, problem(error)));
      }
    }

    const request = { path: `${topic}/partitions`, query: { from: partition, count: 1 } };
    return panel(page, { request, show }, text);
  }

  /** The copy can go to any topic, but ACLs reveal only what they allow for a given one. */
  async function expand({ records: [record] }, signal) {
    const mayRepeat = session.identity.key?.acls.some(acl => acl.action === 'write') ||
      await mayWrite(isIt(record) && originOf(record)?.topic || page.name, signal);
    return { record, mayRepeat, sent: isIt(record) && await letterWarning(page.name, record) };
  }

  const show = ({ record, mayRepeat, sent }) => fill(body, !isIt(record) ? missing(record) : [
    sent && warning(sent),
    h('div.heading',
      facts({ [`Time (${zone})`]: moment(record.timestamp_ms), Size: size(record.size_bytes) }),
      h('div.row',
        copyButton('Copy link', () => new URL(`#${topic}/${partition}/${offset}`, location).href),
        mayRepeat && writeButton('Produce again…', repeat, 'small'))),
    partView('Key', record, whole),
    headersView(record),
    partView('Value', record, whole, quickButton('Download', 'Downloaded',
      () => download(valueRequest, `${page.name}-${partition}-${offset}.bin`))),
    curlBox({}, requestFor(SHOWN_BYTES), valueRequest),
  ]);

  const node = dialog(`Partition ${partition}, offset ${offset}`,
    panel(page, { request: requestFor(SHOWN_BYTES), expand, show }, trouble, body));
  node.classList.add('drawer');
  node.onclose = closed;
  node.onpointerdown = ({ clientX }) => {
    if (clientX < node.offsetLeft) node.close();
  };
  return node;
}
