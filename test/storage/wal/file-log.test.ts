/** Runtime behavior of the on-disk WAL: group commit, sealing and I/O failures. */
import { expect, test } from 'vitest';
import { segmentName } from '../../../src/storage/wal/format.js';
import { LogFailure } from '../../../src/storage/wal/log.js';
import { scanLog } from '../../../src/storage/wal/scan.js';
import { dumpWal } from '../../../src/tools/wal.js';
import { CrashFs, systemError } from './support/crash-fs.js';
import {
  append,
  awaitWithClock,
  contents,
  DIR,
  entry,
  G,
  hardState,
  I,
  nextIteration,
  openOn,
  until,
  writeDurably,
} from './support/harness.js';

const file = (number: number): string => `${DIR}/${segmentName(number)}`;

async function kinds(files: CrashFs): Promise<string[]> {
  const seen: string[] = [];
  for await (const line of dumpWal(DIR, files)) seen.push(`${line.sequence} ${line.kind}`);
  return seen;
}

test('consecutive writes share one frame and one sync, in order', async () => {
  const files = new CrashFs();
  const { log } = await openOn(files);
  const before = log.stats();
  const done: number[] = [];
  log.write([append(1, [entry(1, 1, 'a')])], true, () => done.push(1));
  log.write([append(2, [entry(1, 1, 'b')])], true, () => done.push(2));
  log.write([hardState(3, 1, 0)], false, () => done.push(3));
  expect(log.busy).toBe(true);
  expect(done).toEqual([]);
  await until(() => done.length === 3);
  expect(done).toEqual([1, 2, 3]);
  expect(log.stats().frames - before.frames).toBe(1);
  expect(log.stats().syncs - before.syncs).toBe(1);
  expect(log.busy).toBe(false);
});

test('writes made while a frame is in flight are batched into the next', async () => {
  const files = new CrashFs();
  const { log } = await openOn(files);
  const before = log.stats().frames;
  const done: number[] = [];
  log.write([append(1, [entry(1, 1, 'a')])], true, () => done.push(1));
  await Promise.resolve();
  for (let i = 2; i < 30; i++) log.write([append(1, [entry(i, 1, 'b')])], true, () => done.push(i));
  await until(() => done.length === 29);
  expect(done).toEqual(Array.from({ length: 29 }, (_, i) => i + 1));
  expect(log.stats().frames - before).toBe(2);
});

test('at most one frame is in flight, and writes complete only after its sync', async () => {
  const files = new CrashFs(false);
  const { log } = await openOn(files);
  let writing = 0;
  let synced = 0;
  files.faults = {
    write: (path) => {
      if (path === file(1)) expect(++writing - synced).toBe(1);
      return null;
    },
    sync: (path) => {
      if (path === file(1)) synced += 1;
      return null;
    },
  };
  let completed = 0;
  for (let i = 1; i <= 50; i++) {
    const number = i;
    log.write([append(1, [entry(i, 1, 'x')])], true, () => {
      expect(++completed).toBe(number);
      expect(synced).toBeGreaterThan(0);
    });
    if (i % 3 === 0) await nextIteration();
  }
  await until(() => completed === 50);
  expect(writing).toBe(synced);
});

test('an unsynced write joins the next frame, or is written after 100 ms', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files);
  const done: string[] = [];
  log.write([hardState(1, 1, 0)], false, () => done.push('alone'));
  for (let i = 0; i < 20; i++) await nextIteration();
  expect(done).toEqual([]);
  clock.advance(100);
  await until(() => done.length === 1);
  log.write([hardState(1, 1, 1)], false, () => done.push('rider'));
  log.write([append(1, [entry(1, 1, 'a')])], true, () => done.push('carrier'));
  await until(() => done.length === 3);
  expect(done).toEqual(['alone', 'rider', 'carrier']);
});

