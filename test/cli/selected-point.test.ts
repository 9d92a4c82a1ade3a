import { expect, it } from 'vitest';
import { SelectedPoint } from '../../src/cli/selected-point.js';
import type { PointTarget } from '../../src/tools/archive/find-point.js';
import { buildArchive, type ChainSpec, LOW, mark, write } from '../tools/archive/test-archive.js';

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

async function warningsIn(chains: ChainSpec[], target: PointTarget = { kind: 'latest' }) {
  return (await SelectedPoint.find((await buildArchive(chains)).archive, target)).warnings;
}

it('warns of a point that another history precedes, unless it was chosen by its ID', async () => {
  const chains: ChainSpec[] = [
    [100, [mark(110)]],
    [{ at: 140, feed: 'copy' }, [mark(150)], [mark(160)]],
  ];
  const warning = expect.stringMatching(/does not continue chain 1: .* --at c1p1$/);
  expect(await warningsIn(chains)).toEqual([warning]);
  expect(await warningsIn(chains, { kind: 'time', time: 155_000 })).toEqual([warning]);
  expect(await warningsIn(chains, { kind: 'time', time: 105_000 })).toEqual([]);
  expect(await warningsIn(chains, { kind: 'id', chain: 2, index: 1 })).toEqual([]);
});

it('warns if changes were archived long after the latest point', async () => {
  expect(await warningsIn([[100, [mark(110)], [write(115, LOW)]]])).toEqual([]);
  expect(await warningsIn([[100, [mark(110)], [write(170, LOW)]]])).toEqual([
    'the latest point lacks archived changes up to 1970-01-01T00:02:50.000Z',
  ]);
});
