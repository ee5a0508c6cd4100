// SPDX-License-Identifier: Apache-2.0
// The dialog that produces a record, or one like another.
import { call, isReachable, mayWrite, path } from './api.js';
import { base64Of, integerOf, isBinary, isInteger, partOf } from './bytes.js';
import { fill, h, update } from './dom.js';
import { size } from './format.js';
import { actionDialog, rowList } from './forms.js';
import { indent, stringify } from './json.js';
import { handledRequest, isFailureHeader, letterWarning, originOf } from './letters.js';
import { announce, button, field, input, link, select, warning } from './widgets.js';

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
  const notice = h('div');
  let data, isEdited = false, editedBytesMax = EDITED_BYTES_MAX;
  const opener = button(`Edit the ${control.name}`, () => {
    editedBytesMax = Infinity;
    show();
    control.focus();
  }, 'small');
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
      const isLarge = (isJson ? decoded : stored).size > editedBytesMax;
      opener.hidden = !isLarge;
      control.value = isLarge ? '' : isJson && control.rows ? indent(data) : data;
      control.placeholder = isLarge
        ? `The original ${size(stored.size)} are sent unless you type here`
        : form.value in schemas ? 'JSON' : '';
    }
    if (form.value === 'null') control.value = '';
    else if (isEdited) control.value = data;
    messageField.hidden = !(form.value in schemas && (newest?.type === 'protobuf' || own?.message));
    const fault = newest && !(form.value in schemas) && form.value !== 'null'
      ? 'is not encoded with' : isOriginal() && own.violation && 'does not fit';
    update(notice, fault && warning(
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
    opener.hidden = true;
    if (form.value === 'null') form.value = typed;
    if (!data && stored.data === null) form.value = 'null';
    show();
  };
  setSchema(schema);
  const node = [field(label, control), field(`${label} is`, form)];
  const state = () => form.selectedOptions[0].text + notice.textContent;
  return { node, below: [opener, messageField, notice], read, setSchema, state };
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
    read() {
      const part = { name: name.value, original: header, ...value.read() };
      if (part.name || header) return part;
      if (part.data) throw new Error('A header has a value, but no name.');
      return null;
    },
  };
}

