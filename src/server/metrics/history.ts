/**
 * The last 15 minutes of the cluster's traffic and resource use, for the dashboard.
 *
 * Every node that serves HTTP samples all nodes and keeps the combined points in memory. The past
 * therefore still includes a node that has since failed, and its size does not depend on the number
 * of nodes. A node that starts copies the earlier points from a peer.
 */
import type { ClusterContext } from '../../cluster/context.js';
import { allNodes, fanOut } from '../../cluster/peers/fan-out.js';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import {
  type History,
  type HistoryPoint,
  LATENCY_BOUNDS_MS,
  type NodeMetrics,
  type NodeResources,
  type RequestTotals,
} from '../../common/metrics.js';
import { nodeId } from '../../shard/ids.js';

const HISTORY_MS = 15 * 60_000;
const INTERVAL_MS = 5000;
/** Leaves time to connect to the peers. */
const FIRST_DELAY_MS = 1000;

/** One node's gauges, and its counters since it started. */
interface Reading extends RequestTotals {
  readonly resources: Omit<NodeResources, 'cpuPercent'>;
  /** Changes when a restart resets the counters. */
  readonly startedAt: number;
  readonly monotonicMs: number;
  readonly cpuMs: number;
  readonly pointCount: number;
}

type Interval = readonly [before: Reading, after: Reading];
type Values = Omit<HistoryPoint, 'ageMs'>;

interface Sources
  extends Pick<ClusterContext, 'node' | 'clock' | 'errors' | 'meta' | 'raftStore' | 'memory'> {
  readonly metrics: NodeMetrics;
  readonly availableBytes: () => number | null;
}

export class MetricsHistory {
  readonly #sources: Sources;
  readonly #read: RemoteCall<null, Reading>;
  readonly #fetch: RemoteCall<null, History>;
  /** Oldest first, with times on this node's monotonic clock. */
  #points: (Values & { readonly time: number })[] = [];
  #readings = new Map<number, Reading>();
  #nodes: NodeResources[] = [];

  constructor(sources: Sources, messenger: Messenger) {
    this.#sources = sources;
    const { node, clock, memory, metrics, availableBytes } = sources;
    const startedAt = clock.wall();
    this.#read = messenger.define('readMetrics', 'json', (): Reading => {
      const { user, system } = process.cpuUsage();
      const { limitBytes } = memory;
      const residentBytes = memory.residentBytes?.() || process.memoryUsage.rss();
      return {
        ...metrics.requestTotals(),
        resources: { node, residentBytes, limitBytes, availableBytes: availableBytes() },
        startedAt,
        monotonicMs: clock.monotonic(),
        cpuMs: (user + system) / 1000,
        pointCount: this.#points.length,
      };
    });
    this.#fetch = messenger.define('readHistory', 'json', () => this.get());
  }

  start(): PeriodicTask {
    const round = async () => {
      // Reading the resident size fails while the process is out of file descriptors.
      await this.#sample().catch((error) =>
        this.#sources.errors.tolerate('cannot sample the metrics', error),
      );
      return INTERVAL_MS;
    };
    return repeat(this.#sources.clock, round, FIRST_DELAY_MS);
  }

  get(): History {
    const now = this.#sources.clock.monotonic();
    const points = this.#points.map(({ time, ...values }) => ({ ...values, ageMs: now - time }));
    return { points, nodes: this.#nodes };
  }

  async #sample(): Promise<void> {
    const time = this.#sources.clock.monotonic();
    const ids = allNodes(this.#sources);
    const { responses: readings } = await fanOut(this.#sources, this.#read, null, INTERVAL_MS, ids);
    const intervals: Interval[] = [];
    this.#nodes = readings.map((after) => {
      const before = this.#readings.get(after.resources.node);
      if (before?.startedAt !== after.startedAt) return { ...after.resources, cpuPercent: null };
      intervals.push([before, after]);
      return { ...after.resources, cpuPercent: cpuPercent([before, after]) };
    });
    this.#readings = new Map(readings.map((reading) => [reading.resources.node, reading]));
    this.#points = this.#points.filter((point) => time - point.time <= HISTORY_MS);
    if (intervals.length > 0) this.#points.push({ time, ...combine(intervals, ids.length) });
    await this.#backfill(readings);
  }

  /** Adopts the longest history among the peers, if it is over twice as long as this node's. */
  async #backfill(readings: readonly Reading[]): Promise<void> {
    const [longest] = readings.toSorted((a, b) => b.pointCount - a.pointCount);
    if (longest === undefined || longest.pointCount <= 2 * this.#points.length) return;
    const history = await this.#fetch(nodeId(longest.resources.node), null);
    if (history === undefined) return;
    const now = this.#sources.clock.monotonic();
    this.#points = history.points.map(({ ageMs, ...values }) => ({ ...values, time: now - ageMs }));
  }
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

const perSecond = ([before, after]: Interval, counter: (reading: Reading) => number): number =>
  (1000 * (counter(after) - counter(before))) / (after.monotonicMs - before.monotonicMs);

const cpuPercent = (interval: Interval): number => perSecond(interval, ({ cpuMs }) => cpuMs) / 10;

function combine(intervals: readonly Interval[], nodeCount: number): Values {
  const rate = (counter: (reading: Reading) => number) =>
    sum(intervals.map((interval) => perSecond(interval, counter)));
  const buckets = [...LATENCY_BOUNDS_MS, Infinity].map((_, i) =>
    rate(({ latencyBuckets }) => latencyBuckets[i]!),
  );
  const cpu = intervals.map(cpuPercent);
  const memory = intervals.map(
    ([, { resources }]) => (100 * resources.residentBytes) / resources.limitBytes,
  );
  return {
    resp: rate(({ requests }) => requests.resp),
    grpc: rate(({ requests }) => requests.grpc),
    http: rate(({ requests }) => requests.http),
    errors: rate(({ errors }) => errors),
    p50Ms: quantileMs(buckets, 0.5),
    p99Ms: quantileMs(buckets, 0.99),
    meanCpuPercent: sum(cpu) / cpu.length,
    maxCpuPercent: Math.max(...cpu),
    meanMemoryPercent: sum(memory) / memory.length,
    maxMemoryPercent: Math.max(...memory),
    missingNodes: nodeCount - intervals.length,
  };
}

/** Interpolates within a bucket, like Prometheus's `histogram_quantile`. */
function quantileMs(buckets: readonly number[], quantile: number): number | null {
  let rank = quantile * sum(buckets);
  for (const [i, count] of buckets.entries()) {
    if (count > 0 && rank <= count) {
      const lower = LATENCY_BOUNDS_MS[i - 1] ?? 0;
      return lower + ((LATENCY_BOUNDS_MS[i] ?? lower) - lower) * (rank / count);
    }
    rank -= count;
  }
  return null;
}
