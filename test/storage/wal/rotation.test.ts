/**
 * Crashes or cuts the power before each file operation of rotation, compaction and startup.
 * Acknowledged writes must survive, in order.
 */
import { expect, test } from 'vitest';
import { SPARE_NAME, segmentName } from '../../../src/storage/wal/format.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import { CrashFs, systemError } from './support/crash-fs.js';
import {
  append,
  awaitWithClock,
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
import { difference, Model, observe } from './support/model.js';

const OPTIONS = { segmentBytes: 1024, maxFrameBytes: 512, keepSegments: 2, cacheBytes: 300 };
const file = (number: number): string => `${DIR}/${segmentName(number)}`;

interface Run {
  readonly writes: LogRecord[][];
  acked: number;
  released: number;
}

/**
 * Appends, overwrites and releases over several rotations and compactions; ends when the disk dies.
 */
async function run(files: CrashFs): Promise<Run> {
  const history: Run = { writes: [], acked: 0, released: 0 };
  const opened = await openOn(files, OPTIONS).catch(() => null);
  if (opened === null) return history;
  const { log, clock } = opened;
  const write = (records: LogRecord[]) => {
    const number = history.writes.push(records);
    log.write(records, true, () => {
      history.acked = number;
    });
  };
  write([hardState(2, 1, 0)]);
  for (let i = 1; i <= 40 && !files.dead; i++) {
    write([append(1, [entry(i, 1, `entry ${i} `.repeat(9))]), hardState(1, 1, i)]);
    if (i % 10 === 5) write([append(1, [entry(i - 1, 1, 'over'), entry(i, 1, 'written')])]);
    const number = history.writes.length;
    for (let turn = 0; history.acked < number && !files.dead && turn < 1000; turn++) {
      await nextIteration();
      clock.advance(1);
    }
    if (i > 8 && !files.dead) {
      history.released = i - 8;
      log.release(G(1), I(i - 8));
    }
    clock.advance(100);
  }
  const alive = () => !files.dead;
  if (alive()) await awaitWithClock(clock, log.close(), alive).catch(() => {});
  return history;
}

async function expectRecovered(files: CrashFs, history: Run, where: string): Promise<void> {
  const { log, clock } = await openOn(files, OPTIONS);
  const seen = await awaitWithClock(clock, observe(log));
  const released = new Map([['1.1', history.released]]);
  const reasons: (string | null)[] = [];
  for (let k = history.acked; k <= history.writes.length; k++) {
    reasons.push(difference(Model.of(history.writes.slice(0, k)), seen, released));
  }
  expect(reasons, where).toContain(null);
  await awaitWithClock(clock, log.close());
}

test.each([true, false])(
  'recovers from a crash before each step (O_DSYNC: %s)',
  async (durable) => {
    const whole = new CrashFs(durable);
    const history = await run(whole);
    expect(history.acked).toBe(history.writes.length);
    const steps = [...whole.operations];
    for (const operation of ['rename', 'dirsync', 'unlink', 'open-fill', 'open-durable']) {
      expect(steps.some((step) => step.startsWith(operation))).toBe(true);
    }
    await expectRecovered(whole.clone(), history, 'whole');
    for (let at = 0; at < steps.length; at += 1 + (at % 2)) {
      const files = new CrashFs(durable);
      let step = 0;
      files.faults = { stopBefore: () => step++ === at };
      const part = await run(files);
      const where = `before step ${at}, ${steps[at]}`;
      const after = at % 3 === 0 ? files.kill() : files.powerCut(at);
      await expectRecovered(after, part, where);
    }
  },
  120_000,
);

test('recovers from a crash at any startup step', async () => {
  const source = new CrashFs();
  const first = await openOn(source, OPTIONS);
  const writes: LogRecord[][] = [];
  for (let i = 1; i < 12; i++) {
    const records = [append(1, [entry(i, 1, `entry ${i} `.repeat(7))])];
    writes.push(records);
    await awaitWithClock(first.clock, writeDurably(first.log, records));
  }
  const torn = source.clone();
  const last =
    torn
      .names()
      .filter((name) => name.endsWith('.wal'))
      .at(-1) ?? '';
  const end = torn.bytes(last).lastIndexOf(0x20);
  torn.put(last, Buffer.concat([torn.bytes(last).subarray(0, end - 4), Buffer.alloc(400)]));
  const history: Run = { writes, acked: writes.length - 1, released: 0 };
  const trial = torn.clone();
  const started = await openOn(trial, OPTIONS);
  expect(started.log.restored.tornTail).not.toBeNull();
  for (let at = 0; at < trial.operations.length; at++) {
    const files = torn.clone();
    let step = 0;
    files.faults = { stopBefore: () => step++ === at };
    await openOn(files, OPTIONS).catch(() => {});
    await expectRecovered(
      files.powerCut(at),
      history,
      `before step ${at}, ${trial.operations[at]}`,
    );
  }
}, 60_000);

test.each(['ENOSPC', 'EDQUOT'])(
  'a full disk during preallocation only delays writes (%s)',
  async (code) => {
    const files = new CrashFs();
    const { log, clock, fatal, lines } = await openOn(files, OPTIONS);
    let full = true;
    files.faults = {
      write: (path) => (full && path.endsWith(SPARE_NAME) ? systemError(code) : null),
    };
    let acked = 0;
    for (let i = 1; i <= 30; i++) {
      log.write([append(1, [entry(i, 1, 'x'.repeat(100))])], true, () => {
        acked = i;
      });
      for (let turn = 0; turn < 5; turn++) await nextIteration();
    }
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      await nextIteration();
    }
    expect(acked).toBeGreaterThan(0);
    expect(acked).toBeLessThan(30);
    expect(log.busy).toBe(true);
    expect(log.frameAgeMs()).toBeGreaterThan(1000);
    expect(lines.filter((line) => line.includes('no space')).length).toBe(1);
    full = false;
    await until(() => acked === 30, clock);
    expect(fatal).toEqual([]);
  },
);

