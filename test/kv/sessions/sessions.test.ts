import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { MAX_VALUE_BYTES, SESSION_WINDOW_MS } from '../../../src/api/limits.js';
import type { RequestId } from '../../../src/api/request.js';
import { must } from '../../../src/common/assert.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { at, bytes, command, Driver, session } from '../driver.js';

const makeId = (sequence: number, ackWatermark: number, firstAttemptAt = 1_000_000): RequestId => ({
  session: session('s'),
  sequence,
  ackWatermark,
  firstAttemptAt: at(firstAttemptAt),
});
const incr = command('incrby', 'n', 1);

describe('sessions', () => {
  it('return the original reply for every duplicate', async () => {
    const driver = await Driver.open();
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    expect(await driver.send(incr, makeId(2, 1))).toBe('2');
    for (let i = 0; i < 3; i++) {
      expect(await driver.send(incr, makeId(1, 1))).toBe('1');
      expect(await driver.send(incr, makeId(2, 1))).toBe('2');
    }
    expect(await driver.read('get', 'n')).toBe('2');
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
    expect(await driver.send(incr, makeId(4, 1))).toBe('ALREADY_COMPLETED');
    expect(await driver.send(incr, makeId(5, 1))).toBe('5');
    expect(await driver.send(incr, makeId(7, 1))).toBe('7');
    expect(await driver.send(incr, makeId(4, 2))).toBe('ALREADY_COMPLETED');
  });

  it('handle a huge watermark jump without iterating over it', async () => {
    const driver = await Driver.open();
    for (let i = 1; i <= 3; i++) await driver.send(incr, makeId(i, 1));
    await driver.node.flush();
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
    expect(await driver.send(incr, makeId(2, 1))).toBe('ALREADY_COMPLETED');
    expect(driver.machine.sessions.counts).toMatchObject({ sessions: 1, records: 1 });
  });

  it('do not store records that are acknowledged before a flush', async () => {
    const driver = await Driver.open();
    const putRecord = vi.spyOn(driver.state, 'putRecord');
    for (let i = 1; i <= 500; i++) await driver.send(incr, makeId(i, i));
    await driver.node.flush();
    expect(putRecord).toHaveBeenCalledTimes(2);
    await driver.node.flush();
    expect(putRecord).toHaveBeenCalledTimes(2);
    await driver.send(incr, makeId(501, 501));
    await driver.node.flush();
    expect(await driver.sessionRecords()).toHaveLength(2);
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
      await driver.node.flush();
    }
    expect(await driver.read('get', 'k')).toBe('null');
  });
});

