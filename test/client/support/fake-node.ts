/** A real gRPC server backed by an in-memory keyspace, with hooks for injecting failures. */

import { Readable } from 'node:stream';
import type { Reply, ScanItem } from '../../../src/api/reply.js';
import { errorReply } from '../../../src/api/reply.js';
import type { ClusterStatus, Topology } from '../../../src/api/status.js';
import type { WatchSource } from '../../../src/api/watch.js';
import type { Routed, RoutedResponse, Router } from '../../../src/cluster/router/types.js';
import { toByteKey } from '../../../src/common/bytes.js';
import { systemClock } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { ApiMetrics } from '../../../src/common/metrics.js';
import type { EpochMs } from '../../../src/common/time.js';
import { STRING, TYPE_NAMES } from '../../../src/kv/handler/txn.js';
import type { CommandRequest } from '../../../src/kv/request.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import type { Admin } from '../../../src/server/admin.js';
import { ClientMemory } from '../../../src/server/client-pool.js';
import { startGrpcServer } from '../../../src/server/grpc/server.js';
import type {
  GrpcServer,
  GrpcServerLimits,
  GrpcServerOptions,
} from '../../../src/server/grpc/types.js';
import { DEFAULT_GRPC_LIMITS } from '../../../src/server/grpc/types.js';
import { KvService } from '../../../src/server/kv-service.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { WatchApi } from '../../../src/server/watch-api.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { fakeLongCommands } from '../../cluster/txn/long/fake-long-commands.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { memoryAccessControl } from '../../server/auth/support.js';
import { FakeJobs } from './fake-jobs.js';

/** State shared by the nodes of a fake cluster: the data and the deduplication table. */
export class FakeStore {
  keyspace = new MemoryKeyspace();
  readonly replies = new Map<string, Reply>();

  /** Number of commands that changed data. */
  get applied(): number {
    return this.keyspace.revision - 1;
  }

  clear(): void {
    this.keyspace = new MemoryKeyspace();
  }

  run(request: Routed): Reply {
    const { requestId, work } = request;
    const key = requestId === null ? null : `${requestId.session}/${requestId.sequence}`;
    const cached = key === null ? undefined : this.replies.get(key);
    if (cached !== undefined) return cached;
    this.keyspace.now = Date.now() as EpochMs;
    const reply =
      work.kind === 'command' && work.name === 'rkv.scan'
        ? this.#scan(work)
        : this.keyspace.execute(work);
    if (key !== null) this.replies.set(key, reply);
    return reply;
  }

  #scan({ args, buckets }: CommandRequest): Reply {
    const tokens = args.slice(2).map(toByteKey);
    const option = (token: string): string | undefined => {
      const at = tokens.indexOf(token);
      return at < 0 ? undefined : tokens[at + 1];
    };
    const from = toByteKey(args[0]!);
    const to = toByteKey(args[1]!);
    const prefix = option('PREFIX') ?? '';
    const cursor = option('CURSOR');
    const reverse = tokens.includes('REVERSE');
    const inBuckets = (key: string): boolean => {
      const bucket = keyBucket(Buffer.from(key, 'latin1'));
      return buckets === undefined || (buckets.first <= bucket && bucket <= buckets.last);
    };
    const keys = this.keyspace
      .keys()
      .filter(inBuckets)
      .filter((key) => key >= from && (to === '' || key < to) && key.startsWith(prefix))
      .sort();
    if (reverse) keys.reverse();
    const rest = keys.filter(
      (key) => cursor === undefined || (reverse ? key < cursor : key > cursor),
    );
    const page = rest.slice(0, Number(option('LIMIT') ?? 3));
    const next = page.length < rest.length ? Buffer.from(page.at(-1)!, 'latin1') : null;
    if (tokens.includes('COUNTONLY')) return [next, page.length];
    const items = page.map((key): ScanItem => {
      const { type, value, revision, expiresAt } = this.keyspace.meta({
        bucket: 0,
        database: 0,
        key,
      })!;
      const hasValue = type === STRING && !tokens.includes('KEYSONLY');
      return [
        Buffer.from(key, 'latin1'),
        hasValue ? value : Buffer.alloc(0),
        revision,
        expiresAt,
        TYPE_NAMES[type]!,
      ];
    });
    return [next, items];
  }
}

type Handler = (
  request: Routed,
  respond: (respond: RoutedResponse) => void,
  store: FakeStore,
) => void;

export interface FakeNode {
  readonly address: string;
  readonly server: GrpcServer;
  readonly store: FakeStore;
  readonly admin: Admin;
  readonly jobs: FakeJobs;
  readonly longCommands: ReturnType<typeof fakeLongCommands>;
  /** Requests that reached the router. */
  readonly requests: Routed[];
  /** Overrides request handling. Null restores the default. */
  setHandler(handler: Handler | null): void;
  setTopology(topology: Topology): void;
  /** Sets the cluster time reported to clients. Null means not yet known. */
  setNow(nowMs: number | null, wallOffsetMs?: number): void;
  setStatus(status: ClusterStatus): void;
  /** Makes probes fail with this error. Null restores success. */
  failProbes(error: RkvError | null): void;
  readonly watchers: number;
  close(): Promise<void>;
}

