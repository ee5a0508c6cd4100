// SPDX-License-Identifier: Apache-2.0
// Records as programs see them, and their forms in the HTTP API.

export interface Place {
  topic: string;
  partition: number;
  offset: number;
}

/** With `duplicate`, an earlier attempt or send had stored the record. */
export interface Written extends Place {
  duplicate: boolean;
}

/** A record that was read. Nothing checks that its value has the type T. */
export interface Message<T = unknown> extends Place {
  timestampMs: number;
  /** A string, bytes or null, or any JSON value if the topic has a schema for keys. */
  key: unknown;
  value: T;
  /** Why the value is only its text or its bytes: it is not JSON, or does not fit its schema. */
  valueError: string | undefined;
  /** Of a repeated header, the last value counts. */
  headers: Record<string, string | Uint8Array | null>;
}

/** A record of a feed. A feed that starts after `cursor` misses no later record. */
export interface FeedEvent<T = unknown> extends Message<T> {
  cursor: string;
}

type Text = string | null;
type Exact = { rawJSON(text: string): unknown };

export interface RawRecord {
  partition: number;
  offset: number;
  timestamp_ms: number;
  key: unknown;
  key_encoding?: string;
  value: unknown;
  value_encoding?: string;
  value_error?: string;
  /** A consume has an object, and a take and a feed have a list. */
  headers?: Record<string, Text | Text[]>
    | { name: string; name_encoding?: string; value: Text; value_encoding: string }[];
  headers_encoding?: string;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns a new record's fields for its key or its value. */
export function encode(name: string, part: unknown): object {
  const bytes = part instanceof ArrayBuffer ? new Uint8Array(part)
    : ArrayBuffer.isView(part) && new Uint8Array(part.buffer, part.byteOffset, part.byteLength);
  return bytes ? { [name]: bytes.toBase64(), [`${name}_encoding`]: "base64" } : { [name]: part };
}

/** Writes a bigint exactly. Refuses what JSON would turn into null, which is also a tombstone. */
export function jsonOf(whole: object): string {
  return JSON.stringify(whole, function (this: Record<string, unknown>, name, value) {
    if (typeof value === "number" ? !Number.isFinite(value) : value === null && this[name]) {
      throw new RangeError(`JSON cannot hold the ${this[name]} in "${name}"`);
    }
    return typeof value === "bigint" ? (JSON as unknown as Exact).rawJSON(String(value)) : value;
  });
}

/** An integer whose digits a number would change becomes a bigint. */
export function parse(text: string) {
  if (!/[:,[\s]-?\d{16}/.test(text)) return JSON.parse(text); // A reviver is much slower.
  return JSON.parse(text, (_, value, { source = "" }: { source?: string } = {}) =>
    (/^-?\d{16,}$/.test(source) && source !== String(value) ? BigInt(source) : value));
}

/** Without a compiler, a misspelt option would be ignored, and a feed would show all records. */
export function checkOptions(what: string, options: object, names: string): void {
  if (typeof options !== "object") throw new TypeError(`${what} takes its options in an object`);
  const unknown = Object.keys(options).find((name) => !names.split(", ").includes(name));
  if (unknown) throw new TypeError(`${what} has no option ${unknown}, but ${names}`);
}

export interface ReadOptions {
  /** Decodes keys and values with their schemas. */
  schema?: boolean;
  /** Returns each value as a Uint8Array. */
  raw?: boolean;
}

export function encodingOf({ schema, raw }: ReadOptions): string {
  if (schema && raw) throw new TypeError("give either schema or raw");
  return schema ? "schema" : raw ? "base64" : "json";
}

/** Text in base64 is returned as text too, because one binary header has all others encoded. */
function decode<T>(part: T, encoding: string | undefined): T | string | Uint8Array {
  if (encoding !== "base64" || typeof part !== "string") return part;
  const bytes = Uint8Array.fromBase64(part);
  try {
    return utf8.decode(bytes);
  } catch {
    return bytes;
  }
}

export function messageOf<T>(topic: string, record: RawRecord, encoding: string): Message<T> {
  const { partition, offset, headers = [] } = record;
  const entries = Array.isArray(headers)
    ? headers.map((each) =>
        [decode(each.name, each.name_encoding), decode(each.value, each.value_encoding)])
    : Object.entries(headers).map(([name, value]) =>
        [name, decode([value].flat().at(-1), record.headers_encoding ?? encoding)]);
  return {
    topic, partition, offset,
    timestampMs: record.timestamp_ms,
    key: decode(record.key, record.key_encoding ?? encoding),
    value: (encoding === "base64" && typeof record.value === "string"
      ? Uint8Array.fromBase64(record.value) : decode(record.value, record.value_encoding)) as T,
    valueError: record.value_error,
    headers: Object.fromEntries(entries),
  };
}
