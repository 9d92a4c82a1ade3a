/** One shard's side of transactions that write elsewhere, and only read the key `b` here. */

import { beforeEach, describe, expect, it } from 'vitest';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { encodeWrites, INTENT, type Intent } from '../../../src/kv/entry/intent.js';
import type { OperationOf } from '../../../src/kv/operation.js';
import { revision } from '../../../src/shard/ids.js';
import { decode, encode } from '../../../src/storage/layout.js';
import { at, bucketOf, command, Driver, lockOperation, toWork } from '../driver.js';

const bucket = bucketOf('b');
const GRANTED = /^leader/;
const RANGE = { ranges: [['\0b', '\0c']], items: [{ bucket }] } as const;
const READ_AND_WRITE_OTHER = encodeExec(
  { watched: [], commands: [command('exists', 'b'), command('incr', 'c')] },
  0,
);

let driver: Driver;
beforeEach(async () => {
  driver = await Driver.open({ descriptor: { range: { first: 0, last: 127 } } });
  await driver.write('set', 'b', 'old');
});

const share = (id: string): string =>
  driver.lock(id, [], { items: [{ bucket, key: '\0b', maxValueBytes: 0, isShared: true }] });

const prepare = (id: string, token: string, deleted: string[] = []): OperationOf<'prepare'> => {
  const writes = deleted.map((key) => ({
    revision: revision(50),
    mutation: { kind: 'delete', ref: { bucket, database: 0, key } } as const,
  }));
  const items = [{ bucket, token, validUntil: Infinity, writes, replies: [] }];
  const participants = Uint8Array.of(bucket, bucketOf('a'));
  return { kind: 'prepare', id, leaseMs: 2000, participants, items };
};

const commit = (id: string) =>
  driver.send({ kind: 'resolve', id, isCommit: true, items: [{ bucket }] });

describe.each(['grants', 'intents', 'stored intents'])('two shared %s', (state) => {
  beforeEach(async () => {
    for (const id of ['first', 'second']) {
      const token = share(id);
      expect(token).toMatch(GRANTED);
      if (state !== 'grants') expect(await driver.send(prepare(id, token))).toBe('[prepared]');
    }
    if (state === 'stored intents') driver = await driver.restart();
  });

  it('block no request that only reads the key', async () => {
    expect(await driver.read('get', 'b')).toBe('old');
    expect(await driver.send(READ_AND_WRITE_OTHER)).toBe('[1, 1]');
    expect(share('third')).toMatch(GRANTED);
    expect(driver.lock('read', ['b'], { mode: 'shared' })).toMatch(GRANTED);
  });

  it('block writers until both are decided', async () => {
    for (const id of ['second', 'first']) {
      expect(await driver.write('del', 'b')).toBe('blocked');
      expect(await driver.write('flushdb')).toBe('blocked');
      expect(driver.lock('writer', ['b'])).toBe('blocked');
      await commit(id);
    }
    expect(await driver.write('del', 'b')).toBe('1');
    expect(driver.evaluator.lockBytes).toBe(0);
  });

  it('hold up a backup and a restore', async () => {
    expect(driver.evaluator.isDrained).toBe(false);
    const items = [{ bucket: bucketOf('c') }];
    const start = { restoreId: 1, revision: revision(9), timeShiftMs: 0, items };
    expect(await driver.send({ kind: 'restore-start', ...start })).toBe('busy');
    driver.evaluator.isPaused = true;
    expect(share('third')).toBe('denied');
  });
});

it('does not share a key that is locked exclusively', async () => {
  driver.lock('writer', ['b']);
  expect(share('first')).toBe('blocked');
  expect(await driver.send(READ_AND_WRITE_OTHER)).toBe('blocked');
});

it('queues a single-shard write as a reader of the key that it only reads', () => {
  driver.lock('writer', ['b']);
  const request = { work: toWork(READ_AND_WRITE_OTHER), requestId: null };
  expect(
    driver.evaluator.evaluate(request, { now: at(driver.time), wallOffsetMs: 0 }),
  ).toMatchObject({ wants: { keys: ['\0c'], sharedKeys: ['\0b'] } });
});

