import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/common/assert.js';
import type { Epoch, EpochMs, Term } from '../../../src/common/ids.js';
import { MAX_VALUE_BYTES, SESSION_WINDOW_MS } from '../../../src/common/limits.js';
import type { RequestId } from '../../../src/common/request.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import type { EntryPayload } from '../../../src/rpc/codec/entry/types.js';
import { at, bytes, command, Driver, session } from '../driver.js';

const makeId = (sequence: number, ackWatermark: number, firstAttemptAt = 1_000_000): RequestId => ({
  session: session('s'),
  sequence,
  ackWatermark,
  firstAttemptAt: at(firstAttemptAt),
});
const incr = command('incr', 'n', 1);

describe('sessions', () => {
  it('return the original reply for every duplicate', async () => {
    const driver = await Driver.open();
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    expect(await driver.send(incr, makeId(2, 1))).toBe('2');
    for (let i = 0; i < 3; i++) {
      expect(await driver.send(incr, makeId(1, 1))).toBe('1');
      expect(await driver.send(incr, makeId(2, 1))).toBe('2');
    }
    expect(await driver.read('get', 'n')).toBe('2 r2 forever');
  });

  it('accept out-of-order sequence numbers', async () => {
    const driver = await Driver.open();
    expect(await driver.send(incr, makeId(9, 1))).toBe('1');
    expect(await driver.send(incr, makeId(3, 1))).toBe('2');
    expect(await driver.send(incr, makeId(9, 1))).toBe('1');
  });

  it('reject requests below the watermark and drop their records', async () => {
    const driver = await Driver.open();
    for (let i = 1; i <= 5; i++) await driver.send(incr, makeId(i, 1));
    expect(driver.machine.sessions.counts.records).toBe(5);
    expect(await driver.send(incr, makeId(6, 5))).toBe('6');
    expect(driver.machine.sessions.counts.records).toBe(2);
    expect(await driver.send(incr, makeId(4, 1))).toBe('acknowledged');
    expect(await driver.send(incr, makeId(5, 1))).toBe('5');
    expect(await driver.send(incr, makeId(7, 1))).toBe('7');
    expect(await driver.send(incr, makeId(4, 2))).toBe('acknowledged');
  });

  it('handle a huge watermark jump without iterating over it', async () => {
    const driver = await Driver.open();
    for (let i = 1; i <= 3; i++) await driver.send(incr, makeId(i, 1));
    driver.state.flush();
    await driver.send(incr, makeId(4, 1));
    expect(await driver.send(incr, makeId(2 ** 52, 2 ** 52))).toBe('5');
    expect(driver.machine.sessions.counts.records).toBe(1);
  });

  it('are isolated from each other', async () => {
    const driver = await Driver.open();
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    expect(await driver.send(incr, { ...makeId(1, 1), session: session('t') })).toBe('2');
    expect(await driver.send(incr, { ...makeId(1, 1), session: '__proto__0000000' })).toBe('3');
  });

  it('survive restarts', async () => {
    let driver = await Driver.open();
    await driver.send(incr, makeId(1, 1));
    driver = await driver.restart();
    expect(await driver.send(incr, makeId(2, 1))).toBe('2');
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    driver = await driver.restart();
    expect(await driver.send(incr, makeId(3, 3))).toBe('3');
    driver = await driver.restart();
    expect(await driver.send(incr, makeId(3, 3))).toBe('3');
    expect(await driver.send(incr, makeId(2, 1))).toBe('acknowledged');
    expect(driver.machine.sessions.counts).toMatchObject({ sessions: 1, records: 1 });
  });

  it('do not store records that are acknowledged before a flush', async () => {
    const driver = await Driver.open();
    for (let i = 1; i <= 500; i++) await driver.send(incr, makeId(i, i));
    driver.state.flush();
    expect(driver.state.recordPuts).toBe(2);
    driver.state.flush();
    expect(driver.state.recordPuts).toBe(2);
    await driver.send(incr, makeId(501, 501));
    driver.state.flush();
    expect(driver.state.sessionRecords()).toHaveLength(2);
  });

  it('record failures, so that a duplicate cannot succeed later', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'n', 'word');
    expect(await driver.send(incr, makeId(1, 1))).toBe('NOT_INTEGER');
    await driver.write('set', 'n', '5');
    expect(await driver.send(incr, makeId(1, 1))).toBe('NOT_INTEGER');
    expect(await driver.send(incr, makeId(2, 1))).toBe('6');
  });

  it('retain the reply of a destructive read at any value size', async () => {
    const driver = await Driver.open();
    const large = 'x'.repeat(MAX_VALUE_BYTES);
    await driver.write('set', 'k', large);
    const set = command('set', 'k', 'small', 'GET');
    for (let i = 0; i < 2; i++) expect(await driver.send(set, makeId(1, 1))).toContain(large);
    await driver.write('set', 'k', large);
    for (let i = 0; i < 2; i++) {
      expect(await driver.send(command('getdel', 'k'), makeId(2, 1))).toContain(large);
      driver.state.flush();
    }
    expect(await driver.read('get', 'k')).toBe('null');
  });
});