test('the tail is sealed after 100 ms and at close, never twice', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files);
  await writeDurably(log, [append(1, [entry(1, 1, 'a')])]);
  clock.advance(99);
  for (let i = 0; i < 10; i++) await nextIteration();
  expect(await kinds(files)).toEqual(['1 append']);
  clock.advance(1);
  let completed = 0;
  log.setFrameListener(() => void completed++);
  const frames = log.stats().frames;
  await until(() => log.stats().frames === frames + 1);
  expect(await kinds(files)).toEqual(['1 append', '2 seal']);
  // The listener must fire for a seal frame too, or proposals waiting on `busy` would stall.
  await until(() => completed === 1);
  clock.advance(1000);
  await writeDurably(log, [append(1, [entry(2, 1, 'b')])]);
  await awaitWithClock(clock, log.close());
  expect(await kinds(files)).toEqual(['1 append', '2 seal', '3 append', '4 seal']);
});

test('short writes are continued at their position', async () => {
  for (const durable of [true, false]) {
    const files = new CrashFs(durable);
    const { log, clock } = await openOn(files);
    files.faults = { write: (_, __, length) => (length > 3 ? Math.ceil(length / 3) : null) };
    for (let i = 1; i <= 10; i++) {
      await writeDurably(log, [append(1, [entry(i, 1, `text ${i}`.repeat(i))])]);
    }
    await awaitWithClock(clock, log.close());
    const again = await openOn(files);
    expect([...(again.log.restored.groups.get(G(1))?.entries ?? [])].length).toBe(10);
  }
});

test('a zero-byte write is a failure', async () => {
  const files = new CrashFs();
  const { log, fatal } = await openOn(files);
  files.faults = { write: () => 0 };
  log.write([append(1, [entry(1, 1, 'a')])], true, () => expect.fail('completed'));
  await until(() => fatal.length === 1);
});

test.each([
  ['EIO', true],
  ['ENOSPC', true],
  ['EIO', false],
])('a failed write (%s) is reported once and no later write completes', async (code, durable) => {
  const files = new CrashFs(durable);
  const { log, fatal, clock } = await openOn(files);
  await writeDurably(log, [append(1, [entry(1, 1, 'kept')])]);
  let failures = 1;
  files.faults = {
    write: (path) => (path === file(1) && failures-- > 0 ? systemError(code) : null),
  };
  const completed: number[] = [];
  log.write([append(1, [entry(2, 1, 'lost')])], true, () => completed.push(2));
  log.write([append(1, [entry(3, 1, 'lost')])], true, () => completed.push(3));
  await until(() => fatal.length > 0);
  log.write([append(1, [entry(4, 1, 'never')])], true, () => completed.push(4));
  for (let i = 0; i < 50; i++) await nextIteration();
  clock.advance(1000);
  for (let i = 0; i < 50; i++) await nextIteration();
  await awaitWithClock(clock, log.close());
  expect(completed).toEqual([]);
  expect(fatal.length).toBe(1);
  expect(fatal[0]).toBeInstanceOf(LogFailure);
  expect(fatal[0]).toMatchObject({ file: file(1), systemCode: code });
});

test('a transient sync failure is fatal', async () => {
  const files = new CrashFs(false);
  const { log, fatal } = await openOn(files);
  let failures = 1;
  files.faults = {
    sync: (path) => (path === file(1) && failures-- > 0 ? systemError('EIO') : null),
  };
  const completed: number[] = [];
  log.write([append(1, [entry(1, 1, 'a')])], true, () => completed.push(1));
  await until(() => fatal.length === 1);
  log.write([append(1, [entry(2, 1, 'b')])], true, () => completed.push(2));
  for (let i = 0; i < 50; i++) await nextIteration();
  expect(completed).toEqual([]);
});

test('frames respect maxFrameBytes, except for a single oversized entry', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, { maxFrameBytes: 2048, segmentBytes: 16_384 });
  const sizes = [10, 1900, 300, 5000, 20, 20_000, 1, 700, 700, 700, 0];
  const entries = sizes.map((size, i) => entry(i + 1, 1, 'z'.repeat(size)));
  await awaitWithClock(clock, writeDurably(log, [append(1, entries), hardState(1, 1, 3)]));
  await awaitWithClock(clock, log.close());
  const found: number[] = [];
  for (const number of [1, 2, 3, 4]) {
    if (!files.names().includes(file(number))) continue;
    await scanLog(files, [number], file, null, (_, frame) => found.push(frame.payload.length + 24));
  }
  expect(found.filter((length) => length > 2048).map((length) => length - (length % 1000))).toEqual(
    [5000, 20_000],
  );
  const again = await openOn(files);
  const read = await again.log.entries(G(1), I(1), I(11), 1e9);
  expect(read?.map((it) => it.bytes.length)).toEqual(sizes);
});

