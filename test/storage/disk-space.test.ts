import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { setImmediate as endOfTurn } from 'node:timers/promises';
import { deflateSync } from 'node:zlib';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  BALLAST_NAME,
  type DiskSpaceFs,
  type DiskSpaceLevel,
  diskLimits,
  monitorDiskSpace,
  nodeDiskSpaceFs,
} from '../../src/storage/disk-space.js';
import { systemError } from './wal/support/crash-fs.js';
import { logClock } from './wal/support/harness.js';

const MIB = 1 << 20;

class FakeDisk implements DiskSpaceFs {
  free = 1000 * MIB;
  failure: Error | null = null;
  readonly sizes = new Map<string, number>();

  async freeBytes(): Promise<number> {
    if (this.failure !== null) throw this.failure;
    return this.free;
  }

  async fileSize(file: string): Promise<number> {
    return this.sizes.get(file) ?? 0;
  }

  async resize(file: string, bytes: number): Promise<void> {
    const addedBytes = bytes - (this.sizes.get(file) ?? 0);
    if (addedBytes > this.free) throw systemError('ENOSPC');
    this.free -= addedBytes;
    this.sizes.set(file, bytes);
  }

  async remove(file: string): Promise<void> {
    this.free += this.sizes.get(file) ?? 0;
    this.sizes.delete(file);
  }
}

const BALLAST = path.join('/data', BALLAST_NAME);
const OPTIONS = { reserveBytes: 'auto', segmentBytes: 16 * MIB } as const;

/** Sizes are in MiB. By default the store is large enough for the full ballast, which exists. */
async function createMonitor({ free = 1000, ballast = 160, store = 500 } = {}) {
  const disk = new FakeDisk();
  disk.free = free * MIB;
  if (ballast > 0) disk.sizes.set(BALLAST, ballast * MIB);
  const clock = logClock();
  const levels: DiskSpaceLevel[] = [];
  const lines: string[] = [];
  const size = { store };
  const monitor = await monitorDiskSpace({
    ...OPTIONS,
    dir: '/data',
    storeBytes: () => size.store * MIB,
    clock,
    disk,
    onChange: (level) => levels.push(level),
    logger: (line) => lines.push(line),
  });
  async function advance(ms: number, onStep = (): void => undefined): Promise<void> {
    for (let elapsed = 0; elapsed < ms; elapsed += 100) {
      onStep();
      clock.advance(100);
      await endOfTurn();
    }
  }
  const ballastMib = (): number => (disk.sizes.get(BALLAST) ?? 0) / MIB;
  return { monitor, disk, clock, levels, lines, size, advance, ballastMib };
}

test.each([
  ['auto', 0, [256, 16, 40]],
  ['auto', 50, [256, 48, 88]],
  ['auto', 1000, [256, 96, 160]],
  ['auto', 100_000, [5000, 300, 466]],
  [64 * MIB, 100_000, [64, 24, 52]],
  [0, 1000, [0, 0, 0]],
] as const)(
  'derives the limits from a reserve of %s and a store of %i MiB',
  (reserve, store, mib) => {
    const limits = diskLimits({ ...OPTIONS, reserveBytes: reserve }, store * MIB);
    const { reserveBytes, workingBytes, ballastBytes } = limits;
    expect([reserveBytes, workingBytes, ballastBytes].map((bytes) => bytes / MIB)).toEqual(mib);
  },
);

test('levels drop at the reserve and at the working space, and recover with hysteresis', async () => {
  const { monitor, disk, clock, levels, advance } = await createMonitor();
  for (const [free, level, spare] of [
    [256, 'ok', 136],
    [255, 'low', 135],
    [96, 'low', 0],
    [95, 'critical', 0],
    [100, 'critical', 0],
    [110, 'low', 0],
    [270, 'low', 150],
    [300, 'ok', 180],
  ] as const) {
    disk.free = free * MIB;
    await advance(1000);
    expect([monitor.level, monitor.spareBytes / MIB], `${free} MiB`).toEqual([level, spare]);
  }
  expect(levels).toEqual(['low', 'critical', 'low', 'ok']);
  monitor.stop();
  expect(clock.pendingTimers).toBe(0);
});

test('a start on a full disk deletes the ballast, which leaves space for deletes', async () => {
  const { monitor, ballastMib } = await createMonitor({ free: 0 });
  expect([ballastMib(), monitor.level]).toEqual([0, 'low']);
  expect(monitor.spareBytes).toBeGreaterThan(16 * MIB);
});

test('a start keeps the ballast if space is merely low', async () => {
  const { monitor, ballastMib } = await createMonitor({ free: 200 });
  expect([ballastMib(), monitor.level]).toEqual([160, 'low']);
});

