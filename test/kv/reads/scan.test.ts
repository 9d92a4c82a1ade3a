/** Scans page by page over the real store: every key of the range once, in byte order. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { prefixEnd } from '../../../src/api/key-range.js';
import { replyOf, type ScanReply } from '../../../src/api/reply.js';
import { asBuffer } from '../../../src/common/bytes.js';
import { bytes, command, Driver } from '../driver.js';

const key = fc.oneof(
  fc.uint8Array({ maxLength: 3 }),
  fc.array(fc.constantFrom(0, 97, 98, 255), { maxLength: 3 }).map((list) => Uint8Array.from(list)),
);

const scanOptions = fc.record({
  from: key,
  to: key,
  prefix: fc.option(key),
  reverse: fc.boolean(),
  limit: fc.integer({ min: 1, max: 5 }),
});

describe('scan', () => {
  it('finds the end of a prefix', () => {
    expect(prefixEnd(bytes('ab'))).toEqual(Buffer.from('ac'));
    expect(prefixEnd(bytes('a\xff\xff'))).toEqual(Buffer.from('b'));
    expect(prefixEnd(bytes('\xff'))).toBeNull();
    expect(prefixEnd(bytes(''))).toBeNull();
  });

  it('reports the type of non-string keys, with and without values', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 'v');
    await driver.write('hset', 'b', 'field', 'v');
    for (const replica of [driver, await driver.restart()]) {
      expect(await replica.read('rkv.scan', '', '')).toBe(
        '[null, [[a, v, 1, null, string], [b, , 2, null, hash]]]',
      );
      expect(await replica.read('rkv.scan', '', '', 'KEYSONLY')).toBe(
        '[null, [[a, , 1, null, string], [b, , 2, null, hash]]]',
      );
    }
  });

  it('pages through exactly the keys of its range', async () => {
    await fc.assert(
      fc.property(
        fc.array(key, { maxLength: 12 }),
        fc.array(key, { maxLength: 12 }),
        scanOptions,
        async (flushed, fresh, { from, to, prefix, reverse, limit }) => {
          const driver = await Driver.open();
          const { node } = driver;
          for (const name of flushed) await driver.write('set', name, 'v');
          await node.flush();
          for (const name of fresh) await driver.write('set', name, 'v');
          const tokens = [
            ...(reverse ? ['REVERSE'] : []),
            ...(prefix === null ? [] : ['PREFIX', prefix]),
          ];
          const seen: string[] = [];
          let cursor: Uint8Array | null = null;
          for (let round = 0; round < 50; round++) {
            const after: readonly (string | Uint8Array)[] =
              cursor === null ? [] : ['CURSOR', cursor];
            const scan = command('rkv.scan', from, to, 'LIMIT', limit, ...tokens, ...after);
            const result = await driver.readRaw(scan);
            if (result.kind !== 'reply') throw new Error(result.kind);
            const [next, items] = replyOf(result) as ScanReply;
            expect(items.length).toBeLessThanOrEqual(limit);
            seen.push(...items.map(([name]) => asBuffer(name).toString('hex')));
            cursor = next;
            if (cursor === null) break;
          }
          const all = [...flushed, ...fresh].map((item) => asBuffer(item));
          const expected = all
            .filter((item) => item.compare(from) >= 0)
            .filter((item) => to.length === 0 || item.compare(to) < 0)
            .filter((item) => prefix === null || item.subarray(0, prefix.length).equals(prefix))
            .sort((a, b) => (reverse ? -1 : 1) * a.compare(b))
            .map((item) => item.toString('hex'));
          expect(seen).toEqual([...new Set(expected)]);
          await node.close();
        },
      ),
      { numRuns: 100 },
    );
  });
});