test('one shard cannot hold up another by more than a frame', async () => {
  const files = new CrashFs();
  const { log } = await openOn(files, { maxFrameBytes: 4096 });
  const done: string[] = [];
  const bulk = Array.from({ length: 40 }, (_, i) => entry(i + 1, 1, 'b'.repeat(1000)));
  log.write([append(1, bulk)], true, () => done.push('bulk'));
  await Promise.resolve();
  log.write([hardState(2, 1, 0)], true, () => done.push('vote'));
  const before = log.stats().frames;
  await until(() => done.length === 2);
  expect(log.stats().frames - before).toBeGreaterThanOrEqual(10);
  expect(done).toEqual(['bulk', 'vote']);
});

test('cachedEntries reads from memory and entries from disk, both up to maxBytes', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, { cacheBytes: 2000 });
  for (let i = 1; i <= 20; i++)
    await writeDurably(log, [append(1, [entry(i, 1, `${i}`.repeat(150))])]);
  expect(log.cachedEntries(G(1), I(20), I(20), 1e6)?.map((it) => it.index)).toEqual([20]);
  expect(log.cachedEntries(G(1), I(1), I(20), 1e6)).toBeNull();
  const all = await awaitWithClock(clock, log.entries(G(1), I(1), I(20), 1e6));
  expect(all?.map((it) => Buffer.from(it.bytes).toString())).toEqual(
    Array.from({ length: 20 }, (_, i) => `${i + 1}`.repeat(150)),
  );
  const some = await awaitWithClock(clock, log.entries(G(1), I(3), I(20), 400));
  expect(some?.map((it) => it.index)).toEqual([3, 4]);
  const one = await awaitWithClock(clock, log.entries(G(1), I(12), I(20), 1));
  expect(one?.map((it) => it.index)).toEqual([12]);
  expect(await log.entries(G(1), I(21), I(30), 1)).toEqual([]);
  expect(await log.entries(G(9), I(1), I(1), 1)).toBeNull();
  log.write([append(1, [entry(21, 1, 'not yet durable')])], true, () => {});
  expect(log.cachedEntries(G(1), I(21), I(21), 1)?.length).toBe(1);
});

test('corruption that occurs at runtime is detected on read', async () => {
  const files = new CrashFs();
  const { log, clock, fatal } = await openOn(files, { cacheBytes: 100 });
  for (let i = 1; i <= 5; i++)
    await writeDurably(log, [append(1, [entry(i, 1, 'abc'.repeat(90))])]);
  files.flipBits(file(1), 300, 4);
  await expect(awaitWithClock(clock, log.entries(G(1), I(1), I(2), 1e6))).rejects.toMatchObject({
    name: 'LogCorruption',
    file: file(1),
  });
  expect(fatal.length).toBe(1);
});

test('frameAgeMs reports the age of the in-flight frame', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files);
  expect(log.frameAgeMs()).toBe(0);
  files.faults = { write: () => 'hang' };
  log.write([append(1, [entry(1, 1, 'a')])], true, () => expect.fail('completed'));
  await Promise.resolve();
  clock.advance(1234);
  expect(log.frameAgeMs()).toBe(1234);
});

test.each([true, false])(
  'opening makes data from the page cache durable (reliable sync: %s)',
  async (reliableSync) => {
    const files = new CrashFs(false);
    const { log } = await openOn(files);
    await writeDurably(log, [append(1, [entry(1, 1, 'synced')])]);
    files.faults = { sync: () => systemError('EIO') };
    log.write([append(1, [entry(2, 1, 'page cache '.repeat(99))])], true, () =>
      expect.fail('completed'),
    );
    for (let i = 0; i < 10; i++) await nextIteration();
    const killed = files.kill();
    killed.reliableSync = reliableSync;
    const second = await openOn(killed);
    const restored = await awaitWithClock(second.clock, contents(second.log));
    expect(JSON.stringify(restored)).toContain('page cache');
    for (let seed = 0; seed < 16; seed++) {
      const cut = await openOn(killed.powerCut(seed));
      expect(await awaitWithClock(cut.clock, contents(cut.log))).toEqual(restored);
      await writeDurably(cut.log, [append(1, [entry(3, 1, 'goes on')])]);
      const third = await openOn(cut.files.kill());
      expect([...(third.log.restored.groups.get(G(1))?.entries ?? [])].length).toBe(3);
    }
  },
);

