/**
 * SCAN positions and cursors. A position is a bucket and the last key returned from it. A key's
 * bucket never changes, so scanning in bucket order is unaffected by resharding.
 *
 * Some clients parse cursors as doubles, so a cursor has 53 bits: the bucket and a 45-bit hash of
 * the key. A node that has the key cached resumes after it. Otherwise the shard searches for the
 * hash, and restarts the bucket if the key was deleted. Keys may repeat, but none is missed.
 *
 * A script often deletes the keys of its page, so a transaction's cursor names the first key that it
 * has not returned instead, by the complement of its hash. Either kind of cursor works everywhere.
 */
import { asBuffer } from '../../common/bytes.js';
import { mix32 } from '../../common/integers.js';

export interface ScanPosition {
  readonly bucket: number;
  /** The last key returned from this bucket, or null at its start. */
  readonly after: Uint8Array | null;
}

const BUCKET_BYTES = 2;
const MAX_BUCKET = 255;

/** Encodes the bucket (u16), followed by 0x01 and the key if there is one. */
export function encodePosition({ bucket, after }: ScanPosition): Buffer {
  const prefix = Buffer.from(after === null ? [0, bucket] : [0, bucket, 1]);
  return after === null ? prefix : Buffer.concat([prefix, after]);
}

/** Returns null for malformed input. The key shares memory with `bytes`. */
export function decodePosition(bytes: Uint8Array): ScanPosition | null {
  if (bytes.length < BUCKET_BYTES) return null;
  const bucket = asBuffer(bytes).readUInt16BE(0);
  if (bucket > MAX_BUCKET) return null;
  if (bytes.length === BUCKET_BYTES) return { bucket, after: null };
  if (bytes[BUCKET_BYTES] !== 1) return null;
  return { bucket, after: bytes.subarray(BUCKET_BYTES + 1) };
}

const HASHES = 2 ** 45;

/** A nonzero 45-bit hash. It must never change, since cursors are valid across nodes and versions. */
export function keyHash(key: Uint8Array): number {
  let a = 0x9e3779b9 ^ key.length;
  let b = 0x7f4a7c15;
  for (let i = 0; i < key.length; i++) {
    const byte = key[i] as number;
    a = Math.imul(a ^ byte, 0x9e3779b1);
    b = Math.imul((b << 5) | (b >>> 27), 0x85ebca77) + byte;
  }
  const high = mix32(a ^ (b >>> 16)) >>> 19;
  const low = mix32(b ^ (a >>> 15)) >>> 0;
  return high * 2 ** 32 + low || 1;
}

/** Cursor 0 starts a scan, and in a reply marks its end. */
export const encodeCursor = ({ bucket, after }: ScanPosition): number =>
  bucket * HASHES + (after === null ? 0 : keyHash(after));

/** Turns the hash of a cursor that resumes after a key into that of one that resumes at it, and back. */
export const complementHash = (hash: number): number => HASHES - hash;

/** Returns a cursor that resumes at `key`. */
export const encodeCursorAt = (bucket: number, key: Uint8Array): number =>
  bucket * HASHES + complementHash(keyHash(key));

/** Returns null if the cursor is out of range. Hash 0 is the start of the bucket. */
export function decodeCursor(cursor: number): { bucket: number; hash: number } | null {
  const bucket = Math.floor(cursor / HASHES);
  return bucket > MAX_BUCKET ? null : { bucket, hash: cursor % HASHES };
}