describe('session horizon', () => {
  it('rejects and evicts requests older than the window', async () => {
    const driver = await Driver.open();
    await driver.send(incr, makeId(1, 1));
    driver.state.flush();
    driver.time += SESSION_WINDOW_MS;
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    driver.time += 1_000;
    expect(await driver.send(incr, makeId(1, 1))).toBe('expired');
    expect(await driver.send(incr, makeId(2, 1))).toBe('expired');
    expect(driver.machine.sessions.counts).toEqual({ sessions: 0, records: 0, bytes: 0 });
    expect(driver.state.sessionRecords()).toEqual([]);
    expect(driver.state.descriptor.sessionHorizon).toBe(1_001_000);
    const again = await driver.restart();
    expect(await again.send(incr, makeId(1, 1))).toBe('expired');
    expect(await again.read('get', 'n')).toBe('1 r1 forever');
  });

  it('drops a watermark only when all lower sequences have expired', async () => {
    const driver = await Driver.open();
    await driver.send(incr, makeId(1, 1, 1_000_000));
    await driver.send(incr, makeId(5, 5, 1_000_000));
    driver.time += SESSION_WINDOW_MS - 5_000;
    await driver.send(incr, makeId(9, 9, driver.time));
    driver.time += 10_000;
    expect(await driver.send(incr, makeId(7, 1, driver.time))).toBe('acknowledged');
    driver.time += SESSION_WINDOW_MS;
    await driver.advance();
    expect(driver.machine.sessions.counts.sessions).toBe(0);
  });

  it('refuses a first attempt far ahead of cluster time', async () => {
    const driver = await Driver.open();
    const ahead = driver.time + SESSION_WINDOW_MS;
    expect(await driver.send(incr, makeId(1, 1, ahead + 1))).toBe('expired');
    expect(await driver.send(incr, makeId(1, 1, ahead))).toBe('1');
  });

  it('rises when the table is full, rejecting evicted retries', async () => {
    const limits = { maxRecords: 3, maxBytes: 1 << 20, maxSessions: 100 };
    const driver = await Driver.open({ machine: { sessions: limits } });
    const shell = (i: number): RequestId => ({
      session: session(`shell ${i}`),
      sequence: 1,
      ackWatermark: 1,
      firstAttemptAt: at(1_000_000 + i * 1_000),
    });
    for (let i = 0; i < 6; i++) {
      driver.time = 1_000_000 + i * 1_000;
      expect(await driver.send(incr, shell(i))).toBe(String(i + 1));
      expect(driver.machine.sessions.counts.records).toBeLessThanOrEqual(3);
    }
    for (let i = 0; i < 3; i++) expect(await driver.send(incr, shell(i))).toBe('expired');
    for (let i = 3; i < 6; i++) expect(await driver.send(incr, shell(i))).toBe(String(i + 1));
    expect(driver.state.descriptor.sessionHorizon).toBe(1_003_000);
  });

  it('rises for too many bytes or sessions as well', async () => {
    const bySession = { maxRecords: 100, maxBytes: 1 << 20, maxSessions: 2 };
    const byBytes = { maxRecords: 100, maxBytes: 3_000, maxSessions: 100 };
    for (const sessions of [bySession, byBytes]) {
      const driver = await Driver.open({ machine: { sessions } });
      for (let i = 0; i < 8; i++) {
        driver.time = 1_000_000 + i * 1_000;
        const sender = { ...makeId(1, 1, driver.time), session: session(`n${i}`) };
        await driver.send(command('set', 'k', 'v'.repeat(500), 'GET'), sender);
      }
      const { counts } = driver.machine.sessions;
      expect(counts.sessions).toBeLessThan(8);
      expect(counts.sessions).toBeGreaterThan(0);
      expect(counts.bytes).toBeLessThanOrEqual(3_000);
    }
  });
});

