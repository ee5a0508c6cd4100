// SPDX-License-Identifier: Apache-2.0
// The dialog that produces a record, or one like another.
import { call, isReachable, path } from './api.js';
import { base64Of, integerOf, isBinary, isInteger, partOf } from './bytes.js';
import { fill, h, update } from './dom.js';
import { size } from './format.js';
import { actionDialog, dialog, rowList } from './forms.js';
import { indent } from './json.js';
import { isFailureHeader, originOf } from './letters.js';
import { announce, field, input, link, select } from './widgets.js';

const EDITED_BYTES_MAX = 64 * 1024;
const TYPES = { avro: 'Avro', protobuf: 'Protobuf', json_schema: 'JSON Schema' };
const NULL = { data: null, isText: true, size: 0 };
const EMPTY = { ...NULL, data: '' };
const INTEGER_BITS = { int32: 32, int64: 64 };

function integerPart(text, bits) {
  if (!/^-?\d+$/.test(text) || BigInt.asIntN(bits, BigInt(text)) !== BigInt(text)) {
    throw new Error(`“${text}” is not an integer of ${bits} bits.`);
  }
  const view = new DataView(new ArrayBuffer(8));
  view.setBigInt64(0, BigInt(text));
  return { data: btoa(String.fromCharCode(...new Uint8Array(view.buffer, 8 - bits / 8))) };
}

/**
 * `schema` is the topic's schema for this part, and `decoded` the stored part as the page shows it.
 * What nobody edits is sent byte for byte as it was: a field would change its line ends, and
 * encoding it again could drop fields that the schema does not know.
 */
function partEditor(label, stored, control, { schema, decoded } = {}) {
  const own = decoded?.schemaId && decoded;
  const takesIntegers = !control.rows;
  const form = select(`${control.name}_form`, [], { oninput: show });
  let newest, schemas, typed;
  const message = input(`${control.name}_message`,
    { value: own?.message, placeholder: 'the schema’s first' });
  const messageField = field(`Protobuf message of the ${control.name}`, message);
  const warning = h('div');
  let data, isEdited = false;
  const isOriginal = () =>
    own && !isEdited && form.value === 'schema' && message.value === (own.message ?? '');

  function firstForm() {
    if (stored.data === null) return 'null';
    if (own) return typed;
    if (takesIntegers && isInteger(stored)) return `int${stored.size * 8}`;
    return isBinary(stored) || decoded?.error ? 'base64' : typed;
  }

  /** Offers the forms that fit a topic's schema, and keeps what was typed. */
  function setSchema(given) {
    const chosen = form.value;
    newest = given;
    schemas = {
      ...own && { schema: own.schemaId },
      ...newest?.id && newest.id !== own?.schemaId && { [own ? 'newest' : 'schema']: newest.id },
    };
    typed = schemas.schema ? 'schema' : 'text';
    const titleOf = id => `${id === newest?.id ? `${TYPES[newest.type]}, ` : ''}schema ${id}`;
    const plain = ['text', 'base64', ...takesIntegers ? Object.keys(INTEGER_BITS) : [], 'null'];
    fill(form, Object.entries(schemas).map(([value, id]) => h('option', { value }, titleOf(id))),
      plain.map(value => h('option', { value }, value)));
    form.value = chosen || firstForm();
    form.value ||= typed;
    show();
  }

  function show() {
    const isJson = own && form.value !== 'base64';
    if (!isEdited) {
      data = form.value === 'base64' ? base64Of(stored) : (isJson ? decoded : stored).data;
      if (form.value in INTEGER_BITS) data = integerOf(stored);
      data ??= '';
      const isLarge = (isJson ? decoded : stored).size > EDITED_BYTES_MAX;
      control.value = isLarge ? '' : isJson && control.rows ? indent(data) : data;
      control.placeholder = isLarge
        ? `The original ${size(stored.size)} are sent unless you type here`
        : form.value in schemas ? 'JSON' : '';
    }
    messageField.hidden = !(form.value in schemas && (newest?.type === 'protobuf' || own?.message));
    const fault = newest && !(form.value in schemas) && form.value !== 'null'
      ? 'is not encoded with' : isOriginal() && own.violation && 'does not fit';
    update(warning, fault && h('p.notice.warn',
      `The ${control.name} ${fault} the topic’s schema. Consumers may fail on it.`));
  }

  function read() {
    if (form.value === 'null') return NULL;
    if (isOriginal()) return { data: base64Of(stored) };
    if (form.value in INTEGER_BITS) return integerPart(data.trim(), INTEGER_BITS[form.value]);
    return { data, isText: form.value !== 'base64', schema: schemas[form.value],
      message: message.value.trim() || undefined };
  }

  control.oninput = () => {
    data = control.value;
    isEdited = true;
    control.placeholder = '';
    if (form.value === 'null') form.value = typed;
    show();
  };
  setSchema(schema);
  const node = [field(label, control), field(`${label} is`, form)];
  return { node, below: [messageField, warning], read, setSchema };
}

