/** Fault injection in the in-memory transport. */
import { beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../src/common/clock.js';
import { nodeId } from '../../../src/common/ids.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/limits.js';
import { MemoryNetwork, type MemoryTransport } from '../../../src/rpc/transport/memory-network.js';
import { append, heartbeat, prevIndexes, type Recorder, recorder, until } from './harness.js';

const [one, two] = [nodeId(1), nodeId(2)];
let network: MemoryNetwork;
let a: MemoryTransport;
let b: MemoryTransport;
let handlerA: Recorder;
let handlerB: Recorder;

const open = (id: number, handler: Recorder): MemoryTransport =>
  network.open({
    self: nodeId(id),
    bootId: `boot-${id}`,
    handler,
    limits: DEFAULT_TRANSPORT_LIMITS,
    clock: systemClock,
  });

beforeEach(async () => {
  network = new MemoryNetwork();
  [handlerA, handlerB] = [recorder(), recorder()];
  [a, b] = [open(1, handlerA), open(2, handlerB)];
  a.setPeers(new Map([[two, '']]));
  await until(() => b.connected(one), 'the connection');
});

test('a partition disconnects both sides and drops in-flight messages until healed', async () => {
  a.send(two, append(1, 0, [1]));
  a.flush();
  network.cut(one, two);
  expect([a.connected(two), b.connected(one)]).toEqual([false, false]);
  expect(handlerB.events.at(-1)).toEqual({ kind: 'down', peer: one });
  network.heal(one, two);
  await until(() => a.connected(two), 'the second connection');
  a.send(two, append(1, 5, [1]));
  a.flush();
  await until(() => handlerB.messages().length > 0, 'an append');
  expect(prevIndexes(handlerB.messages())).toEqual([5]);
});

test('paused deliveries can be stepped in any order', () => {
  network.paused = true;
  for (const group of [1, 2, 3]) {
    a.send(two, heartbeat(group, 0));
    a.flush();
  }
  expect(network.pendingDeliveries).toBe(3);
  expect(handlerB.messages()).toEqual([]);
  network.deliverOne(1);
  network.deliverAll();
  expect(handlerB.messages().map(({ group }) => group)).toEqual([2, 1, 3]);
  expect(network.deliverOne()).toBe(false);
});

test('the drop filter discards messages without disconnecting', async () => {
  network.dropFilter = (from, to, { group }) => from === one && to === two && group === 2;
  for (const group of [1, 2, 3]) a.send(two, heartbeat(group, 0));
  a.flush();
  await until(() => handlerB.messages().length === 2, 'two heartbeats');
  expect(handlerB.messages().map(({ group }) => group)).toEqual([1, 3]);
  expect(a.connected(two)).toBe(true);
});

test('a node cannot be opened twice', () => {
  expect(() => open(1, recorder())).toThrow('already open');
});