test('the space of a missing ballast is not for clients, and writing it changes no level', async () => {
  const { monitor, disk, levels, advance, ballastMib } = await createMonitor({
    free: 300,
    ballast: 0,
  });
  monitor.keepBallast();
  await advance(1000);
  expect([ballastMib(), monitor.level, monitor.reserveBytes]).toEqual([0, 'low', 416 * MIB]);
  disk.free = 400 * MIB;
  await advance(1000);
  expect([ballastMib(), disk.free, levels]).toEqual([160, 240 * MIB, ['low']]);
});

test('the ballast follows the size of the store', async () => {
  const { monitor, size, advance, ballastMib } = await createMonitor({ ballast: 0, store: 0 });
  monitor.keepBallast();
  for (const [store, ballast] of [
    [0, 40],
    [500, 160],
    [64, 160],
    [0, 40],
  ] as const) {
    size.store = store;
    await advance(1000);
    expect(ballastMib(), `a store of ${store} MiB`).toBe(ballast);
  }
});

test('makeRoom deletes the ballast only after free space has stopped falling', async () => {
  const { monitor, disk, advance, ballastMib } = await createMonitor();
  await monitor.makeRoom(100 * MIB);
  disk.free = 90 * MIB;
  await monitor.check();
  const made = monitor.makeRoom(0);
  await advance(8000, () => {
    disk.free -= MIB;
  });
  expect(ballastMib()).toBe(160);
  await advance(2500);
  await made;
  expect([ballastMib(), monitor.level]).toEqual([0, 'low']);
});

test('makeRoom keeps the ballast if a compaction gives the space back', async () => {
  const { monitor, disk, advance, ballastMib } = await createMonitor();
  disk.free = 90 * MIB;
  await monitor.check();
  const made = monitor.makeRoom(0);
  await advance(1000);
  disk.free = 200 * MIB;
  await advance(200);
  await made;
  expect(ballastMib()).toBe(160);
});

test('headroomBytes measures afresh and leaves the level unchanged', async () => {
  const { monitor, disk } = await createMonitor({ free: 300 });
  expect(await monitor.headroomBytes()).toBe((300 - 96) * MIB);
  disk.free = 8 * MIB;
  expect(await monitor.headroomBytes()).toBe((8 - 96) * MIB);
  // Writes that shrink the data get more headroom.
  expect(await monitor.headroomBytes(true)).toBe((8 - 24) * MIB);
  expect(monitor.level).toBe('ok');
  disk.failure = systemError('EIO');
  expect(await monitor.headroomBytes()).toBe((300 - 96) * MIB);
});

test('a failed check keeps the level and is logged once', async () => {
  const { monitor, disk, levels, lines } = await createMonitor();
  disk.failure = systemError('EIO');
  await monitor.check();
  await monitor.check();
  expect(monitor.level).toBe('ok');
  expect(levels).toEqual([]);
  expect(lines.length).toBe(1);
});

let dir = '';
afterEach(async () => {
  if (dir !== '') await fs.rm(dir, { recursive: true, force: true });
  dir = '';
});

test('on a real disk', async () => {
  dir = await fs.mkdtemp(path.join(os.tmpdir(), 'rkv-space-'));
  const file = path.join(dir, 'ballast');
  expect(await nodeDiskSpaceFs.freeBytes(dir)).toBeGreaterThan(0);
  expect(await nodeDiskSpaceFs.fileSize(file)).toBe(0);
  for (const bytes of [4 * MIB, MIB, 3 * MIB + 5]) await nodeDiskSpaceFs.resize(file, bytes);
  expect(await nodeDiskSpaceFs.fileSize(file)).toBe(3 * MIB + 5);
  // The ballast must resist compression and deduplication.
  const bytes = await fs.readFile(file);
  expect(deflateSync(bytes).length).toBeGreaterThan(3 * MIB);
  expect(bytes.subarray(0, MIB).equals(bytes.subarray(MIB, 2 * MIB))).toBe(false);
  await nodeDiskSpaceFs.remove(file);
  await nodeDiskSpaceFs.remove(file);
  expect(await nodeDiskSpaceFs.fileSize(file)).toBe(0);
});

test.each([
  [{ bsize: 1 << 20, frsize: 4096 }, 4096],
  [{ bsize: 512 }, 512],
])('counts the free blocks of %j in units of %d bytes', async (sizes, blockBytes) => {
  const stats = { ...(await fs.statfs(os.tmpdir())), frsize: undefined, bavail: 10, ...sizes };
  const statfs = vi.spyOn(fs, 'statfs').mockResolvedValue(stats);
  onTestFinished(() => statfs.mockRestore());
  expect(await nodeDiskSpaceFs.freeBytes('dir')).toBe(10 * blockBytes);
});
