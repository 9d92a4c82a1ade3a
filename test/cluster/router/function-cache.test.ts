import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import type { ClusterContext } from '../../../src/cluster/context.js';
import type { Messenger } from '../../../src/cluster/peers/messenger.js';
import {
  CACHE_LEASE_MS,
  clusterInvalidation,
} from '../../../src/cluster/router/cache-invalidation.js';
import { ScriptRouter } from '../../../src/cluster/router/script-router.js';
import type { Router } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { FETCH_FUNCTIONS } from '../../../src/kv/commands/functions.js';
import { type CommandRequest, toRequest } from '../../../src/kv/request.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { command, MemoryKeyspace, plain, type Token } from '../../kv/support/memory-keyspace.js';
import { type ManualClock, manualClock } from '../../support/manual-clock.js';

let clock: ManualClock;
let keyspace: MemoryKeyspace;
let routed: CommandRequest[];
/** The handlers of the nodes that invalidations reach. */
let reachable: Map<number, (request: unknown) => unknown>;
let store: 'up' | 'down' | 'slow';
let usesLeases: boolean;
let delayed: (() => void)[];

const router: Router = {
  execute({ work }, done) {
    routed.push(work as CommandRequest);
    const reply = keyspace.execute(work);
    if (store === 'up' || (work as CommandRequest).name !== FETCH_FUNCTIONS) done(reply);
    else if (store === 'down') done(new RkvError('NO_LEADER', 'no leader'));
    else delayed.push(() => done(reply));
  },
};

function startNode(node: number) {
  const metaReplica = {
    read: ({ done }: { done(result: unknown): void }) => done({ kind: 'reply' }),
  };
  const cluster = {
    node,
    clock,
    meta: { metadata: { nodes: [{ id: 1 }, { id: 2 }] } },
    raftStore: {
      node,
      heartbeats: { disconnectedMs: () => 0 },
      replicas: new Map([[META_GROUP, metaReplica]]),
    },
  } as unknown as ClusterContext;
  const messenger = {
    define(_name: string, _encoding: unknown, handler: (request: unknown) => unknown) {
      reachable.set(node, handler);
      return async (to: number, request: unknown) => reachable.get(to)?.(request);
    },
  } as unknown as Messenger;
  const routing = { clock, clusterNow: () => keyspace.now, usesLeases: () => usesLeases };
  const cache = new ScriptRouter(router, routing, clusterInvalidation(cluster, messenger));
  const call = (name: string, ...args: Token[]) =>
    new Promise((resolve) => {
      const work = toRequest(command(name, ...args));
      const deadline = (clock.monotonic() + 5000) as MonoMs;
      cache.execute({ work, requestId: null, read: LINEARIZABLE, deadline }, (response) =>
        resolve(response instanceof RkvError ? response.code : plain(response)),
      );
    });
  return {
    fcall: () => call('fcall', 'f', 0),
    load: (version: number, flags = '') =>
      call(
        'function|load',
        'replace',
        `#!lua name=l\nredis.register_function{function_name = 'f', flags = {${flags}}, callback = function() return ${version} end}`,
      ),
  };
}

let a: ReturnType<typeof startNode>;
let b: ReturnType<typeof startNode>;
const fetchCount = () => routed.filter(({ name }) => name === FETCH_FUNCTIONS).length;

beforeEach(async () => {
  clock = manualClock(undefined, (run) => void setImmediate().then(run));
  usesLeases = true;
  [keyspace, routed, reachable, store, delayed] = [new MemoryKeyspace(), [], new Map(), 'up', []];
  [a, b] = [startNode(1), startNode(2)];
  await a.load(1);
});

it('reads the store once for many calls, and renews its lease without making them wait', async () => {
  expect(await Promise.all([b.fcall(), b.fcall()])).toEqual([1, 1]);
  expect([await b.fcall(), fetchCount()]).toEqual([1, 1]);
  store = 'slow';
  clock.advance(CACHE_LEASE_MS - 1);
  expect([await b.fcall(), await b.fcall(), fetchCount()]).toEqual([1, 1, 2]);
});

it('ignores a read that started before a change', async () => {
  store = 'slow';
  const early = b.fcall();
  await a.load(2);
  store = 'up';
  const late = b.fcall();
  expect(await late).toBe(2);
  delayed[0]!();
  expect([await early, await b.fcall()]).toEqual([1, 2]);
});

it('acknowledges a change only after the lease of an unreachable node has ended', async () => {
  expect(await b.fcall()).toBe(1);
  reachable.delete(2);
  store = 'down';
  const afterChange = a.load(2).then(b.fcall);
  // In small steps, so that an early acknowledgment would find the lease still valid.
  for (let elapsedMs = 0; elapsedMs < 2 * CACHE_LEASE_MS; elapsedMs += 50) {
    await setImmediate();
    clock.advance(50);
  }
  expect(await afterChange).toBe('NO_LEADER');
  store = 'up';
  expect(await b.fcall()).toBe(2);
});

describe('without leases', () => {
  beforeEach(() => {
    usesLeases = false;
  });

  it('shares a read among the calls that arrive together', async () => {
    expect([...(await Promise.all([b.fcall(), b.fcall()])), fetchCount()]).toEqual([1, 1, 1]);
  });

  it('sees a change that no invalidation has announced, although no time has passed', async () => {
    expect(await b.fcall()).toBe(1);
    store = 'slow';
    const early = b.fcall();
    await setImmediate();
    reachable.set(2, () => []);
    await a.load(2);
    store = 'up';
    expect(await b.fcall()).toBe(2);
    delayed[0]!();
    expect(await early).toBe(1);
  });

  it('transfers a library once, even if the reads always overlap', async () => {
    store = 'slow';
    const startCall = async () => {
      void b.fcall();
      await setImmediate();
    };
    await startCall();
    await startCall();
    delayed[0]!();
    await startCall();
    const fetches = routed.filter(({ name }) => name === FETCH_FUNCTIONS);
    expect(fetches.map(({ args }) => `${args[0]}` === '0')).toEqual([true, true, false]);
  });

  it('does not fail a call at the deadline of another', async () => {
    store = 'down';
    const first = b.fcall();
    clock.advance(1);
    const second = b.fcall();
    expect(await first).toBe('NO_LEADER');
    store = 'up';
    expect(await second).toBe(1);
  });
});

it.each([
  ['', true],
  ["'allow-oom'", false],
  ["'no-writes'", false],
])('decides by the flags {%s} whether a full disk rejects a call', async (flags, growsData) => {
  await a.load(2, flags);
  await b.fcall();
  expect(routed.at(-1)).toMatchObject({ name: 'fcall', growsData });
});
