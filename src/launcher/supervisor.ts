/**
 * Supervises a local cluster: starts the nodes, checks readiness, restarts crashed nodes and serves
 * the control socket. It runs inside a foreground `cluster up` or as a detached process. If it
 * dies, the nodes see their IPC channels close and exit.
 */
import { randomUUID } from 'node:crypto';
import { RkvError } from '../common/errors.js';
import { type FileLock, identifyProcess } from '../common/lockfile.js';
import { loadSpawn, type Program, type Spawn, startChild } from './child.js';
import { type ControlDoor, type ControlRequest, openControl } from './control.js';
import { Faults } from './faults.js';
import { firstRecord } from './first-record.js';
import { entryNow, entryOf, openWays, planNewNode, renewed, stateless } from './growth.js';
import { takeAll } from './last-steps.js';
import { lockToRun } from './lock.js';
import { SupervisedNode } from './node.js';
import { whyNotStart } from './own-data.js';
import { type ClusterPlan, layouts, type NodePlan, optionsOf } from './plan.js';
import type { NodePorts } from './ports.js';
import { takenPorts } from './ports.js';
import { clientProbe, nextNodeOf, type Probe, warmProbe } from './probe.js';
import { Proxies } from './proxies.js';
import { allAnswered, endpointsOf, mustServe } from './readiness.js';
import { removeFiles, removeStale, writeReadyFiles } from './ready-files.js';
import { type ClusterRecord, type NodeRecord, writeRecord } from './record.js';
import { removeNewData, removeRemains, setAside } from './remains.js';
import { restartInTurn } from './restart.js';
import { PORT_WAIT_MS } from './restart-policy.js';
import type { Progress, SupervisorSettings } from './supervisor-settings.js';
import { type ClusterView, viewOf } from './view.js';
import { within } from './within.js';

export class Supervisor {
  readonly #plan: ClusterPlan;
  readonly #nextNode: typeof nextNodeOf;
  readonly #program: Program;
  readonly #probe: Probe;
  readonly #onProgress: (progress: Progress) => void;
  #nodes: SupervisedNode[] = [];
  #proxies: Proxies | null = null;
  readonly #faults: Faults;
  #record: ClusterRecord;
  readonly #readyFiles: Set<string | null>;
  #spawn: Spawn | null = null;
  #lock: FileLock | null = null;
  #door: ControlDoor | null = null;
  #writing: Promise<void> = Promise.resolve();
  #changing: Promise<void> = Promise.resolve();
  #started: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;
  /** The most recent replace job handled for each node ID. */
  readonly #renewedFor = new Map<number, number>();
  #announceEnd!: () => void;
  /** Resolves when everything has stopped, by `stop` or by a control request. */
  readonly ended: Promise<void>;

