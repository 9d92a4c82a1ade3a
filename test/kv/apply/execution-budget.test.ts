/** Execution budget limits per entry, transaction and command. */
import { describe, expect, it } from 'vitest';
import { encodeExec } from '../../../src/common/commands/exec.js';
import type { Epoch } from '../../../src/common/ids.js';
import type { Command, ShardWrite } from '../../../src/common/request.js';
import { bytes, command, Driver, outcome } from '../driver.js';

const MIB = 1024 * 1024;
const LAST_BIT = 8 * 8 * MIB - 1;

const exec = (commands: readonly Command[]): Command => encodeExec({ watched: [], commands }, 0);
const list = (reply: string): string[] => reply.slice(1, -1).split(', ');
const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

async function applyAsOneEntry(driver: Driver, writes: readonly ShardWrite[]): Promise<string[]> {
  const entry = { kind: 'commands', timestamp: driver.time as never, commands: writes } as const;
  return (await driver.apply(entry)).outcomes.map(outcome);
}

const toWrites = (driver: Driver, commands: readonly Command[]): ShardWrite[] =>
  commands.map((cmd) => ({
    command: cmd,
    requestId: driver.nextRequestId({ ackWatermark: 1 }),
    rangeEpoch: 1 as Epoch,
  }));

/** Keys k0, k1 … with 8 MiB each. */
async function openWithLargeKeys(count: number): Promise<Driver> {
  const driver = await Driver.open();
  await driver.write('setbit', 'k0', LAST_BIT, 1);
  for (let i = 1; i < count; i++) await driver.write('copy', 'k0', `k${i}`);
  return driver;
}

describe('entry budget', () => {
  it('defers the remaining commands after allocating 64 MiB', async () => {
    const driver = await Driver.open();
    const writes = toWrites(
      driver,
      times(10, (i) => command('setbit', `k${i}`, LAST_BIT, 1)),
    );
    expect(await applyAsOneEntry(driver, writes)).toEqual([
      ...times(8, () => '0'),
      'moved',
      'moved',
    ]);
    expect(driver.state.counts().keys).toBe(8);
    // Commands that already ran are deduplicated and allocate nothing.
    expect(await applyAsOneEntry(driver, writes)).toEqual(times(10, () => '0'));
    expect(driver.state.counts().keys).toBe(10);
  });

  it('defers the remaining commands after reading 64 MiB of distinct values', async () => {
    const driver = await openWithLargeKeys(10);
    const names = times(10, (i) => `k${i}`);
    const writes = toWrites(
      driver,
      ['k0', 'k0', ...names].map((key) => command('incr', key, 1)),
    );
    const seen = times(10, () => 'NOT_INTEGER');
    expect(await applyAsOneEntry(driver, writes)).toEqual([...seen, 'moved', 'moved']);
    expect(await applyAsOneEntry(driver, writes)).toEqual([...seen, 'NOT_INTEGER', 'NOT_INTEGER']);
  });

  it('counts every read of a hash field', async () => {
    const driver = await Driver.open();
    await driver.write('hset', 'h', 'f', Buffer.alloc(8 * MIB));
    const writes = toWrites(
      driver,
      times(10, () => command('hincrby', 'h', 'f', 1)),
    );
    const seen = times(8, () => 'NOT_INTEGER');
    expect(await applyAsOneEntry(driver, writes)).toEqual([...seen, 'moved', 'moved']);
  });

  it('defers the remaining commands after the step limit', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'x'.repeat(3000));
    const lcs = command('lcs', 'k', 'k', 'LEN');
    const writes = toWrites(driver, [exec([lcs]), exec([lcs]), command('set', 'a', 'b')]);
    expect(await applyAsOneEntry(driver, writes)).toEqual(['[3000]', '[3000]', 'moved']);
    expect(await driver.write('set', 'a', 'b')).toBe('written r2');
  });
});