describe('session horizon', () => {
  it('rejects and evicts requests older than the window', async () => {
    const driver = await Driver.open();
    await driver.send(incr, makeId(1, 1));
    await driver.node.flush();
    driver.time += SESSION_WINDOW_MS;
    expect(await driver.send(incr, makeId(1, 1))).toBe('1');
    driver.time += 1_000;
    expect(await driver.send(incr, makeId(1, 1))).toBe('EXPIRED');
    expect(await driver.send(incr, makeId(2, 1))).toBe('EXPIRED');
    expect(driver.machine.sessions.counts).toEqual({ sessions: 0, records: 0, bytes: 0 });
    expect(await driver.sessionRecords()).toEqual([]);
    expect(driver.state.descriptor.sessionHorizon).toBe(1_001_000);
    const again = await driver.restart();
    expect(await again.send(incr, makeId(1, 1))).toBe('EXPIRED');
    expect(await again.read('get', 'n')).toBe('1');
  });

  it('drops a watermark only when all lower sequences have expired', async () => {
    const driver = await Driver.open();
    await driver.send(incr, makeId(1, 1, 1_000_000));
    await driver.send(incr, makeId(5, 5, 1_000_000));
    driver.time += SESSION_WINDOW_MS - 5_000;
    await driver.send(incr, makeId(9, 9, driver.time));
    driver.time += 10_000;
    expect(await driver.send(incr, makeId(7, 1, driver.time))).toBe('ALREADY_COMPLETED');
    driver.time += SESSION_WINDOW_MS;
    await driver.advance();
    expect(driver.machine.sessions.counts.sessions).toBe(0);
  });

  it('refuses a first attempt far ahead of cluster time', async () => {
    const driver = await Driver.open();
    const ahead = driver.time + SESSION_WINDOW_MS;
    expect(await driver.send(incr, makeId(1, 1, ahead + 1))).toBe('EXPIRED');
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
    for (let i = 0; i < 3; i++) expect(await driver.send(incr, shell(i))).toBe('EXPIRED');
    for (let i = 3; i < 6; i++) expect(await driver.send(incr, shell(i))).toBe(String(i + 1));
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

  it("record the whole reply in the first key's bucket", async () => {
    const driver = await Driver.open();
    await driver.write('mset', low.key, 1, high.key, 2);
    const mdel = command('del', low.key, high.key, 'absent');
    expect(await driver.send(mdel, makeId(1, 1))).toBe('2');
    const again = await driver.restart();
    again.state.update({ range: { first: 0, last: low.bucket } });
    expect(await again.send(mdel, makeId(1, 1))).toBe('2');
  });

  it('run only the unexecuted part of FLUSHDB after a merge', async () => {
    const driver = await Driver.open();
    await driver.send(
      { ...command('flushdb'), buckets: { first: 0, last: low.bucket } },
      makeId(1, 1),
    );
    await driver.write('mset', low.key, 1, high.key, 2);
    const again = await driver.restart();
    expect(await again.send(command('flushdb'), makeId(1, 1))).toBe('OK');
    expect(await again.read('mget', low.key, high.key)).toBe('[1, null]');
  });

  it('record nothing for a key that has left the range', async () => {
    const range = { first: low.bucket, last: high.bucket - 1 };
    const driver = await Driver.open({ descriptor: { range } });
    expect(await driver.send(command('set', low.key, 1), makeId(1, 1))).toBe('OK');
    const before = driver.state.digest();
    expect(await driver.send(command('set', high.key, 1), makeId(2, 2))).toBe('moved');
    expect(await driver.send(command('mset', low.key, 2, high.key, 2), makeId(3, 3))).toBe('moved');
    expect(driver.state.digest()).toBe(before);
    expect(await driver.send(command('set', low.key, 1), makeId(1, 1))).toBe('OK');
    expect(await driver.read('get', high.key)).toBe('moved');
    expect(driver.state.descriptor.revision).toBe(1);
    await driver.node.flush();
    expect((await driver.sessionRecords())[0]?.startsWith(`${low.bucket} `)).toBe(true);
  });

  it('keep the higher watermark after a merge and drop the records below it', async () => {
    const driver = await Driver.open({ descriptor: { range: { first: 5, last: 255 } } });
    await driver.send(command('set', 'foo', 1), makeId(1, 1));
    await driver.send(command('set', 'foo', 2), makeId(9, 8));
    await driver.node.flush();
    const [record, watermark] = await driver.sessionRecords();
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
    await other.node.flush();
    const range = { first: 0, last: 255 };
    driver.state.update({
      range,
      spans: driver.state.descriptor.spans.map((span) => ({ ...span, range })),
    });
    for await (const stored of other.state.records('sessions')) {
      driver.state.putRecord('sessions', stored.bucket, stored.key, stored.value, false);
    }
    const merged = await driver.restart();
    expect(await merged.send(command('set', key, 2), makeId(4, 2))).toBe('ALREADY_COMPLETED');
    expect(merged.machine.sessions.counts.records).toBe(1);
    await merged.send(command('set', key, 2), makeId(10, 10));
    await merged.node.flush();
    const watermarks = (await merged.sessionRecords()).filter(
      (stored) => stored.split(' ')[1]?.length === 16,
    );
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
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        let driver = await Driver.open();
        const replies = new Map<number, string>();
        let top = 1;
        for (const { sequence, lag, crash } of steps) {
          if (crash) driver = await driver.restart();
          const watermark = Math.max(1, sequence - lag);
          const expected = sequence < top ? 'ALREADY_COMPLETED' : replies.get(sequence);
          // Only a request that runs raises the watermark.
          if (expected === undefined) top = Math.max(top, watermark);
          const reply = await driver.send(incr, makeId(sequence, watermark));
          if (expected !== undefined) expect(reply).toBe(expected);
          else replies.set(sequence, reply);
        }
        const shown = replies.size === 0 ? 'null' : `${replies.size}`;
        expect(await driver.read('get', 'n')).toBe(shown);
      }),
      { numRuns: 100 },
    );
  });
});
