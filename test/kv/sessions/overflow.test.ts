/** Deduplication when one second of requests exceeds the session table's limits. */
import { describe, expect, it } from 'vitest';
import { encodeExec } from '../../../src/common/commands/exec.js';
import type { RequestId } from '../../../src/common/request.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { at, bytes, command, Driver, session } from '../driver.js';

const requestId = (
  sequence: number,
  ackWatermark: number,
  firstAttemptAt = 1_000_000,
): RequestId => ({
  session: session('s'),
  sequence,
  ackWatermark,
  firstAttemptAt: at(firstAttemptAt),
});
const incr = command('incr', 'n', 1);

describe('a session table filled within one second', () => {
  const fill = async (driver: Driver, count: number): Promise<string[]> => {
    const replies: string[] = [];
    for (let i = 1; i <= count; i++)
      replies.push(await driver.send(incr, requestId(i, 1, driver.time)));
    return replies;
  };

  it('exceeds its limit rather than rejecting requests', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const driver = await Driver.open({ machine: { sessions }, time: 1_000_300 });
    expect(await fill(driver, 50)).not.toContain('expired');
    driver.time += 400;
    const other = { ...requestId(1, 1, driver.time), session: session('other') };
    expect(await driver.send(command('set', 'k', 'v'), other)).toBe('written r51');
    expect(await driver.send(incr, requestId(7, 1, 1_000_300))).toBe('7');
    // The overfull second is evicted once it is older than the previous second.
    driver.time = 1_002_000;
    await driver.write('set', 'k', 'w');
    expect(driver.machine.sessions.counts.records).toBe(1);
    expect(driver.machine.sessions.horizon).toBe(1_001_000);
    expect(await driver.send(incr, requestId(7, 1, 1_000_300))).toBe('expired');
  });

  it('reaches the same horizon on a restarted replica', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const driver = await Driver.open({ machine: { sessions } });
    await driver.send(incr, requestId(1, 1));
    driver.time += 5_000;
    // The first request's slot is now empty, but remains in the expiry schedule.
    await driver.send(incr, requestId(2, 2, driver.time));
    const again = await driver.restart({ sessions });
    for (const replica of [driver, again]) {
      for (let i = 3; i < 30; i++) await replica.send(incr, requestId(i, 2, driver.time));
    }
    expect(driver.machine.sessions.horizon).toBe(1_004_000);
    expect(again.machine.sessions.horizon).toBe(1_004_000);
  });

  it('records requests as applied without retaining their replies', async () => {
    const sessions = { maxRecords: 100, maxBytes: 3_000, maxSessions: 100 };
    const driver = await Driver.open({ machine: { sessions } });
    const value = 'v'.repeat(500);
    await driver.write('set', 'k', value);
    const set = command('set', 'k', value, 'GET');
    for (let i = 1; i <= 20; i++) {
      expect(await driver.send(set, requestId(i, 1))).toBe(`written r${i + 1} was ${value}`);
    }
    expect(await driver.send(set, requestId(1, 1))).toBe(`written r2 was ${value}`);
    expect(await driver.send(set, requestId(20, 1))).toBe('applied');
    expect(driver.state.descriptor.revision).toBe(21);
  });

  it('evicts the current second at the hard limit and rejects its retries', async () => {
    const sessions = { maxRecords: 5, maxBytes: 2_000, maxSessions: 100 };
    const driver = await Driver.open({ machine: { sessions } });
    const replies = await fill(driver, 100);
    const ran = replies.indexOf('expired');
    expect(ran).toBeGreaterThan(40);
    expect(new Set(replies.slice(ran))).toEqual(new Set(['expired']));
    expect(await driver.send(incr, requestId(1, 1))).toBe('expired');
    driver.time += 1_000;
    expect(await driver.send(incr, requestId(200, 200, driver.time))).toBe(String(ran + 1));
  });
});

it('shares one retained reply among the buckets of a request', async () => {
  const driver = await Driver.open();
  await driver.write('mset', 'a', 'x'.repeat(100), 'b', 'y');
  const commands = [command('get', 'a'), command('get', 'b')];
  await driver.send(encodeExec({ watched: [], commands }, 0), requestId(1, 1));
  const sender = driver.machine.sessions.admit(requestId(1, 1), at(driver.time));
  if (typeof sender === 'string') throw new Error(sender);
  const [first, second] = ['a', 'b'].map((key) => sender.find(1, keyBucket(bytes(key))));
  expect(first).toMatchObject({ kind: 'list' });
  expect(second).toBe(first);
});
