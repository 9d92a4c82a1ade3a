/** Races and message loss among three nodes that share one in-memory keyspace. */

import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NULL_ARRAY } from '../../../src/api/reply.js';
import { BlockingService } from '../../../src/cluster/blocking/blocking-service.js';
import { RENEW_MS, RETRY_MS } from '../../../src/cluster/blocking/wait-queues.js';
import { Waiter } from '../../../src/cluster/blocking/waiter.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import type { Router } from '../../../src/cluster/router/types.js';
import { type Clock, systemClock, type Timer } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { planWait } from '../../../src/kv/commands/blocking.js';
import type { KeyWrite } from '../../../src/kv/entry/types.js';
import { LIST, STRING, ZSET } from '../../../src/kv/handler/txn.js';
import type { CommandRequest } from '../../../src/kv/request.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { epoch, nodeId, shardId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { command, MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';
import { silentErrors } from '../../support/error-reporter.js';

class Cluster {
  readonly keyspace = new MemoryKeyspace();
  readonly executed: string[] = [];
  leader = 1;
  /** A bucket whose leader the gateways do not know. */
  unroutedBucket = -1;
  isolatedNode = 0;
  popLatencyMs = 0;
  callCount = 0;
  callCostMs = 0;
  popError: RkvError | null = null;
  beforePop: (() => void) | undefined;
  checkError: RkvError | null = null;
  readonly routingListeners: (() => void)[] = [];
  /** The global timer count would include libraries used by earlier test files in this worker. */
  readonly pendingTimers = new Set<Timer>();

  readonly #clock: Clock = {
    ...systemClock,
    after: (ms, callback) => {
      const timer = systemClock.after(ms, () => {
        this.pendingTimers.delete(timer);
        callback();
      });
      this.pendingTimers.add(timer);
      return {
        cancel: () => {
          this.pendingTimers.delete(timer);
          timer.cancel();
        },
      };
    },
  };

  /** Simulated time, which only requests and calls use up. */
  #busyMs = 0;
  readonly #scheduler = new RequestScheduler({
    ...systemClock,
    monotonic: () => this.#busyMs as MonoMs,
  });

  readonly #router: Router = {
    execute: ({ work }, done) => {
      const request = work as CommandRequest;
      this.executed.push(request.name);
      this.#busyMs += 0.01;
      if (request.name !== 'rkv.ready') this.beforePop?.();
      if (request.name === 'rkv.ready') done(this.checkError ?? this.keyspace.execute(request));
      else setTimeout(done, this.popLatencyMs, this.popError ?? this.keyspace.execute(request));
    },
  };

  readonly #messengers: Messenger[] = [1, 2, 3].map(
    (from) =>
      new Messenger(
        nodeId(from),
        {
          call: (to, method, body) =>
            new Promise((resolve, reject) => {
              this.callCount++;
              this.#busyMs += this.callCostMs;
              if ([from, to].includes(this.isolatedNode)) reject(new Error('unreachable'));
              else this.#messengers[to - 1]!.serve(method, body, resolve);
            }),
        },
        silentErrors(),
      ),
  );

  readonly #services = this.#messengers.map(
    (messenger) =>
      new BlockingService({
        memory: new MemoryBudget(),
        clock: this.#clock,
        messenger,
        router: this.#router,
        scheduler: this.#scheduler,
        options: { requestTimeoutMs: 5000 },
        routing: {
          route: (bucket) =>
            bucket === this.unroutedBucket
              ? null
              : {
                  group: shardId(1),
                  range: { first: 0, last: 255 },
                  rangeEpoch: epoch(1),
                  nodes: [],
                },
          leader: () => nodeId(this.leader),
          onChange: (listener) => this.routingListeners.push(listener),
          newSession: randomUUID,
        },
      }),
  );

  /** The number of attempts so far, successful or not. */
  get pops(): number {
    return this.executed.filter((name) => name !== 'rkv.ready').length;
  }

  start(node: number, args: readonly (string | number)[], user?: string, name = 'blpop') {
    const request = command(name, ...args);
    return this.#services[node - 1]!.start(request, planWait(request)!, user);
  }

  /** Starts a command. The returned `reply` is set once it completes. */
  send(node: number, line: string) {
    const [name, ...args] = line.split(' ');
    const waiter = this.start(node, args, undefined, name) as Waiter;
    const client = { waiter, reply: undefined as unknown };
    void waiter.result.then((result) => {
      client.reply = result instanceof RkvError ? result.code : plain(result);
    });
    return client;
  }

  /** Starts `BLPOP k`, and lets it block. */
  async block(node: number, timeoutSeconds = 0) {
    const client = this.send(node, `blpop k ${timeoutSeconds}`);
    await advance();
    return client;
  }

  /** Starts the same command `count` times at once. */
  async blockMany(count: number, line: string) {
    const clients = Array.from({ length: count }, () => this.send(2, line));
    await advance();
    return clients;
  }

  async push(...elements: string[]): Promise<void> {
    await this.write(`rpush k ${elements.join(' ')}`);
  }

  /** Applies commands as one entry. The first argument of each is its key. */
  async write(...lines: string[]): Promise<void> {
    const writes = lines.map((line) => {
      const [name, ...args] = line.split(' ');
      this.keyspace.run(name!, ...args);
      const type = { rpush: LIST, zadd: ZSET, del: 0 }[name!] ?? STRING;
      return { database: 0, key: args[0], type } as KeyWrite;
    });
    this.#services[this.leader - 1]!.queues.onApplied([{ writes, clears: [] }]);
    await advance();
  }
}

