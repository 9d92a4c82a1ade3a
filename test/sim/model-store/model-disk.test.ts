/** Tests the LevelDB model's behavior under crashes, power cuts and corruption. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createPrng } from '../../../src/common/prng.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { createModelDisk, type ModelDisk, type ModelDiskOptions } from './model-disk.js';

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
const ALL = { gte: bytes(''), lt: bytes('\xff') };

/** A disk whose operations complete under the test's control. */
class Harness {
  readonly disk: ModelDisk;
  readonly #waiting: (() => void)[] = [];
  readonly order: string[] = [];
  store: OrderedStore;

  constructor(seed = 1, options: ModelDiskOptions = {}) {
    this.disk = createModelDisk(createPrng(seed), (run) => this.#waiting.push(run), options);
    this.store = this.disk.open();
  }

  /** Runs pending callbacks in reverse, since the disk must order completions itself. */
  async drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      for (const run of this.#waiting.splice(0).reverse()) run();
      await Promise.resolve();
      await Promise.resolve();
    }
  }

  put(key: string, value = key, sync = true): void {
    const batch = this.store.batch();
    batch.put(bytes(key), bytes(value));
    batch.write({ sync }).then(
      () => this.order.push(key),
      (error: { code: string }) => this.order.push(`${key}:${error.code}`),
    );
  }

  reopen(): void {
    this.store = this.disk.open();
  }

  get(key: string): string | undefined {
    const value = this.store.getSync(bytes(key));
    return value === undefined ? undefined : Buffer.from(value).toString('latin1');
  }

  has(keys: string): string {
    return [...keys].filter((key) => this.get(key) !== undefined).join('');
  }
}

describe('batches', () => {
  it('are invisible until complete, and complete in order', async () => {
    const harness = new Harness();
    for (const key of 'abc') harness.put(key);
    expect(harness.has('abc')).toBe('');
    await harness.drain();
    expect(harness.order).toEqual(['a', 'b', 'c']);
    expect(harness.has('abc')).toBe('abc');
  });

  it('have no effect when they fail', async () => {
    const harness = new Harness();
    harness.disk.failWrites('ENOSPC');
    harness.put('a');
    await harness.drain();
    harness.disk.failWrites(null);
    harness.put('b');
    await harness.drain();
    expect(harness.order).toEqual(['a:ENOSPC', 'b']);
    expect(harness.has('ab')).toBe('b');
  });

  it('block while the disk hangs, unlike reads', async () => {
    const harness = new Harness();
    harness.put('a');
    await harness.drain();
    harness.disk.hang(true);
    harness.put('b');
    harness.put('c');
    await harness.drain();
    expect(harness.order).toEqual(['a']);
    const read = harness.store.getMany([bytes('a')]);
    await harness.drain();
    expect((await read)[0]).toEqual(bytes('a'));
    harness.disk.hang(false);
    await harness.drain();
    expect(harness.order).toEqual(['a', 'b', 'c']);
  });

  it('complete before close; a closed store throws and can be reopened', async () => {
    const harness = new Harness();
    harness.put('a');
    const closing = harness.store.close();
    await harness.drain();
    await closing;
    expect(harness.order).toEqual(['a']);
    expect(() => harness.get('a')).toThrow('not open');
    harness.reopen();
    expect(harness.get('a')).toBe('a');
  });

  it('copy their inputs and outputs', async () => {
    const harness = new Harness();
    const input = bytes('mine');
    const batch = harness.store.batch();
    batch.put(bytes('k'), input);
    input.fill(0);
    batch.write().catch(() => undefined);
    await harness.drain();
    (harness.store.getSync(bytes('k')) as Buffer).fill(0);
    expect(harness.get('k')).toBe('mine');
  });
});

it('is locked while it is open', () => {
  const harness = new Harness();
  expect(() => harness.disk.open()).toThrow(expect.objectContaining({ code: 'LEVEL_LOCKED' }));
});

