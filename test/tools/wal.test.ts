/** The offline WAL tools report contents and corruption without modifying any file. */
import { expect, test } from 'vitest';
import { segmentName } from '../../src/storage/wal/format.js';
import { dumpWal, verifyWal } from '../../src/tools/wal.js';
import { CrashFs } from '../storage/wal/support/crash-fs.js';
import {
  append,
  awaitWithClock,
  DIR,
  entry,
  floorRecord,
  hardState,
  installed,
  openOn,
  snapshot,
  tombstone,
  writeDurably,
} from '../storage/wal/support/harness.js';

const file = (number: number): string => `${DIR}/${segmentName(number)}`;

async function sample(): Promise<CrashFs> {
  const files = new CrashFs();
  const { log, clock } = await openOn(files);
  const write = (...records: Parameters<typeof writeDurably>[1]) =>
    awaitWithClock(clock, writeDurably(log, records));
  await write(floorRecord(2, 10, 5), hardState(2, 5, 10));
  await write(append(2, [entry(11, 6, ''), entry(12, 6, 'secret value')]), hardState(2, 6, 11));
  await write(append(2, [entry(12, 7, 'another')]));
  await write(snapshot(3, 40, 2, false), installed(3, 39));
  await write(tombstone(4, 9));
  await awaitWithClock(clock, log.close());
  const copy = files.clone();
  copy.operations.length = 0;
  return copy;
}

const changes = (files: CrashFs): readonly string[] =>
  files.operations.filter((step) => !/^(read|open-read|size|list)/.test(step));

async function dumped(files: CrashFs): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of dumpWal(DIR, files)) {
    lines.push(`${line.sequence} ${line.kind} ${line.group ?? '-'} ${line.text}`.trim());
  }
  return lines;
}

test('verify reports the contents of the WAL', async () => {
  const files = await sample();
  const report = await verifyWal(DIR, files);
  expect(report).toMatchObject({
    clusterId: 'cluster-a',
    nodeId: 1,
    frames: 6,
    tornTail: null,
    problems: [],
    tombstones: [{ group: 4, replica: 9 }],
  });
  expect(report.segments).toMatchObject([{ file: segmentName(1), frames: 6, bytes: 65_536 }]);
  expect(report.groups).toEqual([
    {
      group: 2,
      replica: 1,
      term: 6,
      commit: 11,
      floor: 10,
      last: 12,
      bytes: 7,
      unfinishedSnapshot: null,
    },
    {
      group: 3,
      replica: 1,
      term: 0,
      commit: 0,
      floor: 40,
      last: 40,
      bytes: 0,
      unfinishedSnapshot: 40,
    },
  ]);
  expect(changes(files)).toEqual([]);
});

test('dump gives every record in order, values as sizes only', async () => {
  const files = await sample();
  const lines = await dumped(files);
  expect(lines).toEqual([
    '1 floor 2 index 10, term 5',
    '1 hard-state 2 term 5, vote 1, commit 10',
    '2 append 2 entries 11..12 of term 6, noop+normal, 12 bytes',
    '2 hard-state 2 term 6, vote 1, commit 11',
    '3 append 2 entry 12 of term 7, normal, 7 bytes',
    '4 snapshot 3 index 40, term 2, storage prefix 7, discards all entries, 13 bytes',
    '4 installed 3 up to index 39',
    '5 tombstone 4 replica IDs up to 9 are removed',
    '6 seal -',
  ]);
  expect(lines.join()).not.toContain('secret');
  expect(changes(files)).toEqual([]);
});

test('reports a torn tail without truncating it', async () => {
  const files = await sample();
  const bytes = files.bytes(file(1));
  bytes.write('garbage', (await verifyWal(DIR, files)).segments[0]?.usedBytes ?? 0);
  files.put(file(1), bytes);
  files.operations.length = 0;
  const report = await verifyWal(DIR, files);
  expect(report.problems).toEqual([]);
  expect(report.tornTail).toEqual({
    segment: segmentName(1),
    offset: report.segments[0]?.usedBytes,
  });
  expect(files.bytes(file(1)).equals(bytes)).toBe(true);
  expect(changes(files)).toEqual([]);
});

test('reports corruption with file and offset; dump yields the preceding records', async () => {
  const files = await sample();
  const bytes = files.bytes(file(1));
  bytes[200] = (bytes[200] ?? 0) ^ 1;
  files.put(file(1), bytes);
  const report = await verifyWal(DIR, files);
  expect(report.problems.length).toBe(1);
  expect(report.problems[0]).toContain(file(1));
  expect(report.problems[0]).toMatch(/at byte \d+/);
  const lines: string[] = [];
  const dump = async () => {
    for await (const line of dumpWal(DIR, files)) lines.push(line.kind);
  };
  await expect(dump()).rejects.toMatchObject({ name: 'LogCorruption', file: file(1) });
  expect(lines).toEqual(['floor', 'hard-state']);
});

test('treats a bad last frame as corruption if another segment follows', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, { segmentBytes: 1024 });
  for (let i = 1; i < 40; i++) {
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, 'y'.repeat(90))])]));
  }
  const before: string[] = [];
  for await (const line of dumpWal(DIR, files)) {
    if (line.segment <= segmentName(2)) before.push(line.text);
  }
  const end = (await verifyWal(DIR, files)).segments[1]?.usedBytes ?? 0;
  const bytes = files.bytes(file(2));
  bytes[end - 1] = (bytes[end - 1] ?? 0) ^ 1;
  files.put(file(2), bytes);
  const { problems } = await verifyWal(DIR, files);
  expect(problems).toEqual([expect.stringContaining('corrupted')]);
  const lines: string[] = [];
  const dump = async () => {
    for await (const { text } of dumpWal(DIR, files)) lines.push(text);
  };
  await expect(dump()).rejects.toMatchObject({ name: 'LogCorruption', message: problems[0] });
  expect(lines).toEqual(before.slice(0, -1));
});

test('reports a gap in a group and a missing segment', async () => {
  const files = new CrashFs();
  const { log, clock } = await openOn(files, { segmentBytes: 1024 });
  for (let i = 1; i < 40; i++) {
    await awaitWithClock(clock, writeDurably(log, [append(1, [entry(i, 1, 'y'.repeat(90))])]));
  }
  const missingFirst = files.clone();
  missingFirst.remove(file(1));
  expect((await verifyWal(DIR, missingFirst)).problems[0]).toContain('group 1 lacks entry 1');
  const missingMiddle = files.clone();
  missingMiddle.remove(file(2));
  expect((await verifyWal(DIR, missingMiddle)).problems[0]).toContain('segment 2 is missing');
});

test('a directory without a log is an empty log', async () => {
  const report = await verifyWal(DIR, new CrashFs());
  expect(report).toMatchObject({ clusterId: null, segments: [], frames: 0, problems: [] });
  expect(await dumped(new CrashFs())).toEqual([]);
});
