/** The commands of a write plan, and their arguments. */

import { MAX_MEMBER_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import { bulk } from '../../api/reply.js';
import { checkLength } from '../../api/request.js';
import { fromJsonBytes, type JsonBytes } from './records.js';

/** A command without its first argument, the key. */
export interface Operation {
  readonly name: string;
  readonly args: readonly Buffer[];
}

export const operation = (name: string, ...args: (Buffer | string | number)[]): Operation => ({
  name,
  args: args.map((arg) => (typeof arg === 'object' ? arg : bulk(String(arg)))),
});

/** @throws {RkvError} `LIMIT` if the bytes are too long. */
export function requireMaxLength(subject: string, bytes: Buffer, maxBytes: number): Buffer {
  const error = checkLength(subject, bytes.length, maxBytes);
  if (error !== null) throw error;
  return bytes;
}

export const toValue = (json: JsonBytes): Buffer =>
  requireMaxLength('an element', fromJsonBytes(json), MAX_VALUE_BYTES);
export const toName = (json: JsonBytes): Buffer =>
  requireMaxLength('a field or member', fromJsonBytes(json), MAX_MEMBER_BYTES);
