import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { GroupLog, pendingRef } from '../../../src/storage/wal/state.js';
import { entry, G, I, R, T } from './support/harness.js';

/** Recomputes `bytesToKeep` from scratch. */
function toKeep(log: GroupLog): number {
  let bytes = 0;
  for (let index = log.lastCompacted.index + 1; index <= log.last; index++) {
    const { size } = log.get(index)!;
    if (index > log.released || index > (log.held ?? index)) bytes += size;
  }
  return bytes;
}

const move = fc.record({
  kind: fc.constantFrom('append', 'release', 'hold', 'unhold', 'floor', 'snapshot'),
  at: fc.nat(12),
  size: fc.nat(9),
});

test('bytesToKeep equals the size of unreleased or held entries', async () => {
  const property = fc.property(fc.array(move, { maxLength: 40 }), (moves) => {
    const log = new GroupLog(G(1), R(1), new Map());
    for (const { kind, at, size } of moves) {
      const index = log.lastCompacted.index + at;
      const record = { group: G(1), replica: R(1), index: I(index), term: T(1) };
      const ref = { record: { kind: 'floor', ...record }, relocated: false, frame: null } as const;
      if (kind === 'append') {
        const from = Math.min(index, log.last) + 1;
        log.append([0, 1, 2].map((i) => pendingRef(entry(from + i, 1, 'x'.repeat(size + i)))));
      } else if (kind === 'release') log.release(I(index));
      else if (kind === 'hold') log.hold(I(index));
      else if (kind === 'unhold') log.hold(null);
      else if (kind === 'floor') log.advanceCompactionPoint({ index: I(index), term: T(1) }, ref);
      else {
        const more = { storagePrefix: 1 as never, keepsAbove: false, descriptor: Buffer.alloc(0) };
        log.installSnapshot({ kind: 'snapshot', ...record, ...more }, ref);
      }
      expect(log.bytesToKeep).toBe(toKeep(log));
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
