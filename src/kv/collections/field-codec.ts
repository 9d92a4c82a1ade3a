/**
 * What the rows of a hash hold beside the store's own bytes. A head: version, count of fields, and
 * the revision at which a field last got a deadline. A field: flags (1: a deadline of seven bytes
 * follows), value.
 */
import { assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { getUint56, putUint56, UINT56_BYTES } from '../../common/integers.js';

const HEAD_VERSION = 1;
const HEAD_BYTES = 1 + 2 * UINT56_BYTES;
const HAS_DEADLINE = 1;

export interface HashHead {
  readonly count: number;
  readonly dueRevision: Revision;
}

export interface Field {
  readonly value: Uint8Array;
  readonly deadline: EpochMs | null;
}

/** Bytes whose CRC was right and that no build of this version wrote. */
const unknown = (what: string): RkvError => new RkvError('CORRUPT', `${what} of no known form`);

export function encodeHashHead({ count, dueRevision }: HashHead): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES);
  bytes[0] = HEAD_VERSION;
  putUint56(bytes, 1, count);
  putUint56(bytes, 1 + UINT56_BYTES, dueRevision);
  return bytes;
}

export function decodeHashHead(value: Uint8Array): HashHead {
  const bytes = asBuffer(value);
  if (bytes.length !== HEAD_BYTES || bytes[0] !== HEAD_VERSION) throw unknown('the head of a hash');
  return {
    count: getUint56(bytes, 1),
    dueRevision: getUint56(bytes, 1 + UINT56_BYTES) as Revision,
  };
}

export function encodeField({ value, deadline }: Field): Buffer {
  assert(deadline === null || deadline >= 0, 'a deadline is not negative');
  const at = deadline === null ? 1 : 1 + UINT56_BYTES;
  const bytes = Buffer.allocUnsafe(at + value.length);
  bytes[0] = deadline === null ? 0 : HAS_DEADLINE;
  if (deadline !== null) putUint56(bytes, 1, deadline);
  bytes.set(value, at);
  return bytes;
}

export function decodeField(payload: Uint8Array): Field {
  const bytes = asBuffer(payload);
  if (bytes[0] === 0) return { value: bytes.subarray(1), deadline: null };
  if (bytes[0] !== HAS_DEADLINE || bytes.length < 1 + UINT56_BYTES) throw unknown('a field');
  return {
    value: bytes.subarray(1 + UINT56_BYTES),
    deadline: getUint56(bytes, 1) as EpochMs,
  };
}
