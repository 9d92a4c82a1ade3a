import { describe, expect, it } from 'vitest';
import type { RkvError } from '../../../src/common/errors.js';
import { Archive } from '../../../src/tools/archive/archive.js';
import { findPoint, type PointTarget } from '../../../src/tools/archive/find-point.js';
import { withNearestPoint } from '../../../src/tools/archive/nearest-point.js';
import { formatPointId, parsePointId } from '../../../src/tools/archive/point-id.js';
import {
  buildArchive,
  type ChainSpec,
  fullName,
  HIGH,
  jump,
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
    const offered = /(?<=--at )c\d+p\d+/.exec(details.hint!) ?? message.match(/c\d+p\d+/g)!;
    for (const id of offered) await findPoint(archive, toTarget(id));
    return `${code}: ${message} -> ${offered.join(' ')}`;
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

it('does not take an older chain for the latest if the current one is gone', async () => {
  const { archive, nameChain, loseChain } = await buildArchive(CHAINS);
  await nameChain(2);
  expect(await find(archive)).toBe('c2p3');
  await loseChain(2);
  for (const at of [undefined, 111, 202])
    expect(await find(archive, at)).toMatch(/CORRUPT: chain-000002 is missing.* -> c1p4/);
  expect(await find(archive, 102)).toBe('c1p2');
});

it.each([fullName(1), segmentName(1, 2)])(
  'blames %s, and not an unfinished successor',
  async (lost) => {
    const { archive, objects } = await buildArchive([
      [100, [mark(110)], [mark(120)]],
      [110, [mark(120)]],
    ]);
    for (const name of [fullName(2), 'chain-000002/full.stored', lost]) objects.delete(name);
    await expect(findPoint(archive, { kind: 'latest' })).rejects.toThrow(`${lost} is missing`);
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

const findIn = async (chains: ChainSpec[], at?: number | string) =>
  find((await buildArchive(chains)).archive, at);

describe('after a jump of the wall clocks', () => {
  /** They are off from 5020 to 5040, as far as the marks can tell. */
  const brieflyOffBy = (offset: number, isOld = false): ChainSpec[] => [
    [{ at: 5000, isOld }, [write(5001), write(5005), mark(5010)], [jump(5020, offset)]],
    [{ at: 5020, offset, isOld }, [write(5025), mark(5030)], [jump(5040, 0)]],
    [{ at: 5040, isOld }, [write(5045), mark(5050)]],
  ];

  it.each([-3000, 3000])('by %i s and back, every time keeps its point', async (offset) => {
    for (const isOld of [false, true]) {
      const { archive } = await buildArchive(brieflyOffBy(offset, isOld));
      expect(await find(archive, 5003)).toBe('c1p1');
      expect(await find(archive, 5046)).toBe('c3p1');
      expect(await find(archive)).toBe('c3p2');
      expect(await find(archive, 5026 + offset)).toBe('c2p1');
      expect(await find(archive, 5026)).toMatch(/NOT_FOUND.*clocks have jumped.*-> c2p1$/);
      expect(await find(archive, 5026 + offset / 2)).toMatch(/NOT_FOUND.*in a gap/);
    }
  });

  it('a time that they showed twice is refused, with both points', async () => {
    expect(await findIn(brieflyOffBy(-23), 5003)).toMatch(/CONFLICT.*ambiguous.*-> c1p1 c2p1$/);
  });

  it('there and back within one chain, the search goes on past the later times', async () => {
    const chains: ChainSpec[] = [
      [100, [jump(110, 3000)], [write(115), jump(120, 0)], [write(125), write(127), mark(130)]],
    ];
    expect(await findIn(chains, 126)).toBe('c1p4');
  });

  it('a write before the first mark after the jump is found by the new time', async () => {
    const chains: ChainSpec[] = [[100, [write(103), write(106), jump(110, 3000)]]];
    const { archive } = await buildArchive(chains);
    expect(await findPoint(archive, toTarget(3104))).toMatchObject({ index: 1, distanceMs: 1000 });
  });

  it('the latest point is the last one written, although it has the earliest time', async () => {
    const chains: ChainSpec[] = [
      [5000, [jump(5010, -3000)]],
      [{ at: 5010, offset: -3000 }, [write(5011)]],
    ];
    expect(await findIn(chains)).toBe('c2p1');
  });

  it('that took cluster time along, the skipped time claims no later points', async () => {
    const chains: ChainSpec[] = [
      [100, [write(101), mark(110)], [mark(9000)]],
      [9000, [jump(9010, -8880)]],
      [{ at: 9010, offset: -8880 }, [mark(9020)], [write(9025), mark(9030)]],
    ];
    expect(await findIn(chains, 105)).toBe('c1p1');
    expect(await findIn(chains, 146)).toBe('c3p2');
    expect(await findIn(chains, 1000)).toMatch(/^NOT_FOUND/);
  });

  it('the hint after damage does not name a later point with an earlier time', async () => {
    const { archive, truncate } = await buildArchive(brieflyOffBy(-3000));
    truncate(segmentName(1, 1));
    expect(await find(archive, 5003)).toMatch(/CORRUPT.*-> c1p0/);
  });
});

describe('in a long stretch without points', () => {
  const chains: ChainSpec[] = [
    [0, [mark(10)], [write(200, HIGH)], [write(60, LOW)], [mark(300)], [mark(900)]],
  ];

  it.each([
    ['soon after its start', 30, /^c1p1$/],
    ['before its first change', 59, /^c1p1$/],
    ['after a change', 61, /NOT_FOUND.*stretch without points, from c1p1 .* to c1p4 .*-> c1p1$/],
    ['in which the cluster was idle', 800, /^c1p4$/],
  ])('a time %s', async (_, at, expected) => {
    expect(await findIn(chains, at)).toMatch(expected);
  });
});

describe('if another feed has written a chain', () => {
  const copy: ChainSpec = [{ at: 120, feed: 'copy' }, [write(125), mark(130)]];

  it('after the end of the first, it succeeds that', async () => {
    expect(await findIn([[100, [mark(110)]], copy])).toBe('c2p2');
  });

  it.each<[string, ChainSpec[], string]>([
    ['its chain', [[100, [write(105), mark(110)], [mark(140)]], copy], 'c1p3'],
    ['in a new chain', [[100, [write(105), mark(110)]], copy, [135, [mark(140)]]], 'c3p1'],
  ])(
    'and the first continues %s, only times before the fork are accepted',
    async (_, chains, end) => {
      expect(await findIn(chains, 106)).toBe('c1p1');
      expect(await findIn(chains)).toMatch(new RegExp(`CONFLICT: two copies.*-> ${end} c2p2$`));
      expect(await findIn(chains, 126)).toMatch(/CONFLICT: two copies.* c2p1$/);
      expect(await findIn(chains, 140)).toMatch(new RegExp(`CONFLICT.*-> ${end} c2p2$`));
    },
  );

  it('a fork is refused even if the clocks of the copy are far off', async () => {
    const chains: ChainSpec[] = [
      [100, [mark(110)], [mark(140)]],
      [{ at: 120, offset: -100, feed: 'copy' }, [mark(130)]],
    ];
    expect(await findIn(chains)).toMatch(/^CONFLICT/);
    expect(await findIn(chains, 25)).toMatch(/^CONFLICT/);
  });
});
