/** The races and limits of client-side caching, with a feed and a router that the test controls. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { KeyChangeListener } from '../../src/cluster/watch/key-change-feed.js';
import { startRespServer } from '../../src/redis/server.js';
import type { RespServer } from '../../src/redis/types.js';
import { manualClock } from '../support/manual-clock.js';
import { encodeCommand } from './support/encode-command.js';
import { FakeRouter, serverOptions } from './support/fake-server.js';
import { type Plain, plain, RespClient } from './support/resp-client.js';

let server: RespServer;
let router: FakeRouter;
let clock: ReturnType<typeof manualClock>;
let feed: KeyChangeListener;
let isFollowing: boolean;
let revision = 0;

beforeEach(async () => {
  router = new FakeRouter('manual');
  clock = manualClock(1, setImmediate);
  const keyChanges = {
    async follow(listener: KeyChangeListener) {
      feed = listener;
      isFollowing = true;
    },
    unfollow() {
      isFollowing = false;
    },
  };
  const limits = { staleReadMs: 1000 };
  server = await startRespServer({ ...serverOptions(router), clock, keyChanges, limits });
});
afterEach(() => server.close(0));

const run = (client: RespClient, line: string) => client.call(...line.split(' '));
const change = (...keys: string[]) => feed.onChanges(keys.map((key) => [key, 0, ++revision]));
const invalidation = (...keys: string[]) => ['invalidate', keys];

async function tracker(options = ''): Promise<RespClient> {
  const client = await RespClient.connect(server.address ?? '');
  await run(client, 'HELLO 3');
  expect(await run(client, `CLIENT TRACKING ON ${options}`.trim())).toBe('+OK');
  return client;
}

/** Runs a data command, calling `meanwhile` before its response. Returns what the client receives. */
async function request(client: RespClient, tokens: string[], meanwhile?: () => unknown) {
  client.send(encodeCommand(tokens));
  const held = await vi.waitUntil(() => router.held[0], { interval: 1, timeout: 10_000 });
  await meanwhile?.();
  held.finish();
  return received(client);
}

async function received(client: RespClient): Promise<Plain[]> {
  client.send(encodeCommand(['PING']));
  const values: Plain[] = [];
  while (values.at(-1) !== '+PONG') values.push(plain(await client.next()));
  return values.slice(0, -1);
}

it.each(['', 'BCAST'])('invalidates after the reply of a read that races: %j', async (mode) => {
  const client = await tracker(mode);
  const afterChange = await request(client, ['GET', 'a'], () => change('a'));
  expect(afterChange.slice(-2)).toEqual([null, invalidation('a')]);
  const afterLoss = await request(client, ['GET', 'b'], () => feed.onAllChanged('lost'));
  expect(afterLoss).toEqual([['invalidate', null], null, invalidation('b')]);
  expect(await request(client, ['GET', 'a'], () => change('b'))).not.toContainEqual(
    invalidation('a'),
  );
});

it('invalidates a slow read if too many keys have changed to remember them', async () => {
  const client = await tracker();
  const others = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(30_000));
  expect(await request(client, ['GET', 'a'], () => change('a', ...others))).toEqual([
    null,
    invalidation('a'),
  ]);
});

it('repeats by name the keys that were read around a loss', async () => {
  const client = await tracker();
  await request(client, ['GET', 'a']);
  feed.onAllChanged('lost');
  feed.onAllChanged('lost');
  expect(await received(client)).toEqual([['invalidate', null]]);
  clock.advance(2000);
  expect(await received(client)).toEqual([invalidation('a')]);
});

it('does not hold invalidations for long behind a slow write', async () => {
  const client = await tracker('NOLOOP');
  await request(client, ['GET', 'a']);
  const meanwhile = async () => {
    await change('a');
    clock.advance(2000);
    expect(plain(await client.next())).toEqual(invalidation('a'));
  };
  expect(await request(client, ['SET', 'b', '1'], meanwhile)).toEqual(['+OK']);
});

it('invalidates the oldest keys when the table is full', async () => {
  const client = await tracker();
  await run(client, 'CONFIG SET tracking-table-max-keys 2');
  expect(await request(client, ['EXISTS', 'a', 'b', 'c'])).toEqual([0, invalidation('a')]);
  expect(await run(client, 'INFO')).toMatch(
    /tracking_clients:1\r.*tracking_total_keys:2\r\ntracking_total_items:2\r/s,
  );
});

it('never reads stale data for a tracking client', async () => {
  const client = await tracker();
  await run(client, 'READONLY');
  await request(client, ['GET', 'a'], () => expect(router.held[0]?.read.kind).toBe('linearizable'));
});

it('flushes the cache if a transaction reads and turns tracking on', async () => {
  const client = await tracker();
  for (const line of ['CLIENT TRACKING OFF', 'MULTI', 'CLIENT TRACKING ON', 'GET a'])
    await run(client, line);
  expect(await request(client, ['EXEC'])).toEqual([
    ['+OK', null],
    ['invalidate', null],
  ]);
});

it('stops following changes after the last tracker has gone', async () => {
  const client = await tracker('BCAST PREFIX a');
  await run(client, 'RESET');
  expect(await run(client, 'INFO')).toMatch(/tracking_clients:0\r.*tracking_total_prefixes:0\r/s);
  clock.advance(10_000);
  expect(isFollowing).toBe(false);
});

it('finds overlapping prefixes without comparing every pair', async () => {
  const prefixes = Array.from({ length: 200 }, (_, i) => `PREFIX p${1000 + i}`).join(' ');
  const comparisons = vi.spyOn(String.prototype, 'startsWith');
  const client = await tracker(`BCAST ${prefixes}`).finally(() => {
    const { length } = comparisons.mock.calls;
    comparisons.mockRestore();
    expect(length).toBeLessThan(10_000);
  });
  const add = (...added: string[]) =>
    run(client, `CLIENT TRACKING ON BCAST PREFIX ${added.join(' PREFIX ')}`);
  expect(await add('z', 'p11')).toMatch(/'p11' overlaps with an existing prefix 'p1100'/);
  expect(await add('z', 'ac', 'ab', 'a')).toMatch(/'ac' overlaps with another provided prefix 'a'/);
  expect(await add('y', 'z', 'z')).toMatch(/'z' overlaps with another provided prefix 'z'/);
});
