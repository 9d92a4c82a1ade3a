import { expect, it } from 'vitest';
import { SelectedPoint } from '../../src/cli/selected-point.js';
import { buildArchive, mark } from '../tools/archive/test-archive.js';

/** Selects the latest point of consecutive chains with these numbers of keys. */
async function warningsFor(...counts: number[]) {
  const { archive } = await buildArchive(
    counts.map((keys, i) => [100 * i, [mark(100 * (i + 1), keys)]]),
  );
  return (await SelectedPoint.find(archive, { kind: 'latest' })).warnings;
}

it('names the last chain before a loss of most keys', async () => {
  expect(await warningsFor(900, 1000, 0, 3)).toEqual([
    expect.stringContaining('at 1000 in chain 2, which ends at c2p1'),
  ]);
});

it('does not warn about a cluster that has grown, or kept half of its keys', async () => {
  expect(await warningsFor(0, 1000, 500)).toEqual([]);
});