describe('transaction budget', () => {
  it('fails commands without effect after allocating 64 MiB', async () => {
    const driver = await Driver.open();
    const setbits = times(9, (i) => command('setbit', `k${i}`, LAST_BIT, 1));
    const others = [
      command('setrange', 'r', 8 * MIB - 1, 'x'),
      command('copy', 'k0', 'c'),
      command('rename', 'k0', 'n'),
      command('bitop', 'o', 'NOT', 'k0'),
      command('bitfield', 'f', 'SET', 'u8', LAST_BIT - 7, 1),
      command('set', 's', 'small'),
    ];
    const replies = list(await driver.send(exec([...setbits, ...others])));
    expect(replies.slice(0, 8)).toEqual(times(8, () => '0'));
    expect(replies.slice(8, -1)).toEqual(times(6, () => 'TOO_LARGE'));
    expect(replies.at(-1)).toBe('written r9');
    expect(await driver.read('exists', 'k0', 'k8', 'r', 'c', 'n', 'o', 'f')).toBe('1');
  });

  it('rejects a transaction that reads more than 272 MiB of distinct values', async () => {
    const driver = await openWithLargeKeys(35);
    const getbits = times(35, (i) => command('getbit', `k${i}`, 0));
    const withinLimit = getbits.slice(0, 34);
    expect(list(await driver.send(exec([...withinLimit, ...withinLimit])))).toEqual(
      times(68, () => '0'),
    );
    expect(await driver.send(exec([command('del', 'k0'), ...getbits]))).toBe('TOO_LARGE');
    expect(await driver.send(exec([command('del', 'k0'), ...withinLimit]))).toMatch(/^\[1, 0/);
  });

  it('does not count repeated updates of one value as new allocations', async () => {
    const driver = await Driver.open();
    const setbits = times(20, (i) => command('setbit', 'k', LAST_BIT - i, 1));
    expect(list(await driver.send(exec(setbits)))).toEqual(times(20, () => '0'));
    expect(await driver.read('bitcount', 'k')).toBe('20');
  });

  it('does not delete data that would not fit in the reply', async () => {
    const driver = await Driver.open();
    const large = Buffer.alloc(7 * MIB);
    for (const key of ['a', 'b', 'c', 'd']) await driver.write('set', key, large);
    await driver.write('hset', 'h', 'f', large);
    const replies = await driver.send(
      exec([
        command('getdel', 'a'),
        command('get', 'b'),
        command('getdel', 'c'),
        command('get', 'c'),
        command('set', 'd', 'new', 'GET'),
        command('getex', 'd', 'PXAT', 1),
        command('hgetdel', 'h', 'f'),
        command('hgetex', 'h', 'PXAT', 1, 'f'),
        command('strlen', 'd'),
      ]),
    );
    const kinds = list(replies).map((text) => (text.length > MIB ? 'value' : text));
    const refused = times(6, () => 'REPLY_TOO_LARGE');
    expect(kinds).toEqual(['value', 'value', ...refused, String(7 * MIB)]);
    expect(await driver.read('exists', 'a', 'b', 'c', 'd', 'h')).toBe('4');
  });
});

describe('commands with input-dependent cost', () => {
  it.each([
    ['pfmerge', times(2000, () => 'h')],
    ['pfadd', times(200_000, String)],
    ['bitfield', times(100_000, () => ['GET', 'u8', 0]).flat()],
    ['hset', times(300_000, String)],
    ['hdel', times(200_000, String)],
  ])('%s is limited', async (name, args) => {
    const driver = await Driver.open();
    await driver.write('pfadd', 'h', 'a');
    expect(await driver.write(name, 'k', ...args.slice(0, 300))).not.toBe('TOO_LARGE');
    expect(await driver.send({ ...command(name), args: ['other', ...args].map(bytes) })).toBe(
      'TOO_LARGE',
    );
    expect(await driver.read('exists', 'other')).toBe('0');
  });

  it('share the budget within a transaction', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', Buffer.alloc(8 * MIB));
    for (const heavy of [
      command('bitcount', 'k'),
      command('bitpos', 'k', 1),
      command('digest', 'k'),
      command('set', 'k', 'x', 'IFDEQ', '0123456789abcdef'),
      command('delex', 'k', 'IFDEQ', '0123456789abcdef'),
    ]) {
      const replies = list(await driver.send(exec(times(9, () => heavy))));
      expect(replies.indexOf('TOO_LARGE')).toBe(8);
    }
  });
});
