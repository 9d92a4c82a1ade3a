/** A cluster whose nodes each have the same CPU quota, as if each had its own machine. */
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Client } from '../../../src/index.js';
import { TempCluster } from '../../lib/cluster.js';
import { type CpuQuota, limitCpu } from '../../lib/cpu-quota.js';
import { cpuTimeMs } from '../../lib/process.js';
import { connectPool } from '../resp-client.js';
import type { BenchContext } from '../scenario.js';
import { runTraffic, type Traffic } from '../traffic.js';
import { KEYS_PER_KIND, preloadWebKeys } from '../web-mix.js';

export const MAX_NODES = 9;
/** Leaves a quarter of the machine to the clients and the kernel. */
export const CORES_PER_NODE = Math.min(1, (0.75 * availableParallelism()) / MAX_NODES);
export const BUSIEST_NODE_CPU = 'busiest node µs/op';

const MEASURE_MS = 5000;
/** V8 needs CPU time in every process to compile the hot paths. */
const WARM_UP_MS = 20_000;
/** A cluster is idle while the others are measured, and its first requests afterward are slow. */
const LEAD_IN_MS = 1000;
/** Longer than the balancer needs to notice saturation. */
const SETTLED_AFTER_MS = 25_000;
const MAX_SETTLE_MS = 300_000;
const POLL_MS = 2500;
const TIMEOUT_MS = 60_000;

export interface Layout {
  readonly name: string;
  readonly nodes: number;
  /** For `rkv cluster up`. */
  readonly args?: readonly string[];
}

type Load = Pick<Traffic, 'callers' | 'nextCommand'>;

const runUntil = (load: Load, signal: AbortSignal) =>
  runTraffic({ ...load, requests: Infinity, signal });

/** The balancer runs only during `settle`. It would otherwise react to warm-ups and to idle periods. */
export class LimitedCluster {
  readonly cluster: TempCluster;
  readonly #admin: Client['admin'];
  readonly #pids: readonly number[];
  readonly #quotas: readonly CpuQuota[];
  readonly #timeScale: number;

  private constructor(context: BenchContext, cluster: TempCluster, client: Client, pids: number[]) {
    this.cluster = cluster;
    this.#admin = client.admin;
    this.#pids = pids;
    this.#quotas = pids.map((pid) => limitCpu(context.scope, pid, Infinity));
    this.#timeScale = context.quick ? 0.1 : 1;
  }

  /** Starts the nodes, and loads the keys of web traffic. */
  static async start(context: BenchContext, { nodes, args = [] }: Layout) {
    const { scope, root, quick } = context;
    const cluster = await TempCluster.start(scope, { root, nodes, args });
    await cluster.rkv('balance', 'pause');
    const address = `127.0.0.1:${await cluster.redisPort()}`;
    const [loader] = await connectPool(scope, address, 1, TIMEOUT_MS);
    await preloadWebKeys(loader!, quick ? 100 : KEYS_PER_KIND);
    const client = await cluster.connect({ timeoutMs: TIMEOUT_MS });
    return new LimitedCluster(context, cluster, client, await cluster.pids());
  }

  /** Runs the load without the quota, under which compiling would take minutes. */
  async warmUp(load: Load): Promise<void> {
    await runUntil(load, this.#after(WARM_UP_MS));
  }

  /**
   * Runs the load and the balancer until shards, replicas and leaders stop changing, or for `MAX_SETTLE_MS`.
   *
   * @returns The time until the last change, the resulting placement, and the requests that failed meanwhile.
   */
  async settle(load: Load) {
    await this.cluster.rkv('balance', 'resume');
    const settled = new AbortController();
    const [{ errors }, placement] = await this.#withQuota(() =>
      Promise.all([
        runUntil(load, settled.signal),
        this.#waitForStablePlacement().finally(() => settled.abort()),
      ]),
    );
    await this.cluster.rkv('balance', 'pause');
    return { ...placement, errors };
  }

  async measure(load: Load) {
    await runUntil(load, this.#after(LEAD_IN_MS));
    const cpuBeforeMs = this.#pids.map((pid) => cpuTimeMs([pid]));
    const startedAt = performance.now();
    const result = await this.#withQuota(() => runUntil(load, this.#after(MEASURE_MS)));
    const requests = (result['ops/s'] * (performance.now() - startedAt)) / 1000;
    const cpuUs = this.#pids.map((pid, i) => 1000 * (cpuTimeMs([pid]) - cpuBeforeMs[i]!));
    return {
      'ops/s': result['ops/s'],
      [BUSIEST_NODE_CPU]: Math.max(...cpuUs) / requests,
      'all nodes µs/op': cpuUs.reduce((a, b) => a + b) / requests,
      errors: result.errors,
    };
  }

  #after(ms: number): AbortSignal {
    return AbortSignal.timeout(Math.round(ms * this.#timeScale));
  }

  async #withQuota<T>(action: () => Promise<T>): Promise<T> {
    for (const quota of this.#quotas) quota.set(CORES_PER_NODE);
    const result = await action();
    for (const quota of this.#quotas) quota.set(Infinity);
    return result;
  }

  async #waitForStablePlacement() {
    const startedAt = performance.now();
    let changedAt = startedAt;
    let placement = await this.#placement();
    const isOver = (now: number): boolean =>
      now - changedAt >= SETTLED_AFTER_MS * this.#timeScale || now - startedAt >= MAX_SETTLE_MS;
    while (!isOver(performance.now())) {
      await sleep(POLL_MS);
      const previous = placement;
      placement = await this.#placement();
      if (placement.some(({ isMoving }) => isMoving) || !isDeepStrictEqual(placement, previous))
        changedAt = performance.now();
    }
    return {
      seconds: (changedAt - startedAt) / 1000,
      shards: placement.length,
      'nodes with replicas': new Set(placement.flatMap(({ nodes }) => nodes)).size,
      'nodes that lead': new Set(placement.map(({ leader }) => leader)).size,
    };
  }

  async #placement() {
    const { shards } = await this.#admin.status();
    return shards.map(({ leader, members }) => ({
      leader,
      nodes: members.map(({ node }) => node),
      isMoving: members.some(({ role }) => role === 'learner'),
    }));
  }
}
