/** JSON output of the key-value commands. Scripts depend on it: never rename or remove a field. */
import type { KeyValue, Value, WriteResult } from '../client/types.js';
import { bytesField } from './bytes.js';

/** Formats as RFC 3339 in UTC. A time outside the range of `Date` stays in epoch milliseconds. */
export function formatTimestamp(epochMs: number | null): string | null {
  if (epochMs === null) return null;
  const date = new Date(epochMs);
  return Number.isNaN(date.getTime()) ? `${epochMs}` : date.toISOString();
}

export const valueJson = (key: Uint8Array, value: Value): Record<string, unknown> => ({
  ...bytesField('key', key),
  ...bytesField('value', value.value),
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
export function scanItemJson(item: KeyValue, keysOnly: boolean): Record<string, unknown> {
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
