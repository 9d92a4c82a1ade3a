/** A real gRPC server backed by an in-memory map, with hooks for injecting failures. */

import type { RoutedRequest, RoutedResponse, Router } from '../../../src/cluster/router/types.js';
import { toByteKey } from '../../../src/common/bytes.js';
import { systemClock } from '../../../src/common/clock.js';
import type { Buckets } from '../../../src/common/commands/buckets.js';
import { specByCode } from '../../../src/common/commands/table.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, Revision } from '../../../src/common/ids.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { ApiMetrics } from '../../../src/common/metrics.js';
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import type { ClusterStatus, Topology } from '../../../src/common/status.js';
import type { Admin } from '../../../src/server/admin.js';
import { startGrpcServer } from '../../../src/server/grpc/server.js';
import type {
  GrpcServer,
  GrpcServerLimits,
  GrpcServerOptions,
} from '../../../src/server/grpc/types.js';
import { KvService } from '../../../src/server/kv-service.js';
import { createValidator } from '../../../src/server/validator.js';
import { FakeJobs } from './fake-jobs.js';

interface Stored {
  value: Buffer;
  revision: number;
  expiresAt: number | null;
  /** Set for types other than string. */
  type?: string;
}

/** State shared by the nodes of a fake cluster: the data and the deduplication table. */
export class FakeStore {
  readonly data = new Map<string, Stored>();
  readonly replies = new Map<string, Reply>();
  revision = 0;
  applied = 0;

  run(request: RoutedRequest): Reply {
    const { requestId, command } = request;
    const key = requestId === null ? null : `${requestId.session}/${requestId.sequence}`;
    const cached = key === null ? undefined : this.replies.get(key);
    if (cached !== undefined) return cached;
    const reply = this.#apply(command, request.buckets);
    if (key !== null) this.replies.set(key, reply);
    return reply;
  }

