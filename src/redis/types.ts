/** Options, limits and dependencies of the RESP server. */

import type { MemoryStatus } from '../api/status.js';
import type { BlockingService } from '../cluster/blocking/blocking-service.js';
import type { PubSub } from '../cluster/pubsub/pubsub.js';
import type { Router } from '../cluster/router/types.js';
import type { ClusterSettings } from '../cluster/settings.js';
import type { LongCommandService } from '../cluster/txn/long/long-command-service.js';
import type { KeyChangeFeed } from '../cluster/watch/key-change-feed.js';
import type { Clock } from '../common/clock.js';
import type { TlsTerminator } from '../common/listener.js';
import type { Logger } from '../common/logging/logger.js';
import type { ApiMetrics } from '../common/metrics.js';
import type { Options } from '../config/options.js';
import type { AccessControl } from '../server/auth/access-control.js';
import type { ClientMemory } from '../server/client-pool.js';
import type { RedisGateway } from '../server/redis-gateway.js';
import type { RequestScheduler } from '../server/scheduler.js';
import type { SlowRequests } from '../server/slow-requests.js';
import type { PeerClients } from './admin/client-commands.js';
import type { RequestLimits } from './codec/request-parser.js';
import type { Client } from './connection/client.js';
import type { Sentinel } from './discovery/sentinel.js';
import type { SlotMaps } from './discovery/slot-maps.js';
import type { Topology } from './discovery/topology.js';
import type { StartReplicationWait } from './replication-wait.js';

export interface RespLimits extends RequestLimits {
  /**
   * Maximum connections across all listeners. A further one replaces a connection that has not
   * logged in, or else gets an error and is closed.
   */
  readonly connections: number;
  /** In-flight requests at which a connection is paused. */
  readonly inFlight: number;
  /** In-flight request bytes at which a connection is paused. */
  readonly inFlightBytes: number;
  /** Unsent reply bytes at which a connection's commands stop running. */
  readonly unsentBytes: number;
  /** Unsent reply bytes at which a connection is closed. Large replies count only if the client stalls. */
  readonly outputBytes: number;
  /** Unsent bytes at which a pub/sub subscriber is disconnected, if below `outputBytes`. */
  readonly subscriberOutputBytes: number;
  /** Unexecuted request bytes buffered for a client that is not reading its replies. */
  readonly inputBytes: number;
  /** Bytes of a user's large requests, arriving or running, at which further ones are not read. */
  readonly largeRequestBytes: number;
  /** Total memory of the clients that have not logged in. */
  readonly anonymousBufferBytes: number;
  /** A connection at `inputBytes` or `outputBytes` is closed if the client reads nothing for this long. */
  readonly stallTimeoutMs: number;
  /** Largest reply of KEYS. */
  readonly keysReplyBytes: number;
  /** Timeout of each routed request, unless it becomes a long command. */
  readonly timeoutMs: number;
  /** Maximum staleness of reads after READONLY. With 0, they are linearizable. */
  readonly staleReadMs: number;
  /** The `redisOrder` setting. See ordering.ts. */
  readonly order: 'connection' | 'slot';
}

const KIB = 1024;
const MIB = 1024 * KIB;

/** An unpacked argument takes far more memory than its bytes on the wire. */
const BYTES_PER_ARGUMENT = 64;

/** The limits that follow from the size of the largest request. */
export const requestSizeLimits = (bytes: number) => ({
  maxRequestBytes: bytes,
  maxArguments: Math.floor(bytes / BYTES_PER_ARGUMENT),
  sizeOption: 'memory',
});

export const DEFAULT_RESP_LIMITS: RespLimits = {
  maxInlineBytes: 64 * KIB,
  // As in Redis. Only a RESTORE payload can be this long, if the limit on the request allows it.
  maxBulkBytes: 512 * MIB,
  ...requestSizeLimits(256 * MIB),
  connections: 10_000,
  inFlight: 4096,
  inFlightBytes: 32 * MIB,
  unsentBytes: 8 * MIB,
  outputBytes: 256 * MIB,
  subscriberOutputBytes: 32 * MIB,
  inputBytes: 64 * MIB,
  largeRequestBytes: 128 * MIB,
  anonymousBufferBytes: 64 * MIB,
  stallTimeoutMs: 10_000,
  keysReplyBytes: 1024 * MIB,
  timeoutMs: 5000,
  staleReadMs: 0,
  order: 'connection',
};

