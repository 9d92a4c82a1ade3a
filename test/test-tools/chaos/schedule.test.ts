/** Tests the generation of fault schedules. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { RkvError } from '../../../src/common/errors.js';
import { FAULT_KINDS, type FaultKind } from '../../../src/launcher/fault-injector.js';
import {
  type FaultSpec,
  parseRate,
  planFaults,
  resolveRates,
} from '../../../src/test-tools/chaos/schedule.js';

const ALL: ReadonlyMap<FaultKind, number> = new Map(FAULT_KINDS.map((kind) => [kind, 5]));

/** Identifies a fault's discrete variant. */
function variant(spec: FaultSpec): string {
  switch (spec.kind) {
    case 'partition':
      return `partition ${spec.shape} ${spec.clog}`;
    case 'delay':
      return `delay ${spec.shape}`;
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

  it('orders faults within the run, starting after one second', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 120_000 }), (seed, durationMs) => {
        const plan = planFaults(seed, durationMs, ALL);
        let before = 1_000;
        for (const { atMs, spec } of plan) {
          expect(atMs).toBeGreaterThanOrEqual(before);
          expect(spec.forMs).toBeGreaterThanOrEqual(100);
          expect(atMs + spec.forMs).toBeLessThanOrEqual(durationMs - 500);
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

  it('schedules enough faults for a verdict even in a short run', async () => {
    await fc.assert(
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
    for (const { mayBreakQuorum, spec } of plan)
      if (mayBreakQuorum) expect(spec.forMs).toBeLessThanOrEqual(1_500);
  });

  it('is empty when there is no time or no rate', () => {
    expect(planFaults(1, 1_000, ALL)).toEqual([]);
    expect(planFaults(1, 60_000, new Map())).toEqual([]);
  });
});

const PROXIED = { proxied: true, nodes: 3, inMemory: false, cluster: 'c' };
const PLAIN = { ...PROXIED, proxied: false };

describe('resolveRates', () => {
  it('leaves out pauses on Windows, and refuses a request for them', () => {
    const windows = { ...PLAIN, canSuspend: false };
    expect([...resolveRates([], new Map(), windows).keys()]).toEqual(['kill']);
    expect(() => resolveRates(['pause'], new Map(), windows)).toThrow('paused on Windows');
  });

  it('defaults to all supported kinds', () => {
    expect([...resolveRates([], new Map(), PROXIED).keys()]).toEqual([...FAULT_KINDS]);
    expect([...resolveRates([], new Map(), PLAIN).keys()]).toEqual(['kill', 'pause']);
    const lone = resolveRates([], new Map(), { ...PROXIED, nodes: 1 });
    expect([...lone.keys()]).toEqual(['kill', 'pause', 'slow-disk', 'clock']);
  });

  it('divides 30 per minute among the kinds, unless a rate is given', () => {
    expect(resolveRates(['kill', 'clock'], new Map(), PROXIED)).toEqual(
      new Map([
        ['kill', 15],
        ['clock', 15],
      ]),
    );
    expect(resolveRates(['kill'], new Map([['pause', 4]]), PROXIED)).toEqual(
      new Map([
        ['kill', 15],
        ['pause', 4],
      ]),
    );
  });

  it.each(['partition', 'delay', 'slow-disk', 'clock'] as const)(
    '--%s needs a proxied cluster',
    (kind) => {
      const error = { code: 'USAGE', message: `--${kind}: cluster 'c' is not proxied` };
      const expected = expect.objectContaining(error);
      expect(() => resolveRates([kind], new Map(), PLAIN)).toThrow(expected);
      expect(() => resolveRates([], new Map([[kind, 1]]), PLAIN)).toThrow(expected);
    },
  );

  it('excludes kill and slow-disk for in-memory clusters', () => {
    const capabilities = { ...PROXIED, inMemory: true };
    const kinds = [...resolveRates([], new Map(), capabilities).keys()];
    expect(kinds).toEqual(['pause', 'partition', 'delay', 'clock']);
    const error = "--kill: cluster 'c' is in memory only";
    expect(() => resolveRates(['kill'], new Map(), capabilities)).toThrow(error);
  });

  it('suggests --proxied only where it would help', () => {
    const hintFor = (kind: 'kill' | 'clock'): unknown => {
      try {
        return resolveRates([kind], new Map(), { ...PLAIN, inMemory: true });
      } catch (thrown) {
        return (thrown as RkvError).details.hint;
      }
    };
    expect(hintFor('clock')).toBe('rkv cluster down --name c, then up --proxied --name c');
    expect(hintFor('kill')).toBeUndefined();
  });

  it('rejects network faults on a single node', () => {
    expect(() => resolveRates(['partition'], new Map(), { ...PROXIED, nodes: 1 })).toThrow(
      "--partition: cluster 'c' has only one node",
    );
  });
});

describe('parseRate', () => {
  it('takes a kind and a number', () => {
    expect(parseRate('slow-disk=2.5')).toEqual(['slow-disk', 2.5]);
  });

  it.each(['kill', 'kill=', 'kill=often', 'kill=0', 'kill=-1', 'kill=601', 'flood=1', ''])(
    'rejects "%s"',
    (text) => {
      expect(() => parseRate(text)).toThrow(expect.objectContaining({ code: 'USAGE' }));
    },
  );
});