describe('sessions and buckets', () => {
  const byBucket = ['a', 'b', 'c', 'd']
    .map((key) => ({ key, bucket: keyBucket(bytes(key)) }))
    .sort((x, y) => x.bucket - y.bucket);
  const low = must(byBucket[0], 'lowest');
  const high = must(byBucket[3], 'highest');

  it('record a partial reply in each bucket that a request touched', async () => {
    const driver = await Driver.open();
    await driver.write('mset', low.key, 1, high.key, 2);
    const mdel = command('mdel', low.key, high.key, 'absent');
    expect(await driver.send(mdel, makeId(1, 1))).toBe('2');
    expect(await driver.send(mdel, makeId(1, 1))).toBe('2');
    // Simulate a split: each half deduplicates its own part.
    expect(await driver.send(command('mdel', low.key), makeId(1, 1))).toBe('1');
    expect(await driver.send(command('mdel', high.key), makeId(1, 1))).toBe('1');
    const again = await driver.restart();
    expect(await again.send(mdel, makeId(1, 1))).toBe('2');
  });

  it('run only the unexecuted part of a request after a merge', async () => {
    const driver = await Driver.open();
    await driver.write('mset', low.key, 1, high.key, 2);
    expect(await driver.send(command('mdel', low.key), makeId(1, 1))).toBe('1');
    await driver.write('set', low.key, 'made again');
    const both = command('mdel', low.key, high.key);
    expect(await driver.send(both, makeId(1, 1))).toBe('2');
    expect(await driver.send(both, makeId(1, 1))).toBe('2');
    expect(await driver.read('exists', low.key, high.key)).toBe('1');
    const again = await driver.restart();
    expect(await again.send(both, makeId(1, 1))).toBe('2');
    expect(await again.send(both, makeId(2, 2))).toBe('1');
    // One record per bucket, plus the last request of the driver's session.
    expect(again.machine.sessions.counts.records).toBe(3);
  });

  it('record nothing for a key that has left the range', async () => {
    const range = { first: low.bucket, last: high.bucket - 1 };
    const driver = await Driver.open({ descriptor: { range } });
    expect(await driver.send(command('set', low.key, 1), makeId(1, 1))).toBe('written r1');
    const before = driver.state.digest();
    expect(await driver.send(command('set', high.key, 1), makeId(2, 2))).toBe('moved');
    expect(await driver.send(command('mset', low.key, 2, high.key, 2), makeId(3, 3))).toBe('moved');
    expect(driver.state.digest()).toBe(before);
    expect(await driver.send(command('set', low.key, 1), makeId(1, 1))).toBe('written r1');
    expect(await driver.read('get', high.key)).toBe('moved');
    expect(driver.state.descriptor.revision).toBe(1);
    driver.state.flush();
    expect(driver.state.sessionRecords()[0]?.startsWith(`${low.bucket} `)).toBe(true);
  });

  it('keep the higher watermark after a merge and drop the records below it', async () => {
    const driver = await Driver.open({ descriptor: { range: { first: 5, last: 255 } } });
    await driver.send(command('set', 'foo', 1), makeId(1, 1));
    await driver.send(command('set', 'foo', 2), makeId(9, 8));
    driver.state.flush();
    const [record, watermark] = driver.state.sessionRecords();
    expect([record, watermark].map((stored) => stored?.split(' ')[0]).sort()).toEqual([
      String(keyBucket(bytes('foo'))),
      '5',
    ]);
    // The other shard has a lower watermark and a record below the higher one.
    const other = await Driver.open({ descriptor: { range: { first: 0, last: 4 } } });
    const key = Array.from({ length: 2_000 }, (_, i) => `k${i}`).find(
      (name) => keyBucket(bytes(name)) < 5,
    ) as string;
    await other.send(command('set', key, 1), makeId(4, 2));
    other.state.flush();
    for await (const stored of other.state.records('s')) {
      driver.state.putRecord('s', stored.bucket, stored.key, stored.value);
    }
    driver.state.update({ range: { first: 0, last: 255 } });
    const merged = await driver.restart();
    expect(await merged.send(command('set', key, 2), makeId(4, 2))).toBe('acknowledged');
    expect(merged.machine.sessions.counts.records).toBe(1);
    await merged.send(command('set', key, 2), makeId(10, 10));
    merged.state.flush();
    const watermarks = merged.state
      .sessionRecords()
      .filter((stored) => stored.split(' ')[1]?.length === 16);
    expect(watermarks.map((stored) => stored.split(' ')[0])).toEqual(['0']);
  });
});

describe('sessions under retries', () => {
  it('apply each request exactly once despite reordering, duplicates and crashes', async () => {
    const step = fc.record({
      sequence: fc.integer({ min: 1, max: 8 }),
      lag: fc.integer({ min: 0, max: 8 }),
      crash: fc.constantFrom(false, false, false, true),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
        let driver = await Driver.open();
        const replies = new Map<number, string>();
        let top = 1;
        for (const { sequence, lag, crash } of steps) {
          if (crash) driver = await driver.restart();
          const watermark = Math.max(1, sequence - lag);
          const expected = sequence < top ? 'acknowledged' : replies.get(sequence);
          top = Math.max(top, watermark);
          const reply = await driver.send(incr, makeId(sequence, watermark));
          if (expected !== undefined) expect(reply).toBe(expected);
          else replies.set(sequence, reply);
        }
        const shown = replies.size === 0 ? 'null' : `${replies.size} r${replies.size} forever`;
        expect(await driver.read('get', 'n')).toBe(shown);
      }),
      { numRuns: 300 },
    );
  });
});

