/** Deduplication when one second of requests exceeds the session table's limits. */
import { describe, expect, it } from 'vitest';
import { encodeExec } from '../../src/common/commands/exec.js';
import type { RequestId } from '../../src/common/request.js';
import { keyBucket } from '../../src/common/shard/slot.js';
import { at, bytes, command, Driver, session } from './driver.js';

const stamp = (sequence: number, ackWatermark: number, firstAttempt = 1_000_000): RequestId => ({
  session: session('s'),
  sequence,
  ackWatermark,
  firstAttempt: at(firstAttempt),
});
const incr = command('incr', 'n', 1);

describe('a session table filled within one second', () => {
  const fill = async (one: Driver, count: number): Promise<string[]> => {
    const answers: string[] = [];
    for (let i = 1; i <= count; i++) answers.push(await one.send(incr, stamp(i, 1, one.time)));
    return answers;
  };

  it('exceeds its limit rather than rejecting requests', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions }, time: 1_000_300 });
    expect(await fill(one, 50)).not.toContain('expired');
    one.time += 400;
    const other = { ...stamp(1, 1, one.time), session: session('other') };
    expect(await one.send(command('set', 'k', 'v'), other)).toBe('written r51');
    expect(await one.send(incr, stamp(7, 1, 1_000_300))).toBe('7');
    // The overfull second is evicted once it is older than the previous second.
    one.time = 1_002_000;
    await one.write('set', 'k', 'w');
    expect(one.machine.sessions.counts.records).toBe(1);
    expect(one.machine.sessions.horizon).toBe(1_001_000);
    expect(await one.send(incr, stamp(7, 1, 1_000_300))).toBe('expired');
  });

  it('reaches the same horizon on a restarted replica', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions } });
    await one.send(incr, stamp(1, 1));
    one.time += 5_000;
    // The first request's slot is now empty, but remains in the expiry schedule.
    await one.send(incr, stamp(2, 2, one.time));
    const again = await one.restart({ sessions });
    for (const replica of [one, again]) {
      for (let i = 3; i < 30; i++) await replica.send(incr, stamp(i, 2, one.time));
    }
    expect(one.machine.sessions.horizon).toBe(1_004_000);
    expect(again.machine.sessions.horizon).toBe(1_004_000);
  });

  it('records requests as applied without retaining their replies', async () => {
    const sessions = { maxRecords: 100, maxBytes: 3_000, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions } });
    const value = 'v'.repeat(500);
    await one.write('set', 'k', value);
    const set = command('set', 'k', value, 'GET');
    for (let i = 1; i <= 20; i++) {
      expect(await one.send(set, stamp(i, 1))).toBe(`written r${i + 1} was ${value}`);
    }
    expect(await one.send(set, stamp(1, 1))).toBe(`written r2 was ${value}`);
    expect(await one.send(set, stamp(20, 1))).toBe('applied');
    expect(one.state.descriptor.revision).toBe(21);
  });

  it('evicts the current second at the hard limit and rejects its retries', async () => {
    const sessions = { maxRecords: 5, maxBytes: 2_000, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions } });
    const answers = await fill(one, 100);
    const ran = answers.indexOf('expired');
    expect(ran).toBeGreaterThan(40);
    expect(new Set(answers.slice(ran))).toEqual(new Set(['expired']));
    expect(await one.send(incr, stamp(1, 1))).toBe('expired');
    one.time += 1_000;
    expect(await one.send(incr, stamp(200, 200, one.time))).toBe(String(ran + 1));
  });
});

it('shares one retained reply among the buckets of a request', async () => {
  const one = await Driver.open();
  await one.write('mset', 'a', 'x'.repeat(100), 'b', 'y');
  const commands = [command('get', 'a'), command('get', 'b')];
  await one.send(encodeExec({ watched: [], commands }, 0), stamp(1, 1));
  const sender = one.machine.sessions.admit(stamp(1, 1), at(one.time));
  if (typeof sender === 'string') throw new Error(sender);
  const [first, second] = ['a', 'b'].map((key) => sender.find(1, keyBucket(bytes(key))));
  expect(first).toMatchObject({ kind: 'list' });
  expect(second).toBe(first);
});
