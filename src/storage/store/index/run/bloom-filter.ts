/**
 * Tells that a run lacks a key, without reading a block. An update must find its key among all runs, and
 * only one has it. The filter is stored, so neither its layout nor the hash may change.
 */

import type { ByteKey } from '../../../../common/bytes.js';
import { mix32 } from '../../../../common/integers.js';

/** These give about 1% of false positives. */
const BITS_PER_KEY = 10;
const PROBES = 6;

/** FNV-1a. Keys that collide only cost a read. */
export function hashKey(key: ByteKey): number {
  let hash = 0x811c_9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x0100_0193);
  return mix32(hash) | 0;
}

/** Double hashing, as in LevelDB's `bloom.cc`. */
const bitOf = (filter: Uint8Array, hash: number, probe: number): number =>
  ((hash + Math.imul(probe, (hash >>> 17) | (hash << 15))) & 0x7fff_ffff) % (8 * filter.length);

export const newFilter = (keys: number): Uint8Array =>
  new Uint8Array(Math.ceil((BITS_PER_KEY * keys) / 8));

export function addToFilter(filter: Uint8Array, hash: number): void {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(filter, hash, probe);
    filter[bit >>> 3]! |= 1 << (bit & 7);
  }
}

export function mayContain(filter: Uint8Array, hash: number): boolean {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(filter, hash, probe);
    if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}