describe('a process crash', () => {
  it('keeps every completed batch, synced or not, and never completes pending calls', async () => {
    const harness = new Harness();
    harness.put('a');
    harness.put('b', 'b', false);
    await harness.drain();
    let completed = false;
    const onComplete = (): void => {
      completed = true;
    };
    harness.store.getMany([bytes('a')]).then(onComplete, onComplete);
    harness.put('c');
    harness.disk.crashProcess();
    await harness.drain();
    expect(completed).toBe(false);
    expect(harness.order).toEqual(['a', 'b']);
    harness.reopen();
    expect(harness.has('ab')).toBe('ab');
  });

  it('keeps a prefix of the in-flight batches', async () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 60; seed += 1) {
      const harness = new Harness(seed);
      for (const key of 'abc') harness.put(key);
      harness.disk.crashProcess();
      harness.reopen();
      found.add(harness.has('abc'));
    }
    expect([...found].sort()).toEqual(['', 'a', 'ab', 'abc']);
  });
});

describe('a power cut', () => {
  it('never loses a synced batch', async () => {
    for (let seed = 0; seed < 40; seed += 1) {
      const harness = new Harness(seed);
      for (const key of 'abcdef') harness.put(key);
      await harness.drain();
      harness.disk.cutPower();
      harness.reopen();
      expect(harness.has('abcdef')).toBe('abcdef');
    }
  });

  it('may lose any subset of the in-flight batches', () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 200; seed += 1) {
      const harness = new Harness(seed);
      for (const key of 'abc') harness.put(key);
      harness.disk.cutPower();
      harness.reopen();
      found.add(harness.has('abc'));
    }
    expect([...found].sort()).toEqual(['', 'a', 'ab', 'abc', 'ac', 'b', 'bc', 'c']);
  });

  it('may lose an unsynced batch in a closed log despite a later synced batch', async () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 40; seed += 1) {
      const harness = new Harness(seed, { batchesPerLog: 2 });
      harness.put('a');
      harness.put('b', 'b', false);
      harness.put('c');
      await harness.drain();
      harness.disk.cutPower();
      expect(harness.disk.counts.lost).toBe(harness.disk.counts.lostBeforeKept);
      harness.reopen();
      found.add(harness.has('abc'));
    }
    expect([...found].sort()).toEqual(['abc', 'ac']);
  });

  it('keeps batches covered by a sync of the same log or written to tables', async () => {
    for (let seed = 0; seed < 20; seed += 1) {
      const harness = new Harness(seed, { batchesPerLog: 2 });
      harness.put('a', 'a', false);
      harness.put('b');
      for (const key of 'cdefgh') harness.put(key, key, false);
      await harness.drain();
      harness.disk.cutPower();
      harness.reopen();
      expect(harness.has('abcd')).toBe('abcd');
    }
  });

  it('may lose unsynced batches after a crash, unless the store was reopened', async () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 60; seed += 1) {
      const harness = new Harness(seed);
      harness.put('a', 'a', false);
      await harness.drain();
      harness.disk.crashProcess();
      const safe = seed % 2 === 0;
      if (safe) harness.reopen();
      harness.disk.cutPower();
      harness.reopen();
      if (safe) expect(harness.get('a')).toBe('a');
      else found.add(harness.has('a'));
    }
    expect([...found].sort()).toEqual(['', 'a']);
  });

  it('may partially apply a multi-batch range delete', async () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 80; seed += 1) {
      const harness = new Harness(seed, { batchesPerLog: 64 });
      for (const key of 'abcdef') harness.put(key);
      await harness.drain();
      for (const slice of ['ab', 'cd', 'ef']) {
        const batch = harness.store.batch();
        for (const key of slice) batch.del(bytes(key));
        batch.write().catch(() => undefined);
      }
      harness.disk.cutPower();
      harness.reopen();
      found.add(harness.has('abcdef'));
    }
    expect(found).toContain('abef');
    expect(found).toContain('ef');
    expect([...found].every((left) => left.length % 2 === 0)).toBe(true);
  });
});

