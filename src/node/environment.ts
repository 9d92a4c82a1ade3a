/**
 * A node's access to the outside world: clock, randomness, files and network. `systemEnvironment`
 * is the real one; the simulator runs the same node code in its own.
 */

import { randomBytes, randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { join } from 'node:path';
import type { WatchSource } from '../api/watch.js';
import type { BlockingService } from '../cluster/blocking/blocking-service.js';
import { type DataDir, type DataDirOptions, openDataDir } from '../cluster/membership/data-dir.js';
import type { LongCommands } from '../cluster/txn/long/long-commands.js';
import type { CommandWorker } from '../cluster/txn/long/protocol.js';
import { WorkerThread } from '../cluster/txn/long/worker-thread.js';
import { type Clock, systemClock } from '../common/clock.js';
import type { Logger } from '../common/logging/logger.js';
import { type MemoryPlan, planMemory } from '../config/memory.js';
import type { Options } from '../config/options.js';
import { readPeerSecrets } from '../config/peer-secret-file.js';
import type { StateMachine } from '../kv/state-machine.js';
import type { monitorMemory } from '../memory/gc.js';
import type { TraceEvent } from '../raft/types.js';
import type { RaftStore } from '../raftstore/raft-store.js';
import { startRespServer } from '../redis/server.js';
import type { RespServer, RespServerOptions } from '../redis/types.js';
import { openGrpcTransport } from '../rpc/transport/grpc-transport.js';
import type { GrpcTransportOptions } from '../rpc/transport/options.js';
import type { PeerAuth } from '../rpc/transport/peer-auth.js';
import { MAX_PENDING_HANDSHAKES } from '../rpc/transport/pending-handshakes.js';
import { resolveAddresses, sendPreJoin } from '../rpc/transport/pre-join.js';
import type { Transport } from '../rpc/transport/transport.js';
import { startGrpcServer } from '../server/grpc/server.js';
import type { GrpcServer, GrpcServerOptions } from '../server/grpc/types.js';
import type { HttpServer, HttpServerOptions } from '../server/http/types.js';
import { TlsAcceptor } from '../server/tls/acceptor.js';
import { CertificateStore } from '../server/tls/certificate-store.js';
import type { GroupId } from '../shard/ids.js';
import { type DiskSpaceFs, nodeDiskSpaceFs } from '../storage/disk-space.js';
import { openLevelStore } from '../storage/engine/level-store.js';
import { openMemoryStore } from '../storage/engine/memory-store.js';
import type { OrderedStore } from '../storage/engine/ordered-store.js';
import { type DamagedStore, lockDamagedStore } from '../storage/engine/store-lock.js';
import { FileMonitor, type FileMonitorOptions } from '../storage/file-monitor.js';
import type { IndexLimits } from '../storage/store/index/types.js';
import type { NodeState } from '../storage/store/node-state.js';
import { type LogFs, nodeLogFs } from '../storage/wal/fs.js';
import type { Log } from '../storage/wal/log.js';
import { readCpuQuota, readMemoryLimit } from './cgroups.js';
import { checkPortsAvailable } from './startup/listen-ports.js';

/** Hooks that let the simulator observe or wrap a node's components. */
export interface NodeObserver {
  /** Receives trace events from a group's Raft core. */
  trace(group: GroupId, event: TraceEvent): void;
  /** Called before the replicas are opened. */
  raftStore(raftStore: RaftStore): void;
  watch?(source: WatchSource): void;
  blocking?(service: BlockingService): void;
  longCommands?(commands: LongCommands): void;
  store?(store: NodeState): void;
  log(log: Log): Log;
  machine(group: GroupId, machine: StateMachine): StateMachine;
}

/** Cumulative milliseconds that a thread has run, and has waited for a core. */
export interface ThreadTime {
  readonly cpuMs: number;
  readonly waitMs: number;
}

/** Network access for a node that has no identity yet. */
export interface PreJoinTransport {
  /** Resolves `host:port` to addresses. Returns none if the lookup fails or times out. */
  resolve(address: string, timeoutMs: number): Promise<readonly string[]>;
  /** Sends one pre-join RPC to a peer port. */
  readonly call: typeof sendPreJoin;
}

export interface Environment {
  /** The process ID shown in the cluster status. */
  readonly pid: number;
  readonly clock: Clock;
  mainThreadTime(): ThreadTime;
  /** Cumulative milliseconds that the event loop has run or blocked. Absent if it cannot block. */
  eventLoopActiveMs?(): number;
  /** Cumulative milliseconds that all threads have run, and the cores that they may currently use. */
  processCpu(): { readonly cpuMs: number; readonly cores: number };
  /** Returns an integer from 0 to `bound` - 1. */
  random(bound: number): number;
  randomBytes(count: number): Buffer;
  openDataDir(request: DataDirOptions): Promise<DataDir>;
  /** The file system used by the WAL. */
  readonly files: LogFs;
  readonly diskSpace: DiskSpaceFs;
  /** Absent if files cannot disappear. */
  createFileMonitor?(options: FileMonitorOptions): FileMonitor;
  /** Opens the storage engine of a data directory. */
  openStore(dir: string, options: Options): Promise<OrderedStore>;
  /** Locks a data directory's store without opening it. If absent, stores are not rebuilt. */
  lockDamagedStore?(dir: string): Promise<DamagedStore>;
  openTransport(options: GrpcTransportOptions): Promise<Transport>;
  /** Checks that all listen ports are free. Absent if port conflicts are impossible. */
  checkPortsAvailable?(options: Options): Promise<void>;
  /** Reaches peer ports before this node is a member. */
  readonly preJoin: PreJoinTransport;
  /** Secures every connection that the node accepts or dials. Absent without a certificate. */
  readonly tls?: Awaited<ReturnType<typeof openTls>>;
  /** Authenticates peers by the shared secret. `startNode` sets it unless the node has a certificate. */
  readonly peerAuth?: PeerAuth;
  readPeerSecrets(path: string): Promise<readonly string[]>;
  startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer>;
  planMemory(options: Options): MemoryPlan;
  /** Absent unless the node has its process to itself. */
  readonly monitorMemory?: typeof monitorMemory;
  /** @param memoryBytes - The memory limit of one command. */
  startCommandWorker(memoryBytes: number): CommandWorker;
  /** Records deleted per store cleanup batch. The default suits a real disk. */
  readonly cleanupBatchRecords?: number;
  /** See `NodeStateOptions.indexLimits`. */
  readonly indexLimits?: Partial<IndexLimits>;
  /** See `NodeStateOptions.syncReadBudgetMs`. */
  readonly syncReadBudgetMs?: number;
  /** Absent if the environment does not support Redis clients. */
  startRespServer?(options: RespServerOptions): Promise<RespServer>;
  /** Absent if the environment does not support HTTP clients. */
  loadHttpServer?(): Promise<(options: HttpServerOptions) => Promise<HttpServer>>;
  readonly observer: NodeObserver | null;
}

/** Read once, so that all components and the metrics see the same plan. */
const hostMemory = {
  containerBytes: readMemoryLimit() ?? process.constrainedMemory(),
  machineBytes: totalmem(),
};

/** The size of libuv's thread pool. */
const poolThreads = Number(process.env.UV_THREADPOOL_SIZE) || 4;
/** Reads leave a thread each to the WAL, a batch write, a compaction and a memtable flush. */
const WRITE_THREADS = 4;
const MIN_READ_SLOTS = 2;

function openStore(dir: string, options: Options): Promise<OrderedStore> {
  if (options.engine === 'memory') return openMemoryStore();
  const { reserved, tableIndexBytes } = systemEnvironment.planMemory(options);
  return openLevelStore(join(dir, 'db'), {
    blockCacheBytes: reserved.blockCache,
    tableIndexBytes,
    writeBufferBytes: options.levelWriteBufferBytes,
    readSlots: Math.max(poolThreads - WRITE_THREADS, MIN_READ_SLOTS),
  });
}

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Measures this thread. `process.threadCpuUsage` omits run-queue time. */
function threadTimeMeter(): () => ThreadTime {
  const last = { cpuMs: 0, waitMs: 0, processMs: 0, activeMs: 0 };
  return () => {
    try {
      const schedstat = readFileSync('/proc/thread-self/schedstat', 'latin1');
      const [cpuNs = 0, waitNs = 0] = schedstat.split(' ').map(Number);
      if (cpuNs > 0) return { cpuMs: cpuNs / 1e6, waitMs: waitNs / 1e6 };
    } catch {
      // Not Linux, or out of file descriptors.
    }
    // The thread ran no longer than the event loop was active, or than the whole process ran.
    const processMs = processCpuMs();
    const activeMs = performance.eventLoopUtilization().active;
    const cpuMs = last.cpuMs + Math.min(processMs - last.processMs, activeMs - last.activeMs);
    return { ...Object.assign(last, { cpuMs, waitMs: activeMs - cpuMs, processMs, activeMs }) };
  };
}

export const systemEnvironment: Environment = {
  pid: process.pid,
  planMemory: (options) => planMemory(options, hostMemory),
  startCommandWorker: (memoryBytes) => new WorkerThread(memoryBytes),
  clock: systemClock,
  mainThreadTime: threadTimeMeter(),
  eventLoopActiveMs: () => performance.eventLoopUtilization().active,
  processCpu: () => ({ cpuMs: processCpuMs(), cores: readCpuQuota() ?? availableParallelism() }),
  random: (bound) => randomInt(bound),
  randomBytes: (count) => randomBytes(count),
  openDataDir,
  files: nodeLogFs,
  diskSpace: nodeDiskSpaceFs,
  createFileMonitor: (options) => new FileMonitor(options),
  openStore,
  lockDamagedStore: (dir) => lockDamagedStore(join(dir, 'db')),
  openTransport: openGrpcTransport,
  checkPortsAvailable,
  preJoin: { resolve: resolveAddresses, call: sendPreJoin },
  readPeerSecrets,
  startGrpcServer,
  startRespServer,
  loadHttpServer: async () => (await import('../server/http/server.js')).startHttpServer,
  observer: null,
};

/** Across all client ports. Large enough for thousands of clients that reconnect at once. */
const MAX_CLIENT_HANDSHAKES = 4096;

/**
 * Loads the node's certificate. Call `close` after the node has stopped.
 *
 * @throws {RkvError} `USAGE` if the certificate cannot be used.
 */
export async function openTls(options: Options, clock: Clock, logger: Logger) {
  const certificates = await CertificateStore.open(options, clock, logger);
  const shared = { certificates, clock, logger };
  const peers = new TlsAcceptor({
    ...shared,
    requires: 'node',
    maxPending: MAX_PENDING_HANDSHAKES,
  });
  const clients = new TlsAcceptor({
    ...shared,
    requires: options.tlsClientAuth ? 'client' : 'none',
    maxPending: Math.min(MAX_CLIENT_HANDSHAKES, options.maxConnections),
  });
  const close = (): void => {
    certificates.close();
    clients.closePending();
    peers.closePending();
  };
  return { certificates, peers, clients, close };
}
