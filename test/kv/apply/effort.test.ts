/** Execution budget limits per entry, transaction and command. */
import { describe, expect, it } from 'vitest';
import { encodeExec } from '../../../src/common/commands/exec.js';
import type { Epoch } from '../../../src/common/ids.js';
import type { Command, ShardWrite } from '../../../src/common/request.js';
import { bytes, command, Driver, outcome } from '../driver.js';

const MIB = 1024 * 1024;
const LAST_BIT = 8 * 8 * MIB - 1;

const exec = (commands: readonly Command[]): Command => encodeExec({ watched: [], commands }, 0);
const list = (answer: string): string[] => answer.slice(1, -1).split(', ');
const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

async function together(driver: Driver, writes: readonly ShardWrite[]): Promise<string[]> {
  const entry = { kind: 'commands', stamp: driver.time as never, commands: writes } as const;
  return (await driver.apply(entry)).outcomes.map(outcome);
}

const writesOf = (driver: Driver, commands: readonly Command[]): ShardWrite[] =>
  commands.map((one) => ({
    command: one,
    stamp: driver.stamp({ ackWatermark: 1 }),
    rangeEpoch: 1 as Epoch,
  }));

/** Keys k0, k1 … with 8 MiB each. */
async function manyLarge(count: number): Promise<Driver> {
  const one = await Driver.open();
  await one.write('setbit', 'k0', LAST_BIT, 1);
  for (let i = 1; i < count; i++) await one.write('copy', 'k0', `k${i}`);
  return one;
}

describe('entry budget', () => {
  it('defers the remaining commands after allocating 64 MiB', async () => {
    const one = await Driver.open();
    const writes = writesOf(
      one,
      times(10, (i) => command('setbit', `k${i}`, LAST_BIT, 1)),
    );
    expect(await together(one, writes)).toEqual([...times(8, () => '0'), 'moved', 'moved']);
    expect(one.state.counts().keys).toBe(8);
    // Commands that already ran are deduplicated and allocate nothing.
    expect(await together(one, writes)).toEqual(times(10, () => '0'));
    expect(one.state.counts().keys).toBe(10);
  });

  it('defers the remaining commands after reading 64 MiB of distinct values', async () => {
    const one = await manyLarge(10);
    const names = times(10, (i) => `k${i}`);
    const writes = writesOf(
      one,
      ['k0', 'k0', ...names].map((key) => command('incr', key, 1)),
    );
    const seen = times(10, () => 'NOT_INTEGER');
    expect(await together(one, writes)).toEqual([...seen, 'moved', 'moved']);
    expect(await together(one, writes)).toEqual([...seen, 'NOT_INTEGER', 'NOT_INTEGER']);
  });

  it('counts every read of a hash field', async () => {
    const one = await Driver.open();
    await one.write('hset', 'h', 'f', Buffer.alloc(8 * MIB));
    const writes = writesOf(
      one,
      times(10, () => command('hincrby', 'h', 'f', 1)),
    );
    const seen = times(8, () => 'NOT_INTEGER');
    expect(await together(one, writes)).toEqual([...seen, 'moved', 'moved']);
  });

  it('defers the remaining commands after the step limit', async () => {
    const one = await Driver.open();
    await one.write('set', 'k', 'x'.repeat(3000));
    const lcs = command('lcs', 'k', 'k', 'LEN');
    const writes = writesOf(one, [exec([lcs]), exec([lcs]), command('set', 'a', 'b')]);
    expect(await together(one, writes)).toEqual(['[3000]', '[3000]', 'moved']);
    expect(await one.write('set', 'a', 'b')).toBe('written r2');
  });
});

describe('transaction budget', () => {
  it('fails commands without effect after allocating 64 MiB', async () => {
    const one = await Driver.open();
    const setbits = times(9, (i) => command('setbit', `k${i}`, LAST_BIT, 1));
    const others = [
      command('setrange', 'r', 8 * MIB - 1, 'x'),
      command('copy', 'k0', 'c'),
      command('rename', 'k0', 'n'),
      command('bitop', 'o', 'NOT', 'k0'),
      command('bitfield', 'f', 'SET', 'u8', LAST_BIT - 7, 1),
      command('set', 's', 'small'),
    ];
    const answers = list(await one.send(exec([...setbits, ...others])));
    expect(answers.slice(0, 8)).toEqual(times(8, () => '0'));
    expect(answers.slice(8, -1)).toEqual(times(6, () => 'TOO_LARGE'));
    expect(answers.at(-1)).toBe('written r9');
    expect(await one.read('exists', 'k0', 'k8', 'r', 'c', 'n', 'o', 'f')).toBe('1');
  });

  it('rejects a transaction that reads more than 272 MiB of distinct values', async () => {
    const one = await manyLarge(35);
    const getbits = times(35, (i) => command('getbit', `k${i}`, 0));
    const most = getbits.slice(0, 34);
    expect(list(await one.send(exec([...most, ...most])))).toEqual(times(68, () => '0'));
    expect(await one.send(exec([command('del', 'k0'), ...getbits]))).toBe('TOO_LARGE');
    expect(await one.send(exec([command('del', 'k0'), ...most]))).toMatch(/^\[1, 0/);
  });

  it('does not count repeated updates of one value as new allocations', async () => {
    const one = await Driver.open();
    const setbits = times(20, (i) => command('setbit', 'k', LAST_BIT - i, 1));
    expect(list(await one.send(exec(setbits)))).toEqual(times(20, () => '0'));
    expect(await one.read('bitcount', 'k')).toBe('20');
  });

  it('does not delete data that would not fit in the reply', async () => {
    const one = await Driver.open();
    const large = Buffer.alloc(7 * MIB);
    for (const key of ['a', 'b', 'c', 'd']) await one.write('set', key, large);
    await one.write('hset', 'h', 'f', large);
    const answers = await one.send(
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
    const kinds = list(answers).map((text) => (text.length > MIB ? 'value' : text));
    const refused = times(6, () => 'REPLY_TOO_LARGE');
    expect(kinds).toEqual(['value', 'value', ...refused, String(7 * MIB)]);
    expect(await one.read('exists', 'a', 'b', 'c', 'd', 'h')).toBe('4');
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
    const one = await Driver.open();
    await one.write('pfadd', 'h', 'a');
    expect(await one.write(name, 'k', ...args.slice(0, 300))).not.toBe('TOO_LARGE');
    expect(await one.send({ ...command(name), args: ['other', ...args].map(bytes) })).toBe(
      'TOO_LARGE',
    );
    expect(await one.read('exists', 'other')).toBe('0');
  });

  it('share the budget within a transaction', async () => {
    const one = await Driver.open();
    await one.write('set', 'k', Buffer.alloc(8 * MIB));
    for (const heavy of [
      command('bitcount', 'k'),
      command('bitpos', 'k', 1),
      command('digest', 'k'),
      command('set', 'k', 'x', 'IFDEQ', '0123456789abcdef'),
      command('delex', 'k', 'IFDEQ', '0123456789abcdef'),
    ]) {
      const answers = list(await one.send(exec(times(9, () => heavy))));
      expect(answers.indexOf('TOO_LARGE')).toBe(8);
    }
  });
});