/** Always leaves time for deferred work. */
const advance = (ms = 0) => vi.advanceTimersByTimeAsync(ms + 10);

/** The indexes of the clients that have received data. */
const served = (clients: readonly { reply: unknown }[]): number[] =>
  clients.flatMap(({ reply }, i) => (Array.isArray(reply) ? [i] : []));

let cluster: Cluster;
beforeEach(() => {
  vi.useFakeTimers();
  cluster = new Cluster();
});
afterEach(() => vi.useRealTimers());

it('wakes one consumer when an entry becomes claimable, without polling, also after a failover', async () => {
  await cluster.write('xgroup|create s g 0 MKSTREAM', 'xadd s 1 f v');
  const clients = await cluster.blockMany(3, 'xreadgroup GROUP g c BLOCK 0 CLAIM 9000 STREAMS s >');
  cluster.leader = 3;
  for (const listener of cluster.routingListeners) listener();
  await advance();
  cluster.executed.length = 0;
  await advance(8000);
  expect([served(clients), cluster.executed]).toEqual([[0], []]);
  cluster.keyspace.advance(9000);
  await advance(1000);
  expect([served(clients), cluster.pops]).toEqual([[0, 1], 1]);
  clients[2]!.waiter.cancel('OK');
  await advance();
  expect(cluster.pendingTimers.size).toBe(0);
});

it('keeps its order through a long wait without polling, and leaves no timers', async () => {
  const clients = [await cluster.block(3), await cluster.block(1), await cluster.block(2)];
  cluster.executed.length = 0;
  await advance(20 * RENEW_MS - 35);
  expect(cluster.executed).toEqual([]);
  expect(cluster.pendingTimers.size).toBeGreaterThan(0);
  await cluster.push('a', 'b', 'c');
  expect(clients.map(({ reply }) => reply)).toEqual(
    ['a', 'b', 'c'].map((element) => ['k', element]),
  );
  expect(cluster.pendingTimers.size).toBe(0);
});

it('returns an element that was taken just before a timeout or cancellation', async () => {
  cluster.popLatencyMs = 2000;
  const client = await cluster.block(2, 1);
  await cluster.push('a');
  client.waiter.cancel('canceled');
  await advance(2000);
  expect(client.reply).toEqual(['k', 'a']);
});

it('does not time out behind a slow waiter while an element is available', async () => {
  await cluster.block(2);
  cluster.popLatencyMs = 2000;
  await cluster.push('a', 'b');
  cluster.popLatencyMs = 0;
  const second = await cluster.block(3, 0.1);
  await advance(100);
  expect(second.reply).toEqual(['k', 'b']);
});

it('finds an element that a new leader applied before the waiter learned of that leader', async () => {
  const client = await cluster.block(2);
  cluster.leader = 3;
  await cluster.push('a');
  for (const listener of cluster.routingListeners) listener();
  await advance();
  expect(client.reply).toEqual(['k', 'a']);
});

it('skips an unreachable waiter, and serves it after the partition heals', async () => {
  const [first, second] = [await cluster.block(2), await cluster.block(3)];
  cluster.isolatedNode = 2;
  await cluster.push('a', 'b');
  expect([first.reply, second.reply]).toEqual([undefined, ['k', 'a']]);
  cluster.isolatedNode = 0;
  await advance(RENEW_MS);
  expect(first.reply).toEqual(['k', 'b']);
});

