import { expect, it } from 'vitest';
import { verifyArchive } from '../../../src/tools/archive/verify-archive.js';
import { buildArchive, type ChainSpec, fullName, mark, segmentName } from './test-archive.js';

const FIRST: ChainSpec = [10, [mark(20)], [mark(30)]];
const SECOND: ChainSpec = [30, [mark(40)], [mark(50)]];

/** The objects that a chain lacks if its full backup never finished. */
const unfinished = (chain: number) => [fullName(chain), `chain-00000${chain}/full.stored`];

async function verify(chains: ChainSpec[], lost: string[], nowSeconds = 1000) {
  const { archive, objects } = await buildArchive(chains);
  for (const name of lost) objects.delete(name);
  return verifyArchive(archive, 1000 * nowSeconds);
}

const damage = (message: string, hint: string) => ({
  code: 'CORRUPT',
  message: expect.stringContaining(message),
  details: { hint: expect.stringContaining(hint) },
});

it('returns the range of each chain', async () => {
  expect(await verify([FIRST, SECOND], [])).toMatchObject({
    ranges: [
      { first: { time: 10_000 }, last: { time: 30_000 } },
      { first: { time: 30_000 }, last: { time: 50_000 } },
    ],
    warnings: [],
  });
});

it.each([
  [segmentName(2, 2), 'chain 2 ends at c2p1', '--at c2p1'],
  [segmentName(1, 1), 'chain 1 ends at c1p0', '--at c2p2'],
  [segmentName(2, 0), 'chain 2 cannot be restored', '--at c1p2'],
  [fullName(1), fullName(1), '--at c2p2'],
  [fullName(2), fullName(2), '--at c1p2'],
])('names the last good point without %s', async (lost, message, hint) => {
  await expect(verify([FIRST, SECOND], [lost])).rejects.toMatchObject(damage(message, hint));
});

it('only warns of a failed full backup if other chains cover all of its time', async () => {
  const failed: ChainSpec = [20, [mark(40)]];
  const { warnings } = await verify([FIRST, failed, SECOND], unfinished(2));
  expect(warnings).toEqual([expect.stringContaining('other chains cover')]);
  const withGap = verify([FIRST, failed, [31, [mark(50)]]], unfinished(2), 50);
  await expect(withGap).rejects.toMatchObject(damage(fullName(2), '--at c3p1'));
});

it('passes during a full backup only if the latest point can be restored meanwhile', async () => {
  const overlap = await verify([FIRST, [20, [mark(30)]]], unfinished(2), 35);
  expect(overlap.warnings).toEqual([expect.stringContaining('other chains cover')]);
  await expect(verify([FIRST, SECOND], unfinished(2), 55)).rejects.toMatchObject({
    ...damage('still being written', '--at c1p2'),
    code: 'NOT_FOUND',
  });
});

it('fails for a lost full backup, although its archiver has just run', async () => {
  await expect(verify([FIRST, SECOND], [fullName(2)], 55)).rejects.toMatchObject(
    damage(fullName(2), '--at c1p2'),
  );
});

it('fails if the directory of the current chain is gone, but not for that of an old one', async () => {
  const { archive, nameChain, loseChain } = await buildArchive([FIRST, SECOND, [50, [mark(60)]]]);
  await nameChain(3);
  await loseChain(1);
  expect((await verifyArchive(archive, 0)).ranges).toHaveLength(2);
  await loseChain(3);
  await expect(verifyArchive(archive, 0)).rejects.toMatchObject(
    damage('chain-000003 is missing', '--at c2p2'),
  );
});

it('fails if a fork makes the latest point ambiguous', async () => {
  const copy: ChainSpec = [{ at: 15, feed: 'copy' }, [mark(25)]];
  await expect(verify([FIRST, copy], [])).rejects.toMatchObject({ code: 'CONFLICT' });
});

it('fails if nothing can be restored', async () => {
  await expect(verify([], [])).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(verify([FIRST], unfinished(1), 35)).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(verify([FIRST], [fullName(1)])).rejects.toMatchObject(
    damage(fullName(1), 'no point'),
  );
});

it('ignores a chain that is pruned while it is read', async () => {
  const { archive, objects } = await buildArchive([FIRST, SECOND]);
  const prune = (): void => {
    for (const name of objects.keys()) if (name.startsWith('chain-000001')) objects.delete(name);
  };
  expect((await verifyArchive(archive, 0, prune)).ranges).toMatchObject([{ first: { chain: 2 } }]);
});

it('allows for a long interval while a full backup is being written', async () => {
  const { archive, objects } = await buildArchive([FIRST, SECOND], 'one', 600_000);
  for (const name of unfinished(2)) objects.delete(name);
  await expect(verifyArchive(archive, 650_000)).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(verifyArchive(archive, 750_000)).rejects.toMatchObject({ code: 'CORRUPT' });
});
