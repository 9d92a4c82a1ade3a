/** Compares one key in Redis and in rkv, in memory that does not depend on the size of a collection. */

import { expiresWithin, isSameExpiry, type SourceClock } from './expiry-tolerance.js';
import { readKeys } from './key-reader.js';
import { type HashField, parseTime } from './records.js';
import { digestStream } from './types/stream.js';
import { valueType } from './types/table.js';
import type { DifferenceKind, KeyCopy, RecordOf } from './types/value-type.js';

export interface Tolerance {
  /** How much expiry times, and the clocks of the machines, may differ. */
  readonly ttlMs: number;
  /** How much later a key may expire in rkv, on top of `ttlMs`. See `Checkpoint.maxLagMs`. */
  readonly lagMs: number;
  readonly now: SourceClock;
}

const read = (copy: KeyCopy) => readKeys(copy.server, [copy]);

/** Digests a stream with its consumer groups. Returns null for a key of another type. */
export const digestIfStream = (copy: KeyCopy | null) =>
  copy?.type === 'stream' ? digestStream(read(copy) as AsyncIterable<RecordOf<'stream'>>) : null;

/**
 * The reads are not atomic, so a key that is being written may appear to differ.
 *
 * @param source - Null if Redis has no such key, and likewise `target` for rkv.
 * @returns Null if the copies are equal, apart from data that is about to expire.
 */
export async function compareKey(
  source: KeyCopy | null,
  target: KeyCopy | null,
  { ttlMs, lagMs, now }: Tolerance,
): Promise<DifferenceKind | null> {
  if (source === null)
    return target === null || (await vanishesWithin(target, ttlMs + lagMs, now)) ? null : 'extra';
  if (target === null) return (await vanishesWithin(source, ttlMs, now)) ? null : 'missing';
  if (source.type !== target.type) return 'type';
  const kind = await valueType(source.type).compare({ source, target, ttlMs, now, read });
  if (kind !== null && !expiresWithin(source.expiresAt, ttlMs, now)) return kind;
  return isSameExpiry(source.expiresAt, target.expiresAt, ttlMs, lagMs) ? null : 'expiry';
}

/** A hash also expires with its last field, but Redis reports it until that field has been removed. */
async function vanishesWithin(copy: KeyCopy, ms: number, now: SourceClock): Promise<boolean> {
  if (expiresWithin(copy.expiresAt, ms, now)) return true;
  if (copy.type !== 'hash') return false;
  for await (const { value } of read(copy))
    for (const { expiresAt } of value as HashField[])
      if (!expiresAt || !expiresWithin(parseTime(expiresAt), ms, now)) return false;
  return true;
}
