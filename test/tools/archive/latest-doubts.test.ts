import { expect, it } from 'vitest';
import { SelectedPoint } from '../../../src/cli/selected-point.js';
import { buildArchive, type ChainSpec, flush, mark, write } from './test-archive.js';

it.each<[string, ChainSpec[], string]>([
  ['a flush', [[100, [write(101), flush(102, 'f'), write(103)]]], 'pass --at c1p1'],
  [
    'a chain with over twice the keys',
    [
      [100, [mark(110, 9)]],
      [200, [mark(210, 4)]],
    ],
    'at 9 in chain 1',
  ],
  [
    'another history',
    [
      [100, [mark(110)]],
      [{ at: 200, feed: 'other' }, [mark(210)]],
    ],
    'pass --at c1p1',
  ],
])('the latest point needs --at after %s', async (_, chains, advice) => {
  const { archive } = await buildArchive(chains);
  await expect(SelectedPoint.find(archive, undefined)).rejects.toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining(advice),
  });
  const chosen = await SelectedPoint.find(archive, { kind: 'latest' });
  expect(chosen.warnings).toEqual([expect.stringContaining(advice)]);
  expect(chosen.description).toContain(`c${chains.length}p`);
});

it('the latest point needs no --at if the keys have only shrunk a little', async () => {
  const { archive } = await buildArchive([
    [100, [mark(110, 8)]],
    [110, [mark(210, 4)]],
  ]);
  expect((await SelectedPoint.find(archive, undefined)).description).toContain('c2p1');
});
