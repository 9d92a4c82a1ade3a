/**
 * Divides a large multi-shard command into chunks, so that no single apply or read blocks the event
 * loop for long. Such commands are not atomic anyway. Single-shard commands are never chunked.
 */
import { keyBucket } from '../../common/shard/slot.js';
import type { Part } from './parts.js';

/** Exceeded only if a single bucket has more keys. */
export const PIECE_KEYS = 1024;

/** Requests are deduplicated per bucket, so all keys of a bucket must be in the same chunk. */
function cut(part: Part, stride: number): readonly Part[] {
  const { positions, command } = part;
  if (positions === null || positions.length <= PIECE_KEYS) return [part];
  const byBucket = new Map<number, number[]>();
  for (let i = 0; i < positions.length; i++) {
    const bucket = keyBucket(command.args[i * stride] as Uint8Array);
    const keys = byBucket.get(bucket);
    if (keys === undefined) byBucket.set(bucket, [i]);
    else keys.push(i);
  }
  const pieces: number[][] = [];
  for (const keys of byBucket.values()) {
    const last = pieces.at(-1);
    if (last === undefined || last.length + keys.length > PIECE_KEYS) pieces.push(keys);
    else for (const key of keys) last.push(key);
  }
  return pieces.map((keys) => {
    keys.sort((a, b) => a - b);
    const args: Uint8Array[] = [];
    for (const i of keys) {
      for (let at = i * stride; at < (i + 1) * stride; at++) {
        args.push(command.args[at] as Uint8Array);
      }
    }
    return {
      ...part,
      bucket: keyBucket(args[0] as Uint8Array),
      command: { ...command, args },
      positions: keys.map((i) => positions[i] as number),
    };
  });
}

/** Chunks every part and interleaves the shards. `stride` is the number of arguments per key. */
export function inPieces(parts: readonly Part[], stride: number): readonly Part[] {
  if (parts.length < 2) return parts;
  const cuts = parts.map((part) => cut(part, stride));
  const most = Math.max(...cuts.map((pieces) => pieces.length));
  if (most === 1) return parts;
  const pieces: Part[] = [];
  for (let i = 0; i < most; i++) {
    for (const own of cuts) {
      const piece = own[i];
      if (piece !== undefined) pieces.push(piece);
    }
  }
  return pieces;
}
