/** Import batches in one shard. test/sim/scenarios/import.test.ts covers several shards and faults. */
import { beforeEach, expect, it } from 'vitest';
import { PROBE_DATABASE } from '../../../src/api/limits.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import type { Operation } from '../../../src/kv/operation.js';
import { groupRequest, toRequest } from '../../../src/kv/request.js';
import { orderingOf } from '../../../src/redis/pipeline/ordering.js';
import { revision } from '../../../src/shard/ids.js';
import { bucketOf, command, Driver, lockOperation } from '../driver.js';

const items = Array.from({ length: 256 }, (_, bucket) => ({ bucket }));
const start = (restoreId: number, isImport = true): Operation => ({
  kind: 'restore-start',
  restoreId,
  revision: revision(0),
  timeShiftMs: 0,
  isImport,
  items,
});
const FINISH: Operation = { kind: 'restore-end', restoreId: 1, isAbort: false, items };
const ABORT: Operation = { ...FINISH, isAbort: true };

const parse = (line: string) => command(...(line.split(' ') as [string]));
const exec = (...lines: string[]) => encodeExec({ watched: [], commands: lines.map(parse) }, 0);
const send = (...lines: string[]) => shard.send(exec(...lines));

let shard: Driver;
beforeEach(async () => {
  shard = await Driver.open();
  await shard.send(start(1));
});

it('keeps a checkpoint for each import, and refuses the batches of any other', async () => {
  expect(await send('rkv.import 1  one', 'incr a')).toBe('[OK, OK]');
  expect(await send('rkv.import 2')).toBe('IMPORT_ENDED');
  await shard.send(ABORT);
  expect(await send('rkv.import 1 one two', 'incr a')).toBe('IMPORT_ENDED');
  expect(await shard.send(start(2))).toBe('ok');
  expect(await send('rkv.import 1', 'incr a')).toBe('IMPORT_ENDED');
  expect(await shard.read('rkv.checkpoint', 2)).toBe('null');
  expect(await send('rkv.import 2  one', 'incr a')).toBe('[OK, OK]');
  await shard.send(ABORT);
  expect(await send('rkv.import 2', 'incr a')).toBe('[OK, 2]');
});

it('refuses a batch in a shard that has never imported, or is being restored', async () => {
  shard = await Driver.open();
  expect(await send('rkv.import 1', 'incr a')).toBe('IMPORT_ENDED');
  expect(await shard.send(lockOperation('t', ['a'], { role: 1 }))).toBe('IMPORT_ENDED');
  await shard.send(start(1, false));
  expect(await send('rkv.import 1', 'incr a')).toBe('IMPORT_ENDED');
});

it('checks every bucket of a shard in which the import has partly ended', async () => {
  await shard.send({ ...FINISH, items: [{ bucket: bucketOf('b') }, { bucket: 0 }] });
  expect(await send('rkv.import 1', 'incr a', 'incr b')).toBe('IMPORT_ENDED');
  expect(await send('rkv.import 1  one', 'incr a')).toBe('IMPORT_ENDED');
  expect(await shard.write('mset', 'b', 1, 'a', 1)).toBe('IMPORTING');
  expect(await shard.read('dbsize')).toBe('0');
});

it('rejects a malformed or misplaced RKV.IMPORT', async () => {
  for (const args of ['x', '0', '1 a', '1 a ', '1 a a', '1 a b c'])
    await expect(send(`rkv.import ${args}`)).rejects.toMatchObject({ code: 'USAGE' });
  await expect(send('incr a', 'rkv.import 1')).rejects.toMatchObject({ code: 'USAGE' });
  expect(await shard.write('rkv.import', 1)).toBe('USAGE');
});

it('fails a batch whose member returns an error instead of throwing it', async () => {
  expect(await send('rkv.import 1', 'set a x', 'rkv.once id incr a')).toBe('NOT_INTEGER');
  expect(await shard.read('dbsize')).toBe('0');
});

it('lets probes through, and has a pipeline send its requests separately', async () => {
  expect(await shard.send({ ...parse('set p 1'), database: PROBE_DATABASE })).toBe('OK');
  const group = groupRequest(['get a', 'incr a'].map(parse).map(toRequest));
  expect(await shard.send(group)).toBe('IMPORTING');
  expect(orderingOf(toRequest(exec('rkv.import 1')), 'standalone', 'connection')).toBe('barrier');
});

it('waits for a reader before an abort, but not before a cutover', async () => {
  shard.lock('read', ['a'], { mode: 'shared', role: 'reader' });
  expect(await shard.send(ABORT)).toBe('blocked');
  expect(await shard.send(FINISH)).toBe('ok');
});

it('refuses reads during a copy, but not its own batches or probes', async () => {
  const copy = (id: number) => ({ ...start(id), startsCopy: true }) as Operation;
  const endCopy = (id: number) => ({ ...start(id), endsCopy: true }) as Operation;
  const read = (line: string) =>
    shard.read(...(line.split(' ') as [string])).catch(({ code }) => code);
  await shard.send(copy(2));
  expect(await send('rkv.import 2', 'incr a', 'get a')).toMatch(/^\[OK, 1, /);
  expect(await shard.send(lockOperation('t', ['c'], { role: 'reader' }))).toBe('RESTORING');
  expect(await shard.send(lockOperation('u', ['c'], { role: 2 }))).not.toBe('RESTORING');
  expect(await shard.send({ ...parse('set p 1'), database: PROBE_DATABASE })).toBe('OK');
  expect(await shard.write('set', 'b', 1)).toBe('IMPORTING');
  // A delayed request of the previous import opens nothing.
  expect(await shard.send(endCopy(1))).toBe('ended');
  for (const line of ['get a', 'exists b', 'type b', 'dbsize'])
    expect(await read(line), line).toBe('RESTORING');

  await shard.send(endCopy(2));
  await shard.send(copy(2));
  expect(await read('exists a b')).toBe('1');
  expect(await shard.write('set', 'b', 1)).toBe('IMPORTING');
});
