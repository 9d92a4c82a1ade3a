/**
 * Divides a large multi-shard command into chunks, so that no single apply or read blocks the event
 * loop for long. Such commands are not atomic anyway. Single-shard commands are never chunked.
 */
import { keyBucket } from '../../common/shard/slot.js';
import type { Part } from './partition.js';

/** Exceeded only if a single bucket has more keys. */
export const MAX_CHUNK_KEYS = 1024;

/** Requests are deduplicated per bucket, so all keys of a bucket must be in the same chunk. */
function chunkPart(part: Part, stride: number): readonly Part[] {
  const { positions, command } = part;
  if (positions === null || positions.length <= MAX_CHUNK_KEYS) return [part];
  const byBucket = new Map<number, number[]>();
  for (let i = 0; i < positions.length; i++) {
    const bucket = keyBucket(command.args[i * stride] as Uint8Array);
    const keys = byBucket.get(bucket);
    if (keys === undefined) byBucket.set(bucket, [i]);
    else keys.push(i);
  }
  const chunks: number[][] = [];
  for (const keys of byBucket.values()) {
    const last = chunks.at(-1);
    if (last === undefined || last.length + keys.length > MAX_CHUNK_KEYS) chunks.push(keys);
    else for (const key of keys) last.push(key);
  }
  return chunks.map((keys) => {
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
export function chunkParts(parts: readonly Part[], stride: number): readonly Part[] {
  if (parts.length < 2) return parts;
  const chunksByPart = parts.map((part) => chunkPart(part, stride));
  const maxChunks = Math.max(...chunksByPart.map((chunks) => chunks.length));
  if (maxChunks === 1) return parts;
  const chunks: Part[] = [];
  for (let i = 0; i < maxChunks; i++) {
    for (const partChunks of chunksByPart) {
      const chunk = partChunks[i];
      if (chunk !== undefined) chunks.push(chunk);
    }
  }
  return chunks;
}