export const oneNodeTopology = (address: string, version = 1): Topology => ({
  clusterId: 'fake',
  version,
  nodes: [{ id: 1, grpc: address }],
  shards: [{ id: 1, firstBucket: 0, lastBucket: 255, rangeEpoch: 1, leader: 1 }],
});

export async function startFakeNode(
  options: {
    store?: FakeStore;
    listen?: string;
    watch?: WatchSource['watch'];
    auth?: GrpcServerOptions['auth'];
    limits?: Partial<GrpcServerLimits>;
    awaitTurn?: GrpcServerOptions['blocking']['awaitTurn'];
    warn?: GrpcServerOptions['logger']['warn'];
  } = {},
): Promise<FakeNode> {
  const store = options.store ?? new FakeStore();
  const requests: Routed[] = [];
  const watchers = new Set<(topology: Topology) => void>();
  let handler: Handler | null = null;
  let topology = oneNodeTopology('127.0.0.1:1');
  let status: ClusterStatus | null = null;
  let probeError: RkvError | null = null;
  let now = (): number | null => Date.now();
  let wallOffsetMs = 0;

  const router: Router = {
    execute(request, done) {
      requests.push(request);
      setImmediate(() => {
        if (handler === null) done(store.run(request));
        else handler(request, done, store);
      });
    },
  };
  const jobs = new FakeJobs();
  const longCommands = fakeLongCommands();
  const admin: Admin = {
    async status() {
      if (status === null) throw new RkvError('NOT_READY', 'no status yet');
      return status;
    },
    topology: () => topology,
    watchTopology(onChange) {
      watchers.add(onChange);
      onChange(topology);
      return () => watchers.delete(onChange);
    },
    async transferLeader(shard, toNode) {
      if (shard !== 1) throw new RkvError('NOT_FOUND', `there is no shard ${shard}`, { shard });
      if (toNode === 9) throw new RkvError('CONFLICT', 'node 9 has no replica of shard 1');
    },
    async probe() {
      if (probeError !== null) throw probeError;
      return { shards: [1, 2, 3, 4] };
    },
    options: () => ({ engine: 'level', sync: true, replicas: 3 }),
    jobs,
    indexes: new Map(),
    settings: {} as Admin['settings'],
    longCommands: longCommands.service,
    diagnostics: {} as Admin['diagnostics'],
    balance: async (verb) => ({
      paused: verb === 'pause',
      steps: [],
      jobs: [],
      leaving: [],
      nodes: [],
    }),
    undrainNode: async () => undefined,
    unpinLeader: async () => undefined,
    cordonNode: async () => undefined,
    uncordonNode: async () => undefined,
    removeNode: async () => undefined,
    backup: {} as Admin['backup'],
    archiverLease: {} as Admin['archiverLease'],
    changeFeed: {} as Admin['changeFeed'],
    restore: {} as Admin['restore'],
    localRead: async (database, key) =>
      store.keyspace.execute({ name: 'get', database, args: [key] }) as Uint8Array | null,
  };
  const server = await startGrpcServer({
    listen: options.listen ?? '127.0.0.1:0',
    router,
    blocking: { awaitTurn: options.awaitTurn ?? (() => errorReply('LIMIT', 'ERR no queues')) },
    admin,
    clientMemory: new ClientMemory(new MemoryBudget(), options.limits?.bufferBytes),
    scheduler: new RequestScheduler(systemClock),
    clock: systemClock,
    kv: new KvService(router, systemClock),
    watches: new WatchApi({ watch: options.watch ?? (() => Readable.from([])) }, systemClock),
    auth: options.auth ?? memoryAccessControl().auth,
    isReady: () => true,
    reflection: false,
    metrics: new ApiMetrics(),
    logger: { ...silentLogger, warn: options.warn ?? (() => undefined) },
    now: () => now(),
    wallOffsetMs: () => wallOffsetMs,
    limits: { ...DEFAULT_GRPC_LIMITS, ...options.limits },
  });
  topology = oneNodeTopology(server.address);
  return {
    address: server.address,
    admin,
    server,
    store,
    jobs,
    longCommands,
    requests,
    setHandler(next) {
      handler = next;
    },
    setTopology(next) {
      topology = next;
      for (const watcher of watchers) watcher(next);
    },
    setNow(next, offsetMs = 0) {
      now = () => next;
      wallOffsetMs = offsetMs;
    },
    setStatus(next) {
      status = next;
    },
    failProbes(error) {
      probeError = error;
    },
    get watchers() {
      return watchers.size;
    },
    close: () => server.close(100),
  };
}
