/**
 * A simulated machine: persistent hardware (disk, store, clock) and a succession of processes that
 * run the real node code. Also acts as the process supervisor.
 */

import { type ErrorCode, RkvError, toRkvError } from '../../../src/common/errors.js';
import { type GroupId, type NodeId, nodeId } from '../../../src/common/ids.js';
import type { Logger } from '../../../src/common/logging/logger.js';
import type { Options } from '../../../src/config/options.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { GrpcServerOptions } from '../../../src/server/grpc/types.js';
import type { Environment } from '../../../src/server/node/environment.js';
import { startNode } from '../../../src/server/node/node.js';
import type { JoinOptions, RunningNode } from '../../../src/server/node/types.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import type { RestoredLog } from '../../../src/storage/wal/log.js';
import type { Coverage } from '../coverage.js';
import { SimDataDir } from '../disk/data-dir.js';
import { Disk } from '../disk/disk.js';
import { lookAtStore } from '../invariants/clean-stores.js';
import { createModelDisk, type ModelDisk } from '../model-store/model-disk.js';
import type { Network } from '../network/network.js';
import { strangers } from '../network/strangers.js';
import { SimTransport } from '../network/transport.js';
import type { Chance } from '../world/chance.js';
import { type Hands, Process } from '../world/process.js';
import type { Timeline } from '../world/timeline.js';
import { CleanUp, hasWiped } from './clean-up.js';
import type { Observer } from './observer.js';

export interface SimNodeParts {
  readonly id: number;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly chance: Chance;
  readonly coverage: Coverage;
  readonly options: Options;
  readonly cleanUpRows: number;
  readonly founders: ReadonlyMap<NodeId, string>;
  readonly observer: Observer;
  /** Called when the node exits with an error that no injected fault explains. */
  readonly onBug: (node: SimNode, error: unknown) => void;
}

/** A node's current process and its components. */
export interface Running {
  readonly process: Process;
  transport: SimTransport | null;
  host: RaftStore | null;
  /** WAL contents at startup. */
  restored: RestoredLog | null;
  door: GrpcServerOptions | null;
  node: RunningNode | null;
}

/** Join timeout of a node with a replaced disk. */
const JOIN_MS = 5_000;
/** Delay before the supervisor restarts an exited node. */
const RESTART_MS = 300;

export class SimNode {
  readonly id: NodeId;
  readonly disk: Disk;
  readonly store: ModelDisk;
  readonly hands: Hands;
  readonly #cleanUp: CleanUp;
  readonly parts: SimNodeParts;
  running: Running | null = null;
  /** Why the node is permanently down, or null. */
  retired: string | null = null;
  /** Restart automatically after an exit. Until this is set, healing a fault restarts the node. */
  supervised = false;
  /** Partitioned from its peers but still reachable by clients. */
  cutOff = false;
  /** Fatal errors that the injected faults justify. */
  readonly mayEndBy = new Set<ErrorCode>();
  #dataDir: SimDataDir;
  #boots = 0;
  /** Set after a disk loss, when the node must rejoin the cluster. */
  #joins: JoinOptions | null = null;

  constructor(parts: SimNodeParts) {
    this.parts = parts;
    this.id = nodeId(parts.id);
    this.disk = new Disk(parts.chance.fork(), parts.coverage);
    this.disk.onNamed = (name) => {
      if (name.endsWith('.wal')) parts.observer.onSegment(this.id);
    };
    this.store = createModelDisk(parts.chance.fork(), (run) => {
      const process = this.running?.process;
      if (process?.acts()) this.disk.submit(process, 'store', run);
    });
    this.#cleanUp = new CleanUp(parts.coverage, (step) => parts.observer.onCleanUp(this.id, step));
    this.store.onBatch = (changes) => this.#cleanUp.onBatch(changes);
    this.hands = { rate: 1, wallOffset: 1_800_000_000_000 };
    this.#dataDir = new SimDataDir(this.disk);
  }

  get up(): boolean {
    return this.running?.process.alive === true;
  }

  get serving(): boolean {
    return this.up && this.running?.door != null && this.running.node !== null;
  }

  /** Returns the state of each replica that is not installing a snapshot. */
  states(): ShardState[] {
    const replicas = [...(this.running?.host?.replicas.values() ?? [])];
    return replicas.flatMap(({ machine }) => (machine === null ? [] : [machine.state]));
  }

  /** Checks the store for garbage and inconsistencies, and counts its collections. */
  look(): { readonly problem: string | null; readonly collections: number } {
    const states = this.states();
    if (states.some(hasWiped))
      return { problem: 'records of a flushed database remain', collections: 0 };
    const pieces = states.flatMap(({ descriptor }) => descriptor.pieces);
    const found = lookAtStore(this.store.rowsNow(), new Set(pieces.map(({ space }) => space)));
    // Injected corruption in records that are never read is not repaired.
    return this.store.counts.rottenRows > 0 ? { problem: null, collections: 0 } : found;
  }

  get paused(): boolean {
    return this.running?.process.paused === true;
  }

