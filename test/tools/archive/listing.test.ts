import { expect, it, vi } from 'vitest';
import { listingSummary, listingText } from '../../../src/cli/archive-listing-view.js';
import { listArchive } from '../../../src/tools/archive/listing.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import {
  buildArchive,
  type ChainSpec,
  flush,
  HIGH,
  jump,
  LOW,
  mark,
  segmentName,
  write,
} from './test-archive.js';

it.each<[string, ChainSpec[], string[]]>([
  ['two flushes of one shard', [[0, [write(1), flush(2, 'a'), flush(2, 'b')]]], ['c1p1', 'c1p2']],
  [
    'a flush with a mark inside',
    [[0, [flush(1, 'a', LOW), mark(2)], [flush(30, 'a', HIGH)]]],
    ['c1p0'],
  ],
  ["a cluster client's flush", [[0, [flush(1, 'a', LOW), mark(2), flush(2, 'b', HIGH)]]], ['c1p0']],
  [
    'a flush in two chains',
    [
      [0, [mark(5), flush(6, 'a')]],
      [5, [flush(6, 'a')]],
    ],
    ['c1p1'],
  ],
])('lists the point before %s', async (_, chains, expected) => {
  const { flushes } = await listArchive((await buildArchive(chains)).archive);
  expect(flushes.map(({ before }) => formatPointId(before))).toEqual(expected);
});

it('reads only the first and last segment, and those with flushes', async () => {
  const { archive } = await buildArchive([[0, [mark(1)], [flush(2, 'a')], [mark(3)], [mark(4)]]]);
  const read = vi.spyOn(archive, 'readSegment');
  await listArchive(archive);
  expect(read.mock.calls.map(([, sequence]) => sequence)).toEqual([0, 4, 2]);
});

it('ends a chain at a missing segment, and shows the gap', async () => {
  const { archive, objects } = await buildArchive([
    [0, [mark(1, 7)], [mark(2, 9)], [flush(3, 'a')]],
    [3],
  ]);
  objects.delete(segmentName(1, 2));
  expect(listingSummary(archive, await listArchive(archive))).toMatchObject({
    chains: [
      { last: { id: 'c1p1' }, peakKeys: 7, problem: `${segmentName(1, 2)} is missing` },
      { problem: null },
    ],
    gaps: [{ from: '1970-01-01T00:00:01.000Z', to: '1970-01-01T00:00:03.000Z' }],
    flushes: [],
  });
});

it('also names the point before a burst of flushes, if writes came between them', async () => {
  const burst = [write(30), flush(31, 'b'), write(31), flush(32, 'c'), write(32), flush(33, 'd')];
  const { archive } = await buildArchive([[0, [flush(1, 'a')], burst]]);
  const text = listingText(listingSummary(archive, await listArchive(archive)), 0);
  expect(text).toMatch(/undo the last flush: .* --at c1p6 .*\n.*undo the burst .* --at c1p2 /);
});

async function warningsOf(chains: ChainSpec[]): Promise<string[]> {
  const { archive } = await buildArchive(chains);
  const text = listingText(listingSummary(archive, await listArchive(archive)), 0);
  return text.replaceAll(/1970-01-01T|\.000Z/g, '').match(/(?<=^warning: ).*/gm) ?? [];
}

it('shows the stretches without points in which keys changed', async () => {
  expect(
    await warningsOf([
      [0, [write(5, LOW), mark(60)], [mark(600)], [write(605, LOW), mark(610)], [write(660, LOW)]],
    ]),
  ).toEqual([
    'keys changed, but there are no points from 00:00:00 (c1p0) to 00:01:00 (c1p2)',
    'keys changed, but there are no points from 00:10:10 (c1p5) to 00:11:00',
  ]);
});

it('shows a jump of the clocks, which is no gap', async () => {
  expect(
    await warningsOf([
      [3600, [jump(3610, -600)], [mark(3620)]],
      [{ at: 3610, offset: -600 }, [mark(3620)]],
    ]),
  ).toEqual(["the cluster's clocks jumped back by 10m0s, from 01:00:00 (c1p0) to 00:50:10 (c1p1)"]);
});

it('names the chains of a fork', async () => {
  const warnings = await warningsOf([[0, [mark(20)]], [{ at: 10, feed: 'copy' }], [20]]);
  expect(warnings).toEqual([
    expect.stringContaining('the first wrote chains 1, 3, and the second wrote chain 2'),
  ]);
});
