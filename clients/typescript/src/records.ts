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
  headers?: Record<string, Text | Text[]> | { name: string; value: Text; value_encoding: string }[];
  headers_encoding?: string;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns a new record's fields for its key or its value. */
export function encode(name: string, part: unknown): object {
  if (!(part instanceof Uint8Array)) return { [name]: part };
  return { [name]: part.toBase64(), [`${name}_encoding`]: "base64" };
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

export function messageOf<T>(topic: string, record: RawRecord): Message<T> {
  const { partition, offset, headers = [] } = record;
  const entries = Array.isArray(headers)
    ? headers.map((each) => [each.name, decode(each.value, each.value_encoding)])
    : Object.entries(headers).map(([name, value]) =>
        [name, decode([value].flat().at(-1), record.headers_encoding)]);
  return {
    topic, partition, offset,
    timestampMs: record.timestamp_ms,
    key: decode(record.key, record.key_encoding),
    value: decode(record.value, record.value_encoding) as T,
    valueError: record.value_error,
    headers: Object.fromEntries(entries),
  };
}