  constructor(settings: SupervisorSettings) {
    this.#plan = settings.plan;
    this.#program = settings.program;
    this.#probe = settings.probe ?? clientProbe;
    this.#nextNode = settings.nextNode ?? nextNodeOf;
    this.#onProgress = settings.onProgress ?? (() => undefined);
    this.#record = firstRecord(settings.plan);
    this.#readyFiles = new Set([settings.plan.readyFile]);
    this.#faults = new Faults({
      nodeOf: (id) => this.#nodeOf(id),
      proxies: () => this.#proxies,
    });
    this.ended = new Promise((resolve) => {
      this.#announceEnd = resolve;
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
      throw stopped(this.#plan.name);
    }
    this.#lock = lock;
    try {
      await removeStale(this.#plan);
      await removeRemains(this.#plan);
      this.#spawn = await loadSpawn();
      this.#door = await openControl((request) => this.#answer(request));
      if (this.#stopping !== null) {
        // Shutdown ran before the control server existed, so close it here and leave the record
        // alone.
        await this.#door.close();
        throw stopped(this.#plan.name);
      }
      await this.#put({
        state: 'starting',
        supervisor: identifyProcess(process.pid),
        control: this.#door.path,
      });
      await this.#startNodes(deadline);
      await this.#mustServe(deadline, this.#plan.born ? [] : this.#nodes);
      await this.#put({ state: 'running' });
      await writeReadyFiles(this.#plan, this.view());
    } catch (error) {
      this.#stopping ??= this.#shutDown('failed');
      await this.#stopping;
      throw error;
    }
  }

  view(): ClusterView {
    return viewOf(this.#plan.home, this.#record, this.#nodes);
  }

  /** Stops all nodes gracefully and keeps their data. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#shutDown('stopped');
    return this.#stopping;
  }

  /** Resolves when pending control responses have been written, so that the process can exit. */
  async settled(): Promise<void> {
    await this.#door?.settled();
  }

  /** Sends SIGKILL to all nodes. Used on the second Ctrl-C. */
  killAll(): void {
    for (const node of this.#nodes) node.child?.signal('SIGKILL');
  }

  async #startNodes(deadline: number): Promise<void> {
    let lost: RkvError | null = null;
    for await (const ports of layouts(this.#plan)) {
      if (
        this.#plan.ports.kind === 'search' &&
        (await takenPorts(ports.flatMap(listOf))).length > 0
      ) {
        continue;
      }
      try {
        await this.#startLayout(ports, deadline);
        return;
      } catch (error) {
        if (!(error instanceof RkvError) || error.code !== 'PORT_TAKEN') throw error;
        lost = error;
        await this.#undoLayout();
        this.#onProgress({ kind: 'port-conflict', message: error.message });
      }
    }
    throw lost ?? new RkvError('PORT_TAKEN', 'no free port range found', { hint: '--ports auto' });
  }

  async #startLayout(ports: readonly NodePorts[], deadline: number): Promise<void> {
    const { nodes } = this.#plan;
    await this.#put({
      nodes: this.#record.nodes.map((node, index) => ({
        ...node,
        ports: ports[index] as NodePorts,
      })),
    });
    if (this.#plan.proxied) {
      this.#proxies = await Proxies.open(
        new Map(nodes.map(({ id }, index) => [id, (ports[index] as NodePorts).peer])),
      );
    }
    this.#nodes = nodes.map((node) => this.#supervise(node));
    this.#onProgress({ kind: 'starting', nodes: nodes.length });
    for (const node of this.#nodes) node.start();
    if (this.#probe === clientProbe) void warmProbe();
    let up = 0;
    const tell = (node: number): void => {
      up += 1;
      this.#onProgress({ kind: 'node-up', node, up, of: nodes.length });
    };
    for (const node of this.#nodes) void node.whenUp().then(() => tell(node.id), ignore);
    const { born } = this.#plan;
    await allAnswered(this.#nodes, deadline, ({ code }) => born && code !== 'PORT_TAKEN');
    await this.#put({ born: true });
  }

  /** Stops the nodes after a port conflict. For a new cluster, also discards its data and ID. */
  async #undoLayout(): Promise<void> {
    await this.#stopNodes();
    this.#nodes = [];
    if (this.#record.born) return;
    await removeNewData(this.#record);
    await this.#put({ clusterId: randomUUID() });
  }

  #supervise(node: NodePlan): SupervisedNode {
    return new SupervisedNode({
      id: node.id,
      log: node.log,
      restartable: optionsOf(this.#plan).engine !== 'memory',
      onChange: () => this.#onChange(),
      whyNotStart: () => whyNotStart(this.#record, node.id),
      spawn: (portWaitMs) => {
        if (this.#stopping !== null || this.#spawn === null) throw stopped(this.#plan.name);
        const { nodes, clusterId } = this.#record;
        const dialPeers = this.#proxies?.addressesFor(node.id) ?? null;
        return startChild(this.#spawn, {
          program: this.#program,
          clusterName: this.#plan.name,
          clusterId,
          options: this.#plan.options,
          node,
          ports: nodes.find(({ id }) => id === node.id)?.ports as NodePorts,
          entry: entryOf(this.#record, node, dialPeers),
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
      return node === undefined ? entry : entryNow(entry, node);
    });
    this.#put({ nodes }).catch(ignore);
  }

  /**
   * Waits for the readiness probe. Rejects if a `required` node fails or the cluster is stopped.
   */
  async #mustServe(deadline: number, needed: readonly SupervisedNode[]): Promise<void> {
    this.#onProgress({ kind: 'probing', shards: optionsOf(this.#plan).shards });
    const { name } = this.#plan;
    const proof = mustServe({ name, nodes: this.#nodes, needed, deadline, probe: this.#probe });
    await Promise.race([proof, this.ended.then(() => Promise.reject(stopped(name)))]);
  }

  async #answer(request: ControlRequest): Promise<unknown> {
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
        await this.#nodeOf(request.node).kill(request.signal, request.respawn);
        return this.view();
      case 'fault':
        return this.#faults.inject(request.fault);
      case 'heal':
        this.#faults.heal();
        return this.view();
      case 'restart':
        return this.#changeNodes(() => this.#restart(request.node, request.timeoutMs));
      case 'add':
        return this.#changeNodes(() => this.#add(request.labels, request.timeoutMs));
      case 'forget':
        return this.#changeNodes(() => this.#forget(request.node));
      case 'replace':
        return this.#changeNodes(() => this.#renew(request.node, request.job));
    }
  }

  async #waitReady(timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    await within(this.#started, deadline, () => 'not ready in time: the cluster is still starting');
    const wanted = this.#nodes.filter(({ state }) => state.kind !== 'down');
    await allAnswered(wanted, deadline, () => true);
    await this.#mustServe(deadline, []);
  }

  async #restart(id: number | null, timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    if (optionsOf(this.#plan).engine === 'memory') throw stateless(this.#plan.name, id);
    const nodes = id === null ? this.#nodes : [this.#nodeOf(id)];
    await restartInTurn(nodes, deadline, (started) => this.#mustServe(deadline, started));
  }

  /**
   * Serializes node operations: concurrent ones could pick the same ID or ports, or break a quorum.
   */
  #changeNodes(change: () => Promise<void>): Promise<ClusterView> {
    const done = this.#changing.then(change);
    this.#changing = done.catch(ignore);
    return done.then(() => this.view());
  }

  /**
   * Adds a node. After a timeout it is kept, so that a retry reuses it; after a failure it is
   * removed.
   */
  async #add(labels: Readonly<Record<string, string>>, timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    const id = await this.#nextNode(endpointsOf(this.#nodes), timeoutMs);
    const late = this.#record.nodes.find((one) => one.id === id);
    const plan = (): Promise<NodeRecord> => planNewNode(this.#plan.home, this.#record, id, labels);
    const entry = late === undefined ? await plan() : { ...late, labels };
    if (late !== undefined) await this.#nodeOf(id).stop();
    else if (this.#proxies !== null) await openWays(this.#proxies, this.#nodes, entry, deadline);
    await this.#put({ nodes: [...without(this.#record.nodes, id), entry] });
    const node = this.#supervise({ ...entry, ports: null });
    this.#nodes = [...without(this.#nodes, id), node];
    try {
      node.start();
      await within(node.whenUp(), deadline, () => `node ${id} was not ready in time`);
    } catch (error) {
      if (node.state.kind === 'failed') await this.#forget(id);
      throw error;
    }
    await this.#mustServe(deadline, [node]);
  }

  /** Stops a node that is not a cluster member and deletes its data directory. */
  async #forget(id: number): Promise<void> {
    const node = this.#nodeOf(id);
    await node.stop();
    this.#nodes = without(this.#nodes, id);
    this.#proxies?.remove(id);
    const gone = this.#record.nodes.filter((entry) => entry.id === id);
    await this.#put({ nodes: without(this.#record.nodes, id) });
    await removeNewData({ ...this.#record, nodes: gone });
  }

  /**
   * Restarts a node with an empty directory. It rejoins once its old replicas have been removed.
   */
  async #renew(id: number, job: number): Promise<void> {
    const before = this.#nodeOf(id);
    // Do not repeat this for the same job: the cluster admits only one replacement disk.
    if (this.#renewedFor.get(id) === job && before.goesOn) return;
    await before.stop();
    await this.#put({ nodes: renewed(this.#record.nodes, id) });
    for (const entry of this.#record.nodes.filter((one) => one.id === id)) {
      await setAside(entry.dataDir);
      const node = this.#supervise({ ...entry, ports: null });
      this.#nodes = this.#nodes.map((one) => (one.id === id ? node : one));
      node.start(PORT_WAIT_MS);
    }
    this.#renewedFor.set(id, job);
  }

  #nodeOf(id: number): SupervisedNode {
    const node = this.#nodes.find((one) => one.id === id);
    if (node !== undefined) return node;
    throw new RkvError('NOT_FOUND', `cluster '${this.#plan.name}' has no node ${id}`);
  }

  /** Never rejects, so that `ended` resolves even if a cleanup step fails. */
  async #shutDown(state: 'stopped' | 'failed'): Promise<void> {
    // Without the lock, nothing was started and the record belongs to another process.
    if (this.#lock !== null) await this.#takeLastSteps(state);
    this.#announceEnd();
  }

  #takeLastSteps(state: 'stopped' | 'failed'): Promise<void> {
    return takeAll({
      'stopping the nodes': () => this.#stopNodes(),
      // After a failed bootstrap, keep the logs but remove data that would block the next attempt.
      'removing new data': () =>
        state === 'failed' && !this.#record.born && removeNewData(this.#record),
      'removing the ready file': () => removeFiles([...this.#readyFiles]),
      'recording the end': () => this.#put({ state, supervisor: null, control: null }),
      'closing the control socket': () => this.#door?.close(),
      'releasing the lock': () => this.#lock?.release(),
    });
  }

  /** Stops all nodes concurrently, since there is no node left to transfer leadership to. */
  async #stopNodes(): Promise<void> {
    this.#faults.heal();
    await Promise.all(this.#nodes.map((node) => node.stop()));
    this.#proxies?.close();
    this.#proxies = null;
  }

  /** Updates the record and persists it. Writes are serialized. */
  #put(changes: Partial<ClusterRecord>): Promise<void> {
    this.#record = { ...this.#record, ...changes };
    this.#writing = this.#writing
      .catch(ignore)
      .then(() => writeRecord(this.#plan.home, this.#record));
    return this.#writing;
  }
}

const ignore = (): void => undefined;

const without = <T extends { readonly id: number }>(nodes: readonly T[], id: number): T[] =>
  nodes.filter((one) => one.id !== id);

const stopped = (name: string): RkvError =>
  new RkvError('CANCELLED', `cluster '${name}' is being stopped`);

const listOf = (ports: NodePorts): number[] => Object.values(ports) as number[];
