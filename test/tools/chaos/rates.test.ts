/** Tests the selection of fault kinds and rates. */
import { describe, expect, it } from 'vitest';
import type { RkvError } from '../../../src/common/errors.js';
import { FAULT_KINDS } from '../../../src/launcher/fault-types.js';
import { parseRate, resolveRates } from '../../../src/tools/chaos/rates.js';

const PROXIED = { proxied: true, nodes: 3, inMemory: false, cluster: 'c' };
const PLAIN = { ...PROXIED, proxied: false };

describe('resolveRates', () => {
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
