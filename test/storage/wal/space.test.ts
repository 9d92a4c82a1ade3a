import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { deflateSync } from 'node:zlib';
import { afterEach, expect, test } from 'vitest';
import {
  BALLAST_NAME,
  type DiskSpaceFs,
  type DiskSpaceLevel,
  type DiskSpaceMonitor,
  levelFor,
  monitorDiskSpace,
  nodeDiskSpaceFs,
} from '../../../src/storage/wal/disk-space.js';
import type { ManualClock } from '../../support/manual-clock.js';
import { systemError } from './support/crash-fs.js';
import { logClock, until } from './support/harness.js';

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

  async fill(file: string, bytes: number): Promise<void> {
    if (bytes > this.free) throw systemError('ENOSPC');
    this.free -= bytes;
    this.sizes.set(file, bytes);
  }

  async remove(file: string): Promise<void> {
    this.free += this.sizes.get(file) ?? 0;
    this.sizes.delete(file);
  }
}

interface Watched {
  readonly watch: DiskSpaceMonitor;
  readonly disk: FakeDisk;
  readonly clock: ManualClock;
  readonly levels: DiskSpaceLevel[];
  readonly lines: string[];
}

async function watched(free = 1000 * MIB): Promise<Watched> {
  const disk = new FakeDisk();
  disk.free = free;
  const clock = logClock();
  const levels: DiskSpaceLevel[] = [];
  const lines: string[] = [];
  const watch = await monitorDiskSpace({
    dir: '/data',
    reserveBytes: 256 * MIB,
    ballastBytes: 32 * MIB,
    clock,
    disk,
    onChange: (level) => levels.push(level),
    logger: (line) => lines.push(line),
  });
  return { watch, disk, clock, levels, lines };
}

test('levels drop at the reserve and a quarter of it, and recover with hysteresis', () => {
  const level = (free: number, now: DiskSpaceLevel, held = 0, reserve = 256) =>
    levelFor(free * MIB, reserve * MIB, now, held * MIB);
  expect(level(256, 'ok')).toBe('ok');
  expect(level(255, 'ok')).toBe('low');
  expect(level(64, 'ok')).toBe('low');
  expect(level(63, 'ok')).toBe('critical');
  expect(level(66, 'critical')).toBe('critical');
  expect(level(80, 'critical')).toBe('low');
  expect(level(270, 'low')).toBe('low');
  expect(level(300, 'low')).toBe('ok');
  expect(level(300, 'critical')).toBe('ok');
  // The critical threshold excludes the ballast, and is relatively higher for a small reserve.
  expect(level(96, 'ok', 32)).toBe('low');
  expect(level(95, 'ok', 32)).toBe('critical');
  expect(level(32, 'ok', 0, 64)).toBe('low');
  expect(level(31, 'ok', 0, 64)).toBe('critical');
  expect(level(48, 'ok', 32, 64)).toBe('low');
  expect(level(47, 'ok', 32, 64)).toBe('critical');
});

test('reports each level change once and recovers automatically', async () => {
  const { watch, disk, clock, levels } = await watched();
  const look = async (free: number, level: DiskSpaceLevel) => {
    disk.free = free;
    clock.advance(1000);
    await until(() => watch.level === level && clock.pendingTimers === 1);
  };
  expect(watch.level).toBe('ok');
  await look(100 * MIB, 'low');
  await look(90 * MIB, 'low');
  await look(10 * MIB, 'critical');
  await look(500 * MIB, 'ok');
  expect(levels).toEqual(['low', 'critical', 'ok']);
  watch.stop();
  expect(clock.pendingTimers).toBe(0);
});

test('detects a full disk at startup', async () => {
  const { watch, levels } = await watched(10 * MIB);
  expect(watch.level).toBe('critical');
  expect(levels).toEqual(['critical']);
});

test('the ballast is part of the reserve: holding it changes no level', async () => {
  const { watch, disk } = await watched(270 * MIB);
  await watch.createBallast();
  expect(disk.free).toBe(238 * MIB);
  expect(await watch.check()).toBe('ok');
  expect(watch.freeBytes).toBe(270 * MIB);
  await watch.dropBallast();
  expect(disk.free).toBe(270 * MIB);
  await watch.check();
  expect(disk.sizes.size).toBe(0);
});

test('headroomBytes measures afresh, excludes the ballast and leaves the level unchanged', async () => {
  const { watch, disk } = await watched(300 * MIB);
  await watch.createBallast();
  expect(await watch.headroomBytes()).toBe((300 - 32 - 64) * MIB);
  disk.free = 8 * MIB;
  expect(await watch.headroomBytes()).toBe((8 - 64) * MIB);
  // Writes that shrink the data get more headroom.
  expect(await watch.headroomBytes(true)).toBe((8 - 16) * MIB);
  expect(watch.level).toBe('ok');
  disk.failure = systemError('EIO');
  expect(await watch.headroomBytes()).toBe((300 - 32 - 64) * MIB);
});

test('defers the ballast until there is space', async () => {
  const { watch, disk } = await watched(100 * MIB);
  await watch.createBallast();
  expect(disk.sizes.size).toBe(0);
  disk.free = 400 * MIB;
  await watch.check();
  expect(disk.sizes.get(path.join('/data', BALLAST_NAME))).toBe(32 * MIB);
});

test('a failed check keeps the level and is logged once', async () => {
  const { watch, disk, levels, lines } = await watched();
  disk.failure = systemError('EIO');
  await watch.check();
  await watch.check();
  expect(watch.level).toBe('ok');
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
  await nodeDiskSpaceFs.fill(file, 3 * MIB + 5);
  expect(await nodeDiskSpaceFs.fileSize(file)).toBe(3 * MIB + 5);
  // The ballast must resist compression and deduplication.
  const bytes = await fs.readFile(file);
  expect(deflateSync(bytes).length).toBeGreaterThan(3 * MIB);
  expect(bytes.subarray(0, MIB).equals(bytes.subarray(MIB, 2 * MIB))).toBe(false);
  await nodeDiskSpaceFs.remove(file);
  await nodeDiskSpaceFs.remove(file);
  expect(await nodeDiskSpaceFs.fileSize(file)).toBe(0);
});
