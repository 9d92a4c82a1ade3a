import { expect, it } from 'vitest';
import { SnapshotSpaceGuard } from '../../src/raftstore/snapshot-space-guard.js';
import { manualClock } from '../support/manual-clock.js';

const MIB = 2 ** 20;

/** Room for a snapshot of so much; `looks`: what its disk says in turn. */
function roomFor(dataBytes: number, ...looks: number[]) {
  const clock = manualClock();
  const spareBytes = async () => looks.shift() ?? expect.fail('one look too many');
  return {
    room: new SnapshotSpaceGuard({ clock, spareBytes }, { dataBytes, replacedBytes: 0 }),
    clock,
    looks,
  };
}

it('looks again only when a few MiB have come, and asks for the rest alone', async () => {
  const { room, looks } = roomFor(8 * MIB, 8 * MIB, 4 * MIB);
  for (let i = 0; i < 8; i++) await room.admit(MIB);
  expect(looks).toEqual([]);
});

it.each([
  ['too large', 9 * MIB, 8 * MIB],
  ['of unknown size, on a disk that is full', 0, -1],
])('refuses one that is %s, after a pause: its sender tries again at once', async (...row) => {
  const [, dataBytes, spare] = row;
  const { room, clock } = roomFor(dataBytes, spare);
  let said = '';
  const taken = room.admit(1).catch((error: { code: string }) => {
    said = error.code;
  });
  await new Promise(setImmediate);
  clock.advance(999);
  await new Promise(setImmediate);
  expect(said).toBe('');
  clock.advance(1);
  await taken;
  expect(said).toBe('FULL');
});

it.each([
  ['emptied', 0, true],
  ['much smaller', 4 * MIB, true],
  ['about as large', 6 * MIB, false],
])('lets one go below the critical level when its shard is %s by now', async (...row) => {
  const [, dataBytes, fits] = row;
  const clock = manualClock();
  const spareBytes = async (shrinks: boolean) => (shrinks ? 16 * MIB : -MIB);
  const room = new SnapshotSpaceGuard(
    { clock, spareBytes },
    { dataBytes, replacedBytes: 10 * MIB },
  );
  const taken = room.admit(1).then(
    () => true,
    () => false,
  );
  await new Promise(setImmediate);
  clock.advance(1000);
  expect(await taken).toBe(fits);
});

it('believes what comes, not what was said', async () => {
  const clock = manualClock();
  const spareBytes = async (shrinks: boolean) => (shrinks ? 16 * MIB : -MIB);
  const room = new SnapshotSpaceGuard(
    { clock, spareBytes },
    { dataBytes: 0, replacedBytes: 10 * MIB },
  );
  for (let i = 0; i < 8; i++) await room.admit(MIB);
  const taken = room.admit(MIB);
  const refused = expect(taken).rejects.toMatchObject({ code: 'FULL' });
  await new Promise(setImmediate);
  clock.advance(1000);
  await refused;
});
