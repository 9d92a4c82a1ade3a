/**
 * Plain counters for hot paths. Recording allocates nothing and builds no labels; server/metrics
 * reads the values when Prometheus scrapes the node.
 */

/** Inclusive upper bounds of the latency buckets. One more bucket holds everything slower. */
export const LATENCY_BOUNDS_MS: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 15, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000,
];

export class LatencyHistogram {
  /** Observations per bucket of {@link LATENCY_BOUNDS_MS}. Not cumulative. */
  readonly buckets = new Float64Array(LATENCY_BOUNDS_MS.length + 1);
  count = 0;
  sumMs = 0;

  observe(elapsedMs: number): void {
    let i = 0;
    while (i < LATENCY_BOUNDS_MS.length && elapsedMs > LATENCY_BOUNDS_MS[i]!) i++;
    this.buckets[i]!++;
    this.count++;
    this.sumMs += elapsedMs;
  }
}

/** Bounds label cardinality. Further codes are counted as `OTHER`. */
const MAX_ERROR_CODES = 128;

/** Counts the client connections of one API. */
export class ConnectionMetrics {
  open = 0;
  accepted = 0;
  /** Connections and logins that were refused at the connection limit. */
  rejected = 0;
  /** The received bytes of large requests, including incomplete ones. */
  uploadedBytes = 0;
}

/** Requests of one client API. Call `observe` once for every request, including failed ones. */
export class ApiMetrics extends LatencyHistogram {
  /** The part of `count` from clients that send each request to its shard's leader. */
  followingRequests = 0;
  /** Writes that were received, but not run because the server closed their connection. */
  droppedWrites = 0;
  /** Error counts by code. */
  readonly errors = new Map<string, number>();
  readonly commands = new Map<string, { calls: number; sumMs: number }>();
  readonly connections = new ConnectionMetrics();

  /** @param name - Becomes a label, so it must be a name that the server defines. */
  countCommand(name: string, elapsedMs: number): void {
    const totals = this.commands.get(name);
    if (totals === undefined) this.commands.set(name, { calls: 1, sumMs: elapsedMs });
    else {
      totals.calls++;
      totals.sumMs += elapsedMs;
    }
  }

  countError(code: string): void {
    const label = this.errors.size < MAX_ERROR_CODES || this.errors.has(code) ? code : 'OTHER';
    this.errors.set(label, (this.errors.get(label) ?? 0) + 1);
  }
}

export const API_NAMES = ['resp', 'grpc', 'http'] as const;
export type ApiName = (typeof API_NAMES)[number];

/** A node's request totals since it started. */
export interface RequestTotals {
  readonly requests: Readonly<Record<ApiName, number>>;
  readonly errors: number;
  /** Requests of all APIs per bucket of {@link LATENCY_BOUNDS_MS}. Not cumulative. */
  readonly latencyBuckets: readonly number[];
}

/** The cluster during one sampling interval. The percentiles are null without requests. */
export interface HistoryPoint extends Readonly<Record<ApiName | 'errors', number>> {
  /** Time since the interval ended. Unlike a timestamp, it needs no synchronized clocks. */
  readonly ageMs: number;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly meanCpuPercent: number;
  readonly maxCpuPercent: number;
  readonly meanMemoryPercent: number;
  readonly maxMemoryPercent: number;
  /** The number of nodes that are left out, because they did not respond or have just started. */
  readonly missingNodes: number;
}

export interface NodeResources {
  readonly node: number;
  /** CPU use of all threads, where 100 is one core. Null until two samples in a row exist. */
  readonly cpuPercent: number | null;
  readonly residentBytes: number;
  readonly limitBytes: number;
  /** Free disk space above the reserve, or null for the memory engine. */
  readonly availableBytes: number | null;
}

/** The response of `GET /v1/history`. */
export interface History {
  /** Oldest first. Requests and errors are per second. */
  readonly points: readonly HistoryPoint[];
  /** The nodes that responded to the latest sample. */
  readonly nodes: readonly NodeResources[];
}

/** Counts the transactions that one node has coordinated or recovered. */
export class CommitMetrics {
  readonly commits = { singleShard: 0, crossShard: 0 };
  readonly recoveries = { committed: 0, aborted: 0 };
  conflicts = 0;
}

/** Counts the watchers that are connected to one node. */
export class WatchMetrics {
  watchers = 0;
  events = 0;
  lagged = 0;
}

/** The counters of one node. Not global, since a process can run several nodes. */
export class NodeMetrics {
  readonly api = { resp: new ApiMetrics(), grpc: new ApiMetrics(), http: new ApiMetrics() };
  readonly transactions = new CommitMetrics();
  readonly watch = new WatchMetrics();
  /** Keys that the local replicas have removed or replaced after they expired. */
  readonly expiry = { keys: 0 };
  readonly walSync = new LatencyHistogram();
  /** Requests that admission control has refused. */
  shedRequests = 0;

  requestTotals(): RequestTotals {
    const { resp, grpc, http } = this.api;
    const errors = [resp, grpc, http].flatMap((api) => [...api.errors.values()]);
    return {
      requests: { resp: resp.count, grpc: grpc.count, http: http.count },
      errors: errors.reduce((sum, count) => sum + count, 0),
      latencyBuckets: Array.from(resp.buckets, (n, i) => n + grpc.buckets[i]! + http.buckets[i]!),
    };
  }
}
