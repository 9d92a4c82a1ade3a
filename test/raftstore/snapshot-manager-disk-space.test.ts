import { expect, it } from 'vitest';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { SnapshotSpaceGuard } from '../../src/raftstore/snapshot-manager.js';
import { manualClock } from '../support/manual-clock.js';

const MIB = 2 ** 20;

/** @param readings - The spare bytes returned by successive disk space checks. */
function createGuard(dataBytes: number, ...readings: number[]) {
  const clock = manualClock();
  const headroomBytes = async () => readings.shift() ?? expect.fail('unexpected disk space check');
  return {
    guard: new SnapshotSpaceGuard(
      { clock, headroomBytes } as unknown as RaftStoreContext,
      dataBytes,
      0,
    ),
    clock,
    readings,
  };
}

it('rechecks disk space every few MiB, against the remaining size only', async () => {
  const { guard, readings } = createGuard(8 * MIB, 8 * MIB, 4 * MIB);
  for (let i = 0; i < 8; i++) await guard.admit(MIB);
  expect(readings).toEqual([]);
});

it.each([
  ['too large', 9 * MIB, 8 * MIB],
  ['of unknown size, on a disk that is full', 0, -1],
])('rejects, after a delay, a snapshot that is %s', async (...testCase) => {
  const [, dataBytes, spare] = testCase;
  const { guard, clock } = createGuard(dataBytes, spare);
  let errorCode = '';
  const admitted = guard.admit(1).catch((error: { code: string }) => {
    errorCode = error.code;
  });
  await new Promise(setImmediate);
  clock.advance(999);
  await new Promise(setImmediate);
  expect(errorCode).toBe('');
  clock.advance(1);
  await admitted;
  expect(errorCode).toBe('FULL');
});

it.each([
  ['emptied', 0, true],
  ['much smaller', 4 * MIB, true],
  ['about as large', 6 * MIB, false],
])(
  'goes below the critical level only if the snapshot frees space: shard %s',
  async (...testCase) => {
    const [, dataBytes, fits] = testCase;
    const clock = manualClock();
    const headroomBytes = async (shrinks: boolean) => (shrinks ? 16 * MIB : -MIB);
    const guard = new SnapshotSpaceGuard(
      { clock, headroomBytes } as unknown as RaftStoreContext,
      dataBytes,
      10 * MIB,
    );
    const admitted = guard.admit(1).then(
      () => true,
      () => false,
    );
    await new Promise(setImmediate);
    clock.advance(1000);
    expect(await admitted).toBe(fits);
  },
);

it('uses the received size when it exceeds the announced size', async () => {
  const clock = manualClock();
  const headroomBytes = async (shrinks: boolean) => (shrinks ? 16 * MIB : -MIB);
  const guard = new SnapshotSpaceGuard(
    { clock, headroomBytes } as unknown as RaftStoreContext,
    0,
    10 * MIB,
  );
  for (let i = 0; i < 8; i++) await guard.admit(MIB);
  const admitted = guard.admit(MIB);
  const rejected = expect(admitted).rejects.toMatchObject({ code: 'FULL' });
  await new Promise(setImmediate);
  clock.advance(1000);
  await rejected;
});
