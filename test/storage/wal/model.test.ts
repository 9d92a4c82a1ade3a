/**
 * Model-based WAL test: random appends, overwrites, releases, snapshots, replica changes, restarts,
 * kills and power failures. Tiny segments force constant rotation and compaction. The recovered
 * state must be a prefix of the writes that includes every acknowledged one.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createPrng, type Prng } from '../../../src/common/prng.js';
import { SPARE_NAME } from '../../../src/storage/wal/format.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import { CrashFs } from './support/crash-fs.js';
import {
  append,
  awaitWithClock,
  entry,
  floorRecord,
  G,
  hardState,
  I,
  installed,
  nextIteration,
  type Opened,
  openOn,
  snapshot,
  tombstone,
} from './support/harness.js';
import { difference, Model, observe } from './support/model.js';

const OPTIONS = {
  segmentBytes: 2048,
  maxFrameBytes: 512,
  keepSegments: 2,
  maxLogBytesPerGroup: 600,
  cacheBytes: 1024,
};

/** Generates random operations and tracks what was written, acknowledged and released. */
class Workload {
  files = new CrashFs();
  opened!: Opened;
  writes: LogRecord[][] = [];
  acked = 0;
  readonly released = new Map<string, number>();
  readonly overruns: string[] = [];
  readonly #prng: Prng;
  #text = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  async start(): Promise<void> {
    this.opened = await openOn(this.files, OPTIONS);
    this.#detectOverruns();
    const seen = await awaitWithClock(this.opened.clock, observe(this.opened.log));
    const reasons: string[] = [];
    for (let k = this.acked; k <= this.writes.length; k++) {
      const mismatch = difference(Model.of(this.writes.slice(0, k)), seen, this.released);
      if (mismatch === null) {
        this.writes.length = k;
        this.acked = k;
        return;
      }
      reasons.push(mismatch);
    }
    expect.fail(`no prefix of the writes fits: ${reasons.join(' | ')}`);
  }

  write(records: LogRecord[], sync: boolean): void {
    const number = this.writes.push(records);
    this.opened.log.write(records, sync, () => {
      expect(this.acked).toBe(number - 1);
      this.acked = number;
    });
  }

  /** Segments are preallocated, so no frame may extend past the end of its file. */
  #detectOverruns(): void {
    const { files } = this;
    files.faults = {
      write: (path, position, length) => {
        const isFrame = !path.endsWith(SPARE_NAME);
        const end = position + length;
        if (isFrame && end > files.bytes(path).length) this.overruns.push(`${path} to byte ${end}`);
        return null;
      },
    };
  }

  /** Performs a random operation that is valid for the group's current state. */
  step(): void {
    const below = (bound: number) => this.#prng.below(bound);
    const model = Model.of(this.writes);
    const id = 1 + below(3);
    const group = model.groups.get(id);
    const replica = group?.replica ?? (model.tombstones.get(id) ?? 0) + 1;
    const lastCompacted = group?.lastCompacted.index ?? 0;
    const last = lastCompacted + (group?.entries.size ?? 0);
    const term = 1 + Math.floor(this.writes.length / 10);
    const makeEntries = (from: number, count: number) =>
      Array.from({ length: count }, (_, i) => entry(from + i, term, this.#bytes(below(6))));
    if (below(12) === 0) this.#hold(id, lastCompacted, last);
    const dice = below(40);
    if (dice < 22)
      this.write([append(id, makeEntries(last + 1, 1 + below(4)), replica)], below(3) > 0);
    else if (dice < 26) {
      const from = Math.max(lastCompacted + 1, this.#firstUnreleased(id, replica), last - below(4));
      const records = [append(id, makeEntries(from, 1 + below(3)), replica)];
      this.write([...records, hardState(id, term, lastCompacted, replica)], true);
    } else if (dice < 31) this.write([hardState(id, term, last, replica)], below(2) > 0);
    else if (dice < 36) this.#release(model, id, lastCompacted, last);
    else if (dice < 37) {
      this.write([snapshot(id, last + below(3), term, below(2) > 0, replica)], true);
    } else if (dice < 38) this.write([installed(id, last, replica)], true);
    else if (dice < 39 && group === undefined) this.write([floorRecord(id, 10, 5, replica)], true);
    else if (below(4) === 0) {
      this.write([tombstone(id, replica)], true);
    }
  }

  #bytes(size: number): string {
    this.#text += 1;
    if (size === 0) return '';
    // Occasionally exceed the frame size.
    const large = this.#text % 3 === 0 ? 400 : 60;
    return `${this.#text}-`.repeat(1 + (size === 5 ? large : size * 4));
  }

  /** Simulates the start or end of a snapshot transfer. */
  #hold(id: number, lastCompacted: number, last: number): void {
    const above = lastCompacted + this.#prng.below(last - lastCompacted + 1);
    this.opened.log.hold(G(id), this.#prng.below(2) === 0 ? null : I(above));
  }

  /** Released entries are committed and must not be overwritten. */
  #firstUnreleased(id: number, replica: number): number {
    return (this.released.get(`${id}.${replica}`) ?? 0) + 1;
  }

  #release(model: Model, id: number, lastCompacted: number, last: number): void {
    const durable = Model.of(this.writes.slice(0, this.acked)).groups.get(id);
    const group = model.groups.get(id);
    if (group === undefined || durable?.replica !== group.replica || last === lastCompacted) return;
    const index = lastCompacted + 1 + this.#prng.below(last - lastCompacted);
    const text = group.entries.get(index);
    if (text === undefined || durable.entries.get(index) !== text) return;
    const key = `${id}.${group.replica}`;
    this.released.set(key, Math.max(index, this.released.get(key) ?? 0));
    this.opened.log.release(G(id), I(index));
  }
}

async function runWorkload(seed: number): Promise<void> {
  const prng = createPrng(seed);
  const workload = new Workload(prng);
  await workload.start();
  for (let step = 0; step < 300; step++) {
    workload.step();
    for (let turns = prng.below(4); turns > 0; turns--) await nextIteration();
    if (prng.below(6) === 0) workload.opened.clock.advance(30);
    expect([...workload.opened.fatal, ...workload.overruns]).toEqual([]);
    const end = prng.below(60);
    if (end === 0) {
      await awaitWithClock(workload.opened.clock, workload.opened.log.close());
      expect(workload.acked).toBe(workload.writes.length);
      await workload.start();
    } else if (end === 1) {
      workload.files = workload.files.kill();
      workload.files.reliableSync = prng.below(2) === 0;
      await workload.start();
    } else if (end === 2) {
      workload.files = workload.files.powerCut(prng.below(1_000_000));
      await workload.start();
    }
  }
  await awaitWithClock(workload.opened.clock, workload.opened.log.close());
}

test('a random workload matches the model', async () => {
  await fc.assert(fc.property(fc.nat(), runWorkload), {
    numRuns: Number(process.env.RKV_TEST_RUNS ?? 20),
  });
}, 300_000);
