/**
 * A command with very many keys in several shards is not atomic anyway, so each shard gets it in
 * pieces, one after the other: no shard's apply or read holds its node's loop for long (scenario 97
 * of docs/testing.md). What lies in one shard stays whole.
 */
import { keyBucket } from '../../common/shard/slot.js';
import type { Part } from './parts.js';

/** Keys of one piece, unless one bucket has more. */
export const PIECE_KEYS = 1024;

/**
 * A session knows by the bucket what it has done of a request. So no two pieces share one, and a
 * bucket with very many keys is a piece of its own.
 */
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

/** The pieces of all parts, those of different shards in turn; `stride` words belong to a key. */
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