  start(): void {
    const { timeline, coverage, observer } = this.parts;
    if (this.up || this.retired !== null) return;
    this.#boots++;
    const process = new Process(this.id, this.#boots, timeline, this.hands);
    const running: Running = {
      process,
      transport: null,
      host: null,
      restored: null,
      door: null,
      node: null,
    };
    this.running = running;
    timeline.say(`node ${this.id} starts, boot ${this.#boots}`);
    if (this.#boots > 1) coverage.hit('recovery: restart');
    observer.onStart(this.id);
    const { options, founders } = this.parts;
    const logger = this.#logger();
    const join = this.#joins;
    const nodeOptions = { options, bootstrap: join === null ? founders : null, join, labels: {} };
    startNode(nodeOptions, logger, this.#environment(running)).then(
      (node) => this.#onStarted(running, node),
      (error: unknown) => this.#onEnded(running, error),
    );
  }

  #onStarted(running: Running, node: RunningNode): void {
    if (!running.process.alive) return;
    running.node = node;
    this.parts.timeline.say(`node ${this.id} is up`);
    void node.failed.then((error) => this.#onEnded(running, error));
  }

  /** Handles a fatal error. The node may be restarted unless its data is corrupt. */
  #onEnded(running: Running, thrown: unknown): void {
    const { process } = running;
    if (!process.alive) return;
    const error = thrown instanceof RkvError ? thrown : toRkvError(thrown);
    this.parts.timeline.say(`node ${this.id} exited: ${error.code} ${error.message}`);
    this.parts.coverage.hit(`node exit: ${error.code}`);
    // Startup waits only a few seconds for disk space; a later attempt may succeed.
    const hasNoRoom = running.node === null && error.code === 'FULL' && this.disk.isShort;
    if (!hasNoRoom && !this.mayEndBy.has(error.code)) this.parts.onBug(this, thrown);
    // A misread is transient, so the next start can succeed.
    const { misreadsGiven } = this.disk;
    if (error.code === 'CORRUPT' && misreadsGiven === 0) this.retired = error.message;
    this.disk.misreadsGiven = 0;
    this.kill('fatal error', false);
    if (this.supervised) this.parts.timeline.in(RESTART_MS, null, 'supervisor', () => this.start());
  }

  /** Kills the process immediately. `powerCut` also loses unsynced data. */
  kill(why: string, powerCut: boolean): void {
    const { running } = this;
    if (running === null || !running.process.alive) return;
    running.process.onDeath = () => undefined;
    running.process.die(why);
    this.#afterDeath(running, why, powerCut);
  }

  /** Gives a stopped node an empty disk, so that its next start looks like its first. */
  wipe(groups: readonly GroupId[]): void {
    this.disk.replace();
    this.store.wipe();
    this.#dataDir = new SimDataDir(this.disk, `-after-${this.#boots}`);
    this.parts.observer.onDiskLost(this.id, groups);
  }

  /** Replaces a stopped node's directory with a copy that ran in a cloned cluster. */
  startElsewhere(): void {
    this.#dataDir.startElsewhere();
  }

  /** Wipes the disk and configures the node to rejoin, which requires a replace job. */
  loseDisk(groups: readonly GroupId[]): void {
    const { founders } = this.parts;
    this.wipe(groups);
    const addresses = [...founders].flatMap(([id, address]) => (id === this.id ? [] : [address]));
    this.#joins = { addresses, timeoutMs: JOIN_MS, nodeId: this.id, immutableOptions: {} };
    this.mayEndBy.add('WRONG_IDENTITY').add('NOT_READY');
    this.retired = null;
  }

  /** Cancels any scheduled crash and restarts the node if it is down. */
  revive(): void {
    this.running?.process.dieAt(null);
    this.start();
  }

  /** Schedules a crash after `calls` more side effects. */
  killSoon(calls: number, powerCut: boolean): void {
    const { running } = this;
    if (running === null) return;
    running.process.onDeath = (why) => this.#afterDeath(running, why, powerCut);
    running.process.dieAt(calls);
  }

  #afterDeath(running: Running, why: string, powerCut: boolean): void {
    const { timeline, coverage, observer } = this.parts;
    timeline.say(`node ${this.id} is dead${powerCut ? ' (power cut)' : ''}: ${why}`);
    coverage.hit(powerCut ? 'fault: power cut' : 'fault: process killed');
    this.#cleanUp.onDeath(this.states());
    running.transport?.end(!powerCut);
    running.host = null;
    running.door = null;
    running.transport = null;
    if (powerCut) {
      this.disk.powerCut();
      this.store.cutPower();
    } else {
      this.disk.killed();
      this.store.crashProcess();
    }
    observer.onDeath(this.id);
  }

  #environment(running: Running): Environment {
    const { process } = running;
    const chance = this.parts.chance.fork();
    const files = this.disk.files(process);
    return {
      pid: process.boot,
      clock: process,
      random: (bound) => chance.below(bound),
      randomBytes: (count) => chance.bytes(count),
      openDataDir: (request) => this.#dataDir.open(request, process),
      files,
      diskSpace: files,
      // A process that died during this event must not take the store lock.
      openStore: async () => (process.alive ? this.#openStore() : new Promise(() => undefined)),
      cleanupBatchRecords: this.parts.cleanUpRows,
      openTransport: async (options) => {
        const transport = new SimTransport(this.parts.network, process, options);
        running.transport = transport;
        return transport;
      },
      preJoin: strangers(this.parts.network, process, this.id),
      startGrpcServer: async (options) => {
        running.door = options;
        return { address: `sim-${this.id}:2`, close: async () => undefined };
      },
      observer: this.parts.observer.witness(this.id, running),
    };
  }

  #openStore(): OrderedStore {
    const store = this.store.open();
    this.#cleanUp.onOpened(this.store.keysNow());
    return store;
  }

  #logger(): Logger {
    const { timeline } = this.parts;
    const write = (fields: Readonly<Record<string, unknown>>, text: string): void => {
      timeline.say(`node ${this.id}: ${text} ${JSON.stringify(fields)}`);
      this.parts.observer.onLog(this.id, text, fields);
    };
    const quiet = (): void => undefined;
    const logger: Logger = {
      trace: quiet,
      debug: quiet,
      info: write,
      warn: write,
      error: write,
      child: () => logger,
    };
    return logger;
  }
}
