import { expect, test } from 'vitest';
import { segmentName } from '../../../src/storage/wal/format.js';
import { dumpWal } from '../../../src/tools/wal.js';
import { CrashFs } from './support/crash-fs.js';
import {
  append,
  awaitWithClock,
  contents,
  DIR,
  entry,
  floorRecord,
  G,
  hardState,
  I,
  installed,
  liveBytes,
  nextIteration,
  type Opened,
  openOn,
  snapshot,
  tombstone,
  until,
  writeDurably,
} from './support/harness.js';

const OPTIONS = { segmentBytes: 2048, maxFrameBytes: 1024, keepSegments: 3, cacheBytes: 500 };

async function appendMany(opened: Opened, from: number, to: number, group = 1): Promise<void> {
  for (let i = from; i <= to; i++) {
    const records = [append(group, [entry(i, 1, `${i}:`.padEnd(100, 'x'))])];
    await awaitWithClock(opened.clock, writeDurably(opened.log, records));
  }
}

test('never discards unreleased entries', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, OPTIONS);
  await appendMany(opened, 1, 200);
  expect(opened.log.lastCompacted(G(1))?.index).toBe(0);
  expect(opened.log.stats().segments).toBeGreaterThan(10);
  const read = await awaitWithClock(opened.clock, opened.log.entries(G(1), I(1), I(200), 1e9));
  expect(read?.length).toBe(200);
});

test('bounds the segment count as entries are released', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, OPTIONS);
  const { log, clock } = opened;
  for (let i = 1; i <= 300; i += 10) {
    await appendMany(opened, i, i + 9);
    log.release(G(1), I(i));
  }
  await until(() => log.stats().segments <= 6, clock);
  expect(files.names()).not.toContain(`${DIR}/${segmentName(1)}`);
  const lastCompacted = log.lastCompacted(G(1))?.index ?? 0;
  expect(lastCompacted).toBeGreaterThan(200);
  expect(lastCompacted).toBeLessThanOrEqual(291);
  expect(await log.entries(G(1), I(lastCompacted), I(300), 1)).toBeNull();
  await awaitWithClock(clock, log.close());
  const again = await openOn(files, OPTIONS);
  const read = await awaitWithClock(
    again.clock,
    again.log.entries(G(1), I(lastCompacted + 1), I(300), 1e9),
  );
  expect(read?.length).toBe(300 - lastCompacted);
});

test('retains no segments for slow followers when disk space is low', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, OPTIONS);
  const { log, clock } = opened;
  await appendMany(opened, 1, 40);
  log.release(G(1), I(40));
  await until(() => log.stats().segments === 3, clock);
  log.setDiskLow(true);
  await until(() => log.stats().segments === 2, clock);
  log.setDiskLow(false);
  await appendMany(opened, 41, 80);
  log.release(G(1), I(80));
  await until(() => log.stats().segments === 3, clock);
  await awaitWithClock(clock, log.close());
});

test('completes a read whose segments are removed concurrently', async () => {
  const files = new CrashFs();
  const before = await openOn(files, OPTIONS);
  await appendMany(before, 1, 80);
  await awaitWithClock(before.clock, before.log.close());
  const { log, clock, fatal } = await openOn(files, OPTIONS);
  const read = files.read.bind(files);
  let resume = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    resume = resolve;
  });
  files.read = async (...part) => {
    files.read = read;
    await held;
    return read(...part);
  };
  const reading = log.entries(G(1), I(1), I(60), 1e9);
  log.release(G(1), I(80));
  log.setDiskLow(true);
  await until(() => !files.names().includes(`${DIR}/${segmentName(3)}`), clock);
  resume();
  expect((await awaitWithClock(clock, reading))?.length).toBe(60);
  expect(fatal).toEqual([]);
  await awaitWithClock(clock, log.close());
});