/** This node's identity and its view of the cluster, for INFO, CLUSTER and SENTINEL. */
export interface RespNodeView extends Topology {
  readonly release: string;
  readonly settings: Pick<ClusterSettings, 'liveOptions' | 'ensure'>;
  readonly sentinel: Pick<Sentinel, 'discover' | 'failover' | 'onChange'>;
  readonly options: Pick<Options, 'sentinelMasterName' | 'electionMs'>;
  readonly longCommands: Pick<LongCommandService, 'killScripts' | 'list'>;
  /** Whether this node has not heard from a quorum for an election timeout. */
  isIsolated(): boolean;
  localStats(): LocalStats;
  /** The replicas of other nodes, leaving out the nodes that are down or do not respond. */
  peerReplicas(nodes: readonly number[]): Promise<LocalStats['shards']>;
  memoryStatus(): MemoryStatus;
  /** The time that the cluster agrees on, or else the local wall clock, in Unix milliseconds. */
  now(): number;
}

export interface LocalStats {
  /** Shards with a local replica. `keys` and `expires` are counts indexed by database (0 to 15). */
  readonly shards: readonly {
    readonly id: number;
    readonly isLeader: boolean;
    readonly keys: readonly number[];
    readonly expires: readonly number[];
    readonly bytes: number;
    readonly applied: number;
  }[];
  /** Expired keys that the local replicas have removed since the node started. */
  readonly expiredKeys: number;
  /** Number of requests forwarded to other nodes. */
  readonly forwarded: number;
  /** Null for the memory engine. */
  readonly wal: { readonly bytes: number; readonly writable: boolean } | null;
}

/** The disk space of a node's spools. */
export interface SpoolSpace {
  readonly dir: string;
  /** Free bytes above the disk's reserve, or null without a disk. */
  availableBytes(): number | null;
}

export interface RespServerOptions {
  /** host:port for standalone clients. Port 0 selects a free port; null disables the listener. */
  readonly listen: string | null;
  /** Like `listen`, for cluster clients. */
  readonly listenCluster: string | null;
  /** Like `listen`, for Sentinel discovery. */
  readonly listenSentinel: string | null;
  /** Absent for a plaintext port. */
  readonly terminateTls?: TlsTerminator;
  readonly router: Router;
  readonly blocking: BlockingService;
  readonly pubsub: PubSub;
  readonly keyChanges: Pick<KeyChangeFeed, 'follow' | 'unfollow'>;
  readonly auth: AccessControl;
  readonly clientMemory: ClientMemory;
  readonly scheduler: RequestScheduler;
  readonly clock: Clock;
  readonly metrics?: ApiMetrics;
  /** The slow log that all APIs share. By default, the server has its own. */
  readonly slowRequests?: SlowRequests | undefined;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly node: RespNodeView;
  readonly slotMaps: SlotMaps;
  readonly startReplicationWait: StartReplicationWait;
  readonly peerClients: Pick<PeerClients, 'run'>;
  /** If absent, large replies must fit in memory. */
  readonly spoolSpace?: SpoolSpace;
  /** Enables the DEBUG command. */
  readonly debugCommand: boolean;
  /** Overrides of the default limits. */
  readonly limits?: Partial<RespLimits>;
}

export interface RespServer {
  /** The bound host:port, or null if disabled. */
  readonly address: string | null;
  readonly clusterAddress: string | null;
  readonly sentinelAddress: string | null;
  /** Absent in an environment without HTTP. */
  readonly gateway?: RedisGateway;
  /** The connections of the data ports and the Sentinel port. */
  clients(): Client[];
  /** Waits up to `graceMs` for in-flight requests, then closes every connection. */
  close(graceMs?: number): Promise<void>;
}
