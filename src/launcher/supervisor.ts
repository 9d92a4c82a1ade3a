/**
 * Supervises a local cluster: starts the nodes, checks readiness, restarts crashed nodes and serves
 * the control socket. It runs inside a foreground `cluster up` or as a detached process. If it
 * dies, the nodes see their IPC channels close and exit.
 */

import { randomUUID } from 'node:crypto';
import { closeSync, fstatSync, openSync, statSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { must } from '../common/assert.js';
import { ERRORS, RkvError, toRkvError } from '../common/errors.js';
import type { FileLock } from '../common/lockfile.js';
import { identifyProcess } from '../common/platform.js';
import { loadSpawn, type Program, type Spawn, startChild } from './child.js';
import { cleanUpOrphans, lockToRun } from './cleanup.js';
import { type ControlRequest, type ControlServer, startControlServer } from './control.js';
import { archiveDataDir, checkNodeData, hasPersistentData, removeDataDirs } from './data-dirs.js';
import { FaultInjector } from './fault-injector.js';
import { clusterDir } from './home.js';
import { rotateLog } from './logs.js';
import { type ClusterPlan, portLayouts } from './plan.js';
import { allocatePorts } from './ports.js';
import { Proxies } from './proxies.js';
import {
  clientProbe,
  fetchNextNodeId,
  liveEndpoints,
  type Probe,
  preloadClient,
  waitForNodes,
  waitUntilServing,
  withDeadline,
} from './readiness.js';
import { removeFiles, removeStaleReadyFiles, writeReadyFiles } from './ready-files.js';
import { type ClusterRecord, type NodeRecord, recordPath, writeRecord } from './record.js';
import { nodeOptions, prepareCredentials, readClientFiles } from './security.js';
import { PORT_WAIT_MS, SupervisedNode } from './supervised-node.js';
import { buildClusterView, type ClusterView } from './view.js';

const POLL_MS = 500;
const LOG_CHECK_MS = 2000;
/** Record fields of a node that joins an existing cluster with an empty data directory. */
const JOINING_NODE = { addresses: null, process: null, joined: true, fresh: true } as const;

/** Detects that a running cluster's directory is gone, so that no command can reach the cluster. */
class DirectoryMonitor {
  readonly #dir: string;
  readonly #recordPath: string;
  /** Kept open so that a new directory cannot reuse the inode number. */
  readonly #fd: number;
  readonly #timer: NodeJS.Timeout;
  #isLost = false;
  #stopped = false;

  /** The cluster's record must exist. `onLost` is called at most once. */
  constructor(home: string, name: string, onLost: (dir: string) => void) {
    this.#dir = clusterDir(home, name);
    this.#recordPath = recordPath(home, name);
    this.#fd = openSync(this.#dir, 'r');
    this.#timer = setInterval(() => {
      if (!this.isLost()) return;
      this.stop();
      onLost(this.#dir);
    }, POLL_MS).unref();
  }

  /** Whether the directory was deleted, emptied or replaced. Its path may belong to a new cluster. */
  isLost(): boolean {
    if (this.#isLost || this.#stopped) return this.#isLost;
    try {
      statSync(this.#recordPath);
      const [before, now] = [fstatSync(this.#fd), statSync(this.#dir)];
      this.#isLost = before.ino !== now.ino || before.dev !== now.dev;
    } catch (error) {
      this.#isLost = ['ENOENT', 'ENOTDIR', 'ESTALE'].includes(
        (error as NodeJS.ErrnoException).code ?? '',
      );
    }
    return this.#isLost;
  }

  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    clearInterval(this.#timer);
    closeSync(this.#fd);
  }
}

export interface SupervisorSettings {
  readonly plan: ClusterPlan;
  readonly program: Program;
  readonly probe?: Probe | undefined;
  /** Fetches the ID for a new node. Tests replace it. */
  readonly nextNode?: typeof fetchNextNodeId;
  /** Receives a line for the user at each step of the startup. */
  readonly onProgress?: (message: string) => void;
}

export class Supervisor {
  readonly #plan: ClusterPlan;
  readonly #settings: SupervisorSettings;
  #nodes: SupervisedNode[] = [];
  proxies: Proxies | null = null;
  readonly #faults: FaultInjector;
  #record: ClusterRecord;
  readonly #readyFiles: Set<string | null>;
  #spawn: Spawn | null = null;
  #lock: FileLock | null = null;
  #controlServer: ControlServer | null = null;
  #directory: DirectoryMonitor | null = null;
  #logRotation: NodeJS.Timeout | undefined;
  #recordWrites: Promise<void> = Promise.resolve();
  #nodeOperations: Promise<void> = Promise.resolve();
  #started: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;
  /** The most recent replace job handled for each node ID. */
  readonly #lastReplaceJob = new Map<number, number>();
  /** Rejects each pending readiness check. A race with `ended` would retain the finished ones too. */
  readonly #readinessRejecters = new Set<(error: RkvError) => void>();
  #resolveEnded!: () => void;
  /** Resolves when everything has stopped, by `stop` or by a control request. */
  readonly ended: Promise<void>;

  constructor(settings: SupervisorSettings) {
    this.#plan = settings.plan;
    this.#settings = settings;
    this.#record = settings.plan.record;
    this.#readyFiles = new Set([this.#record.readyFile]);
    this.#faults = new FaultInjector(this);
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve;
    });
  }

  /**
   * Starts the cluster and resolves when it is ready. On failure, stops all nodes and rejects with
   * `IN_USE`, `PORT_TAKEN`, `NOT_READY` or a node's own error.
   */
  start(): Promise<void> {
    this.#started = this.#start();
    return this.#started;
  }

  async #start(): Promise<void> {
    const deadline = performance.now() + this.#plan.waitMs;
    const lock = await lockToRun(this.#plan);
    if (this.#stopping !== null) {
      await lock.release();
      throw stoppingError(this.#record.name);
    }
    this.#lock = lock;
    try {
      await removeStaleReadyFiles(this.#plan);
      // Do the cleanup that a killed supervisor could not do itself.
      const { previous } = this.#plan;
      if (previous !== null) await cleanUpOrphans(previous);
      if (previous !== null && !previous.bootstrapped) await removeDataDirs(previous);
      await prepareCredentials(this.#plan.home, this.#record);
      this.#spawn = await loadSpawn();
      this.#controlServer = await startControlServer(
        (request) => this.#handleRequest(request),
        [this.#plan.home],
      );
      if (this.#stopping !== null) {
        // Shutdown ran before the control server existed, so close it here and leave the record
        // alone.
        await this.#controlServer.close();
        throw stoppingError(this.#record.name);
      }
      await this.#updateRecord({
        state: 'starting',
        supervisor: identifyProcess(process.pid),
        control: this.#controlServer.path,
      });
      this.#monitorDirectory();
      this.#startLogRotation();
      await this.#startNodes(deadline);
      await this.#waitUntilServing(deadline, this.#plan.record.bootstrapped ? [] : this.#nodes);
      await this.#updateRecord({ state: 'running' });
      await writeReadyFiles(this.#plan, this.view());
    } catch (error) {
      this.#stopping ??= this.#shutDown('failed');
      await this.#stopping;
      throw error;
    }
  }

  #monitorDirectory(): void {
    if (this.#stopping !== null) return;
    this.#directory = new DirectoryMonitor(this.#plan.home, this.#record.name, (dir) => {
      logSupervisor(`${dir} was deleted, replaced or unmounted; stopping the cluster`);
      void this.stop();
      // A graceful stop would write to paths that a new cluster may be using by now.
      this.killAll();
    });
  }

  /** The supervisor's own log needs no rotation: it gets a line only if a start or stop fails. */
  #startLogRotation(): void {
    if (this.#stopping !== null) return;
    this.#logRotation = setInterval(() => {
      for (const { log } of this.#record.nodes) rotateLog(log);
    }, LOG_CHECK_MS).unref();
  }

  get #ownsDirectory(): boolean {
    return this.#directory?.isLost() !== true;
  }

  /** The process's exit code after `ended`, unless a signal stopped it. */
  get exitCode(): number {
    return this.#ownsDirectory ? 0 : ERRORS.STORAGE_FAILED.exitCode;
  }

  view(): ClusterView {
    return buildClusterView(this.#plan.home, this.#record, this.#nodes);
  }

  /** Stops all nodes gracefully and keeps their data. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#shutDown('stopped');
    return this.#stopping;
  }

  /** Resolves when pending control responses have been written, so that the process can exit. */
  async flushResponses(): Promise<void> {
    await this.#controlServer?.flush();
  }

  /** Releases clients that wait for the supervisor to exit, if its process outlives the cluster. */
  async disconnectClients(): Promise<void> {
    await this.flushResponses();
    this.#controlServer?.disconnect();
  }

  /** Sends SIGKILL to all nodes. Used on the second Ctrl-C. */
  killAll(): void {
    for (const node of this.#nodes) node.child?.signal('SIGKILL');
  }

  async #startNodes(deadline: number): Promise<void> {
    let portError: RkvError | null = null;
    for await (const nodes of portLayouts(this.#plan)) {
      try {
        await this.#startLayout(nodes, deadline);
        return;
      } catch (error) {
        if (!(error instanceof RkvError) || error.code !== 'PORT_TAKEN') throw error;
        portError = error;
        await this.#undoLayout();
        this.#settings.onProgress?.(`${error.message}; trying the next port range`);
      }
    }
    throw (
      portError ?? new RkvError('PORT_TAKEN', 'no free port range found', { hint: '--ports auto' })
    );
  }

  async #startLayout(nodes: readonly NodeRecord[], deadline: number): Promise<void> {
    await this.#updateRecord({ nodes });
    if (this.#record.proxied) {
      this.proxies = new Proxies();
      for (const { id, ports } of nodes) await this.proxies.add(id, must(ports, 'ports').peer);
    }
    this.#nodes = nodes.map((node) => this.#supervise(node));
    this.#settings.onProgress?.(`starting ${nodes.length} node${nodes.length === 1 ? '' : 's'}`);
    for (const node of this.#nodes) node.start();
    if (this.#settings.probe === undefined) void preloadClient();
    let up = 0;
    const reportUp = (id: number) =>
      this.#settings.onProgress?.(`node ${id} is up (${++up} of ${nodes.length})`);
    for (const node of this.#nodes) void node.whenUp().then(() => reportUp(node.id), ignore);
    const { bootstrapped } = this.#plan.record;
    await waitForNodes(this.#nodes, deadline, ({ code }) => bootstrapped && code !== 'PORT_TAKEN');
    await this.#updateRecord({ bootstrapped: true });
  }

  /** Stops the nodes after a port conflict. For a new cluster, also discards its data and ID. */
  async #undoLayout(): Promise<void> {
    await this.#stopNodes();
    this.#nodes = [];
    if (this.#record.bootstrapped) return;
    await removeDataDirs(this.#record);
    await this.#updateRecord({ clusterId: randomUUID() });
  }

  #supervise(node: NodeRecord): SupervisedNode {
    return new SupervisedNode({
      id: node.id,
      log: node.log,
      restartable: this.#record.options.engine !== 'memory',
      onChange: () => this.#onChange(),
      checkCanStart: () => checkNodeData(this.#record, node.id),
      spawn: (portWaitMs) => {
        const { name: clusterName, clusterId } = this.#record;
        if (this.#stopping !== null || this.#spawn === null) throw stoppingError(clusterName);
        const dialPeers = this.proxies?.addressesFor(node.id) ?? null;
        return startChild(this.#spawn, {
          program: this.#settings.program,
          options: { ...nodeOptions(this.#plan.home, this.#record), clusterName, clusterId },
          node,
          membershipFlag: membershipFlag(this.#record, node, dialPeers),
          portWaitMs,
          dialPeers,
        });
      },
    });
  }

  #onChange(): void {
    if (this.#nodes.length === 0) return;
    const nodes = this.#record.nodes.map((entry) => {
      const node = this.#nodes.find(({ id }) => id === entry.id);
      if (node === undefined) return entry;
      const process = node.child?.identity ?? null;
      if (node.state.kind !== 'up') return { ...entry, process };
      // A node that has been up is no longer fresh.
      const { fresh: _, ...established } = entry;
      return { ...established, addresses: node.state.addresses, process };
    });
    this.#updateRecord({ nodes }).catch(ignore);
  }

  /**
   * Waits for the readiness probe. Rejects if a `required` node fails or the cluster is stopped.
   */
  async #waitUntilServing(deadline: number, required: readonly SupervisedNode[]): Promise<void> {
    this.#settings.onProgress?.('checking reads and writes on every shard');
    const { name } = this.#record;
    const { probe = clientProbe(this.view()) } = this.#settings;
    const serving = waitUntilServing(name, this.#nodes, required, deadline, probe);
    await new Promise<void>((resolve, reject) => {
      this.#readinessRejecters.add(reject);
      serving.finally(() => this.#readinessRejecters.delete(reject)).then(resolve, reject);
    });
  }

  async #handleRequest(request: ControlRequest): Promise<unknown> {
    switch (request.op) {
      case 'status':
        return this.view();
      case 'wait':
        await this.#waitReady(request.timeoutMs);
        if (request.readyFile !== undefined) this.#readyFiles.add(request.readyFile);
        return this.view();
      case 'stop':
        await this.stop();
        return this.view();
      case 'kill':
        await this.getNode(request.node).kill(request.signal, request.respawn);
        return this.view();
      case 'fault':
        return this.#faults.inject(request.fault);
      case 'heal':
        this.#faults.heal();
        return this.view();
      case 'restart':
        return this.#enqueueNodeOperation(() => this.#restart(request.node, request.timeoutMs));
      case 'add':
        return this.#enqueueNodeOperation(() => this.#add(request));
      case 'forget':
        return this.#enqueueNodeOperation(() => this.#forget(request.node));
      case 'replace':
        return this.#enqueueNodeOperation(() => this.#replace(request.node, request.job));
    }
  }

  async #waitReady(timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    await withDeadline(
      this.#started,
      deadline,
      () => 'not ready in time: the cluster is still starting',
    );
    const expected = this.#nodes.filter(({ state }) => state.kind !== 'down');
    await waitForNodes(expected, deadline, () => true);
    await this.#waitUntilServing(deadline, []);
  }

  /**
   * Restarts nodes one at a time, so that every shard keeps its quorum. Nodes that are not up go
   * first, together, because there may be no quorum without them.
   */
  async #restart(id: number | null, timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    const { name, options } = this.#record;
    if (options.engine === 'memory') {
      const message = 'cannot restart a node that uses the memory engine: it would lose its state';
      // For a single node, down and up would discard the data that the other nodes still hold.
      const hint =
        id === null
          ? `rkv cluster down --name ${name}, then up --name ${name}`
          : `rkv node replace ${id} --cluster ${name}`;
      throw new RkvError('CONFLICT', message, { hint });
    }
    const nodes = id === null ? this.#nodes : [this.getNode(id)];
    const notUp = nodes.filter(({ state }) => state.kind !== 'up');
    const others = nodes.filter((node) => !notUp.includes(node)).map((node) => [node]);
    // Do not stop a running node that could not start again.
    for (const node of others.flat()) {
      const problem = checkNodeData(this.#record, node.id);
      if (problem !== null) throw problem;
    }
    for (const batch of notUp.length > 0 ? [notUp, ...others] : others) {
      await Promise.all(batch.map((node) => node.stop()));
      // Use half the remaining time, so that the user gets the port error instead of a timeout.
      const portWaitMs = Math.max(0, Math.floor((deadline - performance.now()) / 2));
      for (const node of batch) node.start(portWaitMs);
      await waitForNodes(batch, deadline, () => false);
      await this.#waitUntilServing(deadline, batch);
    }
  }

  /**
   * Serializes node operations: concurrent ones could pick the same ID or ports, or break a quorum.
   */
  #enqueueNodeOperation(operation: () => Promise<void>): Promise<ClusterView> {
    const done = this.#nodeOperations.then(operation);
    this.#nodeOperations = done.catch(ignore);
    return done.then(() => this.view());
  }

  /**
   * Adds a node. After a timeout it is kept, so that a retry reuses it; after a failure it is
   * removed.
   */
  async #add({ labels, timeoutMs, login }: Extract<ControlRequest, { op: 'add' }>): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    const security = await readClientFiles(this.view(), login);
    const { nextNode = fetchNextNodeId } = this.#settings;
    const id = await nextNode({ endpoints: liveEndpoints(this.#nodes), timeoutMs, ...security });
    const existing = this.#record.nodes.find((candidate) => candidate.id === id);
    const entry = existing ? { ...existing, labels } : await this.#planNewNode(id, labels);
    await (existing ? this.getNode(id).stop() : this.#addProxies(entry, deadline));
    await this.#updateRecord({ nodes: [...without(this.#record.nodes, id), entry] });
    const node = this.#supervise(entry);
    this.#nodes = [...without(this.#nodes, id), node];
    try {
      node.start();
      await withDeadline(node.whenUp(), deadline, () => `node ${id} was not ready in time`);
    } catch (error) {
      if (node.state.kind === 'failed') await this.#forget(id);
      throw error;
    }
    await this.#waitUntilServing(deadline, [node]);
  }

  async #planNewNode(id: number, labels: NodeRecord['labels']): Promise<NodeRecord> {
    const { name, nodes } = this.#record;
    const dir = clusterDir(this.#plan.home, name);
    const log = join(dir, `node-${id}.log`);
    // If all data directories are `PARENT/node-ID`, the new one goes next to them.
    const parent = dirname(nodes[0]?.dataDir ?? log);
    const isShared = nodes.every((node) => node.dataDir === join(parent, `node-${node.id}`));
    const dataDir = join(isShared ? parent : dir, `node-${id}`);
    const ports = await allocatePorts(nodes, id);
    return { id, labels, dataDir, log, ports, ...JOINING_NODE };
  }

  /**
   * Opens proxies between a new node and the existing ones, and sends the existing nodes their
   * addresses. This must finish before the node joins, or they would dial it directly.
   */
  async #addProxies({ id, ports }: NodeRecord, deadline: number): Promise<void> {
    const { proxies } = this;
    if (proxies === null) return;
    const notify = async ({ id: other, child }: SupervisedNode): Promise<void> => {
      const proxyAddress = proxies.addressesFor(other).get(id);
      // A starting node accepts requests once ready. A stopped one gets the address on its next
      // start.
      if (child === null || proxyAddress === undefined) return;
      await Promise.race([child.ready, child.exit]);
      await child.addPeers(new Map([[id, proxyAddress]])).catch(() => undefined);
    };
    try {
      await proxies.add(id, must(ports, 'ports of a new node').peer);
      const notified = Promise.all(this.#nodes.map(notify));
      await withDeadline(
        notified,
        deadline,
        () => 'timed out waiting for a node; check whether it is paused',
      );
    } catch (error) {
      proxies.remove(id);
      throw error;
    }
  }

  /** Stops a node that is not a cluster member and deletes its data directory. */
  async #forget(id: number): Promise<void> {
    const node = this.getNode(id);
    await node.stop();
    this.#nodes = without(this.#nodes, id);
    this.proxies?.remove(id);
    const removed = this.#record.nodes.filter((entry) => entry.id === id);
    await this.#updateRecord({ nodes: without(this.#record.nodes, id) });
    await removeDataDirs({ ...this.#record, nodes: removed });
  }

  /**
   * Restarts a node with an empty directory. It rejoins once the cluster drops its old disk ID.
   */
  async #replace(id: number, job: number): Promise<void> {
    const previous = this.getNode(id);
    // Do not repeat this for the same job: the cluster admits only one replacement disk.
    if (this.#lastReplaceJob.get(id) === job && previous.isActive) return;
    await previous.stop();
    const nodes = this.#record.nodes.map((entry) =>
      entry.id === id ? { ...entry, ...JOINING_NODE } : entry,
    );
    await this.#updateRecord({ nodes });
    for (const entry of this.#record.nodes.filter((candidate) => candidate.id === id)) {
      await archiveDataDir(entry.dataDir);
      const node = this.#supervise(entry);
      this.#nodes = this.#nodes.map((candidate) => (candidate.id === id ? node : candidate));
      node.start(PORT_WAIT_MS);
    }
    this.#lastReplaceJob.set(id, job);
  }

  getNode(id: number): SupervisedNode {
    const node = this.#nodes.find((candidate) => candidate.id === id);
    if (node !== undefined) return node;
    throw new RkvError('NOT_FOUND', `cluster '${this.#record.name}' has no node ${id}`);
  }

  /** Never rejects, so that `ended` resolves even if a cleanup step fails. */
  async #shutDown(state: 'stopped' | 'failed'): Promise<void> {
    const steps = {
      'stopping the nodes': () => this.#stopNodes(),
      // After a failed bootstrap, keep the logs but remove data that would block the next attempt.
      'removing new data': () =>
        state === 'failed' &&
        !this.#record.bootstrapped &&
        this.#ownsDirectory &&
        removeDataDirs(this.#record),
      'removing the ready file': () => removeFiles([...this.#readyFiles]),
      'updating cluster.json': () => this.#updateRecord({ state, supervisor: null, control: null }),
      'closing the control socket': () => this.#controlServer?.close(),
      'releasing the lock': () => this.#ownsDirectory && this.#lock?.release(),
    };
    // Without the lock, nothing was started and the record belongs to another process.
    if (this.#lock !== null) {
      for (const [name, step] of Object.entries(steps)) {
        try {
          await step();
        } catch (thrown) {
          logSupervisor(`${name} failed: ${toRkvError(thrown).message}`);
        }
      }
    }
    this.#directory?.stop();
    clearInterval(this.#logRotation);
    this.#resolveEnded();
    for (const reject of this.#readinessRejecters) reject(stoppingError(this.#record.name));
  }

  /** Stops all nodes concurrently, since there is no node left to transfer leadership to. */
  async #stopNodes(): Promise<void> {
    this.#faults.heal();
    await Promise.all(this.#nodes.map((node) => node.stop()));
    this.proxies?.close();
    this.proxies = null;
  }

  /** Updates the record and persists it. Writes are serialized. */
  #updateRecord(changes: Partial<ClusterRecord>): Promise<void> {
    this.#record = { ...this.#record, ...changes };
    this.#recordWrites = this.#recordWrites
      .catch(ignore)
      .then(() => (this.#ownsDirectory ? writeRecord(this.#plan.home, this.#record) : undefined));
    return this.#recordWrites;
  }
}

const ignore = (): void => undefined;

const without = <T extends { readonly id: number }>(nodes: readonly T[], id: number): T[] =>
  nodes.filter((candidate) => candidate.id !== id);

const stoppingError = (name: string): RkvError =>
  new RkvError('CANCELLED', `cluster '${name}' is being stopped`);

/**
 * Writes a line to stderr, the supervisor's log. Synchronous and never throws, because the error
 * being logged may be that the log's own disk is full.
 */
export function logSupervisor(message: string): void {
  try {
    writeSync(2, `${new Date().toISOString()} ${message}\n`);
  } catch {
    // There is nowhere else to report this.
  }
}

/**
 * Returns the `--bootstrap` or `--join` flag for a node, or null for a single node that already has
 * data.
 *
 * All bootstrap nodes get the same list. After the first start, the list only helps a node with
 * damaged cluster metadata to find its peers. It then includes every node, so that no node can form
 * a quorum alone.
 */
function membershipFlag(
  record: ClusterRecord,
  node: NodeRecord,
  dialPeers: ReadonlyMap<number, string> | null,
): string | null {
  const peerAddress = ({ ports }: NodeRecord): string => `127.0.0.1:${ports?.peer}`;
  const { nodes } = record;
  const others = nodes.filter(({ id }) => id !== node.id);
  if (others.length === 0 && (node.joined === true || hasPersistentData(record))) return null;
  if (node.joined === true) {
    const addresses = others.map((other) => dialPeers?.get(other.id) ?? peerAddress(other));
    return `--join=${addresses.join(',')}`;
  }
  const bootstrapNodes = hasPersistentData(record)
    ? nodes
    : nodes.filter(({ joined }) => joined !== true);
  return `--bootstrap=${bootstrapNodes.map((peer) => `${peer.id}=${peerAddress(peer)}`).join(',')}`;
}
