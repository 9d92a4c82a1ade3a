/** What the comparisons with Redis 8.8 and Valkey 9 cannot check about XNACK, INCREX and BYPOLYGON. */
import { beforeEach, expect, it } from 'vitest';
import { parseEventFlags } from '../../../src/api/keyspace-events.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { mapGroupTimes } from '../../../src/kv/types/stream-group.js';
import { command, MemoryKeyspace, plain } from '../support/memory-keyspace.js';
import { messagesOf } from '../support/notifications.js';

let keyspace: MemoryKeyspace;
const run = (line: string): unknown => keyspace.run(...(line.split(' ') as [string]));
const CLAIM = 'xreadgroup GROUP g d CLAIM 50 STREAMS s >';

beforeEach(() => {
  keyspace = new MemoryKeyspace();
  run('xgroup|create s g 0 MKSTREAM');
  for (const id of [1, 2, 3]) run(`xadd s ${id} f v`);
  run('xreadgroup GROUP g c STREAMS s >');
});

it('waits for cluster version 15, however the state would arrive', () => {
  run('xnack s g FAIL IDS 1 1');
  const payload = keyspace.execute(command('dump', 's')) as Uint8Array;
  keyspace.clusterVersion = 14;
  const refusal = expect.stringContaining('needs cluster version 15');
  expect(keyspace.run('restore', 't', 0, payload)).toEqual(refusal);
  expect(keyspace.mutations).toEqual([]);
  for (const line of [
    'xnack s g FAIL IDS 1 2',
    'rkv.xsetreleased s g 2 0 0',
    'increx n',
    'geosearch none BYPOLYGON 3 0 0 0 1 1 0',
  ])
    expect(run(line)).toEqual(refusal);
});

it('wakes a blocked claim for a released entry, unless that is gone', () => {
  expect(run(CLAIM)).toBeNull();
  expect(run('rkv.ready s CLAIM 50:g')).toBe(-50);
  run('xnack s g FAIL IDS 2 1 2');
  expect(run('rkv.ready s CLAIM 50:g')).toBe(2);
  run('xdel s 1 2');
  expect(run(CLAIM)).toBeNull();
  expect(run('rkv.ready s CLAIM 50:g')).toBe(-50);
  expect(run('xack s g 1 2')).toBe(2);
});

it('leaves released entries alone when a restore shifts the times of a backup', () => {
  run('xnack s g FAIL IDS 3 3 1 2');
  run('xgroup|delconsumer s g c');
  const key = new BufferedTxn(keyspace, 0, keyspace.budget).key(Buffer.from('s'), 0);
  const elements = key.slice(0, key.elementCount);
  expect(elements.map((element) => mapGroupTimes(element, (time) => time + 77))).toEqual(elements);
});

it('destroys the index of released entries with its group', () => {
  run('xnack s g FAIL IDS 1 1');
  run('xgroup|destroy s g');
  run('xgroup|create s g $');
  expect(run(CLAIM)).toBeNull();
});

it.each(['IDMP p 1', 'idmpauto p', 'MAXLEN 9 IDMP p 1'])('refuses XADD with %s by name', (option) =>
  expect(run(`xadd s ${option} * f v`)).toMatch(/^-ERR IDMP(AUTO)? is unsupported in rkv/),
);

it('reports the events of INCREX as Redis does', () => {
  keyspace.keyspaceEvents = parseEventFlags('EA') as number;
  const events = (line: string) =>
    messagesOf(keyspace, line.split(' ')).map((message) => /:(\w+)/.exec(message)?.[1]);
  expect(events('increx n UBOUND 0')).toEqual([]);
  expect(events('increx n EX 100')).toEqual(['incrby', 'expire']);
  expect(events('increx n EX 200 ENX')).toEqual(['incrby']);
  expect(run('ttl n')).toBe(100);
  expect(events('increx n PERSIST')).toEqual(['incrby', 'persist']);
  expect(events('increx n BYFLOAT 1 PERSIST')).toEqual(['incrbyfloat']);
  expect(events('increx n PXAT 1')).toEqual(['del']);
  expect(events('increx n PXAT 1')).toEqual([]);
});

it('gives RESP2 clients and scripts all digits of INCREX with BYFLOAT', () => {
  run('set n 1');
  const script = "return redis.call('increx', 'n', 'BYFLOAT', '1e-17')";
  expect(plain(keyspace.execute(command('eval', script, 0)))).toEqual([
    '1.00000000000000001',
    '0.00000000000000001',
  ]);
});

it.each([
  ['next to a pole', 84, 120],
  ['on the far side of the globe', 10, 170],
])('searches all of a polygon whose center is %s', (_, south, east) => {
  run(`geoadd p 0 ${south + 0.5} a 100 ${south + 0.5} b 175 ${south + 0.5} outside`);
  const corners = [-east, south, east, south, east, south + 1, -east, south + 1];
  expect(run(`geosearch p BYPOLYGON 4 ${corners.join(' ')} DESC`)).toEqual(['a', 'b']);
});
