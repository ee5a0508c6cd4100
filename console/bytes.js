// SPDX-License-Identifier: Apache-2.0
// Showing a record's parts (key, value, a header's name and value), whatever their bytes are.
import { h } from './dom.js';
import { badge } from './widgets.js';

const ROW_CHARACTERS = 300;
const LINES_PER_BLOCK = 100;

/** Asks for records with a schema as JSON texts, which keep every digit of their numbers and the
 * branches of their unions, and for a check against the topic's schemas. */
export const DECODED = { decode: 'schema_text', unions: 'named', check: 'schema' };

/** The largest `preview_bytes`, with which a record is not cut. */
export const WHOLE_BYTES = 16 * 2 ** 20;

/** A compacted topic stores the empty value of an HTTP or ES01 client as null. */
const isTombstone = record => record.key != null && record.value_bytes === 0 && !record.keep_empty;

/** {data: text, base64 or null; isText; size: of the whole, which the data may be the start of;
 * schemaId, message: if the data is decoded; error: why it could not be decoded; violation: why it
 * does not fit the topic's schema} */
export const partOf = (holder, name) => ({
  data: name === 'value' && isTombstone(holder) ? null : holder[name],
  isText: holder[`${name}_encoding`] !== 'base64',
  size: holder[`${name}_text_bytes`] ?? holder[`${name}_bytes`],
  schemaId: holder[`${name}_schema_id`],
  message: holder[`${name}_schema_message`],
  error: holder[`${name}_error`],
  violation: holder[`${name}_violation`],
});

export const bytesOf = ({ data, isText }) => isText
  ? new TextEncoder().encode(data) : Uint8Array.from(atob(data), letter => letter.charCodeAt(0));

export function base64Of(part) {
  if (!part.isText || part.data === null) return part.data;
  return btoa(Array.from(bytesOf(part), byte => String.fromCharCode(byte)).join(''));
}

/** Returns the signed big-endian number of a part of 4 or 8 bytes, as Java writes it, or null. */
export function integerOf(part) {
  if (part.schemaId || ![4, 8].includes(part.size)) return null;
  const view = new DataView(bytesOf(part).buffer);
  if (view.byteLength !== part.size) return null;
  return String(part.size === 4 ? view.getInt32(0) : view.getBigInt64(0));
}

/** The bytes of small numbers are valid UTF-8, but not text. A longer text, such as an error
 * message, may well quote a control character. */
export const isBinary = part => !part.isText || part.size <= 16 && /[\0-\x06]/.test(part.data);

/** Whether a key or a header's value is best shown as an integer. */
export const isInteger = part => !part.violation && integerOf(part) !== null &&
  (isBinary(part) || part.data[0] < ' ');

// Characters that are invisible, that turn their neighbours around, or that look like a sign.
const SIGNED = /[\0-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\u2400-\u241f\ufeff]|‹(?=U\+)/g;

export const visible = text => text.replace(SIGNED,
  letter => letter < ' ' ? String.fromCharCode(0x2400 + letter.charCodeAt(0))
    : `‹U+${letter.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}›`);

/** Undoes `visible`, so that a text that was copied from the page can be searched for. */
export const withoutSigns = text => text.replace(/[\u2400-\u241f]|‹U\+([\dA-F]{4})›/g,
  (sign, code) => String.fromCharCode(code ? parseInt(code, 16) : sign.charCodeAt(0) - 0x2400));

export const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(' ');
const characters = bytes => String.fromCharCode(...bytes).replace(/[^ -~]/g, '.');

export function hexDump(bytes, width) {
  return Array.from({ length: Math.ceil(bytes.length / width) }, (_, line) => {
    const piece = bytes.subarray(line * width, (line + 1) * width);
    const position = (line * width).toString(16).padStart(4, '0');
    return `${position}  ${hex(piece).padEnd(width * 3)} ${characters(piece)}`;
  }).join('\n');
}

/** One line of a part, with `found` marked and brought into sight. */
export function glimpse(part, { found, most = ROW_CHARACTERS, mayBeInteger } = {}) {
  if (!part.size) return badge('plain', part.data === null ? 'null' : 'empty');
  if (mayBeInteger && isInteger(part)) {
    return [h('code', integerOf(part)), ' ', badge('plain', `int${part.size * 8}`)];
  }
  if (!part.isText) {
    const bytes = bytesOf(part).subarray(0, Math.max(most / 32, 12));
    const more = bytes.length < part.size ? ' …' : '';
    return [badge('plain', part.error ? 'not decoded' : 'binary'), ' ',
      h('code', `${hex(bytes)}${more} ${characters(bytes)}`)];
  }
  const piece = (from, to) => visible(part.data.slice(from, to));
  const at = found ? part.data.indexOf(found) : -1;
  if (at < 0) return h('code', piece(0, most), part.data.length > most && '…');
  const [from, end] = [at > 40 ? at - 20 : 0, at + found.length];
  return h('code', from > 0 && '…', piece(from, at), h('mark', piece(at, end)),
    piece(end, end + most));
}

function colour(json) {
  return json.split(/("[^"\\]*(?:\\.[^"\\]*)*":?)/).map((text, index) =>
    index % 2 ? h(text.endsWith(':') ? 'span.name' : 'span.string', text) : text);
}

/** Long text in blocks, which the browser lays out only when they come into sight. */
export function listing(text, { isJson = false } = {}) {
  const lines = visible(text).split('\n');
  const blocks = Array.from({ length: Math.ceil(lines.length / LINES_PER_BLOCK) }, (_, index) =>
    lines.slice(index * LINES_PER_BLOCK, (index + 1) * LINES_PER_BLOCK).join('\n'));
  return h('pre.listing', blocks.map((block, index) =>
    h(index ? 'span.later' : 'span', isJson && index < 5 ? colour(block) : block)));
}