describe('corruption', () => {
  it('persists across restarts until the record is overwritten', async () => {
    const harness = new Harness();
    harness.put('k', 'value');
    harness.put('other', 'value');
    await harness.drain();
    expect(harness.disk.corrupt(bytes('k'))).toBe(true);
    const corrupted = harness.get('k');
    expect(corrupted).not.toBe('value');
    expect(corrupted).toHaveLength(5);
    expect(harness.get('other')).toBe('value');
    const page = harness.store.iterate(ALL).next(1);
    await harness.drain();
    expect((await page)[0]?.[1]).toEqual(bytes(corrupted as string));
    harness.disk.crashProcess();
    harness.reopen();
    expect(harness.get('k')).toBe(corrupted);
    harness.put('k', 'value');
    await harness.drain();
    expect(harness.get('k')).toBe('value');
    expect(harness.disk.counts.corruptRecords).toBe(1);
  });

  it('picks a random record, or reports that there is none', async () => {
    const harness = new Harness();
    expect(harness.disk.corruptRandom()).toBeNull();
    expect(harness.disk.corrupt(bytes('k'))).toBe(false);
    harness.put('a', '');
    harness.put('b', 'b');
    await harness.drain();
    expect(harness.disk.corruptRandom()).toBe('b');
    harness.disk.crashProcess();
    expect(harness.disk.corruptRandom((key) => key === 'b')).toBe('b');
    expect(harness.disk.counts.corruptRecords).toBe(2);
  });

  it('of a log record silently drops one synced batch', async () => {
    const harness = new Harness(3);
    expect(harness.disk.loseRecord()).toBe(false);
    for (const key of 'abcd') harness.put(key);
    await harness.drain();
    harness.disk.crashProcess();
    expect(harness.disk.loseRecord()).toBe(true);
    harness.reopen();
    expect(harness.has('abcd')).toHaveLength(3);
  });
});

it('is deterministic for a given seed', async () => {
  const run = async (seed: number): Promise<string> => {
    const harness = new Harness(seed, { batchesPerLog: 3 });
    let transcript = '';
    for (let round = 0; round < 12; round += 1) {
      for (const key of 'abc') harness.put(`${key}${round}`, `${round}`, round % 2 === 0);
      if (round % 3 === 0) await harness.drain();
      if (round % 4 === 3) harness.disk.cutPower();
      else if (round % 4 === 1) harness.disk.crashProcess();
      else continue;
      transcript += harness.disk.corruptRandom() ?? '';
      harness.reopen();
      transcript += harness.has('abc');
    }
    return `${transcript} ${JSON.stringify(harness.disk.counts)}`;
  };
  expect(await run(5)).toBe(await run(5));
  expect(await run(5)).not.toBe(await run(6));
});

it('isolates snapshot readers from later writes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(5), fc.boolean(), fc.boolean())), async (steps) => {
      const harness = new Harness(1);
      const model = new Map<string, string>();
      const readers: { got: Promise<readonly unknown[]>; expected: string[] }[] = [];
      for (const [at, put, takeSnapshot] of steps) {
        const key = `k${at}`;
        const batch = harness.store.batch();
        if (put) batch.put(bytes(key), bytes(`v${model.size}`));
        else batch.del(bytes(key));
        batch.write().catch(() => undefined);
        await harness.drain();
        if (put) model.set(key, `v${model.size}`);
        else model.delete(key);
        if (!takeSnapshot) continue;
        const snapshot = harness.store.snapshot();
        const expected = [...model.keys()].sort();
        readers.push({ got: snapshot.iterate(ALL).next(10), expected });
      }
      await harness.drain();
      for (const { got, expected } of readers) {
        const pairs = (await got) as [Buffer, Buffer][];
        expect(pairs.map(([key]) => key.toString('latin1'))).toEqual(expected);
      }
    }),
    { numRuns: 50 },
  );
});