it('tells a writer at once that a long command is among the holders', () => {
  share('first');
  driver.lock('long', ['b'], { mode: 'shared', isLong: true });
  share('second');
  expect(driver.lock('writer', ['b'])).toBe('busy');
});

it('does not share a key in a locked range', async () => {
  await driver.send(lockOperation('scan', [], RANGE));
  expect(share('first')).toBe('blocked');
});

it('refuses to prepare a write to a shared key', async () => {
  const token = share('first');
  expect(await driver.send(prepare('first', token, ['b']))).toBe('[needs-exclusive]');
  expect(await driver.send(prepare('first', token))).toBe('[conflict]');
});

it('refuses to stage a shared key', async () => {
  const chunk = { bucket, sequence: 0, weight: 1, keys: ['\0b'], writes: encodeWrites([]) };
  const items = [{ ...chunk, token: share('first') }];
  expect(await driver.send({ kind: 'stage', id: 'first', leaseMs: 2000, items })).toBe('null');
});

it('keeps the mode of a key that is read again', () => {
  const token = share('first');
  share('second');
  expect(driver.lock('first', ['b'])).toBe(token);
  expect(share('third')).toMatch(GRANTED);
});

it('locks the later keys of a grant exclusively', () => {
  driver.lock('first', ['c']);
  share('first');
  expect(share('second')).toBe('blocked');
});

it('keeps the format of an intent without shared keys', async () => {
  await driver.send(prepare('first', driver.lock('first', ['b'])));
  const intent = driver.machine.locks.all()[0] as Intent;
  const fromPreviousRelease = Buffer.from('0566697273740001330233f290943d0102006200010000', 'hex');
  expect(encode(INTENT, intent)).toEqual(fromPreviousRelease);
  expect(decode(INTENT, fromPreviousRelease)).toMatchObject({ keys: ['\0b'], sharedKeys: [] });
});

describe.each(['key', 'field'])('a shared %s that expires under an intent', (kind) => {
  beforeEach(async () => {
    await driver.write('del', 'b');
    await driver.write('hset', 'b', 'brief', 1, 'kept', 1);
    if (kind === 'key') await driver.write('pexpire', 'b', 100);
    else await driver.write('hpexpire', 'b', 100, 'fields', 1, 'brief');
    await driver.send(prepare('first', share('first')));
  });

  it('is shared only until then', async () => {
    const [early, late] = [share('early'), share('late')];
    driver.time += 99;
    expect(await driver.send(prepare('early', early))).toBe('[prepared]');
    driver.time += 1;
    expect(await driver.send(prepare('late', late))).toBe('[needs-exclusive]');
  });

  it('blocks reads, scans, purges and single-shard transactions', async () => {
    driver.time += 100;
    expect(await driver.read('hgetall', 'b')).toBe('locked');
    expect(await driver.read('randomkey')).toBe('locked');
    expect(await driver.write('rkv.purge', 'b')).toBe('blocked');
    expect(await driver.send(READ_AND_WRITE_OTHER)).toBe('blocked');
  });

  it.each([
    ['key', {}],
    ['range', RANGE],
  ])('delays the confirmation of a read that has locked the %s', async (_, scope) => {
    const token = driver.lock('read', ['c'], { mode: 'shared' });
    await driver.send(lockOperation('read', ['b'], { mode: 'shared', ...scope }));
    driver.time += 100;
    const confirm = { ...prepare('read', token), participants: null };
    expect(await driver.send(confirm)).toBe('blocked');
    await commit('first');
    expect(await driver.send(confirm)).toBe('[prepared]');
  });
});

it('does not share an expired key with an intent that has listed it', async () => {
  await driver.write('pexpire', 'b', 100);
  const [late, scan] = [share('late'), driver.lock('scan', ['c'])];
  await driver.send(lockOperation('scan', [], RANGE));
  expect(await driver.send(prepare('scan', scan))).toBe('[prepared]');
  driver.time += 100;
  expect(await driver.send(prepare('late', late))).toBe('[needs-exclusive]');
});