/** Without a schema, a request has one encoding for all parts. */
function bodyOf(key, value, headers, partition) {
  const isText = [key, value, ...headers].every(part => part.isText);
  const encode = part => isText || part.schema ? part.data : base64Of(part);
  const record = { key: encode(key), value: encode(value), partition };
  if (key.data !== null && value.data === '') record.keep_empty = true;
  if (headers.length) record.header_list = headers.map(each => ({ [each.name]: encode(each) }));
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

const originNotice = ({ writer, topic, group, record }) => h('p.notice.plain.remark', h('span',
  `This is a dead letter of ${writer}. Its headers name `, h('code', topic), ' as its origin.',
  !group && ' Nothing records whether it was sent back before.',
  record.value === null && ' It has no value, so it may not be a copy of the record.'));

/** `stored` is a record as it is stored, and `decoded` is the same record as the page shows it. */
export async function produceDialog(shownTopic, produced, stored, decoded) {
  const origin = stored && originOf(stored);
  const like = origin?.record ?? stored;
  const topic = input('topic',
    { value: origin?.topic ?? shownTopic, required: true, oninput: rename,
      onchange: () => retarget().catch(() => null) });
  const name = () => topic.value.trim();
  // Sending tells if another topic is missing or forbidden.
  const schemas = await schemasOf(name()).catch(error => origin ? {} : Promise.reject(error));
  const editor = (label, blank, control) => partEditor(label,
    like ? partOf(like, control.name) : blank, control,
    { schema: schemas[control.name], decoded: like && partOf(decoded, control.name) });
  const text = h('textarea', { name: 'value', rows: 8, spellcheck: 'false' });
  function onkeydown(event) {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    text.focus();
  }
  const key = editor('Key', NULL, input('key', { onkeydown }));
  const value = editor('Value', EMPTY, text);
  const failure = origin ? like.headers.filter(isFailureHeader) : [];
  const headers = rowList('header',
    like?.headers.filter(each => !failure.includes(each)) ?? [], headerEditor);
  const failureChoice = select('failure_headers',
    [['drop', 'Leave out'], ['keep', 'Keep']]);
  const placeOf = ({ original }) => original ? like.headers.indexOf(original) : 2 ** 31;
  const readHeaders = () => [...headers.read().filter(Boolean),
    ...failureChoice.value === 'keep' ? failure.map(each => headerEditor(each).read()) : [],
  ].sort((a, b) => placeOf(a) - placeOf(b));
  const letterChoice = select('letter',
    [['handled', 'Leave it out'], ['kept', 'Send it too (it stays unmarked)']]);
  const letterField =
    origin?.group && field('A redrive, when it reaches this letter', letterChoice);
  const isHandled = () =>
    letterField && name() === origin.topic && letterChoice.value === 'handled';

  // The same record keeps its idempotency key, so it is stored once however often it is sent.
  const dialogId = crypto.getRandomValues(new BigUint64Array(1))[0].toString(36);
  const sent = [];
  function bodyFor({ partition }, isSending) {
    const body = bodyOf(key.read(), value.read(), readHeaders(),
      partition ? Number(partition) : undefined);
    const content = stringify(body);
    if (isSending && !sent.includes(content)) sent.push(content);
    const number = sent.indexOf(content);
    if (number >= 0) body.records[0].idempotency_key = `console-${dialogId}-${number}`;
    return body;
  }
  const partitionField = field('Partition', input('partition',
    { type: 'number', min: 0, placeholder: 'by key', value: (origin ?? like)?.partition }),
  like && 'This is the original’s partition. Empty the field for another key or topic.');

  function rename() {
    const node = topic.closest('dialog');
    node.ariaLabel = `Produce to ${name()}`;
    fill(node.querySelector('h2'), node.ariaLabel);
    if (letterField) letterField.hidden = name() !== origin.topic;
  }

  async function retarget() {
    const asked = name();
    const found = await schemasOf(asked)
      .catch(error => error.isInDoubt ? Promise.reject(error) : {});
    if (asked !== name()) return;
    key.setSchema(found.key);
    value.setSchema(found.value);
  }

  // Schemas arrive after an edit, so the form may have changed since the user last touched it.
  let seen;
  const look = () => seen = key.state() + value.state();
  look();
  async function check(values) {
    await retarget();
    if (seen !== look()) {
      throw new Error(`Nothing was sent yet: the schemas of ${name()} have changed this form.`);
    }
    bodyFor(values, true);
  }

  if (document.querySelector('dialog:not(.drawer)')) return; // a second click while it loaded
  actionDialog(`Produce to ${name()}`, {
    fields: h('div.stack', { oninput: look },
      origin && originNotice(origin),
      like && h('div.fields.top', field('Topic', topic), partitionField),
      h('div.fields', key.node), key.below,
      h('div.fields.top', value.node), value.below,
      headers.node,
      failure.length > 0 && field('Headers about the failure', failureChoice,
        'Spring does not retry a record that keeps the count of its attempts.'),
      letterField,
      !like && partitionField),
    label: 'Send',
    ifInDoubt: 'Send again soon, without an edit, and the record is stored only once.',
    check,
    effect: origin?.group && (() => letterWarning(shownTopic, stored)),
    request(values) {
      if (!isReachable(name())) throw new Error('A browser cannot reach a topic of this name.');
      const produce =
        { method: 'POST', path: path`/topics/${name()}/produce`, body: bodyFor(values) };
      if (!isHandled()) return produce;
      // The dry run comes first, so that a letter that cannot be marked is not sent either.
      const mark = dry_run => handledRequest(origin.group, shownTopic, stored, dry_run);
      return [mark(true), produce, mark()];
    },
    done(...answers) {
      const [{ partition, offset }] = answers.find(each => each.results).results;
      const place = `partition ${partition}, offset ${offset}`;
      announce('Written to ', link(path`/topics/${name()}/${partition}/${offset}`,
        name() === shownTopic ? place : `${name()}, ${place}`));
      produced?.();
    },
  });
}

/** Shows `control` if the user may write to the page's topic, or `instead` in a mirror's copy. */
export function ifWritable(page, control, instead) {
  const place = h('span');
  const request = { path: path`/topics/${page.name}/partitions`, query: { count: 0 } };
  const description = call(request, page.signal).catch(() => ({}));
  Promise.all([description, mayWrite(page.name, page.signal)]).then(
    ([{ topic }, isAllowed]) => fill(place, topic?.mirrored ? instead : isAllowed && control),
    () => null); // the page's own requests meet the same trouble and tell it
  return place;
}
