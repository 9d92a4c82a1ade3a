/**
 * Encodes the payloads of a hash's records.
 *
 * - Metadata: version, field count, and the revision at which a field was last given an expiry.
 * - Field: a flags byte, a 7-byte expiry if `HAS_EXPIRY` is set, and the value.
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

/** For a record with a valid CRC but an unknown format. */
const unknown = (what: string): RkvError =>
  new RkvError('CORRUPT', `cannot decode ${what}: unknown format`);

export function encodeHashHead({ count, dueRevision }: HashHead): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES);
  bytes[0] = HEAD_VERSION;
  putUint56(bytes, 1, count);
  putUint56(bytes, 1 + UINT56_BYTES, dueRevision);
  return bytes;
}

export function decodeHashHead(value: Uint8Array): HashHead {
  const bytes = asBuffer(value);
  if (bytes.length !== HEAD_BYTES || bytes[0] !== HEAD_VERSION) throw unknown('hash metadata');
  return {
    count: getUint56(bytes, 1),
    dueRevision: getUint56(bytes, 1 + UINT56_BYTES) as Revision,
  };
}

export function encodeField({ value, deadline }: Field): Buffer {
  assert(deadline === null || deadline >= 0, 'expiry must not be negative');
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
