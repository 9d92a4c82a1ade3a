import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Tombstones } from '../../../src/storage/store/tombstones.js';

const ref = (key: string | number, bucket = 0, database = 0) => ({
  bucket,
  database,
  key: `${key}`,
});

it('never underestimates a deletion, however little it remembers', async () => {
  const deletion = fc.record({ key: fc.nat(30), revision: fc.integer({ min: 1, max: 2 ** 50 }) });
  await fc.assert(
    fc.property(fc.nat(600), fc.array(deletion, { size: 'medium' }), (bytes, deletions) => {
      const tombstones = new Tombstones(bytes, bytes);
      for (const { key, revision } of deletions) tombstones.add(ref(key, key % 3), revision);
      for (const { key, revision } of deletions)
        expect(tombstones.get(ref(key, key % 3))).toBeGreaterThanOrEqual(revision);
    }),
  );
});

it('is exact for the last 24,576 keys per MiB', () => {
  const window = 24_576;
  const tombstones = new Tombstones(1024 * 1024, 1);
  let wrong = 0;
  for (let revision = 1; revision <= 4 * window; revision++) {
    tombstones.add(ref(`key:${revision}`), revision);
    const oldest = Math.max(1, revision - window + 1);
    if (tombstones.get(ref(`key:${oldest}`)) !== oldest) wrong++;
    if (tombstones.get(ref(`other:${revision}`)) >= oldest) wrong++;
  }
  expect(wrong).toBe(0);
  expect(tombstones.get(ref('other'))).toBe(2 * window);
  expect(tombstones.get(ref('other', 1))).toBe(0);
});

it('spends one slot on a key that is deleted repeatedly', () => {
  const tombstones = new Tombstones(1024, 1);
  for (let revision = 1; revision <= 1000; revision++) tombstones.add(ref('lock'), revision);
  expect(
    [ref('lock'), ref('lock', 0, 1), ref('other')].map((each) => tombstones.get(each)),
  ).toEqual([1000, 0, 0]);
});

it("dates the keys of a cleared database by their bucket's last creation", () => {
  const tombstones = new Tombstones(1024, 1);
  const refs = [ref('a'), ref('a', 0, 1), ref('b', 9)];
  for (const each of refs) tombstones.onCreate(each, 5, 5);
  tombstones.onClear(0, { first: 0, last: 8 });
  tombstones.onCreate(ref('c'), 7, 7);
  expect(refs.map((each) => tombstones.get(each))).toEqual([5, 0, 0]);
  tombstones.onClear(null, { first: 0, last: 255 });
  expect(refs.map((each) => tombstones.get(each))).toEqual([7, 5, 5]);
});
