/**
 * `node --expose-gc age-storage.ts CASE DIR` puts one component through many tiny writes, and prints
 * the bytes of memory that it retains for each.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { openSync, writeSync } from 'node:fs';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { systemClock } from '../../src/common/clock.js';
import { RaftLog } from '../../src/raft/log.js';
import { nodeId } from '../../src/shard/ids.js';
import { BatchHistory } from '../../src/storage/store/batch-history.js';
import { openFileLog } from '../../src/storage/wal/file-log.js';
import { type LogFs, nodeLogFs } from '../../src/storage/wal/fs.js';
import type { Log } from '../../src/storage/wal/log.js';
import { openMemoryLog } from '../../src/storage/wal/memory-log.js';
import { append, entry, G, I, writeDurably } from '../storage/wal/support/harness.js';

const WRITES = 100_000;
const MIB = 1 << 20;
const NO_MEMBERS = { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false };
const [, , name = '', dir = ''] = process.argv;

async function usedBytes(): Promise<number> {
  // A collection frees buffers in the background, and the next one waits for that.
  for (let i = 0; i < 3; i++) await nextIteration(gc!());
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** The memory that a second batch of writes adds, once the first has filled the fixed caches. */
async function growthPerWrite(write: (i: number) => Promise<void>): Promise<number> {
  for (let i = 0; i < WRITES / 5; i++) await write(i);
  const before = await usedBytes();
  for (let i = WRITES / 5; i < WRITES; i++) await write(i);
  return ((await usedBytes()) - before) / (0.8 * WRITES);
}

const unsyncedFs: LogFs = {
  ...nodeLogFs,
  durableWrites: true,
  open: async (path, mode) =>
    mode === 'durable' ? openSync(path, 'r+') : nodeLogFs.open(path, mode),
  write: (fd, buffer, at, length, position, done) =>
    void setImmediate(done, null, writeSync(fd, buffer, at, length, position)),
};

const appendTo = (log: Log, groups: number) => async (i: number) => {
  const [group, index] = [1 + (i % groups), 1 + Math.floor(i / groups)];
  await writeDurably(log, [append(group, [entry(index, 1, 'x'.repeat(20 + (i % 7)))])]);
  if (index % 100 === 0) log.release(G(group), I(index));
};

async function ageFileLog(groups: number): Promise<number[]> {
  const identity = { clusterId: 'aging', nodeId: nodeId(1), randomBytes };
  const open = () =>
    openFileLog({
      ...identity,
      dir,
      files: unsyncedFs,
      clock: systemClock,
      onFatal: assert.fail,
      segmentBytes: MIB,
      keepSegments: 100,
    });
  const log = await open();
  const running = await growthPerWrite(appendTo(log, groups));
  await log.close();

  const before = await usedBytes();
  const reopened = await open();
  const raftLogs = [...reopened.restored.groups.values()].map(
    (restored) => new RaftLog({ ...restored, applied: I(0), members: NO_MEMBERS }),
  );
  const restarted = ((await usedBytes()) - before) / WRITES;
  assert.equal(
    raftLogs.reduce((sum, { last, lastCompacted }) => sum + last - lastCompacted.index, 0),
    WRITES,
  );
  // This also keeps the first log from being collected during the second measurement.
  assert(reopened.lastFrame >= log.lastFrame);
  await reopened.close();
  return [running, restarted];
}

const CASES: Record<string, () => Promise<number[]>> = {
  'the WAL of one shard': () => ageFileLog(1),
  'the WAL of 100 shards': () => ageFileLog(100),
  async 'the history of batches'() {
    const history = new BatchHistory();
    const growth = await growthPerWrite(async (i) => void history.append(200 + (i % 300)));
    assert.equal(history.next - history.oldest, WRITES);
    return [growth];
  },
  async 'the log of the memory engine'() {
    const log = await openMemoryLog({ clock: systemClock, maxLogBytesPerGroup: 4 * MIB });
    const growth = await growthPerWrite(appendTo(log, 1));
    await log.close();
    return [growth];
  },
};

console.log(JSON.stringify(await CASES[name]!()));
