/** JSON for keys and values, shared by the CLI and HTTP. Never rename or remove a field. */

import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { WatchMessage } from './watch.js';

export interface StoredValue {
  readonly value: Uint8Array;
  readonly revision: number;
  /** Unix milliseconds, or null if the key does not expire. */
  readonly expiresAt: number | null;
  /** `ReJSON-RL` if `value` is the text of a JSON document. */
  readonly type?: string;
}

export interface KeyedValue extends StoredValue {
  readonly key: Uint8Array;
  /** The Redis type name. `value` is empty for types other than `string`. */
  readonly type: string;
}

interface WriteResult {
  readonly applied: boolean;
  readonly revision: number;
  readonly previous: Uint8Array | null;
}

/** `{key: …}` when the bytes are UTF-8, else `{keyBase64: …}`. */
export function bytesField<Name extends string>(
  name: Name,
  bytes: Uint8Array,
): Record<Name | `${Name}Base64`, string> {
  const buffer = asBuffer(bytes);
  const field = isUtf8(buffer)
    ? { [name]: buffer.toString('utf8') }
    : { [`${name}Base64`]: buffer.toString('base64') };
  return field as Record<Name | `${Name}Base64`, string>;
}

/** Formats as RFC 3339 in UTC. A time outside the range of `Date` stays in epoch milliseconds. */
export function formatTimestamp(epochMs: number | null): string | null {
  if (epochMs === null) return null;
  const date = new Date(epochMs);
  return Number.isNaN(date.getTime()) ? `${epochMs}` : date.toISOString();
}

export const valueJson = (key: Uint8Array, value: StoredValue): Record<string, unknown> => ({
  ...bytesField('key', key),
  ...bytesField('value', value.value),
  ...(value.type !== undefined && value.type !== 'string' && { type: value.type }),
  revision: value.revision,
  expiresAt: formatTimestamp(value.expiresAt),
});

export const notFoundJson = (key: Uint8Array): Record<string, unknown> => ({
  ...bytesField('key', key),
  found: false,
});

/** `revision` is the key's revision, or null if the key does not exist. */
export const writeResultJson = (key: Uint8Array, result: WriteResult): Record<string, unknown> => ({
  ...bytesField('key', key),
  revision: result.revision === 0 ? null : result.revision,
  applied: result.applied,
  ...(result.previous === null ? { previous: null } : bytesField('previous', result.previous)),
});

/** A collection has a `type` and a null `value`, which distinguishes it from an empty string. */
export function scanItemJson(item: KeyedValue, keysOnly: boolean): Record<string, unknown> {
  const { type } = item;
  if (type === 'string' && !keysOnly) return valueJson(item.key, item);
  return {
    ...bytesField('key', item.key),
    ...(keysOnly ? {} : { value: null }),
    ...(type === 'string' ? {} : { type }),
    revision: item.revision,
    expiresAt: formatTimestamp(item.expiresAt),
  };
}

/**
 * Encodes a scan cursor (the last key, so it survives resharding) as base64url. Prefixes a dot if
 * the result would be empty or look like a flag.
 */
export function encodeCursor(cursor: Uint8Array): string {
  const text = Buffer.from(cursor).toString('base64url');
  return text === '' || text.startsWith('-') ? `.${text}` : text;
}

export const decodeCursor = (text: string): Buffer | null =>
  /^(\.|[\w-])[\w-]*$/.test(text) ? Buffer.from(text.replace('.', ''), 'base64url') : null;

/** The inverse of `bytesField`. Throws `USAGE` unless exactly one valid form is given. */
export function decodeBytesField(name: string, text: string | undefined, base64?: string): Buffer {
  const input = text ?? base64;
  if (input === undefined || (text !== undefined && base64 !== undefined)) {
    throw new RkvError('USAGE', `each item needs exactly one of ${name} and ${name}Base64`);
  }
  const encoding = text === undefined ? 'base64' : 'utf8';
  const bytes = Buffer.from(input, encoding);
  // Buffer.from skips invalid base64 and replaces lone surrogates, which would store other bytes.
  const isExact = text !== undefined && !/[\ud800-\udfff]/.test(text);
  if (isExact || bytes.toString(encoding) === input) return bytes;
  throw new RkvError('USAGE', `a ${name} is not valid ${encoding}`);
}

/** Only the `put` of a string has a value. `valueOmitted` and `initial` appear only if true. */
export function watchMessageJson(message: WatchMessage): object {
  if (!('key' in message)) return message;
  const { type, key, value, valueType, revision, token } = message;
  return {
    type,
    ...bytesField('key', key),
    ...(value !== null && bytesField('value', value)),
    ...(valueType !== null && valueType !== 'string' && { valueType }),
    ...(message.isValueOmitted && { valueOmitted: true }),
    ...(message.isInitial && { initial: true }),
    revision,
    token,
  };
}