function headerEditor(header) {
  if (header && !partOf(header, 'name').isText) {
    throw new Error('A header name is not valid UTF-8, so it cannot be produced over HTTP.');
  }
  const name = input('header_name', { value: header?.name });
  const value = partEditor('Header value', header ? partOf(header, 'value') : EMPTY,
    input('header'));
  return {
    node: [field('Header', name), value.node],
    read: () => ({ name: name.value, ...value.read() }),
  };
}

/** Without a schema, a request has one encoding for all parts. */
function bodyOf(key, value, headers, partition) {
  const isText = [key, value, ...headers].every(part => part.isText);
  const encode = part => isText || part.schema ? part.data : base64Of(part);
  const record = { key: encode(key), value: encode(value), partition };
  for (const header of headers) {
    record.headers ??= Object.create(null);
    (record.headers[header.name] ??= []).push(encode(header));
  }
  const encoding = isText ? undefined : 'base64';
  if (!key.schema && !value.schema) return { records: [record], encoding };
  const encodingOf = part => part.schema ? 'schema_text' : encoding ?? 'utf8';
  return {
    records: [record], encoding: 'schema', unions: 'named',
    key_encoding: encodingOf(key), value_encoding: encodingOf(value), headers_encoding: encoding,
    schema_id: value.schema, schema_message: value.message,
    key_schema_id: key.schema, key_schema_message: key.message,
  };
}

const schemasOf = topic => call({ path: path`/topics/${topic}/schemas` });

const originNotice = ({ writer, topic, record }) => h('p.notice.plain.remark', h('span',
  `This is a dead letter of ${writer}. Its headers name `, h('code', topic), ' as its origin.',
  record.value === null && ' It has no value, so it may not be a copy of the record.'));

/** `stored` is a record as it is stored, and `decoded` is the same record as the page shows it. */
export async function produceDialog(shownTopic, produced, stored, decoded) {
  const origin = stored && originOf(stored);
  const like = origin?.record ?? stored;
  const topic = input('topic',
    { value: origin?.topic ?? shownTopic, required: true, oninput: rename, onchange: retarget });
  const name = () => topic.value.trim();
  // Sending tells if another topic is missing or forbidden.
  const schemas = await schemasOf(name()).catch(error => origin ? {} : Promise.reject(error));
  const editor = (label, blank, control) => partEditor(label,
    like ? partOf(like, control.name) : blank, control,
    { schema: schemas[control.name], decoded: like && partOf(decoded, control.name) });
  const key = editor('Key', NULL, input('key'));
  const value =
    editor('Value', EMPTY, h('textarea', { name: 'value', rows: 8, spellcheck: 'false' }));
  const failure = origin ? like.headers.filter(isFailureHeader) : [];
  const headers = rowList('header',
    like?.headers.filter(each => !failure.includes(each)) ?? [], headerEditor);
  const failureChoice = select('failure_headers',
    [['drop', 'Leave out'], ['keep', 'Keep']]);
  const readHeaders = () => [...headers.read(),
    ...failureChoice.value === 'keep' ? failure.map(each => headerEditor(each).read()) : []];
  const partitionField = field('Partition', input('partition',
    { type: 'number', min: 0, placeholder: 'by key', value: (origin ?? like)?.partition }),
  like && 'This is the original’s partition. Empty the field for another key or topic.');

  function rename() {
    const node = topic.closest('dialog');
    node.ariaLabel = `Produce to ${name()}`;
    fill(node.querySelector('h2'), node.ariaLabel);
  }

  async function retarget() {
    const asked = name();
    const found = await schemasOf(asked).catch(() => ({}));
    if (asked !== name()) return;
    key.setSchema(found.key);
    value.setSchema(found.value);
  }

  if (document.querySelector('dialog:not(.drawer)')) return; // a second click while it loaded
  actionDialog(`Produce to ${name()}`, {
    fields: [
      origin && originNotice(origin),
      like && h('div.fields.top', field('Topic', topic), partitionField),
      h('div.fields', key.node), key.below,
      h('div.fields.top', value.node), value.below,
      headers.node,
      failure.length > 0 && field('Headers about the failure', failureChoice,
        'Spring does not retry a record that keeps the count of its attempts.'),
      !like && partitionField,
    ],
    label: 'Send',
    request({ partition }) {
      if (!isReachable(name())) throw new Error('A browser cannot reach a topic of this name.');
      return {
        method: 'POST',
        path: path`/topics/${name()}/produce`,
        body: bodyOf(key.read(), value.read(), readHeaders(),
          partition ? Number(partition) : undefined),
      };
    },
    done({ results: [{ partition, offset }], warning }) {
      const place = `partition ${partition}, offset ${offset}`;
      announce('Written to ', link(path`/topics/${name()}/${partition}/${offset}`,
        name() === shownTopic ? place : `${name()}, ${place}`));
      produced?.();
      if (warning) dialog('Written, with a warning', h('p.notice.warn', warning));
    },
  });
}

/** Shows `button`, or `instead` once the page's topic turns out to be a mirror's copy. */
export function unlessMirrored(page, button, instead) {
  const place = h('span', button);
  const request = { path: path`/topics/${page.name}/partitions`, query: { count: 0 } };
  call(request, page.signal).then(
    ({ topic }) => topic.mirrored && fill(place, instead),
    () => null); // the page's own requests meet the same trouble and tell it
  return place;
}
