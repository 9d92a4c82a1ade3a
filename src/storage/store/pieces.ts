/** Pieces of the store: bucket ranges of spaces. */
import type { SpaceId } from '../../common/ids.js';
import type { Piece } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';

export const wholeSpace = (space: SpaceId): Piece => ({
  space,
  range: { first: 0, last: BUCKETS - 1 },
});

export const overlap = (a: Piece, b: Piece): boolean =>
  a.space === b.space && a.range.first <= b.range.last && b.range.first <= a.range.last;

/** The space of each bucket; 0: none. */
export function spacesOf(pieces: readonly Piece[]): Uint32Array {
  const spaces = new Uint32Array(BUCKETS);
  for (const { range, space } of pieces) spaces.fill(space, range.first, range.last + 1);
  return spaces;
}