test('relocates the entries, hard state, floor, snapshot and tombstone of an idle group', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, OPTIONS);
  const { log, clock } = opened;
  await awaitWithClock(
    clock,
    writeDurably(log, [
      append(2, [entry(1, 1, 'old'), entry(2, 1, 'dropped'), entry(3, 1, 'dropped too')]),
      append(2, [entry(2, 2, 'newer')]),
      hardState(2, 2, 1),
      floorRecord(3, 10, 5),
      hardState(3, 5, 10),
      snapshot(4, 50, 6, false),
      append(4, [entry(51, 6, 'above the snapshot')]),
      snapshot(5, 20, 3, true),
      installed(5, 20),
      tombstone(6, 8),
    ]),
  );
  for (let i = 1; i <= 300; i += 10) {
    await appendMany(opened, i, i + 9);
    log.release(G(1), I(i + 5));
  }
  await until(() => !files.names().includes(`${DIR}/${segmentName(1)}`), clock);
  const kinds = new Set<string>();
  for await (const line of dumpWal(DIR, files.clone())) if (line.group === 2) kinds.add(line.kind);
  expect([...kinds].sort()).toEqual(['copy', 'hard-state']);
  await awaitWithClock(clock, log.close());
  const again = await openOn(files, OPTIONS);
  const recovered = (await awaitWithClock(again.clock, contents(again.log))) as {
    groups: Record<string, unknown>;
    tombstones: unknown;
  };
  expect(recovered.groups['2']).toMatchObject({
    hard: { term: 2, commit: 1 },
    lastCompacted: { index: 0, term: 0 },
    entries: ['1/1/normal/old', '2/2/normal/newer'],
  });
  expect(recovered.groups['3']).toMatchObject({
    lastCompacted: { index: 10, term: 5 },
    entries: [],
  });
  expect(recovered.groups['4']).toMatchObject({
    lastCompacted: { index: 50, term: 6 },
    snapshot: { index: 50, storagePrefix: 7, keepsAbove: false, descriptor: 'descriptor 50' },
    entries: ['51/6/normal/above the snapshot'],
  });
  expect(recovered.groups['5']).toMatchObject({
    lastCompacted: { index: 20, term: 3 },
    snapshot: null,
  });
  expect(recovered.tombstones).toEqual([[6, 8]]);
});

test('does not resurrect an entry overwritten during its relocation', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, OPTIONS);
  const { log, clock } = opened;
  await awaitWithClock(
    clock,
    writeDurably(log, [append(2, [entry(1, 1, 'one'), entry(2, 1, 'two')])]),
  );
  for (let i = 1; i <= 300; i += 5) {
    await appendMany(opened, i, i + 4);
    log.release(G(1), I(i));
    const text = `two, version ${i}`;
    log.write([append(2, [entry(2, 1 + i, text), entry(3, 1 + i, 'three')])], false, () => {});
    if (i % 2 === 0) log.write([append(2, [entry(2, 2 + i, text)])], false, () => {});
  }
  await awaitWithClock(clock, log.close());
  const again = await openOn(files, OPTIONS);
  const recovered = JSON.stringify(await awaitWithClock(again.clock, contents(again.log)));
  expect(recovered).toContain('1/1/normal/one');
  expect(recovered).toContain('two, version 296');
  expect(files.names()).not.toContain(`${DIR}/${segmentName(1)}`);
});

test('discards only released entries when a group exceeds its size limit', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, { ...OPTIONS, maxLogBytesPerGroup: 1000 });
  const { log } = opened;
  await appendMany(opened, 1, 50);
  expect(liveBytes(log, G(1))).toBe(5000);
  log.release(G(1), I(20));
  expect(log.lastCompacted(G(1))).toEqual({ index: 20, term: 1 });
  log.release(G(1), I(49));
  expect(log.lastCompacted(G(1))).toEqual({ index: 40, term: 1 });
  expect(liveBytes(log, G(1))).toBe(1000);
});

