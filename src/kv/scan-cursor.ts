/**
 * SCAN positions and cursors. A position is a bucket and the last key returned from it. A key's
 * bucket never changes, so scanning in bucket order is unaffected by resharding.
 *
 * Some clients parse cursors as doubles, so a cursor has 53 bits: the bucket and a 45-bit hash of
 * the key. A node that has the key cached resumes after it. Otherwise the shard searches for the
 * hash, and restarts the bucket if the key was deleted. Keys may repeat, but none is missed.
 */
import { asBuffer } from '../common/bytes.js';

export interface ScanPosition {
  readonly bucket: number;
  /** The last key seen in this bucket; null: none yet. */
  readonly after: Uint8Array | null;
}

const BUCKET_BYTES = 2;
const MAX_BUCKET = 255;

/** Bucket as u16, then a byte 1 and the key when there is one. */
export function encodePosition({ bucket, after }: ScanPosition): Buffer {
  const head = Buffer.from(after === null ? [0, bucket] : [0, bucket, 1]);
  return after === null ? head : Buffer.concat([head, after]);
}

/** Null: not of `encodePosition`. The key is a view. */
export function decodePosition(bytes: Uint8Array): ScanPosition | null {
  if (bytes.length < BUCKET_BYTES) return null;
  const bucket = asBuffer(bytes).readUInt16BE(0);
  if (bucket > MAX_BUCKET) return null;
  if (bytes.length === BUCKET_BYTES) return { bucket, after: null };
  if (bytes[BUCKET_BYTES] !== 1) return null;
  return { bucket, after: bytes.subarray(BUCKET_BYTES + 1) };
}

const HASHES = 2 ** 45;

const spread = (word: number): number => {
  let h = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
};

/** 45 bits, never 0; the same on every node and in every build, for cursors outlive both. */
export function keyHash(key: Uint8Array): number {
  let a = 0x9e3779b9 ^ key.length;
  let b = 0x7f4a7c15;
  for (let i = 0; i < key.length; i++) {
    const byte = key[i] as number;
    a = Math.imul(a ^ byte, 0x9e3779b1);
    b = Math.imul((b << 5) | (b >>> 27), 0x85ebca77) + byte;
  }
  const high = spread(a ^ (b >>> 16)) >>> 19;
  const low = spread(b ^ (a >>> 15)) >>> 0;
  return high * 2 ** 32 + low || 1;
}

/** A cursor of SCAN: bucket and hash; 0 alone is the beginning, and as an answer the end. */
export const encodeCursor = ({ bucket, after }: ScanPosition): number =>
  bucket * HASHES + (after === null ? 0 : keyHash(after));

/** Hash 0: the beginning of the bucket. Null: no cursor of ours, so nothing is known of it. */
export function decodeCursor(cursor: number): { bucket: number; hash: number } | null {
  const bucket = Math.floor(cursor / HASHES);
  return bucket > MAX_BUCKET ? null : { bucket, hash: cursor % HASHES };
}
