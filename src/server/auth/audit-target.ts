/** Makes the parameters of an administrative call safe to log: without secrets, and of a bounded size. */

import { asBuffer } from '../../common/bytes.js';

/** Matches `password` and `passwordHashes`, and Redis's `requirepass`, `masterauth` and `tls-key-file-pass`. */
export const SECRET_NAME = /password|(pass|auth)$/i;

const MAX_TEXT_LENGTH = 256;
/** Per array or object, so that one long list cannot push the other fields out of an entry. */
const MAX_ITEMS = 32;
/** For the whole entry, including nested values. */
const MAX_VALUES = 1024;

/** Cuts before decoding, since an argument can have hundreds of megabytes. */
function truncate(text: string | Uint8Array): string {
  const start =
    typeof text === 'string'
      ? text.slice(0, MAX_TEXT_LENGTH)
      : asBuffer(text).toString('utf8', 0, MAX_TEXT_LENGTH);
  return text.length > MAX_TEXT_LENGTH
    ? `${start}... (${text.length - MAX_TEXT_LENGTH} more)`
    : start;
}

/**
 * Returns a copy for JSON, in which bytes are text and fields with a `SECRET_NAME` are redacted.
 * The caller must redact secrets that have no field name, such as the arguments of a Redis command.
 */
export function auditTarget(parameters: object): unknown {
  let valuesLeft = MAX_VALUES;
  function copy(value: unknown): unknown {
    if (valuesLeft-- <= 0) return '...';
    if (typeof value === 'string' || value instanceof Uint8Array) return truncate(value);
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) {
      const items = value.slice(0, MAX_ITEMS).map(copy);
      return value.length > MAX_ITEMS
        ? [...items, `... (${value.length - MAX_ITEMS} more)`]
        : items;
    }
    const fields = Object.entries(value).filter(
      ([name, field]) => name !== 'timeoutMs' && field !== undefined,
    );
    const shown = fields.slice(0, MAX_ITEMS).map(([name, field]) => {
      // `noPassword` is a flag.
      const isSecret = typeof field !== 'boolean' && SECRET_NAME.test(name);
      return [truncate(name), isSecret ? '(redacted)' : copy(field)];
    });
    if (fields.length > MAX_ITEMS) shown.push(['...', `${fields.length - MAX_ITEMS} more`]);
    return Object.fromEntries(shown);
  }
  return copy(parameters);
}

/** The parameters of a Redis command. Only FLUSHDB depends on the selected database. */
export const commandTarget = (name: string, database: number, args: readonly Uint8Array[]) =>
  name === 'flushdb' ? { database, args } : { args };
