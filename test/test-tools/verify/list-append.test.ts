/** Tests each anomaly by example, and generated strictly serializable histories. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createPrng } from '../../../src/common/prng.js';
import type { HistoryResult } from '../../../src/test-tools/verify/history.js';
import {
  checkListAppend,
  type ListStep,
  type ListTransaction,
} from '../../../src/test-tools/verify/list-append.js';

/** `a x 1` appends 1 to x; `r x 1 2` reads [1 2]; `r x ?` is a read with an unknown result. */
function steps(text: string): ListStep[] {
  return text.split(', ').map((part) => {
    const [kind, key = '', ...elements] = part.split(' ');
    if (kind === 'a') return { kind: 'append', key, element: elements[0] as string };
    return { kind: 'read', key, list: elements[0] === '?' ? null : elements };
  });
}

/** Transactions that all overlap, unless times are given. */
const T = (
  text: string,
  result: HistoryResult = 'ok',
  [call, end]: readonly [number, number] = [0, 100],
): ListTransaction => ({ client: 1, call, return: end, result, steps: steps(text) });

const check = (...history: ListTransaction[]) => checkListAppend(history).map(({ name }) => name);

describe('single reads', () => {
  it('G1a: aborted read', () => {
    expect(check(T('a x 1', 'refused'), T('r x 1'))).toEqual(['G1a']);
  });

  it('G1b: intermediate read', () => {
    expect(check(T('a x 1, a x 2'), T('r x 1'))).toContain('G1b');
    expect(check(T('a x 1, a x 2'), T('r x 1 2'))).toEqual([]);
  });

  it('internal: inconsistent with its own reads and appends', () => {
    expect(check(T('r x, a x 1, r x'))).toEqual(['internal']);
    expect(check(T('a x 1, r x'))).toEqual(['internal']);
    expect(check(T('a x 1, r x 1'), T('r x'))).toEqual([]);
    expect(check(T('a x 1'), T('r x 1, a x 2, r x 1 2'))).toEqual([]);
  });

  it('lists where neither is a prefix of the other', () => {
    expect(check(T('a x 1'), T('a x 2'), T('r x 1'), T('r x 2'))).toContain('incompatible-order');
    expect(check(T('a x 1'), T('a x 2'), T('r x 1 2'), T('r x 2'))).toContain('incompatible-order');
  });

  it('duplicate and unknown elements', () => {
    expect(check(T('a x 1'), T('r x 1 1'))).toContain('duplicate-element');
    expect(check(T('a y 1'), T('r x 1'))).toContain('unknown-element');
  });
});

describe('cycles', () => {
  it('G0: write cycle', () => {
    const seen = T('r x 1 2, r y 2 1');
    expect(check(T('a x 1, a y 1'), T('a x 2, a y 2'), seen)).toEqual(['G0']);
  });

  it('G1c: circular information flow', () => {
    expect(check(T('a x 1, r y 1'), T('a y 1, r x 1'))).toEqual(['G1c']);
  });

  it('G-single: read skew', () => {
    expect(check(T('a x 1, a y 1'), T('r x, r y 1'), T('r x 1'))).toEqual(['G-single']);
    // A lost update: both read the same and appended.
    expect(check(T('r x, a x 1'), T('r x, a x 2'), T('r x 1 2'))).toContain('G-single');
  });

  it('G2: write skew', () => {
    expect(check(T('r x, a y 1'), T('r y, a x 1'), T('r x 1'), T('r y 1'))).toEqual(['G2']);
    // The elements were never read, but both transactions committed.
    expect(check(T('r x, a y 1'), T('r y, a x 1'))).toEqual(['G2']);
  });

  it('in real time: a write that had returned was not seen', () => {
    const history = [T('a x 1', 'ok', [0, 1]), T('r x', 'ok', [2, 3]), T('r x 1', 'ok', [2, 3])];
    expect(check(...history.map((t) => ({ ...t, call: 0, return: 9 })))).toEqual([]);
    expect(check(...history)).toEqual(['G-single']);
    expect(checkListAppend(history)[0]?.description).toMatch(/^G-single in real time/);
  });

  it('equal timestamps are concurrent', () => {
    expect(check(T('a x 1', 'ok', [0, 2]), T('r x', 'ok', [2, 3]))).toEqual([]);
  });

  it('are described with their transactions and dependencies', () => {
    const anomalies = checkListAppend([T('a x 1, r y 1'), T('a y 1, r x 1')]);
    const text = anomalies[0]?.description;
    expect(text).toContain('G1c');
    expect(text).toContain('client 1 at 0: append x 1, read y [1]');
    expect(text).toContain('wr (x: saw 1)');
    const [aborted] = checkListAppend([T('a x 1', 'refused'), T('r x 1')]);
    expect(aborted?.description).toContain('G1a on x: 1 was refused');
  });
});

