/** Replays the committed archive. If a test fails, fix the reader: a released format's fixture never changes. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import type { KeyWrite } from '../../../src/kv/entry/types.js';
import { TYPE_NAMES } from '../../../src/kv/handler/txn.js';
import { Archive } from '../../../src/tools/archive/archive.js';
import { findPoint } from '../../../src/tools/archive/find-point.js';
import { openDestination } from '../../../src/tools/archive/open-destination.js';
import { readChanges } from '../../../src/tools/archive/point-changes.js';
import type { Point } from '../../../src/tools/archive/segment.js';
import { verifyArchive } from '../../../src/tools/archive/verify-archive.js';
import { writePoint } from '../../../src/tools/archive/write-point.js';
import { archiveFixture, digestBackup, type Recording, SESSION_TTL_MS } from './recording.js';

const DIR = archiveFixture(1);
const recording: Recording = JSON.parse(readFileSync(join(DIR, 'expected.json'), 'utf8'));
const archive = await Archive.open(await openDestination(DIR));
const scratchDir = mkdtempSync(join(tmpdir(), 'rkv-test-'));

afterEach(() => expect(readdirSync(scratchDir)).toEqual([]));
afterAll(() => rmSync(scratchDir, { recursive: true }));

async function replay(point: Point, write: (bytes: Buffer) => Promise<void>, now = Infinity) {
  const found = await findPoint(archive, { kind: 'id', ...point });
  return writePoint(archive, found, write, { scratchDir, now: () => now });
}

it('has a valid fixture with every kind of write', async () => {
  const { ranges } = await verifyArchive(archive, Infinity);
  expect(ranges).toMatchObject([{ last: recording.flushAll.point }]);
  const writes: KeyWrite[] = [];
  for await (const items of readChanges(archive, await findPoint(archive, { kind: 'latest' })))
    for (const item of items) if (item.kind === 'batch') writes.push(...item.batch.writes);
  expect(new Set(writes.map(({ type }) => TYPE_NAMES[type]))).toEqual(new Set(TYPE_NAMES));
  const kinds: Record<string, (write: KeyWrite) => unknown> = {
    patch: ({ patches }) => patches,
    rename: ({ treeMoved }) => treeMoved,
    chunkedString: ({ tree }) => tree?.base.kind === 'key' && tree.stringLength,
    longCommand: ({ tree }) => tree?.isPartial && tree.edits.some(({ cells }) => cells),
    cellsForLoadedTree: ({ key, tree }) =>
      key === 'full:list' && tree?.edits.some(({ cells }) => cells),
  };
  for (const [kind, matches] of Object.entries(kinds))
    expect(writes.some(matches), kind).toBe(true);
});

it.each(Object.entries(recording))(
  "gives the chunks of the cluster's own backup after the stage %s",
  async (_, { point, keys, revision, digest }) => {
    expect(await digestBackup((write) => replay(point, write))).toMatchObject({
      digest,
      manifest: { keys, revision, createdAt: point.time },
    });
  },
);

it('counts the keys that have expired since, but writes the same bytes', async () => {
  const { point } = recording.oneShard;
  const replayAt = async (now: number) => {
    const parts: Buffer[] = [];
    const { expiredKeys } = await replay(point, async (bytes) => void parts.push(bytes), now);
    return { expiredKeys, bytes: Buffer.concat(parts).toString('base64') };
  };
  const early = await replayAt(point.time);
  expect(early.expiredKeys).toBe(0);
  expect(await replayAt(point.time + SESSION_TTL_MS)).toEqual({ ...early, expiredKeys: 2 });
});

it('keeps the scratch store private, and removes it after a failure', async () => {
  const failing = replay(recording.start.point, async () => {
    const modes = readdirSync(scratchDir).map((name) => statSync(join(scratchDir, name)).mode);
    expect(modes).toEqual([0o40700]);
    throw new Error('the output failed');
  });
  await expect(failing).rejects.toThrow('the output failed');
});