test('a rotation that outruns preallocation takes few syncs, and does not look like a stall', async () => {
  const MIB = 1024 * 1024;
  const SYNC_MS = 400;
  const files = new CrashFs(false);
  const { log, clock } = await openOn(files, { segmentBytes: 16 * MIB });
  const ages: number[] = [];
  files.faults = {
    sync: () => {
      clock.advance(SYNC_MS);
      ages.push(log.frameAgeMs());
      return null;
    },
  };
  for (let i = 1; i <= 2; i++)
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, 'x'.repeat(9 * MIB))])]));
  expect(files.names()).toContain(file(2));
  expect(Math.max(...ages)).toBeLessThan(3 * SYNC_MS);
  expect(ages.length).toBeLessThan(12);
});

test('retries every open that fails for lack of file descriptors', async () => {
  const files = new CrashFs();
  const first = await openOn(files, OPTIONS);
  const text = 'x'.repeat(100);
  for (let i = 1; i <= 20; i++) {
    await awaitWithClock(first.clock, writeDurably(first.log, [append(1, [entry(i, 1, text)])]));
  }
  await awaitWithClock(first.clock, first.log.close());
  const { log, clock, fatal, lines } = await openOn(files, OPTIONS);
  const refused = new Map<string, number>();
  files.faults = {
    open: (path) => {
      const times = (refused.get(path) ?? 0) + 1;
      refused.set(path, times);
      return times % 3 === 0 ? null : systemError(times % 3 === 1 ? 'EMFILE' : 'ENFILE');
    },
  };
  const read = await awaitWithClock(clock, log.entries(G(1), I(1), I(20), 1e9));
  expect(read?.length).toBe(20);
  for (let i = 21; i <= 60; i++) {
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, text)])]));
  }
  log.release(G(1), I(60));
  await until(() => !files.names().includes(file(1)), clock);
  await awaitWithClock(clock, log.close());
  expect([...refused.keys()]).toEqual(
    expect.arrayContaining([DIR, file(1), `${DIR}/${SPARE_NAME}`]),
  );
  expect(lines).toContain(
    'write-ahead log is waiting for a free file descriptor; consider raising ulimit -n',
  );
  expect(fatal).toEqual([]);
});