  #put(key: Uint8Array, value: Uint8Array): Stored {
    this.applied++;
    const stored = { value: Buffer.from(value), revision: ++this.revision, expiresAt: null };
    this.data.set(toByteKey(key), stored);
    return stored;
  }

  #item(key: Uint8Array): Reply {
    const stored = this.data.get(toByteKey(key));
    if (stored === undefined) return { kind: 'null' };
    return {
      kind: 'item',
      value: stored.value,
      revision: stored.revision as Revision,
      expiresAt: stored.expiresAt as EpochMs | null,
    };
  }

  #integer = (value: number | bigint): Reply => ({ kind: 'integer', value: BigInt(value) });

  #delete(keys: readonly Uint8Array[]): Reply {
    return this.#integer(keys.filter((key) => this.data.delete(toByteKey(key))).length);
  }

  #written(applied: boolean, revision: number, previous: Uint8Array | null): Reply {
    return { kind: 'written', applied, revision: revision as Revision, previous };
  }

  #apply({ code, args }: Command, buckets?: Buckets): Reply {
    const [key, second, third] = args as [Uint8Array, Uint8Array, Uint8Array];
    const old = key === undefined ? undefined : this.data.get(toByteKey(key));
    const tokens = args.slice(2).map((token) => toByteKey(token));
    switch (specByCode(code)?.name) {
      case 'get':
        return this.#item(key);
      case 'set': {
        const previous = tokens.includes('GET') ? (old?.value ?? null) : null;
        if (tokens.includes('NX') && old !== undefined) {
          return this.#written(false, old.revision, previous);
        }
        const stored = this.#put(key, second);
        const px = tokens.indexOf('PX');
        if (px >= 0) stored.expiresAt = Date.now() + Number(tokens[px + 1]);
        return this.#written(true, stored.revision, previous);
      }
      case 'del':
      case 'mdel':
        return this.#delete(args);
      case 'exists':
        return this.#integer(args.filter((one) => this.data.has(toByteKey(one))).length);
      case 'incr': {
        const from = old === undefined ? 0n : BigInt(old.value.toString());
        const to = from + BigInt(toByteKey(second));
        this.#put(key, Buffer.from(to.toString()));
        return this.#integer(to);
      }
      case 'append': {
        const value = Buffer.concat([old?.value ?? Buffer.alloc(0), second]);
        this.#put(key, value);
        return this.#integer(value.length);
      }
      case 'mget':
        return { kind: 'list', items: args.map((one) => this.#item(one)) };
      case 'mset':
        for (let i = 0; i < args.length; i += 2) this.#put(args[i]!, args[i + 1]!);
        return this.#integer(args.length / 2);
      case 'expire':
        if (old !== undefined) old.expiresAt = Date.now() + Number(tokens[0] ?? toByteKey(third));
        return this.#integer(old === undefined ? 0 : 1);
      case 'persist': {
        const had = old !== undefined && old.expiresAt !== null;
        if (old !== undefined) old.expiresAt = null;
        return this.#integer(had ? 1 : 0);
      }
      case 'ttl':
        if (old === undefined) return this.#integer(-2);
        return this.#integer(old.expiresAt === null ? -1 : Math.max(0, old.expiresAt - Date.now()));
      case 'cas':
      case 'cad': {
        if (old === undefined || !old.value.equals(second)) {
          return this.#written(false, old?.revision ?? 0, null);
        }
        if (third !== undefined) return this.#written(true, this.#put(key, third).revision, null);
        this.data.delete(toByteKey(key));
        return this.#written(true, ++this.revision, null);
      }
      case 'scan':
        return this.#scan(args, tokens, buckets);
      default:
        throw new Error(`the fake has no command ${code}`);
    }
  }

  #scan(args: readonly Uint8Array[], tokens: readonly string[], buckets?: Buckets): Reply {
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
    const keys = [...this.data.keys()]
      .filter(inBuckets)
      .filter((key) => key >= from && (to === '' || key < to) && key.startsWith(prefix))
      .sort();
    if (reverse) keys.reverse();
    const rest = keys.filter(
      (key) => cursor === undefined || (reverse ? key < cursor : key > cursor),
    );
    const page = rest.slice(0, Number(option('LIMIT') ?? 3));
    const next = page.length < rest.length ? Buffer.from(page.at(-1)!, 'latin1') : null;
    if (tokens.includes('COUNTONLY')) {
      const cursorReply: Reply = next === null ? { kind: 'null' } : { kind: 'bytes', bytes: next };
      return { kind: 'list', items: [this.#integer(page.length), cursorReply] };
    }
    const items = page.map((key) => {
      const stored = this.data.get(key)!;
      return {
        key: Buffer.from(key, 'latin1'),
        value: tokens.includes('KEYSONLY') ? Buffer.alloc(0) : stored.value,
        revision: stored.revision as Revision,
        expiresAt: stored.expiresAt as EpochMs | null,
        ...(stored.type === undefined ? {} : { type: stored.type }),
      };
    });
    return { kind: 'page', items, next };
  }
}

type Handler = (
  request: RoutedRequest,
  respond: (respond: RoutedResponse) => void,
  store: FakeStore,
) => void;

export interface FakeNode {
  readonly address: string;
  readonly server: GrpcServer;
  readonly store: FakeStore;
  readonly jobs: FakeJobs;
  /** Requests that reached the router. */
  readonly requests: RoutedRequest[];
  /** Overrides request handling. Null restores the default. */
  setHandler(handler: Handler | null): void;
  setTopology(topology: Topology): void;
  /** Sets the cluster time reported to clients. Null means not yet known. */
  setNow(nowMs: number | null): void;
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
    limits?: Partial<GrpcServerLimits>;
    warn?: GrpcServerOptions['logger']['warn'];
  } = {},
): Promise<FakeNode> {
  const store = options.store ?? new FakeStore();
  const requests: RoutedRequest[] = [];
  const watchers = new Set<(topology: Topology) => void>();
  let handler: Handler | null = null;
  let topology = oneNodeTopology('127.0.0.1:1');
  let status: ClusterStatus | null = null;
  let probeError: RkvError | null = null;
  let now = (): number | null => Date.now();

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
    balance: async (verb) => ({ paused: verb === 'pause', steps: [], jobs: [], leaving: [] }),
    serveNode: async () => undefined,
    removeNode: async () => undefined,
    localRead: async (_database, key) => store.data.get(toByteKey(key))?.value ?? null,
  };
  const server = await startGrpcServer({
    listen: options.listen ?? '127.0.0.1:0',
    router,
    admin,
    validator: createValidator(),
    clock: systemClock,
    kv: new KvService(router, createValidator(), systemClock),
    isReady: () => true,
    reflection: false,
    metrics: new ApiMetrics(),
    logger: { ...silentLogger, warn: options.warn ?? (() => undefined) },
    now: () => now(),
    ...(options.limits === undefined ? {} : { limits: options.limits }),
  });
  topology = oneNodeTopology(server.address);
  return {
    address: server.address,
    server,
    store,
    jobs,
    requests,
    setHandler(next) {
      handler = next;
    },
    setTopology(next) {
      topology = next;
      for (const watcher of watchers) watcher(next);
    },
    setNow(next) {
      now = () => next;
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