test('a batch spanning frames stays atomic if an unsynced frame is lost', async () => {
  for (let synced = 0; synced < 4; synced++) {
    const files = new CrashFs(false);
    const options = { maxFrameBytes: 512 };
    const { log } = await openOn(files, options);
    await writeDurably(log, [hardState(1, 1, 0)]);
    let left = synced;
    files.faults = {
      sync: (path) => (path !== file(1) || left-- > 0 ? null : systemError('EIO')),
    };
    const entries = [1, 2, 3, 4].map((i) => entry(i, 1, `${i}`.repeat(400)));
    log.write([append(1, entries)], true, () => expect(synced).toBe(4));
    for (let i = 0; i < 40; i++) await nextIteration();
    const killed = files.kill();
    killed.reliableSync = false;
    const second = await openOn(killed, options);
    const restored = await awaitWithClock(second.clock, contents(second.log));
    const whole = synced === 3;
    expect([...(second.log.restored.groups.get(G(1))?.entries ?? [])].length).toBe(whole ? 4 : 0);
    for (let seed = 0; seed < 8; seed++) {
      const cut = await openOn(killed.powerCut(seed), options);
      expect(await awaitWithClock(cut.clock, contents(cut.log))).toEqual(restored);
    }
  }
});

test('drops an incomplete batch that starts in the frame that ends another', async () => {
  const files = new CrashFs(false);
  const options = { maxFrameBytes: 512 };
  const { log } = await openOn(files, options);
  let syncs = 0;
  files.faults = { sync: (path) => (path !== file(1) || ++syncs < 2 ? null : systemError('EIO')) };
  const entries = (...sizes: number[]) => sizes.map((size, i) => entry(i + 1, 1, 'v'.repeat(size)));
  // The two small entries share the second frame, and the third frame is never written.
  log.write([append(1, entries(400, 150))], true, () => undefined);
  log.write([append(2, entries(150, 400))], true, () => undefined);
  await until(() => syncs === 2);
  const { groups } = (await openOn(files.kill(), options)).log.restored;
  expect([1, 2].map((group) => [...(groups.get(G(group))?.entries ?? [])].length)).toEqual([2, 0]);
});

test('repeated restarts preserve the contents and old segments are removed', async () => {
  const files = new CrashFs();
  let opened = await openOn(files);
  await writeDurably(opened.log, [
    append(1, [entry(1, 1, 'a'), entry(2, 1, 'b')]),
    hardState(1, 1, 2),
  ]);
  const recovered = JSON.stringify((await reread()).recovered);
  for (let i = 0; i < 40; i++) {
    const { recovered: now } = await reread();
    expect(JSON.stringify(now)).toBe(recovered);
    opened.log.release(G(1), I(1));
    await until(() => opened.log.stats().segments <= 9, opened.clock);
    const lastCompacted = opened.log.lastCompacted(G(1))?.index ?? 0;
    if (lastCompacted > 0) break;
  }
  expect(opened.log.lastCompacted(G(1))?.index).toBe(1);

  async function reread(): Promise<{ recovered: unknown }> {
    await awaitWithClock(opened.clock, opened.log.close());
    opened = await openOn(files);
    return { recovered: await awaitWithClock(opened.clock, contents(opened.log)) };
  }
});

test('close is idempotent and later writes are ignored', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files);
  const last: string[] = [];
  log.write([append(1, [entry(1, 1, 'a')])], false, () => last.push('completed'));
  await awaitWithClock(clock, Promise.all([log.close(), log.close()]));
  expect(last).toEqual(['completed']);
  log.write([append(1, [entry(2, 1, 'b')])], true, () => last.push('late'));
  for (let i = 0; i < 20; i++) await nextIteration();
  expect(last).toEqual(['completed']);
  expect(clock.pendingTimers).toBe(0);
  expect(files.names()).toEqual([file(1)]);
});
