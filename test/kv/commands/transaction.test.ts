/** EXEC: encoding, WATCH, read-your-writes and per-command failures. */
import { describe, expect, it } from 'vitest';
import { decodeExec, encodeExec, type Transaction } from '../../../src/common/commands/exec.js';
import { resolveRelativeExpiry } from '../../../src/common/commands/expiry.js';
import { checkCommand } from '../../../src/common/commands/grammar.js';
import { commandKeys, getSpec, growsData } from '../../../src/common/commands/route.js';
import type { EpochMs } from '../../../src/common/ids.js';
import type { Command } from '../../../src/common/request.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { bytes, command, Driver } from '../driver.js';

const exec = (commands: Command[], watched: Transaction['watched'] = []): Command =>
  encodeExec({ watched, commands }, 0);
const watch = (key: string, revision: number, database = 0) => ({
  database,
  key: bytes(key),
  revision,
});

describe('exec', () => {
  it('round-trips the plan, keys and arguments', () => {
    const commands = [
      { ...command('set', 'k', 'v', 'IFEQ', ''), database: 15 },
      command('mset', ...Array.from({ length: 400 }, (_, i) => i)),
      command('get', ''),
    ];
    const watched = [watch('a', 0), watch('b', Number.MAX_SAFE_INTEGER, 7)];
    const encoded = exec(commands, watched);
    expect(decodeExec(encoded.args)).toEqual({ watched, commands });
    expect(checkCommand(encoded)).toBeNull();
    expect(commandKeys(getSpec(encoded), encoded.args)).toHaveLength(2 + 1 + 200 + 1);
    for (const args of [
      [],
      [new Uint8Array(0)],
      [bytes('\x02')],
      [bytes('\x01\x01')],
      [bytes('\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff')],
      encoded.args.slice(0, -1),
      [...encoded.args, bytes('x')],
      [Buffer.concat([encoded.args[0] as Uint8Array, bytes('\0')]), ...encoded.args.slice(1)],
    ]) {
      expect(decodeExec(args)).toBeNull();
      expect(checkCommand({ ...encoded, args })?.code).toBe('SYNTAX');
    }
  });

  it('rejects commands that cannot run in a transaction', () => {
    const code = (...commands: Command[]) => checkCommand(exec(commands))?.code;
    expect(code(command('scan', '', ''))).toBe('SYNTAX');
    expect(code(exec([command('get', 'k')]))).toBe('SYNTAX');
    expect(code(command('set', 'k'))).toBe('SYNTAX');
    expect(code({ ...command('get', 'k'), code: 999 })).toBe('SYNTAX');
    expect(code(command('get', 'k'))).toBeUndefined();
    expect(growsData(exec([command('get', 'k'), command('del', 'k')]))).toBe(false);
    expect(growsData(exec([command('get', 'k'), command('set', 'k', 'v')]))).toBe(true);
  });

  it('resolves relative times inside', () => {
    const encoded = exec([command('get', 'k'), command('set', 'k', 'v', 'PX', 50)]);
    const resolved = resolveRelativeExpiry(encoded, 1000 as EpochMs);
    expect(decodeExec(resolved.args)?.commands[1]).toEqual(
      command('set', 'k', 'v', 'PXAT', '1050'),
    );
    expect(resolveRelativeExpiry(resolved, 2000 as EpochMs)).toBe(resolved);
  });

  it('runs commands in order, each seeing earlier writes', async () => {
    const driver = await Driver.open();
    const reply = await driver.send(
      exec([
        command('set', 'k', '5'),
        command('incr', 'k', 2),
        command('get', 'k'),
        command('append', 'k', 'x'),
        command('incr', 'k', 1),
        command('mget', 'k', 'none', 'k'),
        command('del', 'k'),
        command('exists', 'k'),
        command('set', 'k', 'v', 'PXAT', driver.time + 9),
        command('ttl', 'k'),
      ]),
    );
    expect(reply).toBe(
      '[written r1, 7, 7 r2 forever, 2, NOT_INTEGER, [7x r3 forever, null, 7x r3 forever], ' +
        '1, 0, written r5, 9]',
    );
    expect(await driver.send(exec([]))).toBe('[]');
  });

  it('has the same execution budget as a single command', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'x'.repeat(3000));
    await driver.write('set', 'map', 'y'.repeat(8 * 1024 * 1024));
    const lcs = command('lcs', 'k', 'k', 'LEN');
    const or = (sources: number) =>
      command('bitop', 'map', 'OR', ...Array.from({ length: sources }, () => 'map'));
    expect(await driver.send(or(31))).toBe(String(8 * 1024 * 1024));
    expect(await driver.send(or(40))).toBe('TOO_LARGE');
    expect(await driver.send(exec([lcs, lcs, command('get', 'none'), or(31)]))).toBe(
      '[3000, TOO_LARGE, null, TOO_LARGE]',
    );
    expect(await driver.send(exec([lcs]))).toBe('[3000]');
  });

  it('does nothing when a watched key has changed', async () => {
    const driver = await Driver.open();
    const set = command('set', 'k', 'done');
    expect(await driver.send(exec([set], [watch('w', 1)]))).toBe('null');
    expect(await driver.send(exec([set], [watch('w', 0)]))).toBe('[written r1]');
    expect(await driver.send(exec([set], [watch('k', 0)]))).toBe('null');
    expect(await driver.send(exec([set], [watch('k', 1, 3)]))).toBe('null');
    expect(await driver.send(exec([set], [watch('k', 1)]))).toBe('[written r2]');
    await driver.write('expire', 'k', 'PXAT', 1);
    expect(await driver.send(exec([set], [watch('k', 3)]))).toBe('null');
  });

  it('aborts if a watched key was created and then deleted or flushed', async () => {
    const driver = await Driver.open();
    const watchRevision = async (key: string): Promise<number> =>
      Number(/^\[(\d+)\]$/.exec(await driver.read('rev', key))?.[1]);
    const exec1 = (key: string, seen: number) =>
      driver.send(exec([command('set', 'done', '1')], [watch(key, seen)]));
    const never = await watchRevision('w');
    expect(never).toBe(0);
    await driver.write('set', 'w', '1');
    const existing = await watchRevision('w');
    await driver.write('del', 'w');
    expect(await exec1('w', never)).toBe('null');
    expect(await exec1('w', existing)).toBe('null');
    const gone = await watchRevision('w');
    expect(await exec1('w', gone)).toMatch(/^\[written/);
    await driver.write('set', 'w', '2');
    await driver.write('flush');
    expect(await exec1('w', gone)).toBe('null');
    const flushed = await watchRevision('w');
    // An expired key that is not yet deleted has its own watch revision.
    await driver.write('set', 'w', '3', 'PXAT', 1);
    expect(await exec1('w', flushed)).toBe('null');
    const expired = await watchRevision('w');
    expect(await exec1('w', expired)).toMatch(/^\[written/);
    await driver.write('set', 'w', '4', 'PXAT', 1);
    expect(await exec1('w', expired)).toBe('null');
  });

  it('deduplicates a retry using any bucket it touched', async () => {
    const driver = await Driver.open();
    const encoded = exec([command('incr', 'a', 1), command('incr', 'b', 1)]);
    const requestId = driver.nextRequestId();
    expect(await driver.send(encoded, requestId)).toBe('[1, 1]');
    expect(await driver.send(encoded, requestId)).toBe('[1, 1]');
    expect(await driver.read('get', 'a')).toBe('1 r1 forever');
    driver.state.flush();
    // The watermark, plus one record per bucket.
    expect(driver.state.sessionRecords()).toHaveLength(3);
    const after = await driver.restart();
    expect(await after.send(encoded, requestId)).toBe('[1, 1]');
    // A split left only one of the buckets here: nothing runs.
    const range = { first: keyBucket(bytes('a')), last: keyBucket(bytes('a')) };
    const half = await Driver.open({ state: after.state.reopen({ range }) });
    expect(await half.send(encoded, requestId)).toBe('moved');
  });

  it('rejects the whole transaction if one command is malformed', async () => {
    const driver = await Driver.open();
    expect(
      await driver.send(exec([command('set', 'a', '1'), command('set', 'b', '1', 'PX', 5)])),
    ).toBe('SYNTAX');
    expect(await driver.send(exec([command('set', 'a', '1'), command('scan', '', '')]))).toBe(
      'SYNTAX',
    );
    expect(driver.state.counts().keys).toBe(0);
  });
});