test('retains held entries until the hold ends', async () => {
  const files = new CrashFs();
  const opened = await openOn(files, {
    ...OPTIONS,
    maxLogBytesPerGroup: 1000,
  });
  const { log, clock } = opened;
  await appendMany(opened, 1, 10);
  log.hold(G(1), I(5));
  for (let i = 11; i <= 100; i += 10) {
    await appendMany(opened, i, i + 9);
    log.release(G(1), I(i + 9));
  }
  expect(log.lastCompacted(G(1))?.index).toBe(5);
  const read = await awaitWithClock(clock, log.entries(G(1), I(6), I(100), 1e9));
  expect(read?.length).toBe(95);
  for (let i = 101; i <= 200; i += 10) {
    await appendMany(opened, i, i + 9);
    log.release(G(1), I(i + 9));
  }
  expect(log.lastCompacted(G(1))?.index).toBe(5);
  log.hold(G(1), null);
  await until(() => (log.lastCompacted(G(1))?.index ?? 0) > 100, clock);
  log.release(G(1), I(200));
  expect(liveBytes(log, G(1))).toBeLessThanOrEqual(1000);
});

test('does not endlessly relocate held entries of just over half a segment', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, OPTIONS);
  await awaitWithClock(clock, writeDurably(log, [append(1, [entry(1, 1, 'first')])]));
  log.hold(G(1), I(1));
  for (let i = 2; i <= 40; i++) {
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, 'x'.repeat(1100))])]));
  }
  log.release(G(1), I(40));
  const framesAfterWaiting = async () => {
    for (let turn = 0; turn < 400; turn++) {
      await nextIteration();
      clock.advance(5);
    }
    return log.stats().frames;
  };
  await framesAfterWaiting();
  expect(await framesAfterWaiting()).toBe(await framesAfterWaiting());
});

test('keeps only the tombstone of a removed replica and starts a newer one empty', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, OPTIONS);
  await awaitWithClock(
    clock,
    writeDurably(log, [append(1, [entry(1, 1, 'old')], 4), hardState(1, 3, 1, 4)]),
  );
  await awaitWithClock(clock, writeDurably(log, [tombstone(1, 4)]));
  expect(log.lastCompacted(G(1))).toBeNull();
  await awaitWithClock(
    clock,
    writeDurably(log, [append(1, [entry(1, 1, 'late')], 4), hardState(1, 9, 1, 3)]),
  );
  expect(log.lastCompacted(G(1))).toBeNull();
  await awaitWithClock(clock, writeDurably(log, [append(1, [entry(1, 7, 'new')], 5)]));
  await awaitWithClock(clock, log.close());
  const again = await openOn(files, OPTIONS);
  expect(await awaitWithClock(again.clock, contents(again.log))).toEqual({
    groups: {
      1: {
        replica: 5,
        hard: { term: 0, vote: null, commit: 0 },
        lastCompacted: { index: 0, term: 0 },
        snapshot: null,
        entries: ['1/7/normal/new'],
      },
    },
    tombstones: [[1, 4]],
  });
});

test('bounds the released entries of all groups together, and keeps unreleased ones', async () => {
  const opened = await openOn(new CrashFs(), { ...OPTIONS, keepSegments: 100, keepEntries: 80 });
  const { log, clock } = opened;
  const groups = [2, 3, 4, 5, 6];
  await appendMany(opened, 1, 5);
  for (const group of groups) {
    await appendMany(opened, 1, 50, group);
    log.release(G(group), I(50));
  }
  const retained = () =>
    groups.reduce((sum, group) => sum + 50 - log.lastCompacted(G(group))!.index, 0);
  await until(() => retained() <= 80, clock);
  expect(await awaitWithClock(clock, log.entries(G(1), I(1), I(5), 1e9))).toHaveLength(5);
  await awaitWithClock(clock, log.close());
  expect(retained()).toBeGreaterThan(50);
});
