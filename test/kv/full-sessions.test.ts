/** What a shard remembers for retries when one second brings more than its table holds. */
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

describe('a session table that one second fills', () => {
  const fill = async (one: Driver, count: number): Promise<string[]> => {
    const answers: string[] = [];
    for (let i = 1; i <= count; i++) answers.push(await one.send(incr, stamp(i, 1, one.time)));
    return answers;
  };

  it('runs over its bound, and refuses nobody', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions }, time: 1_000_300 });
    expect(await fill(one, 50)).not.toContain('expired');
    one.time += 400;
    const other = { ...stamp(1, 1, one.time), session: session('other') };
    expect(await one.send(command('set', 'k', 'v'), other)).toBe('written r51');
    expect(await one.send(incr, stamp(7, 1, 1_000_300))).toBe('7');
    // The second before cluster time is the last that may go, and then it does.
    one.time = 1_002_000;
    await one.write('set', 'k', 'w');
    expect(one.machine.sessions.counts.records).toBe(1);
    expect(one.machine.sessions.horizon).toBe(1_001_000);
    expect(await one.send(incr, stamp(7, 1, 1_000_300))).toBe('expired');
  });

  it('comes to the same horizon on a replica that has started anew', async () => {
    const sessions = { maxRecords: 10, maxBytes: 1 << 20, maxSessions: 100 };
    const one = await Driver.open({ machine: { sessions } });
    await one.send(incr, stamp(1, 1));
    one.time += 5_000;
    // Nothing is left of the second in which the first one came, but the list of seconds has it.
    await one.send(incr, stamp(2, 2, one.time));
    const again = await one.restart({ sessions });
    for (const replica of [one, again]) {
      for (let i = 3; i < 30; i++) await replica.send(incr, stamp(i, 2, one.time));
    }
    expect(one.machine.sessions.horizon).toBe(1_004_000);
    expect(again.machine.sessions.horizon).toBe(1_004_000);
  });

  it('keeps no more replies, but that it has run', async () => {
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

  it('lets even that second go before it takes all memory: refused, never run twice', async () => {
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

it('buckets of one request share the copy of its reply', async () => {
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
