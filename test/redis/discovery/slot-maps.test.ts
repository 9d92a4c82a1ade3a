/** Three nodes and two shards, with a clock and views that the test controls. */

import { expect, it } from 'vitest';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { ALL_BUCKETS, MAP_RETENTION_MS, SlotMaps } from '../../../src/redis/discovery/slot-maps.js';
import { nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';
import { manualClock } from '../../support/manual-clock.js';

const LOW = [{ first: 0, last: 127 }];
const HIGH = [{ first: 128, last: 255 }];

function open(...initial: number[]) {
  let leaders: (number | null)[] = initial;
  const clock = manualClock();
  const peers = [1, 2, 3].map((id) => ({
    id,
    alive: true,
    redis: null,
    redisCluster: `node${id}:1`,
    sentinel: null,
    host: null,
    connectedAt: null,
  }));
  const messengers: Messenger[] = [];
  /** One entry per call to a peer. */
  const timeouts: number[] = [];
  const start = (id: number, isRestart = false) => {
    messengers[id] = new Messenger(
      nodeId(id),
      {
        call: (to, method, body, timeoutMs) => {
          timeouts.push(timeoutMs);
          return new Promise((respond) => messengers[to]!.serve(method, body, respond));
        },
      },
      silentErrors(),
    );
    const topology = {
      nodeId: id,
      clusterId: '0',
      nodes: () => peers,
      shards: () =>
        leaders.map((leader, i) => ({
          id: i + 1,
          firstSlot: i * 8192,
          lastSlot: i * 8192 + 8191,
          rangeEpoch: 1,
          leader,
          nodes: [1, 2, 3],
        })),
      leaderOf: () => null,
      hasVoter: () => true,
    };
    return new SlotMaps(topology, messengers[id], clock, isRestart);
  };
  const [a, b, c] = [start(1), start(2), start(3)] as const;
  const move = (...next: typeof leaders) => {
    clock.advance(1);
    leaders = next;
    for (const node of [a, b, c]) node.onTopologyChange();
  };
  c.onAdvertised();
  return { a, b, c, clock, peers, move, start, timeouts };
}

it('honors the last advertised map for any length of time', async () => {
  const { b, clock, move } = open(1, 2);
  move(1, 3);
  clock.advance(1000 * MAP_RETENTION_MS);
  expect(await b.bucketsToList('keys')).toEqual(HIGH);
  expect(await b.bucketsToCount()).toEqual(HIGH);
});

it('retains an older map from the last time that it was current', async () => {
  const { a, b, clock, move } = open(1, 2);
  move(1, 3);
  move(1, 2);
  clock.advance(2 * MAP_RETENTION_MS);
  move(1, 3);
  a.onAdvertised();
  expect(await b.bucketsToList('keys')).toEqual(HIGH);
  clock.advance(MAP_RETENTION_MS + 1);
  expect(await b.bucketsToList('keys')).toEqual([]);
});

it('retains a map for SCAN while another master is being scanned', async () => {
  const { a, b, clock, move } = open(1, 2);
  move(1, 3);
  a.onAdvertised();
  for (let page = 0; page < 10; page++) {
    expect(await a.bucketsToList('scan')).toEqual(LOW);
    clock.advance(MAP_RETENTION_MS / 2);
  }
  expect(await b.bucketsToList('scan')).toEqual(HIGH);
  clock.advance(MAP_RETENTION_MS + 1);
  expect(await b.bucketsToList('scan')).toEqual([]);
});

it('covers a leaderless shard that another node has assigned to it', async () => {
  const { a, c, move } = open(2, 3);
  move(null, 3);
  c.onAdvertised();
  move(2, 3);
  c.onAdvertised();
  expect(await a.bucketsToList('keys')).toEqual(LOW);
});

it('lists everything while the maps of a node are unknown', async () => {
  const { a, clock, peers, move, start } = open(1, 2);
  peers[2]!.alive = false;
  expect(await a.bucketsToList('keys')).toEqual(ALL_BUCKETS);
  peers[2]!.alive = true;
  for (const loseMaps of [() => start(3, true), () => peers.pop()]) {
    loseMaps();
    move(1, 2);
    expect(await a.bucketsToList('keys')).toEqual(ALL_BUCKETS);
    expect(await a.bucketsToCount()).toEqual(LOW);
    clock.advance(MAP_RETENTION_MS + 1);
    expect(await a.bucketsToList('keys')).toEqual(LOW);
  }
});

it.each([
  [[1, 1], ALL_BUCKETS],
  [[1, 2], []],
])('counts on a former master of %j what the other masters do not', async (leaders, expected) => {
  const { a, b, move } = open(...leaders);
  move(2, 2);
  b.onAdvertised();
  expect(await a.bucketsToCount()).toEqual(expected);
});

it('calls the peers of a sole master only for SCAN, once a second', async () => {
  const { a, clock, timeouts } = open(1);
  await a.bucketsToList('keys');
  expect(timeouts).toEqual([]);
  for (let page = 0; page < 20; page++) {
    await a.bucketsToList('scan');
    clock.advance(100);
  }
  expect(timeouts).toHaveLength(4);
});

it('waits over a second for a peer only to count several shards', async () => {
  const { a, move, timeouts } = open(1);
  await a.bucketsToCount();
  move(1, 2);
  await a.bucketsToList('scan');
  await a.bucketsToCount();
  expect(timeouts).toEqual([1000, 1000, 1000, 1000, 3000, 3000]);
});
