// SPDX-License-Identifier: Apache-2.0
// The dialog that produces a record, or one like another.
import { call, path } from './api.js';
import { base64Of, partOf } from './bytes.js';
import { fill, h, update } from './dom.js';
import { size } from './format.js';
import { actionDialog, rowList } from './forms.js';
import { indent } from './json.js';
import { announce, field, input, link, select } from './widgets.js';

const EDITED_BYTES_MAX = 64 * 1024;
const TYPES = { avro: 'Avro', protobuf: 'Protobuf', json_schema: 'JSON Schema' };
const NULL = { data: null, isText: true, size: 0 };
const EMPTY = { ...NULL, data: '' };

/**
 * `newest` is the topic's schema for this part, and `decoded` the stored part as the page shows it.
 * What nobody edits is sent byte for byte as it was: a field would change its line ends, and
 * encoding it again could drop fields that the schema does not know.
 */
function partEditor(label, stored, control, { newest, decoded } = {}) {
  const own = decoded?.schemaId && decoded;
  const schemas = {
    ...own && { schema: own.schemaId },
    ...newest?.id && newest.id !== own?.schemaId && { [own ? 'newest' : 'schema']: newest.id },
  };
  const titleOf = id => id === newest?.id ? `${TYPES[newest.type]}, schema ${id}` : `schema ${id}`;
  const typed = schemas.schema ? 'schema' : 'text';
  const isTyped = own || stored.isText && !decoded?.error;
  const form = select(`${control.name}_form`,
    [...Object.entries(schemas).map(([name, id]) => [name, titleOf(id)]),
      'text', 'base64', 'null'],
    { value: stored.data === null ? 'null' : isTyped ? typed : 'base64', oninput: show });
  const message = input(`${control.name}_message`,
    { value: own?.message, placeholder: 'the schema’s first' });
  const messageField = field(`Protobuf message of the ${control.name}`, message);
  const warning = h('div');
  let data, isEdited = false;
  const isOriginal = () =>
    own && !isEdited && form.value === 'schema' && message.value === (own.message ?? '');

  function show() {
    const isJson = own && form.value !== 'base64';
    if (!isEdited) {
      data = form.value === 'base64' ? base64Of(stored) : (isJson ? decoded : stored).data;
      data ??= '';
      const isLarge = (isJson ? decoded : stored).size > EDITED_BYTES_MAX;
      control.value = isLarge ? '' : isJson && control.rows ? indent(data) : data;
      control.placeholder = isLarge
        ? `The original ${size(stored.size)} are sent unless you type here`
        : form.value in schemas ? 'JSON' : '';
    }
    messageField.hidden = !(form.value in schemas && (newest?.type === 'protobuf' || own?.message));
    const fault = newest && ['text', 'base64'].includes(form.value) ? 'is not encoded with'
      : isOriginal() && own.violation && 'does not fit';
    update(warning, fault && h('p.notice.warn',
      `The ${control.name} ${fault} the topic’s schema. Consumers may fail on it.`));
  }

  function read() {
    if (form.value === 'null') return NULL;
    if (isOriginal()) return { data: base64Of(stored) };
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
  show();
  const node = [field(label, control), field(`${label} is`, form)];
  return { node, below: [messageField, warning], read };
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

/** `like` is a record as it is stored, and `decoded` is the same record as the page shows it. */
export async function produceDialog(topic, produced, like, decoded) {
  const schemas = await call({ path: path`/topics/${topic}/schemas` });
  const editor = (label, blank, control) => partEditor(label,
    like ? partOf(like, control.name) : blank, control,
    { newest: schemas[control.name], decoded: like && partOf(decoded, control.name) });
  const key = editor('Key', NULL, input('key'));
  const value =
    editor('Value', EMPTY, h('textarea', { name: 'value', rows: 8, spellcheck: 'false' }));
  const headers = rowList('header', like?.headers ?? [], headerEditor);
  if (document.querySelector('dialog:not(.drawer)')) return; // a second click while it loaded
  actionDialog(`Produce to ${topic}`, {
    fields: [
      h('div.fields', key.node), key.below,
      h('div.fields.top', value.node), value.below,
      headers.node,
      field('Partition', input('partition',
        { type: 'number', min: 0, placeholder: 'by key', value: like?.partition }),
      like && 'This is the original’s partition. If you change the key, empty this field.'),
    ],
    label: 'Send',
    request: ({ partition }) => ({
      method: 'POST',
      path: path`/topics/${topic}/produce`,
      body: bodyOf(key.read(), value.read(), headers.read(),
        partition ? Number(partition) : undefined),
    }),
    done({ results: [{ partition, offset }] }) {
      announce('Written to ', link(path`/topics/${topic}/${partition}/${offset}`,
        `partition ${partition}, offset ${offset}`));
      produced?.();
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
