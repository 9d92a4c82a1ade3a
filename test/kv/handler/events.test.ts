/** Events that Redis 7.2 cannot be the reference for. */
import { beforeEach, expect, it } from 'vitest';
import { parseEventFlags } from '../../../src/api/keyspace-events.js';
import { MemoryKeyspace } from '../support/memory-keyspace.js';
import { messagesOf } from '../support/notifications.js';

let keyspace: MemoryKeyspace;
beforeEach(() => {
  keyspace = new MemoryKeyspace();
  keyspace.keyspaceEvents = parseEventFlags('KAn')!;
});

const events = (line: string): string =>
  messagesOf(keyspace, line.split(' '))
    .map((message) => message.split(' ')[1])
    .join(' ');

it.each([
  ['rkv.purge k', 'expired'],
  ['rpush k a', 'expired new rpush'],
  ['sunionstore k missing', 'expired'],
])('reports an expiry once, when %s removes the key', (line, expected) => {
  events('set k v px 10');
  keyspace.advance(10);
  expect(events('get k')).toBe('');
  expect(events(line)).toBe(expected);
  expect(events('rkv.purge k')).toBe('');
});

it('rolls back the events of a failed nested command', () => {
  events('set k v px 10');
  keyspace.advance(10);
  const failing = "redis.pcall('rkv.txn','put','k','text',0,'increment','k',1)";
  expect(events(`eval ${failing} 0`)).toBe('');
  expect(events(`eval ${failing};redis.call('incr','k') 0`)).toBe('expired new incrby');
});

it('reports neither the record nor the replay of an idempotent request', () => {
  expect(events('rkv.once id rkv.set k v')).toBe('new set');
  expect(events('rkv.once id rkv.set k v')).toBe('');
  expect(events('rkv.del k')).toBe('del');
});

it('reports field expiry', () => {
  expect(events('hsetex h px 10 fields 3 a 1 b 2 c 3')).toBe('new hset hexpire');
  expect(events('hpersist h fields 1 a')).toBe('hpersist');
  expect(events('hgetex h persist fields 1 a')).toBe('');
  expect(events('hgetex h px 5 fields 1 a')).toBe('hexpire');
  expect(events('hpexpire h 0 fields 1 b')).toBe('hdel');
  expect(events('hgetdel h fields 1 c')).toBe('hdel');
  keyspace.advance(10);
  expect(events('rkv.purge h')).toBe('hexpired del');
});
