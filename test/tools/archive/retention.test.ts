import { expect, it } from 'vitest';
import type { Archive } from '../../../src/tools/archive/archive.js';
import { outlineArchive } from '../../../src/tools/archive/chain-outline.js';
import { listArchive } from '../../../src/tools/archive/listing.js';
import { pruneChains, type RetentionRules } from '../../../src/tools/archive/retention.js';
import { verifyChain } from '../../../src/tools/archive/verify.js';
import { buildArchive, type ChainSpec, fullName, jump, mark, segmentName } from './test-archive.js';

/** Consecutive chains of 100 s, with these numbers of keys. */
const withKeys = (...counts: number[]) =>
  buildArchive(
    counts.map((keys, i) => [{ at: 100 * i, clusterUid: 'a' }, [mark(100 * (i + 1), keys)]]),
  );

/** Returns the chains that remain. */
async function prune(archive: Archive, retainSeconds: number, nowSeconds = 1e6) {
  const rules: RetentionRules = {
    retainMs: 1000 * retainSeconds,
    now: 1000 * nowSeconds,
    isSound: async (files) => (await verifyChain(archive, files)).damage === null,
  };
  for await (const _ of pruneChains(archive, await outlineArchive(archive), rules));
  return archive.chainNumbers();
}

it('keeps every chain with a point in the period, by the earlier of two clocks', async () => {
  const { archive } = await withKeys(9, 9, 9, 9);
  expect(await prune(archive, 150, 200)).toEqual([1, 2, 3, 4]);
  expect(await prune(archive, 150)).toEqual([3, 4]);
  expect(await prune(archive, 0)).toEqual([4]);
});

it('keeps the last chain before a loss of most keys', async () => {
  expect(await prune((await withKeys(1000, 1000, 3, 400)).archive, 0)).toEqual([2, 4]);
});

it.each([fullName(3), segmentName(3, 0)])(
  'keeps a sound chain while %s is damaged',
  async (name) => {
    const { archive, truncate } = await withKeys(9, 9, 9);
    truncate(name);
    expect(await prune(archive, 0)).toEqual([2, 3]);
  },
);

it('does not count a chain whose full backup is unfinished, and deletes an old one', async () => {
  const { archive, objects } = await withKeys(1000, 9, 9);
  for (const chain of [1, 3]) objects.delete(fullName(chain));
  expect(await prune(archive, 0)).toEqual([2, 3]);
});

it('hides a chain whose deletion was interrupted, and finishes it', async () => {
  const { archive, destination } = await withKeys(9, 9);
  destination.beforeWrite = (name) => name === fullName(1) && Promise.reject(new Error('killed'));
  await expect(prune(archive, 0)).rejects.toThrow('killed');
  expect((await listArchive(archive)).chains).toMatchObject([{ chain: 2 }]);
  destination.beforeWrite = () => undefined;
  expect(await prune(archive, 1000)).toEqual([2]);
});

it('deletes a chain that never had its full backup at once, but not one that lost it', async () => {
  const { archive, objects } = await withKeys(9, 9, 9, 9);
  for (const chain of [1, 2, 4]) objects.delete(fullName(chain));
  for (const chain of [2, 4]) objects.delete(fullName(chain).replace('.rkvb', '.stored'));
  expect(await prune(archive, 1000)).toEqual([1, 3, 4]);
});

it.each([[[1]], [[0, 1]]])(
  'keeps a chain with the damaged segments %j until the next one covers the period',
  async (sequences) => {
    const { archive, truncate } = await withKeys(9, 9, 9);
    for (const sequence of sequences) truncate(segmentName(1, sequence));
    expect(await prune(archive, 250)).toEqual([1, 2, 3]);
    expect(await prune(archive, 150)).toEqual([2, 3]);
  },
);

it.each([
  ['a point in the period', mark(290, 9)],
  ['most of the keys', mark(50, 1000)],
])('keeps a chain that has %s before its damaged end', async (_, readable) => {
  const { archive, truncate } = await buildArchive([
    [0, [readable], [mark(295)]],
    [100, [mark(300, 9)]],
  ]);
  truncate(segmentName(1, 2));
  expect(await prune(archive, 50)).toEqual([1, 2]);
});

it.each<[string, ChainSpec[]]>([
  [
    'the wall clocks were briefly back',
    [
      [5000, [jump(5010, -4000)]],
      [{ at: 5010, offset: -4000 }, [jump(5020, 0)]],
      [5020, [mark(5030)]],
    ],
  ],
  [
    'the wall clocks are ahead',
    [
      [0, [mark(10)]],
      [10, [jump(20, 4000)]],
      [{ at: 20, offset: 4000 }, [mark(30)]],
    ],
  ],
  [
    'cluster time jumped ahead with them',
    [
      [0, [mark(10)]],
      [10, [mark(20)]],
      [{ at: 4020, uptime: (seconds) => seconds - 4000 }, [mark(4030)]],
    ],
  ],
])('keeps recent chains although %s', async (_, chains) => {
  expect(await prune((await buildArchive(chains)).archive, 100)).toEqual([1, 2, 3]);
});

it('deletes an old chain that ended while the clocks were far ahead', async () => {
  const { archive } = await buildArchive([
    [0, [jump(10, 1e9)]],
    [20, [mark(100)]],
    [100, [mark(300)]],
  ]);
  expect(await prune(archive, 100)).toEqual([3]);
});

it('keeps a chain without an uptime for a whole period of uptime', async () => {
  const { archive } = await buildArchive([
    [{ at: 0, isOld: true }, [mark(10)]],
    [{ at: 1000, uptime: (seconds) => seconds - 1000 }, [mark(1050)]],
  ]);
  expect(await prune(archive, 60)).toEqual([1, 2]);
  expect(await prune(archive, 40)).toEqual([2]);
});

it.each([
  ['another cluster', ['a 1', 'a 1', 'b 2', 'b 2'], [2, 4]],
  ['a recovery', ['a 1', 'a 2'], [2]],
  ['an upgrade', ['- 1', 'a 1'], [2]],
  ['another cluster, in an archive without UIDs', ['- 1', '- 1', 'b 2'], [2, 3]],
  ['another cluster without a UID', ['- 1', '- 2'], [1, 2]],
])('replaces a chain only by one of its own cluster, after %s', async (_, origins, remaining) => {
  const { archive } = await buildArchive(
    origins.map((origin, i): ChainSpec => {
      const [uid, feed] = origin.split(' ') as [string, string];
      const start = { at: 100 * i, feed, ...(uid !== '-' && { clusterUid: uid }) };
      return [start, [mark(100 * (i + 1), 9)]];
    }),
  );
  expect(await prune(archive, 0)).toEqual(remaining);
});

it('keeps the chain that the heartbeat names, and all while that is missing', async () => {
  const { archive, nameChain, loseChain } = await withKeys(9, 9, 9, 9);
  await nameChain(4);
  await loseChain(4);
  expect(await prune(archive, 0)).toEqual([1, 2, 3]);
  await nameChain(2);
  expect(await prune(archive, 0)).toEqual([2, 3]);
});