it.each([
  ['NO_LEADER', ['k', 'a']],
  ['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN'],
] as const)('retries only a pop that was certainly not applied: %s', async (code, expected) => {
  const client = await cluster.block(2);
  cluster.popError = new RkvError(code, 'injected');
  await cluster.push('a');
  cluster.popError = null;
  await advance(RETRY_MS);
  expect(client.reply).toEqual(expected);
});

it('wakes one waiter per element at once, and different waiters for different keys', async () => {
  const clients = await cluster.blockMany(50, 'blpop k l 0');
  cluster.popLatencyMs = 1000;
  await cluster.write('rpush k a b c', 'rpush l d e');
  await advance(1000);
  expect(clients.slice(0, 5).map(({ reply }) => `${reply}`)).toEqual(
    'k,a k,b k,c l,d l,e'.split(' '),
  );
  expect(cluster.pops).toBe(5);
});

it.each([
  ['blmpop 0 1 k LEFT COUNT 2', [0, 1]],
  ['xreadgroup GROUP g c COUNT 1 BLOCK 0 STREAMS s >', [0, 1, 2]],
  ['xreadgroup GROUP g c BLOCK 0 STREAMS s >', [0]],
  ['xread BLOCK 0 STREAMS s 0', [0, 1, 2, 3, 4]],
])('wakes only the waiters that three elements can serve: %s', async (line, expected) => {
  cluster.keyspace.run('xgroup|create', 's', 'g', '$', 'MKSTREAM');
  const clients = await cluster.blockMany(5, line);
  cluster.executed.length = 0;
  cluster.popLatencyMs = 1000;
  await cluster.write('rpush k a b c', 'xadd s 1 f v', 'xadd s 2 f v', 'xadd s 3 f v');
  await advance(1000);
  expect(served(clients)).toEqual(expected);
  expect(cluster.pops).toBe(expected.length);
});

it('wakes a waiter again for a key that skipped it during an attempt that found nothing', async () => {
  const clients = await cluster.blockMany(1, 'blpop k l 0');
  clients.push(await cluster.block(3));
  cluster.popLatencyMs = 100;
  // The check still sees the element, and the attempt does not.
  cluster.beforePop = () => cluster.keyspace.run('del', 'k');
  await cluster.push('stolen');
  cluster.beforePop = undefined;
  await cluster.write('rpush l a');
  await advance(200);
  expect(clients.map(({ reply }) => reply)).toEqual([['l', 'a'], undefined]);
});

it('keeps the position of a waiter whose element was taken by another client', async () => {
  const clients = [await cluster.block(2), await cluster.block(3)];
  cluster.beforePop = () => cluster.keyspace.run('del', 'k');
  await cluster.push('stolen');
  cluster.beforePop = undefined;
  await cluster.push('a');
  expect(served(clients)).toEqual([0]);
});

it('serves the next waiter while the first one cannot run its command', async () => {
  const [first, second] = [await cluster.block(1), await cluster.block(1)];
  cluster.popLatencyMs = 60_000;
  cluster.popError = new RkvError('NO_LEADER', 'injected');
  await cluster.push('a');
  cluster.popLatencyMs = 0;
  cluster.popError = null;
  await advance(RENEW_MS);
  expect([first.reply, second.reply]).toEqual([undefined, ['k', 'a']]);
});

it('shares the checks of commands that start together', async () => {
  await cluster.blockMany(500, 'blpop a b c d e 0');
  expect(cluster.executed.length).toBeLessThanOrEqual(5 * 4);
});

it('does not run every command that times out while one element is available', async () => {
  await cluster.block(3);
  // The leader is not told, so that the element remains for the first waiter.
  cluster.keyspace.run('rpush', 'k', 'a');
  const clients = await cluster.blockMany(500, 'blpop k 0.1');
  await advance(200);
  expect(served(clients)).toEqual([0]);
  expect(clients.filter(({ reply }) => reply === undefined)).toEqual([]);
  expect(cluster.pops).toBeLessThan(5);
});