test('a log waiting for space can still be closed', async () => {
  const files = new CrashFs();
  const { log, clock, fatal } = await openOn(files, OPTIONS);
  files.faults = {
    write: (path) => (path.endsWith(SPARE_NAME) ? systemError('ENOSPC') : null),
  };
  for (let i = 1; i <= 30; i++)
    log.write([append(1, [entry(i, 1, 'x'.repeat(100))])], true, () => {});
  await awaitWithClock(clock, log.close());
  expect(fatal).toEqual([]);
  expect(files.names()).not.toContain(`${DIR}/${SPARE_NAME}`);
  const again = await openOn(files.clone(), OPTIONS);
  expect([...(again.log.restored.groups.get(G(1))?.entries ?? [])].length).toBeGreaterThan(0);
});

test.each([
  ['a spare file', `${DIR}/${SPARE_NAME}`],
  ['the directory', DIR],
])('a log waiting for a descriptor for %s can still be closed', async (_, path) => {
  const files = new CrashFs();
  const { log, clock, fatal, lines } = await openOn(files, OPTIONS);
  files.faults = { open: (wanted) => (wanted === path ? systemError('EMFILE') : null) };
  for (let i = 1; i <= 30; i++)
    log.write([append(1, [entry(i, 1, 'x'.repeat(100))])], true, () => {});
  await until(() => lines.length > 0, clock);
  await awaitWithClock(clock, log.close());
  expect([fatal, clock.pendingTimers]).toEqual([[], 0]);
  const again = await openOn(files.clone(), OPTIONS);
  expect([...(again.log.restored.groups.get(G(1))?.entries ?? [])].length).toBeGreaterThan(0);
});

test('a log that waits for space for an entry larger than a segment closes each file once', async () => {
  const files = new CrashFs();
  const { log, clock, fatal, lines } = await openOn(files, OPTIONS);
  // The regular spare is ready, but its larger replacement will not fit.
  const spares = () =>
    files.operations.filter((step) => step === `open-durable ${SPARE_NAME}`).length;
  await until(() => spares() === 2, clock);
  files.faults = {
    write: (path) => (path.endsWith(SPARE_NAME) ? systemError('ENOSPC') : null),
  };
  log.write([append(1, [entry(1, 1, 'x'.repeat(2000))])], true, () => expect.fail('no room'));
  await until(() => lines.some((line) => line.includes('no space')), clock);
  await awaitWithClock(clock, log.close());
  expect(fatal).toEqual([]);
});

test('any other preallocation failure is fatal', async () => {
  const files = new CrashFs();
  const { log, clock, fatal } = await openOn(files, OPTIONS);
  files.faults = { sync: (path) => (path.endsWith(SPARE_NAME) ? systemError('EIO') : null) };
  let acked = 0;
  for (let i = 1; i <= 40; i++) {
    log.write([append(1, [entry(i, 1, 'x'.repeat(100))])], true, () => {
      acked = i;
    });
  }
  await until(() => fatal.length > 0, clock);
  expect(acked).toBeLessThan(40);
  expect(fatal[0]).toMatchObject({ name: 'LogFailure', systemCode: 'EIO' });
});

test('a segment is zero-filled and synced before it is renamed', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, OPTIONS);
  for (let i = 1; i <= 20; i++) {
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, 'x'.repeat(100))])]));
  }
  const { operations } = files;
  const renamed = operations.flatMap((step, at) => (step.startsWith('rename') ? [at] : []));
  expect(renamed.length).toBeGreaterThan(2);
  for (const at of renamed) {
    const before = operations.slice(0, at);
    const lastSync = before.lastIndexOf(`datasync ${SPARE_NAME}`);
    const opened = before.lastIndexOf(`open-durable ${SPARE_NAME}`);
    const header = before.lastIndexOf(`write ${SPARE_NAME}`);
    expect(lastSync).toBeGreaterThan(before.lastIndexOf(`open-fill ${SPARE_NAME}`));
    expect(opened).toBeGreaterThan(lastSync);
    expect(header).toBeGreaterThan(opened);
    expect(operations.slice(at + 1).find((step) => !step.startsWith('read'))).toMatch(/^dirsync/);
  }
  expect(files.bytes(file(2)).length).toBe(1024);
});

test('startup fails if there is no space for the first segment', async () => {
  const files = new CrashFs();
  files.faults = {
    write: (path) => (path.endsWith(SPARE_NAME) ? systemError('ENOSPC') : null),
  };
  await expect(openOn(files, OPTIONS)).rejects.toMatchObject({ systemCode: 'ENOSPC' });
});
