/** Parses slot arguments. Shards start at bucket boundaries, which are multiples of 64. */
import { RkvError } from '../common/errors.js';
import { SLOTS, SLOTS_PER_BUCKET } from '../shard/slot.js';

export const isBucketBoundary = (slot: number): boolean => slot % SLOTS_PER_BUCKET === 0;

/** Rounds to the nearest valid split point, which excludes both ends of the slot space. */
export const nearestBucketBoundary = (slot: number): number =>
  Math.min(
    SLOTS - SLOTS_PER_BUCKET,
    Math.max(SLOTS_PER_BUCKET, Math.round(slot / SLOTS_PER_BUCKET) * SLOTS_PER_BUCKET),
  );

/** Parses an inclusive range `A-B`. Throws `USAGE` if it is malformed or not bucket-aligned. */
export function parseSlots(text: string): readonly [number, number] {
  const match = /^(\d{1,5})-(\d{1,5})$/.exec(text);
  const [first, last] = [Number(match?.[1]), Number(match?.[2])];
  if (match === null || first > last || last >= SLOTS) {
    throw new RkvError('USAGE', `--slots: '${text}' is not a range within 0-${SLOTS - 1}`);
  }
  if (isBucketBoundary(first) && isBucketBoundary(last + 1)) return [first, last];
  const from = Math.floor(first / SLOTS_PER_BUCKET) * SLOTS_PER_BUCKET;
  const to = Math.ceil((last + 1) / SLOTS_PER_BUCKET) * SLOTS_PER_BUCKET - 1;
  const message = `--slots: shard boundaries must be multiples of ${SLOTS_PER_BUCKET}`;
  throw new RkvError('USAGE', message, { hint: `--slots ${from}-${to}` });
}