it.each([
  ['OVERLOADED', ['k', 'a']],
  ['TIMEOUT', ['k', 'a']],
  ['NOT_READY', ['k', 'a']],
  ['NO_LEADER', 'NO_LEADER'],
] as const)('outlasts its timeout only if the shard is busy: %s', async (code, expected) => {
  cluster.keyspace.run('rpush', 'k', 'a');
  cluster.checkError = new RkvError(code, 'injected');
  const client = await cluster.block(2, 0.1);
  await advance(5000);
  cluster.checkError = null;
  await advance(1000);
  expect(client.reply).toEqual(expected);
});

it('reports a shard that stays busy', async () => {
  cluster.checkError = new RkvError('TIMEOUT', 'injected');
  const client = await cluster.block(2, 0.1);
  await advance(20_000);
  expect(client.reply).toBe('TIMEOUT');
});

it('outlasts its timeout for as long as it can read its keys but not pop', async () => {
  cluster.keyspace.run('rpush', 'k', 'a');
  cluster.popLatencyMs = 16_000;
  cluster.popError = new RkvError('TIMEOUT', 'injected');
  const client = await cluster.block(2, 0.1);
  await advance(40_000);
  cluster.popError = null;
  await advance(40_000);
  expect(client.reply).toEqual(['k', 'a']);
});

it('starts a burst of commands in time slices, and keeps their order', async () => {
  cluster.callCostMs = 0.1;
  const clients = Array.from({ length: 500 }, () => cluster.send(2, 'blpop k 0'));
  expect(cluster.callCount).toBeLessThan(100);
  await advance(100);
  expect(cluster.callCount).toBe(500);
  await cluster.push(...Array<string>(200).fill('a'));
  expect(served(clients)).toEqual([...Array(200).keys()]);
});

it('times out without an error if its pop is refused after it has blocked', async () => {
  const client = await cluster.block(2, 1);
  cluster.popError = new RkvError('OVERLOADED', 'injected');
  await cluster.push('a');
  await advance(2000);
  expect(client.reply).toEqual(plain(NULL_ARRAY));
});

it("limits each user's blocked commands, and frees the quota when one ends", async () => {
  const args = [...Array<string>(500).fill('k'.repeat(30_000)), 0];
  const waiters = [1, 2, 3, 4].map(() => cluster.start(1, args, 'evil') as Waiter);
  expect(cluster.start(1, args, 'evil')).toMatchObject({ code: 'LIMIT' });
  expect(cluster.start(1, ['k', 0], 'other')).toBeInstanceOf(Waiter);
  waiters[0]!.cancel(null);
  await advance();
  expect(cluster.start(1, args, 'evil')).toBeInstanceOf(Waiter);
});

it('checks many keys in time slices, at first and after a routing change', async () => {
  const expectSlicedChecks = async (trigger: () => void, total: number): Promise<void> => {
    cluster.executed.length = 0;
    trigger();
    await vi.advanceTimersToNextTimerAsync();
    expect(cluster.executed.length).toBeLessThan(4000);
    await advance(100);
    expect(cluster.executed).toHaveLength(total);
  };
  const keys = Array.from({ length: 4000 }, (_, i) => `k${i}`);
  await expectSlicedChecks(() => cluster.start(1, [...keys, 0]), 8000);
  await expectSlicedChecks(cluster.routingListeners[0]!, 4000);
});

