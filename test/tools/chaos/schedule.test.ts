/** Tests the generation of fault schedules. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FAULT_KINDS, type FaultKind } from '../../../src/launcher/fault-types.js';
import { type FaultSpec, planFaults } from '../../../src/tools/chaos/schedule.js';

const ALL: ReadonlyMap<FaultKind, number> = new Map(FAULT_KINDS.map((kind) => [kind, 5]));

/** Identifies a fault's discrete variant. */
function variant(spec: FaultSpec): string {
  switch (spec.kind) {
    case 'partition':
      return `partition ${spec.shape} ${spec.clog}`;
    case 'delay':
      return `delay ${spec.affectsAllLinks}`;
    case 'slow-disk':
      return `slow-disk ${spec.delayMs === null}`;
    case 'clock':
      return `clock ${spec.offsetMs}`;
    case 'kill':
    case 'pause':
      return spec.kind;
  }
}

describe('planFaults', () => {
  it('is determined by the seed', () => {
    expect(planFaults(7, 60_000, ALL)).toEqual(planFaults(7, 60_000, ALL));
    expect(planFaults(7, 60_000, ALL)).not.toEqual(planFaults(8, 60_000, ALL));
  });

  it('orders faults within the run, starting after one second', () => {
    fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 120_000 }), (seed, durationMs) => {
        const plan = planFaults(seed, durationMs, ALL);
        let before = 1_000;
        for (const { atMs, forMs } of plan) {
          expect(atMs).toBeGreaterThanOrEqual(before);
          expect(forMs).toBeGreaterThanOrEqual(100);
          expect(atMs + forMs).toBeLessThanOrEqual(durationMs - 500);
          before = atMs;
        }
      }),
    );
  });

  it('matches the rates over a long run', () => {
    const rates = new Map<FaultKind, number>([
      ['kill', 40],
      ['clock', 20],
    ]);
    const plan = planFaults(3, 60 * 60_000, rates);
    const count = (kind: FaultKind): number =>
      plan.filter(({ spec }) => spec.kind === kind).length / 60;
    expect(count('kill')).toBeCloseTo(40, -1);
    expect(count('clock')).toBeCloseTo(20, -1);
    expect(plan.every(({ spec }) => spec.kind === 'kill' || spec.kind === 'clock')).toBe(true);
  });

  it('schedules enough faults for a verdict even in a short run', () => {
    fc.assert(
      fc.property(fc.nat(), (seed) => {
        expect(planFaults(seed, 10_000, ALL).length).toBeGreaterThanOrEqual(3);
      }),
    );
  });

  it('covers every fault variant and target kind', () => {
    const plan = planFaults(1, 60 * 60_000, ALL);
    const shapes = new Set(plan.map(({ spec }) => variant(spec)));
    expect(shapes.size).toBe(2 + 5 * 2 + 2 + 2 + 8);
    expect(new Set(plan.map(({ target }) => target.kind)).size).toBe(2);
    for (const { mayBreakQuorum, forMs } of plan)
      if (mayBreakQuorum) expect(forMs).toBeLessThanOrEqual(1_500);
  });

  it('is empty when there is no time or no rate', () => {
    expect(planFaults(1, 1_000, ALL)).toEqual([]);
    expect(planFaults(1, 60_000, new Map())).toEqual([]);
  });
});