describe('unknown outcomes', () => {
  it('count as committed only once observed', () => {
    expect(check(T('a x 1', 'unknown'), T('r x'))).toEqual([]);
    expect(check(T('a x 1', 'unknown'), T('r x 1'), T('r x'))).toEqual([]);
    expect(check(T('a x 1, a y 1', 'unknown'), T('r x, r y 1'), T('r x 1'))).toEqual(['G-single']);
  });

  it('may take effect at any time after the call', () => {
    const late = T('a x 1', 'unknown', [0, 1]);
    expect(check(late, T('r x', 'ok', [2, 3]), T('r x 1', 'ok', [4, 5]))).toEqual([]);
    const early = T('a x 1', 'unknown', [6, 7]);
    expect(check(T('r x 1', 'ok', [2, 3]), early)).toEqual(['G1c']);
  });

  it('of reads are ignored', () => {
    expect(check(T('r x ?'), T('r x 9', 'unknown'))).toEqual([]);
  });
});

it('refuses a history whose elements are not unique', () => {
  expect(() => check(T('a x 1'), T('a x 1'))).toThrow('appended twice');
});

/** A store that runs each transaction at one instant between its call and its return. */
function serial(seed: number, count: number): ListTransaction[] {
  const prng = createPrng(seed);
  const plans = Array.from({ length: count }, (_, client) => {
    const call = prng.below(count * 4);
    const end = call + 1 + prng.below(20);
    const point = call + (end - call) * (prng.below(1000) / 1000);
    const result: HistoryResult = (['ok', 'ok', 'ok', 'ok', 'unknown', 'refused'] as const)[
      prng.below(6)
    ] as HistoryResult;
    const kinds = Array.from({ length: 1 + prng.below(4) }, () => ({
      append: prng.below(2) === 0,
      key: 'xyz'[prng.below(3)] as string,
    }));
    const runs = result === 'ok' || (result === 'unknown' && prng.below(2) === 0);
    return { client, call, end, point, result, kinds, runs };
  });
  const lists = new Map<string, string[]>();
  let elements = 0;
  const ran = [...plans].sort((a, b) => a.point - b.point);
  const done = new Map(
    ran.map((plan) => {
      const own: ListStep[] = plan.kinds.map(({ append, key }) => {
        elements += 1;
        const list = lists.get(key) ?? [];
        if (!append) return { kind: 'read', key, list: [...list] };
        if (plan.runs) lists.set(key, [...list, String(elements)]);
        return { kind: 'append', key, element: String(elements) };
      });
      return [plan.client, own];
    }),
  );
  return plans.map(({ client, call, end, result }) => {
    return { client, call, return: end, result, steps: done.get(client) as ListStep[] };
  });
}

describe('properties', () => {
  const seed = fc.integer({ min: 0, max: 2 ** 31 });

  it('reports no anomaly for a strictly serializable history', async () => {
    await fc.assert(
      fc.property(seed, fc.integer({ min: 1, max: 60 }), (seed, count) => {
        expect(checkListAppend(serial(seed, count))).toEqual([]);
      }),
      { numRuns: 300 },
    );
  });

  it('detects a read that misses a completed write', async () => {
    let found = 0;
    await fc.assert(
      fc.property(seed, (seed) => {
        const history = serial(seed, 40);
        const at = history.findLastIndex(({ result, steps: [first] }) => {
          return result === 'ok' && first?.kind === 'read' && (first.list?.length ?? 0) > 0;
        });
        const victim = history[at] as ListTransaction | undefined;
        const read = victim?.steps[0];
        if (victim === undefined || read?.kind !== 'read') return;
        const early = history.some(
          ({ result, return: end, steps }) =>
            result === 'ok' &&
            end < victim.call &&
            steps.some((step) => step.kind === 'append' && step.key === read.key),
        );
        if (!early) return;
        found += 1;
        const altered = [{ ...read, list: [] }, ...victim.steps.slice(1)];
        const bad = history.with(at, { ...victim, steps: altered });
        expect(checkListAppend(bad)).not.toEqual([]);
      }),
      { numRuns: 200 },
    );
    expect(found).toBeGreaterThan(50);
  });
});
