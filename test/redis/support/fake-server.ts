/**
 * A RESP server with real sockets and a fake router. Requests complete manually or in a seeded
 * order, so any ordering that a test observes comes from the server.
 */

import { randomUUID } from 'node:crypto';
import { type Reply, replyBytes } from '../../../src/api/reply.js';
import type { ReadMode } from '../../../src/api/request.js';
import { BlockingService } from '../../../src/cluster/blocking/blocking-service.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import type { RoutedResponse, Router } from '../../../src/cluster/router/types.js';
import { systemClock } from '../../../src/common/clock.js';
import { LiveOptions } from '../../../src/config/live-options.js';
import { defaultOptions } from '../../../src/config/options.js';
import type { Request } from '../../../src/kv/request.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { SlotMaps } from '../../../src/redis/discovery/slot-maps.js';
import type { RespShardInfo } from '../../../src/redis/discovery/topology.js';
import { startRespServer } from '../../../src/redis/server.js';
import type {
  RespLimits,
  RespNodeView,
  RespServer,
  RespServerOptions,
} from '../../../src/redis/types.js';
import { ClientMemory } from '../../../src/server/client-pool.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { WriteFence } from '../../../src/server/write-fence.js';
import type { NodeId } from '../../../src/shard/ids.js';
import { longBudget, MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { memoryAccessControl } from '../../server/auth/support.js';
import { silentErrors } from '../../support/error-reporter.js';
import { isolatedPubSub } from './isolated-pubsub.js';

const MAX_PREFIX_BYTES = 1024 * 1024;

export interface HeldRequest {
  /** The command's name, or the kind of another request. */
  readonly name: string;
  readonly args: readonly Uint8Array[];
  readonly work: Request;
  readonly read: ReadMode;
  /** Executes the command and responds. */
  finish(): void;
  respond(respond: RoutedResponse): void;
}

/**
 * Manual completion, or a function that picks the pending request to complete in each iteration.
 */
export type CompletionOrder = 'manual' | ((waiting: number) => number);

export class FakeRouter implements Router {
  readonly keyspace = Object.assign(new MemoryKeyspace(), { budget: longBudget() });
  readonly held: HeldRequest[] = [];
  executed = 0;
  maxInFlight = 0;
  readonly #completionOrder: CompletionOrder;
  #armed = false;

  constructor(completionOrder: CompletionOrder) {
    this.#completionOrder = completionOrder;
  }

  execute: Router['execute'] = ({ work, read }, done) => {
    this.executed++;
    const held: HeldRequest = {
      ...(work.kind === 'command'
        ? { name: work.name, args: work.args }
        : { name: work.kind, args: [] }),
      work,
      read,
      finish: () => held.respond(this.#run(work)),
      respond: (reply) => {
        this.held.splice(this.held.indexOf(held), 1);
        done(reply);
      },
    };
    this.held.push(held);
    this.maxInFlight = Math.max(this.maxInFlight, this.held.length);
    if (this.#completionOrder !== 'manual') this.#arm(this.#completionOrder);
  };

  /** Like the real router, runs only a prefix of a group that has large replies. */
  #run(work: Request): Reply {
    if (work.kind !== 'group') return this.keyspace.execute(work);
    const replies: Reply[] = [];
    let bytes = 0;
    for (const member of work.members) {
      const reply = this.keyspace.execute(member);
      replies.push(reply);
      bytes += replyBytes(reply);
      if (bytes > MAX_PREFIX_BYTES) break;
    }
    return replies;
  }

  #arm(choose: (waiting: number) => number): void {
    if (this.#armed) return;
    this.#armed = true;
    setImmediate(() => {
      this.#armed = false;
      const chosen = this.held[choose(this.held.length)];
      chosen?.finish();
      if (this.held.length > 0) this.#arm(choose);
    });
  }
}

export interface FakeServer {
  readonly server: RespServer;
  readonly router: FakeRouter;
  readonly address: string;
  readonly clusterAddress: string;
}

/** Three shards on three nodes. Shard 3 has no leader. */
export const SHARDS: readonly RespShardInfo[] = [
  { id: 1, firstSlot: 0, lastSlot: 8191, rangeEpoch: 1, leader: 1, nodes: [1, 2, 3] },
  { id: 2, firstSlot: 8192, lastSlot: 12287, rangeEpoch: 1, leader: 2, nodes: [1, 2, 3] },
  { id: 3, firstSlot: 12288, lastSlot: 16383, rangeEpoch: 1, leader: null, nodes: [2, 3] },
];

function fakeNode(nodeId: number): RespNodeView {
  const liveOptions = new LiveOptions({ options: defaultOptions() });
  const stored = new Map<string, string | null>();
  const findShard = (bucket: number): RespShardInfo | undefined =>
    SHARDS.find((shard) => shard.firstSlot <= bucket * 64 && bucket * 64 <= shard.lastSlot);
  return {
    nodeId,
    clusterId: '0123456789abcdef',
    release: '0.0.0-test',
    sentinel: { discover: async () => null, failover: async () => false, onChange: () => {} },
    options: { sentinelMasterName: 'mymaster', electionMs: 1000 },
    shards: () => SHARDS,
    nodes: () =>
      [1, 2, 3].map((id) => ({
        id,
        redis: `127.0.0.1:${7401 + 10 * id}`,
        redisCluster: id === 3 ? '0.0.0.0:7434' : `127.0.0.1:${7404 + 10 * id}`,
        sentinel: id === 3 ? null : `127.0.0.1:${7405 + 10 * id}`,
        host: `10.0.0.${id}`,
        alive: id !== 3,
        connectedAt: id === 2 ? 1_700_000_000_000 : null,
      })),
    leaderOf: (bucket) => findShard(bucket)?.leader ?? null,
    hasVoter: (bucket) => findShard(bucket)?.nodes.includes(nodeId) ?? false,
    isIsolated: () => false,
    longCommands: {
      killScripts: async () => ({ killed: 0, unkillable: 0, unreachable: [] }),
      list: async () => ({ commands: [], omitted: 0, unreachable: [] }),
    },
    settings: {
      liveOptions,
      async ensure(_user, values) {
        for (const [name, value] of values) stored.set(name, value);
        liveOptions.apply(stored);
      },
    },
    memoryStatus: () => ({
      limitBytes: 2048,
      source: 'option',
      residentBytes: 0,
      sharedBytes: 1024,
      usedBytes: { longCommands: 7 },
    }),
    peerReplicas: async () => [],
    localStats: () => ({
      wal: { bytes: 0, writable: true },
      shards: [{ id: 1, isLeader: true, keys: [3, 2], expires: [1, 0], bytes: 99, applied: 7 }],
      expiredKeys: 4,
      forwarded: 5,
    }),
    now: () => Date.now(),
  };
}

const quiet = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** Pub/sub and blocking commands for a node without peers or shard leaders. */
function isolatedServices(router: Router): Pick<RespServerOptions, 'blocking' | 'pubsub'> {
  const messenger = new Messenger(
    1 as NodeId,
    {
      call: () => Promise.reject(new Error('no peers')),
    },
    silentErrors(),
  );
  const routing = {
    route: () => null,
    leader: () => null,
    onChange: () => undefined,
    newSession: randomUUID,
    clusterVersion: () => 0,
  };
  return {
    pubsub: isolatedPubSub(messenger, new RequestScheduler(systemClock)),
    blocking: new BlockingService({
      clock: systemClock,
      messenger,
      router,
      routing,
      scheduler: new RequestScheduler(systemClock),
      options: { requestTimeoutMs: 5000 },
      memory: new MemoryBudget(),
    }),
  };
}

function fencedServices(inner: Router) {
  const router = new WriteFence(systemClock).guard(inner);
  return { router, ...isolatedServices(router) };
}

/** Slot maps of a node whose peers are all reachable, and have advertised the same maps. */
export function slotMapsOf(node: RespNodeView): SlotMaps {
  const messenger: Messenger = new Messenger(
    node.nodeId as NodeId,
    {
      call: (_, method, body) => new Promise((respond) => messenger.serve(method, body, respond)),
    },
    silentErrors(),
  );
  const nodes = () => node.nodes().map((peer) => ({ ...peer, alive: true }));
  return new SlotMaps({ ...node, nodes }, messenger, systemClock, false);
}

/** Server options for one of the three nodes. */
export const serverOptions = (
  router: Router,
  nodeId = 1,
  clientBytes?: number,
): RespServerOptions => ({
  clientMemory: new ClientMemory(new MemoryBudget(), clientBytes),
  listen: '127.0.0.1:0',
  listenCluster: '127.0.0.1:0',
  listenSentinel: null,
  ...fencedServices(router),
  keyChanges: { follow: async () => undefined, unfollow: () => undefined },
  scheduler: new RequestScheduler(systemClock),
  clock: systemClock,
  logger: quiet,
  auth: memoryAccessControl().auth,
  node: fakeNode(nodeId),
  startReplicationWait: () => {
    throw new Error('the fake router records no written buckets');
  },
  peerClients: { run: async () => [] },
  slotMaps: slotMapsOf(fakeNode(nodeId)),
  debugCommand: false,
});

export async function startFakeServer(
  completionOrder: CompletionOrder = () => 0,
  limits: Partial<RespLimits> = {},
  debugCommand = false,
): Promise<FakeServer> {
  const router = new FakeRouter(completionOrder);
  const options = serverOptions(router);
  // A time slice that ends on a busy machine would divide the groups that such a test expects.
  if (completionOrder === 'manual') options.scheduler.charge = () => undefined;
  const server = await startRespServer({ ...options, debugCommand, limits });
  return {
    server,
    router,
    address: server.address ?? '',
    clusterAddress: server.clusterAddress ?? '',
  };
}