describe.each([
  ['brpop KEYS TIMEOUT', 'rpush KEY a'],
  ['blmpop TIMEOUT 270 KEYS LEFT', 'rpush KEY a'],
  ['bzpopmin KEYS TIMEOUT', 'zadd KEY 1 a'],
])('on 270 keys, %s', (popLine, pushLine) => {
  const keys = Array.from({ length: 270 }, (_, i) => `q${i}`);
  const push = (...names: string[]) =>
    cluster.write(...names.map((name) => pushLine.replace('KEY', name)));
  const keyOf = ({ reply }: { reply: unknown }) => (reply as string[] | undefined)?.[0];

  async function pop(node = 2, timeout = 0, names = keys) {
    const client = cluster.send(
      node,
      popLine.replace('KEYS', names.join(' ')).replace('TIMEOUT', `${timeout}`),
    );
    await advance();
    return client;
  }

  it('reads no keys that others wait for, and keeps the order of clients and keys', async () => {
    const clients = [await pop()];
    cluster.executed.length = 0;
    clients.push(await pop(3, 0, keys.toReversed()), await pop(1), await pop());
    expect(cluster.executed).toEqual([]);
    await push('q100', 'q200', 'q7');
    expect(clients.map(keyOf).sort()).toEqual(['q100', 'q200', 'q7', undefined]);
    expect([keyOf(clients[1]!), served(clients)]).toEqual(['q200', [0, 1, 2]]);
  });

  it('is woken after all earlier waiters for the same keys have left', async () => {
    for (const key of ['q1', 'q2']) {
      const client = await pop();
      await advance(RENEW_MS);
      await push(key);
      expect(keyOf(client)).toBe(key);
    }
  });

  it('does not read a backlog again for each client', async () => {
    await push(...keys);
    cluster.popLatencyMs = 1000;
    const clients = [await pop()];
    cluster.executed.length = 0;
    for (let i = 0; i < 9; i++) clients.push(await pop());
    await advance(1000);
    expect(clients.map(keyOf)).toEqual(keys.slice(0, 10));
    expect(cluster.executed.length).toBeLessThan(30);
  });

  it('reports a wrong type at once, and leaves a client with few keys blocked', async () => {
    const bystander = cluster.send(3, `${popLine.startsWith('bz') ? 'bzpopmin' : 'blpop'} q9 0`);
    await advance();
    await cluster.write('set q9 text');
    for (const node of [1, 2]) expect(`${(await pop(node)).reply}`).toContain('WRONGTYPE');
    expect([bystander.reply, cluster.pops]).toEqual([undefined, 2]);
  });

  it('finds a wrong type among keys that others wait for, also if it repeats a key', async () => {
    for (const names of [keys, ['q0', ...keys.slice(0, -1)]]) {
      await cluster.write('del q9');
      await pop(2, 0, names);
      await cluster.write('set q9 text');
      expect(`${(await pop(3, 0.001, names)).reply}`).toContain('WRONGTYPE');
    }
  });

  it('keeps waiting if a key gets another type, also through a failover', async () => {
    const clients = [await pop(), await pop(3, 0.1), await pop(1, 2)];
    await cluster.write('set q9 text');
    cluster.leader = 3;
    await advance(2 * RENEW_MS);
    expect(clients.map(({ reply }) => reply)).toEqual([
      undefined,
      plain(NULL_ARRAY),
      plain(NULL_ARRAY),
    ]);
    await cluster.write('del q9');
    await push('q9');
    expect(keyOf(clients[0]!)).toBe('q9');
  });

  it('times out without its shards', async () => {
    const clients = [];
    for (let i = 0; i < 10; i++) clients.push(await pop(2, 2));
    await advance(500);
    cluster.checkError = new RkvError('NO_LEADER', 'injected');
    await advance(1500);
    expect(clients.map(({ reply }) => reply)).toEqual(Array(10).fill(plain(NULL_ARRAY)));
  });

  it('outlasts an election that begins before it has read its keys', async () => {
    await pop();
    const client = await pop(2, 1);
    cluster.checkError = new RkvError('NO_LEADER', 'injected');
    await advance(3000);
    expect(client.reply).toBeUndefined();
    cluster.checkError = null;
    await advance(1000);
    expect(client.reply).toEqual(plain(NULL_ARRAY));
  });

  it("does not overtake a waiter because another key's leader is unknown", async () => {
    const first = await pop();
    // The leader forgets what it knows, and pauses after a failed check.
    cluster.checkError = new RkvError('TIMEOUT', 'injected');
    await push('q9');
    cluster.routingListeners[0]!();
    await advance();
    cluster.checkError = null;
    cluster.unroutedBucket = keyBucket(Buffer.from('q0'));
    const second = await pop(3);
    await advance(RETRY_MS);
    expect([keyOf(first), second.reply]).toEqual(['q9', undefined]);
  });

  it('times out only if the keys are empty, even if the leader has missed a write', async () => {
    // Only the first waiter reads the keys when it starts.
    const first = await pop();
    const clients = [await pop(2, 1), await pop(2, 2)];
    first.waiter.cancel(null);
    cluster.leader = 3;
    await push('q9');
    await advance(2000);
    expect([keyOf(clients[0]!), clients[1]!.reply]).toEqual(['q9', plain(NULL_ARRAY)]);
    expect(cluster.pendingTimers.size).toBe(0);
  });

  it('reads the keys itself if it cannot register', async () => {
    await push('q9');
    cluster.isolatedNode = 2;
    expect(keyOf(await pop())).toBe('q9');
  });
});
