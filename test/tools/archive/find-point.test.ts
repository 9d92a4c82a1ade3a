import { expect, it } from 'vitest';
import type { RkvError } from '../../../src/api/errors.js';
import { Archive } from '../../../src/tools/archive/archive.js';
import {
  findPoint,
  type PointTarget,
  withNearestPoint,
} from '../../../src/tools/archive/find-point.js';
import { formatPointId, parsePointId } from '../../../src/tools/archive/point-id.js';
import {
  buildArchive,
  type ChainSpec,
  fullName,
  LOW,
  mark,
  segmentName,
  write,
} from './test-archive.js';

const CHAINS: ChainSpec[] = [
  [100, [write(101), write(102)], [write(103, LOW), mark(110)]],
  [200, [write(201)], [write(202)], [write(203)]],
];

function toTarget(at?: number | string): PointTarget {
  if (at === undefined) return { kind: 'latest' };
  return typeof at === 'number'
    ? { kind: 'time', time: 1000 * at }
    : { kind: 'id', ...parsePointId(at)! };
}

/** Returns the point's ID, or the error. Checks that the hint of an error can be followed. */
async function find(archive: Archive, at?: number | string): Promise<string> {
  try {
    return formatPointId(await findPoint(archive, toTarget(at)));
  } catch (thrown) {
    const { code, message, details } = (await withNearestPoint(
      archive,
      toTarget(at),
      thrown,
    )) as RkvError;
    const nearest = /--at (\w+)/.exec(details.hint!)![1];
    await findPoint(archive, toTarget(nearest));
    return `${code}: ${message} -> ${nearest}`;
  }
}

it.each([
  [undefined, /^c2p3$/],
  [100, /^c1p0$/],
  [101.999, /^c1p1$/],
  [102, /^c1p2$/],
  [109, /^c1p2$/],
  [110, /^c1p4$/],
  [210, /^c2p3$/],
  ['c1p1', /^c1p1$/],
  [99, /NOT_FOUND.*before the start.*-> c1p0/],
  [111, /NOT_FOUND.*in a gap.*c2p0.*-> c1p4/],
  [300, /NOT_FOUND.*after the end.*-> c2p3/],
  ['c1p3', /NOT_FOUND.*no point c1p3 -> c1p2/],
  ['c7p0', /NOT_FOUND.*-> c2p3/],
])('at %s finds %s', async (at, expected) => {
  expect(await find((await buildArchive(CHAINS)).archive, at)).toMatch(expected);
});

it('stops at the first write that is too late, although a mark after it has an earlier time', async () => {
  const { archive } = await buildArchive([[100, [write(101), write(103), mark(102)], [mark(110)]]]);
  expect(await find(archive, 102)).toBe('c1p1');
});

it.each([
  [0, 'c1p4'],
  [1, 'c2p0'],
  [2, 'c2p1'],
  [3, 'c2p2'],
])(
  'refuses the latest point if segment %i is damaged or missing, and names %s',
  async (sequence, nearest) => {
    const { archive, objects, truncate } = await buildArchive(CHAINS);
    const name = segmentName(2, sequence);
    truncate(name);
    expect(await find(archive)).toMatch(new RegExp(`CORRUPT: ${name} is damaged.* -> ${nearest}`));
    objects.delete(name);
    expect(await find(archive)).toBe(`CORRUPT: ${name} is missing -> ${nearest}`);
    expect(await find(archive, 102)).toBe('c1p2');
  },
);

it('skips a chain without a full backup only if an older one reaches as far', async () => {
  const overlapping = await buildArchive([
    [100, [mark(110)], [mark(120)]],
    [110, [mark(120)]],
  ]);
  const separate = await buildArchive(CHAINS);
  for (const { objects } of [overlapping, separate]) objects.delete(fullName(2));
  expect(await find(overlapping.archive)).toBe('c1p2');
  expect(await find(separate.archive)).toMatch(/full.rkvb is missing or unfinished -> c1p4/);
});

it.each([
  ['one', 'does not continue'],
  ['two', 'belongs to another cluster'],
])('rejects a segment from another archive of cluster %s', async (clusterId, message) => {
  const { archive, objects } = await buildArchive(CHAINS);
  const other = await buildArchive([[50, [write(101)]]], clusterId);
  objects.set(segmentName(1, 1), other.objects.get(segmentName(1, 1))!);
  expect(await find(archive, 101)).toContain(message);
});

it('reads an archive that has lost its identity file, and still refuses another cluster', async () => {
  const { destination, objects } = await buildArchive(CHAINS);
  objects.delete('archive.json');
  expect(await find(await Archive.open(destination))).toBe('c2p3');
  await expect(
    Archive.openFor(destination, { clusterId: 'two', clusterName: 'test' }),
  ).rejects.toThrow('another cluster');
});

it('accepts a time until the next point of a long interval is overdue', async () => {
  const { archive } = await buildArchive(CHAINS, 'one', 60_000);
  expect(await find(archive, 268)).toBe('c2p3');
  expect(await find(archive, 269)).toContain('after the end');
});