describe('effects', () => {
  const effects = (
    change: Partial<Extract<EntryPayload, { kind: 'effects' }>>,
  ): Extract<EntryPayload, { kind: 'effects' }> => ({
    kind: 'effects',
    timestamp: at(1_000_000),
    proposerTerm: 1 as Term,
    requestId: makeId(1, 1),
    reads: [],
    effects: [],
    reply: { kind: 'bytes', bytes: bytes('done') },
    ...change,
  });
  const read = (key: string, revision: number) => ({
    database: 0,
    key: bytes(key),
    revision: revision as never,
  });
  const put = (key: string, value: string | null, expiresAt: number | null = null) => ({
    database: 0,
    key: bytes(key),
    value: value === null ? null : bytes(value),
    expiresAt: expiresAt as EpochMs | null,
  });
  const apply = async (driver: Driver, payload: EntryPayload): Promise<string> => {
    const { outcomes } = await driver.apply(payload);
    expect(outcomes).toHaveLength(1);
    const [first] = outcomes;
    return first?.kind === 'reply' ? 'done' : (first?.kind ?? 'nothing');
  };

  it('are applied if their reads are unchanged', async () => {
    const driver = await Driver.open();
    await driver.write('mset', 'a', 1, 'b', 2);
    const entry = effects({
      reads: [read('a', 1), read('absent', 0)],
      effects: [put('a', 'x', driver.time + 5), put('b', null), put('absent', null), put('c', 'y')],
    });
    expect(await apply(driver, entry)).toBe('done');
    expect(await driver.read('mget', 'a', 'b', 'c')).toBe(
      `[x r3 ${driver.time + 5}, null, y r5 forever]`,
    );
    expect(await apply(driver, entry)).toBe('done');
    expect(driver.state.descriptor.revision).toBe(5);
  });

  it('conflict on a changed revision or term, and can be retried', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 1);
    const entry = effects({ reads: [read('a', 1)], effects: [put('a', 'x')] });
    driver.term = 2 as Term;
    expect(await apply(driver, entry)).toBe('conflict');
    const own = { ...entry, proposerTerm: 2 as Term };
    await driver.write('set', 'a', 2);
    expect(await apply(driver, own)).toBe('conflict');
    expect(await driver.read('get', 'a')).toBe('2 r2 forever');
    expect(await apply(driver, { ...own, reads: [read('a', 2)] })).toBe('done');
    expect(await driver.read('get', 'a')).toBe('x r3 forever');
  });

  it('see an expired key as absent', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 1, 'PXAT', driver.time);
    expect(await apply(driver, effects({ reads: [read('a', 1)] }))).toBe('conflict');
    expect(await apply(driver, effects({ reads: [read('a', 0)] }))).toBe('done');
  });

  it('are rejected like commands when moved, acknowledged or expired', async () => {
    const range = { first: keyBucket(bytes('a')), last: keyBucket(bytes('a')) };
    const driver = await Driver.open({ descriptor: { range } });
    expect(await apply(driver, effects({ effects: [put('b', 'x')] }))).toBe('moved');
    expect(
      await apply(driver, effects({ effects: [put('a', 'x')], requestId: makeId(3, 3) })),
    ).toBe('done');
    expect(await apply(driver, effects({ requestId: makeId(2, 3) }))).toBe('acknowledged');
    expect(await apply(driver, effects({ requestId: makeId(9, 3) }))).toBe('done');
    driver.time += 2 * SESSION_WINDOW_MS;
    await driver.advance();
    expect(await apply(driver, effects({ requestId: makeId(10, 3) }))).toBe('expired');
  });
});

describe('entries of many commands', () => {
  it('run in order, each seeing the ones before it', async () => {
    const driver = await Driver.open();
    const commands = [1, 2, 3].map((sequence) => ({
      command: incr,
      requestId: makeId(sequence === 3 ? 1 : sequence, 1),
      rangeEpoch: 1 as Epoch,
    }));
    const { outcomes } = await driver.apply({
      kind: 'commands',
      timestamp: at(driver.time),
      commands,
    });
    expect(outcomes.map((o) => o.kind === 'reply' && o.reply)).toEqual(
      [1n, 2n, 1n].map((value) => ({ kind: 'integer', value })),
    );
  });
});
