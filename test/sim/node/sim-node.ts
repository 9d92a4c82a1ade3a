/**
 * A simulated machine: persistent hardware (disk, store, clock) and a succession of processes that
 * run the real node code. Also acts as the process supervisor.
 */

import { sleep } from '../../../src/common/clock.js';
import { type ErrorCode, RkvError, toRkvError } from '../../../src/common/errors.js';
import type { Logger } from '../../../src/common/logging/logger.js';
import { planMemory } from '../../../src/config/memory.js';
import type { Options } from '../../../src/config/options.js';
import type { Environment } from '../../../src/node/environment.js';
import { startNode } from '../../../src/node/node.js';
import type { JoinOptions, RunningNode } from '../../../src/node/types.js';
import { type GroupId, type NodeId, nodeId } from '../../../src/shard/ids.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { ReadMeter } from '../../../src/storage/engine/read-meter.js';
import type { IndexStore } from '../../../src/storage/store/index/index-store.js';
import type { IndexLimits } from '../../../src/storage/store/index/types.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import type { LockedDir } from '../../../src/tools/recover/survivor.js';
import { InlineWorker } from '../../support/inline-worker.js';
import type { Coverage } from '../coverage.js';
import { SimDataDir } from '../disk/data-dir.js';
import { Disk } from '../disk/disk.js';
import { auditRecords, hasDamagedRecord } from '../invariants/clean-stores.js';
import { createModelDisk, type ModelDisk } from '../model-store/model-disk.js';
import { OsCache, type OsCacheOptions } from '../model-store/os-cache.js';
import type { Network } from '../network/network.js';
import { createPreJoinClient } from '../network/pre-join.js';
import { SimTransport } from '../network/transport.js';
import { type HardwareClock, Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import type { Timeline } from '../world/timeline.js';
import { GcTracker, hasFlushedRecords } from './gc-tracker.js';
import type { Observer, Running } from './observer.js';
import { SIMULATED_CLUSTER_PORT, SIMULATED_REDIS_PORT } from './redis-port.js';

export interface SimNodeDeps {
  readonly id: number;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly rng: Rng;
  readonly coverage: Coverage;
  readonly options: Options;
  readonly gcBatchSize: number;
  readonly syncReadBudgetMs: number;
  readonly osCache?: OsCacheOptions | undefined;
  readonly indexLimits?: Partial<IndexLimits> | undefined;
  readonly keyCacheBytes: number;
  readonly cpuMsPerWrite: number;
  readonly bootstrapNodes: ReadonlyMap<NodeId, string>;
  readonly observer: Observer;
  /** Called when the node exits with an error that no injected fault explains. */
  readonly onBug: (node: SimNode, error: unknown) => void;
}

/** Join timeout of a node with a replaced disk. */
const JOIN_TIMEOUT_MS = 5_000;
/** Delay before the supervisor restarts an exited node. */
const RESTART_MS = 300;

export class SimNode {
  readonly id: NodeId;
  readonly disk: Disk;
  readonly store: ModelDisk;
  readonly hardwareClock: HardwareClock;
  readonly #gcTracker: GcTracker;
  readonly deps: SimNodeDeps;
  running: Running | null = null;
  /** Why the node is permanently down, or null. */
  retired: string | null = null;
  /** Restart automatically after an exit. Until this is set, healing a fault restarts the node. */
  supervised = false;
  /** Partitioned from its peers but still reachable by clients. */
  isolated = false;
  /** While set, a leader on this node answers read-like writes as if its lease never ended. */
  hasBrokenLease = false;
  /** When that last happened, in simulated time. */
  brokenLeaseUsedAt = -Infinity;
  /** Fatal errors that the injected faults justify. */
  readonly expectedFatalErrors = new Set<ErrorCode>();
  /** Set if a test injects apply failures. Otherwise a halted replica is a bug. */
  mayHalt = false;
  /** The disk has been restored from a snapshot, and not replaced since. */
  isRolledBack = false;
  /** Set if a test gives the node another reason to be fenced. Otherwise that is a bug. */
  mayBeFenced = false;
  /** The fatal error that last ended a process. */
  lastError: RkvError | null = null;
  /** Lets the node set a damaged store aside instead of exiting. */
  rebuildsStore = false;
  hasReportedDamage = false;
  /** Where each group's log started when the last process died. */
  #compacted = new Map<GroupId, number>();
  /** Main-thread time that the node reports for each write it leads. It delays nothing. */
  cpuMsPerWrite: number;
  /** Returns the simulated time that a worker computes before its next call. */
  workerDelayMs = (): number => 0;
  readonly labels: Record<string, string> = {};
  dataDir: SimDataDir;
  #boots = 0;
  /** Set after a disk loss, when the node must rejoin the cluster. */
  #joinOptions: JoinOptions | null = null;

  constructor(deps: SimNodeDeps) {
    this.deps = deps;
    this.id = nodeId(deps.id);
    this.cpuMsPerWrite = deps.cpuMsPerWrite;
    this.disk = new Disk(deps.rng.fork(), deps.coverage);
    this.disk.onRenamed = (name) => {
      if (name.endsWith('.wal')) deps.observer.onSegment(this.id);
    };
    this.store = createModelDisk(deps.rng.fork(), (run) => {
      const process = this.running?.process;
      if (process?.tryEffect()) this.disk.submit(process, 'store', run);
    });
    if (deps.osCache) this.store.osCache = new OsCache(deps.osCache, () => this.running?.process);
    this.#gcTracker = new GcTracker(deps.coverage, (step) => deps.observer.onGc(this.id, step));
    this.store.onBatch = (changes) => this.#gcTracker.onBatch(changes);
    this.hardwareClock = { rate: 1, wallOffset: 1_800_000_000_000 };
    this.dataDir = new SimDataDir(this.disk);
  }

  get up(): boolean {
    return this.running?.process.alive === true;
  }

  get serving(): boolean {
    return this.up && this.running?.grpc != null && this.running.node !== null;
  }

  /** Returns the state of each replica that is not installing a snapshot. */
  states(): ShardState[] {
    const replicas = [...(this.running?.raftStore?.replicas.values() ?? [])];
    return replicas.flatMap(({ stateMachine }) =>
      stateMachine === null ? [] : [stateMachine.state],
    );
  }

  get indexes(): IndexStore | undefined {
    return this.up ? this.running?.store?.indexes : undefined;
  }

  /** Checks the store for garbage and inconsistencies, and counts its collections. */
  auditStore(): { readonly problem: string | null; readonly collections: number } {
    const states = this.states();
    if (states.some(hasFlushedRecords))
      return { problem: 'records of a flushed database remain', collections: 0 };
    // Injected corruption in records that are never read is not repaired.
    if (this.store.counts.corruptRecords > 0 && hasDamagedRecord(this.store.records()))
      return { problem: null, collections: 0 };
    const spans = states.flatMap(({ descriptor }) => descriptor.spans);
    return auditRecords(
      this.store.records(),
      new Set(spans.map(({ storagePrefix }) => storagePrefix)),
    );
  }

  get isFenced(): boolean {
    return this.dataDir.identity?.fenced !== undefined;
  }

  get paused(): boolean {
    return this.running?.process.paused === true;
  }

  #spawn(): Running {
    const { timeline } = this.deps;

    this.#boots++;
    const process = new Process(this.id, this.#boots, timeline, this.hardwareClock);
    const running: Running = {
      process,
      transport: null,
      raftStore: null,
      restored: null,
      grpc: null,
      node: null,
    };
    this.running = running;
    return running;
  }

  /** Opens a stopped node's directory for an offline tool, in a process that can be killed like a node. */
  async lockOffline(): Promise<LockedDir> {
    const running = this.#spawn();
    return {
      dataDir: {
        ...this.dataDir.openOffline(running.process),
        release: async () => this.kill('the tool exits', false),
      },
      options: this.deps.options,
      environment: { ...this.#environment(running), observer: null },
    };
  }

  start(): void {
    const { timeline, coverage, observer } = this.deps;
    if (this.up || this.retired !== null) return;
    const running = this.#spawn();
    timeline.log(`node ${this.id} starts, boot ${this.#boots}`);
    if (this.#boots > 1) coverage.hit('recovery: restart');
    observer.onStart(this.id);
    const { options, bootstrapNodes } = this.deps;
    const logger = this.#logger();
    const join = this.#joinOptions;
    const nodeOptions = {
      options,
      bootstrap: join === null ? bootstrapNodes : null,
      join,
      labels: this.labels,
    };
    startNode(nodeOptions, logger, this.#environment(running)).then(
      (node) => this.#onStarted(running, node),
      (error: unknown) => this.#onExited(running, error),
    );
  }

  #onStarted(running: Running, node: RunningNode): void {
    if (!running.process.alive) return;
    running.node = node;
    this.deps.timeline.log(`node ${this.id} is up`);
    void node.failed.then((error) => this.#onExited(running, error));
  }

  /** Handles a fatal error. The node may be restarted unless its data is corrupt. */
  #onExited(running: Running, thrown: unknown): void {
    const { process } = running;
    if (!process.alive) return;
    const error = thrown instanceof RkvError ? thrown : toRkvError(thrown);
    this.deps.timeline.log(`node ${this.id} exited: ${error.code} ${error.message}`);
    this.deps.coverage.hit(`node exit: ${error.code}`);
    this.lastError = error;
    // This holds even where other faults justify the same error code.
    if (this.isFenced && !this.isRolledBack && !this.mayBeFenced)
      this.deps.onBug(this, `fenced without a rollback: ${error.message}`);
    // Startup waits only a few seconds for disk space; a later attempt may succeed.
    const isOutOfSpace =
      running.node === null && error.code === 'FULL' && this.disk.wasFullFor(process);
    const isFencedExit = this.isFenced && error.code === 'WRONG_IDENTITY';
    if (!isOutOfSpace && !isFencedExit && !this.expectedFatalErrors.has(error.code))
      this.deps.onBug(this, thrown);
    // A misread is transient, so the next start can succeed.
    const { misreadCount } = this.disk;
    if (error.code === 'CORRUPT' && misreadCount === 0) this.retired = error.message;
    this.disk.misreadCount = 0;
    this.kill('fatal error', false);
    if (this.supervised)
      this.deps.timeline.after(RESTART_MS, null, 'supervisor', () => this.start());
  }

  /** Kills the process immediately. `powerCut` also loses unsynced data. */
  kill(reason: string, powerCut: boolean): void {
    const { running } = this;
    if (running === null || !running.process.alive) return;
    running.process.onDeath = () => undefined;
    running.process.die(reason);
    this.#afterDeath(running, reason, powerCut);
  }

  /** Gives a stopped node an empty disk, so that its next start looks like its first. */
  wipe(groups: readonly GroupId[]): void {
    this.isRolledBack = false;
    this.disk.replace();
    this.store.wipe();
    this.dataDir = new SimDataDir(this.disk, `-after-${this.#boots}`);
    this.deps.observer.onDiskLost(this.id, groups);
  }

  /** Replaces a stopped node's directory with a copy that ran in a cloned cluster. */
  restoreFromClone(): void {
    this.dataDir.restoreFromClone();
    this.mayBeFenced = true;
  }

  /** Takes an atomic snapshot of the disk. Returns a function that kills the node and restores it. */
  snapshotDisk(): (groups: readonly GroupId[]) => void {
    const parts = [this.disk.snapshot(), this.store.snapshot(), this.dataDir.snapshot()];
    return (groups) => {
      this.kill('disk restored from a snapshot', false);
      for (const restore of parts) restore();
      this.isRolledBack = true;
      this.deps.observer.onDiskLost(this.id, groups);
    };
  }

  /** Wipes the disk and configures the node to rejoin, which requires a replace job. */
  loseDisk(groups: readonly GroupId[]): void {
    const { bootstrapNodes } = this.deps;
    this.wipe(groups);
    const addresses = [...bootstrapNodes].flatMap(([id, address]) =>
      id === this.id ? [] : [address],
    );
    this.#joinOptions = {
      addresses,
      timeoutMs: JOIN_TIMEOUT_MS,
      nodeId: this.id,
      immutableOptions: {},
    };
    this.expectedFatalErrors.add('WRONG_IDENTITY').add('NOT_READY');
    this.retired = null;
  }

  /** Cancels any scheduled crash and restarts the node if it is down. */
  revive(): void {
    this.running?.process.crashAfter(null);
    this.start();
  }

  /** Schedules a crash after `calls` more side effects. */
  killSoon(calls: number, powerCut: boolean): void {
    const { running } = this;
    if (running === null) return;
    running.process.onDeath = (reason) => this.#afterDeath(running, reason, powerCut);
    running.process.crashAfter(calls);
  }

  #afterDeath(running: Running, reason: string, powerCut: boolean): void {
    const { timeline, coverage, observer } = this.deps;
    timeline.log(`node ${this.id} is dead${powerCut ? ' (power cut)' : ''}: ${reason}`);
    coverage.hit(powerCut ? 'fault: power cut' : 'fault: process killed');
    this.#gcTracker.onDeath(this.states());
    if (running.raftStore !== null) {
      const groups = [...running.raftStore.replicas.keys()];
      this.#compacted = new Map(
        groups.map((it) => [it, running.log?.lastCompacted(it)?.index ?? 0]),
      );
    }
    running.transport?.end(!powerCut);
    running.raftStore = null;
    running.grpc = null;
    running.transport = null;
    if (powerCut) {
      this.disk.powerCut();
      this.store.cutPower();
    } else {
      this.disk.onProcessKilled();
      this.store.crashProcess();
    }
    observer.onDeath(this.id);
  }

  #environment(running: Running): Environment {
    const { process } = running;
    const rng = this.deps.rng.fork();
    const files = this.disk.files(process);
    const observer = this.isRolledBack ? this.deps.observer.withoutWatchers() : this.deps.observer;
    const damagedStore = {
      release: async () => undefined,
      setAside: async () => {
        if (process.tryEffect()) {
          this.store.wipe();
          this.hasReportedDamage = false;
          observer.onSetAside(this.id, this.#compacted);
        }
        return 'db/damaged';
      },
    };
    return {
      pid: process.boot,
      clock: process,
      mainThreadTime: this.#threadTimeMeter(running),
      processCpu: () => ({ cpuMs: 0, cores: 1 }),
      random: (bound) => rng.below(bound),
      randomBytes: (count) => rng.bytes(count),
      openDataDir: (request) => this.dataDir.open(request, process),
      files,
      diskSpace: files,
      // A process that died during this event must not take the store lock.
      openStore: async (_dir, { engine }) => {
        if (!process.alive) return new Promise(() => undefined);
        if (engine === this.deps.options.engine) return this.#openStore();
        return createModelDisk(rng.fork(), (run) => process.defer(run)).open();
      },
      ...(this.rebuildsStore ? { lockDamagedStore: async () => damagedStore } : {}),
      startCommandWorker: () =>
        new InlineWorker(() => {
          const ms = this.workerDelayMs();
          return ms === 0 ? null : sleep(process, ms);
        }),
      planMemory: (options) => {
        const plan = planMemory(options, { machineBytes: Infinity });
        const bytes = this.deps.keyCacheBytes;
        const reserved = { ...plan.reserved, keyCache: bytes, tombstones: bytes };
        const caches = { pageCacheBytes: bytes, recordCacheBytes: bytes, keyListBytes: bytes };
        return { ...plan, reserved, ...caches };
      },
      cleanupBatchRecords: this.deps.gcBatchSize,
      syncReadBudgetMs: this.deps.syncReadBudgetMs,
      indexLimits: this.deps.indexLimits ?? {},
      openTransport: async (options) => {
        const transport = new SimTransport(this.deps.network, process, options);
        running.transport = transport;
        return transport;
      },
      // The option holds the secrets themselves, separated by commas.
      readPeerSecrets: async (path) => path.split(','),
      preJoin: createPreJoinClient(this.deps.network, process, this.id),
      startGrpcServer: async (options) => {
        running.grpc = options;
        return { address: `sim-${this.id}:2`, close: async () => undefined };
      },
      startRespServer: async (options) => {
        running.resp = options;
        const clusterAddress =
          options.listenCluster === SIMULATED_CLUSTER_PORT ? `sim-${this.id}:4` : null;
        return {
          address: options.listen === SIMULATED_REDIS_PORT ? `sim-${this.id}:5` : null,
          clusterAddress,
          sentinelAddress: null,
          clients: () => [],
          close: async () => undefined,
        };
      },
      observer: observer.instrument(this.id, running),
    };
  }

  #threadTimeMeter(running: Running): Environment['mainThreadTime'] {
    const countedWrites = new WeakMap<object, number>();
    let measuredAt = this.deps.timeline.now;
    let cpuMs = 0;
    return () => {
      let writes = 0;
      for (const replica of running.raftStore?.replicas.values() ?? []) {
        writes += replica.requests.traffic.writes - (countedWrites.get(replica) ?? 0);
        countedWrites.set(replica, replica.requests.traffic.writes);
      }
      const { now } = this.deps.timeline;
      cpuMs += Math.min(now - measuredAt, writes * this.cpuMsPerWrite);
      measuredAt = now;
      return { cpuMs, waitMs: 0 };
    };
  }

  #openStore(): OrderedStore {
    const clock = { now: () => this.deps.timeline.now, idleMs: () => 0 };
    this.store.readMeter = this.rebuildsStore ? new ReadMeter(clock) : null;
    const store = this.store.open();
    this.#gcTracker.onOpened(this.store.keys());
    return store;
  }

  #logger(): Logger {
    const { timeline } = this.deps;
    const write = (fields: Readonly<Record<string, unknown>>, text: string): void => {
      timeline.log(`node ${this.id}: ${text} ${JSON.stringify(fields)}`);
      this.deps.observer.onLog(this.id, text, fields);
    };
    const noop = (): void => undefined;
    const logger: Logger = {
      trace: noop,
      debug: noop,
      info: write,
      warn: write,
      error: (fields, text) => {
        write(fields, text);
        if (text.startsWith('the store is damaged')) this.hasReportedDamage = true;
        if (text.startsWith('replica halted') && this.up && !this.mayHalt)
          this.deps.onBug(this, fields.stack);
      },
      child: () => logger,
    };
    return logger;
  }
}
