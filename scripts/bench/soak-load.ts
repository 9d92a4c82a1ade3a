/** The clients of the scenarios `soak` and `endurance`. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import type { Client } from '../../src/index.js';
import type { TempCluster } from '../lib/cluster.js';
import { waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import { installSubproject } from '../lib/subproject.js';
import { stringKey, VALUE_BYTES } from './dataset.js';

const WATCHERS = 200;
export const TICK_MS = 50;
/** Requests are dropped rather than queued beyond this, as a client with a timeout would. */
const MAX_IN_FLIGHT = 500;
const DRAIN_TIMEOUT_MS = 300_000;
const VALUE = 'v'.repeat(VALUE_BYTES);

/** Sends requests at a fixed rate, so that a slow cluster does not get an easier load. */
export class RedisLoad {
  readonly #reads = createHistogram();
  readonly #writes = createHistogram();
  #failures = 0;
  /** Requests that were not sent, because `MAX_IN_FLIGHT` were waiting. */
  #dropped = 0;
  readonly #redis: Redis;
  readonly #strings: number;
  #inFlight = 0;

  constructor(redis: Redis, strings: number) {
    this.#redis = redis;
    this.#strings = strings;
  }

  /** Sends 10 reads and 12 writes. */
  tick(): void {
    const redis = this.#redis;
    const anyString = () => stringKey(randomInt(this.#strings));
    for (let i = 0; i < 10; i++) this.#send(this.#reads, () => redis.get(anyString()));
    for (let i = 0; i < 5; i++) {
      this.#send(this.#writes, () => redis.set(anyString(), VALUE));
      const session = `session:${randomInt(2 ** 40)}`;
      this.#send(this.#writes, () => redis.set(session, VALUE, 'EX', randomInt(10, 60)));
    }
    this.#send(this.#writes, () => redis.xadd('events', 'MAXLEN', '~', 1000, '*', 'value', VALUE));
    this.#send(this.#writes, () => redis.zincrby('board', 1, String(randomInt(2000))));
  }

  /** Returns the latencies and counts since the last call. */
  takeMetrics(): Record<string, number> {
    const metrics = {
      'read p50 ms': this.#reads.percentile(50) / 1e6,
      'read p99 ms': this.#reads.percentile(99) / 1e6,
      'write p50 ms': this.#writes.percentile(50) / 1e6,
      'write p99 ms': this.#writes.percentile(99) / 1e6,
      'max ms': Math.max(this.#reads.max, this.#writes.max) / 1e6,
      errors: this.#failures,
      dropped: this.#dropped,
    };
    this.#reads.reset();
    this.#writes.reset();
    this.#failures = 0;
    this.#dropped = 0;
    return metrics;
  }

  #send(latencies: RecordableHistogram, request: () => Promise<unknown>): void {
    if (this.#inFlight >= MAX_IN_FLIGHT) {
      this.#dropped++;
      return;
    }
    this.#inFlight++;
    const startedAt = process.hrtime.bigint();
    void request()
      .then(
        () => latencies.record(process.hrtime.bigint() - startedAt),
        () => this.#failures++,
      )
      .finally(() => this.#inFlight--);
  }
}

/** Increments watched counters until `signal` fires. Each watcher must see every value, in order. */
export async function runWatchers(client: Client, signal: AbortSignal): Promise<void> {
  const run = `watched/${Date.now()}`;
  const seen = new Array<number>(WATCHERS).fill(0);
  const acknowledged = [...seen];
  const stopWatching = new AbortController();
  setMaxListeners(WATCHERS, stopWatching.signal);
  const watchers = seen.map(async (_, i) => {
    const options = { prefix: `${run}/${i}/`, initial: true, signal: stopWatching.signal };
    for await (const event of client.watch(options)) {
      if (event.type !== 'put') continue;
      const value = Number(event.value);
      // The first event may be the initial state.
      assert(seen[i] === 0 || value === seen[i]! + 1, `Watcher ${i}: ${value} after ${seen[i]}`);
      seen[i] = value;
    }
  });
  const write = async () => {
    while (!signal.aborted) {
      const i = randomInt(WATCHERS);
      await client.incr(`${run}/${i}/counter`).then(
        (value) => acknowledged.splice(i, 1, Number(value)),
        () => undefined,
      );
      await sleep(TICK_MS);
    }
    const hasCaughtUp = () => seen.every((value, i) => value >= acknowledged[i]!);
    await waitFor('the watchers to catch up', hasCaughtUp, { timeoutMs: DRAIN_TIMEOUT_MS });
  };
  await Promise.all([...watchers, write().finally(() => stopWatching.abort())]);
}

async function sentinelPorts(cluster: TempCluster): Promise<number[]> {
  const nodes = await cluster.runningNodes();
  return nodes.map(({ addresses }) => Number(addresses.sentinel!.split(':')[1]));
}

/** Returns a connection that follows the leader until `scope` closes. */
export async function connectThroughSentinel(scope: Scope, cluster: TempCluster): Promise<Redis> {
  const sentinels = (await sentinelPorts(cluster)).map((port) => ({ host: '127.0.0.1', port }));
  const redis = new Redis({ name: 'mymaster', sentinels, socketTimeout: 15_000 });
  scope.defer(() => redis.disconnect());
  return redis.on('error', () => undefined);
}

/**
 * Starts a process that adds and processes 25 BullMQ jobs per second.
 *
 * @returns A function that stops it and returns the number of jobs, or throws if one was lost.
 */
export async function startQueue(
  scope: Scope,
  cluster: TempCluster,
): Promise<() => Promise<number>> {
  const ports = await sentinelPorts(cluster);
  const cwd = await installSubproject('test/applications');
  const queue = execa({ cwd })`${process.execPath} bullmq-soak.js ${ports}`;
  const child = scope.adopt(queue.nodeChildProcess);
  return async () => {
    queue.stdin!.end();
    await waitFor('all jobs to be processed', () => child.exitCode !== null, {
      timeoutMs: DRAIN_TIMEOUT_MS,
    });
    return Number((await queue).stdout);
  };
}
