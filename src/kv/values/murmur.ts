/** MurmurHash64A (Austin Appleby), little-endian, as Redis's HyperLogLogs use it. */
import { asBuffer } from '../../common/bytes.js';

const M = 0xc6a4a7935bd1e995n;
const SHIFT = 47n;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);

export function murmur64(bytes: Uint8Array, seed: bigint): bigint {
  const input = asBuffer(bytes);
  const alignedLength = input.length - (input.length % 8);
  let hash = seed ^ u64(BigInt(input.length) * M);
  for (let offset = 0; offset < alignedLength; offset += 8) {
    let block = u64(input.readBigUInt64LE(offset) * M);
    block ^= block >> SHIFT;
    hash = u64((hash ^ u64(block * M)) * M);
  }
  if (alignedLength < input.length) {
    let tail = 0n;
    for (let offset = input.length - 1; offset >= alignedLength; offset--) {
      tail = (tail << 8n) | BigInt(input[offset] as number);
    }
    hash = u64((hash ^ tail) * M);
  }
  hash = u64((hash ^ (hash >> SHIFT)) * M);
  return hash ^ (hash >> SHIFT);
}
