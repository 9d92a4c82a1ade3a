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

const META_VERSION = 1;
const META_BYTES = 1 + 2 * UINT56_BYTES;
const HAS_EXPIRY = 1;

export interface HashMeta {
  readonly count: number;
  readonly expiryRevision: Revision;
}

export interface Field {
  readonly value: Uint8Array;
  readonly expiresAt: EpochMs | null;
}

/** For a record with a valid CRC but an unknown format. */
const corruptError = (subject: string): RkvError =>
  new RkvError('CORRUPT', `cannot decode ${subject}: unknown format`);

export function encodeHashMeta({ count, expiryRevision }: HashMeta): Buffer {
  const bytes = Buffer.allocUnsafe(META_BYTES);
  bytes[0] = META_VERSION;
  putUint56(bytes, 1, count);
  putUint56(bytes, 1 + UINT56_BYTES, expiryRevision);
  return bytes;
}

export function decodeHashMeta(value: Uint8Array): HashMeta {
  const bytes = asBuffer(value);
  if (bytes.length !== META_BYTES || bytes[0] !== META_VERSION) throw corruptError('hash metadata');
  return {
    count: getUint56(bytes, 1),
    expiryRevision: getUint56(bytes, 1 + UINT56_BYTES) as Revision,
  };
}

export function encodeField({ value, expiresAt }: Field): Buffer {
  assert(expiresAt === null || expiresAt >= 0, 'expiry must not be negative');
  const offset = expiresAt === null ? 1 : 1 + UINT56_BYTES;
  const bytes = Buffer.allocUnsafe(offset + value.length);
  bytes[0] = expiresAt === null ? 0 : HAS_EXPIRY;
  if (expiresAt !== null) putUint56(bytes, 1, expiresAt);
  bytes.set(value, offset);
  return bytes;
}

export function decodeField(payload: Uint8Array): Field {
  const bytes = asBuffer(payload);
  if (bytes[0] === 0) return { value: bytes.subarray(1), expiresAt: null };
  if (bytes[0] !== HAS_EXPIRY || bytes.length < 1 + UINT56_BYTES) throw corruptError('a field');
  return {
    value: bytes.subarray(1 + UINT56_BYTES),
    expiresAt: getUint56(bytes, 1) as EpochMs,
  };
}
