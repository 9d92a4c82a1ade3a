/**
 * One node process: how it is started, what it reports, how it ends. No policy in here (node.ts has
 * it), only the process.
 */
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { identifyProcess, type ProcessIdentity } from '../common/lockfile.js';
import type { ChildReport, ChildRequest, FaultHits, NodeFaults } from '../config/launcher-ipc.js';
import { toFlags } from '../config/load.js';
import { envVarName } from '../config/option-spec.js';
import { defaultOptions, type Options } from '../config/options.js';
import { OPTION_NAMES, type OptionName } from '../config/specs/index.js';
import { flagsInFull, nodeOptionsInFull } from './node-flags.js';
import type { NodePlan } from './plan.js';
import type { NodePorts } from './ports.js';

/** How this rkv was started, so that children are the same rkv. */
export interface Program {
  readonly execPath: string;
  /** Node's own flags and the script. */
  readonly args: readonly string[];
}

/** Inspector flags would make every child fight for one port. */
export function thisProgram(): Program {
  const own = process.execArgv.filter((flag) => !/^--inspect/.test(flag));
  // Node itself has made the path of the script a full one
  return { execPath: process.execPath, args: [...flagsInFull(own), process.argv[1] ?? ''] };
}

export interface ChildSpec {
  readonly program: Program;
  readonly clusterName: string;
  readonly clusterId: string;
  readonly options: Partial<Record<OptionName, Options[OptionName]>>;
  readonly node: NodePlan;
  readonly ports: NodePorts;
  /**
   * The flag that leads it to its cluster: with whom it founds it, or whom it joins. Null: it needs
   * none.
   */
  readonly entry: string | null;
  /** How long it may wait for ports that are taken. */
  readonly portWaitMs: number;
  /** Where to dial the peers of a proxied cluster; null: at their doors, and no faults. */
  readonly dialPeers: ReadonlyMap<number, string> | null;
}

export interface ChildExit {
  readonly code: number | null;
  readonly signal: string | null;
  /** What it said before it went. */
  readonly failure: Extract<ChildReport, { kind: 'failed' }> | null;
}

export interface Child {
  readonly pid: number;
  readonly mark: ProcessIdentity;
  /** Resolves at the ready report; never rejects, stays open when the process ends first. */
  readonly ready: Promise<Extract<ChildReport, { kind: 'ready' }>>;
  readonly exit: Promise<ChildExit>;
  signal(signal: NodeJS.Signals): void;
  /** Only for a node that was given `dialPeers`. Rejects when the process ends first. */
  setFaults(faults: NodeFaults): Promise<FaultHits>;
  /** Where it shall dial peers that are new; otherwise like `setFaults`. */
  addPeers(dialPeers: ReadonlyMap<number, string>): Promise<unknown>;
}

export function serveArgs(spec: ChildSpec): string[] {
  const { node, ports } = spec;
  const options = defaultOptions({
    ...(spec.options as Partial<Options>),
    clusterName: spec.clusterName,
    clusterId: spec.clusterId,
    dataDir: node.dataDir,
  });
  return [
    'serve',
    ...toFlags(options),
    `--node-id=${node.id}`,
    `--listen-grpc=127.0.0.1:${ports.grpc}`,
    `--listen-redis=127.0.0.1:${ports.redis}`,
    `--listen-redis-cluster=127.0.0.1:${ports.redisCluster}`,
    `--listen-peer=127.0.0.1:${ports.peer}`,
    ...(spec.entry === null ? [] : [spec.entry]),
    ...(spec.portWaitMs === 0 ? [] : [`--port-timeout=${spec.portWaitMs}ms`]),
    ...faultArgs(spec.dialPeers),
    ...Object.entries(node.labels).map(([name, value]) => `--label=${name}=${value}`),
  ];
}

const listed = (peers: ReadonlyMap<number, string>): string =>
  [...peers].map(([id, address]) => `${id}=${address}`).join(',');

/** A cluster of one may grow: an empty list says that there will be ways, too. */
const faultArgs = (dialPeers: ChildSpec['dialPeers']): string[] =>
  dialPeers === null ? [] : ['--inject-faults', `--dial-peers=${listed(dialPeers)}`];

/** The caller's options would reach the nodes twice: by flags, and by an inherited environment. */
export function childEnvironment(options: Options): Record<string, string | undefined> {
  const env: Record<string, string | undefined> = { ...process.env };
  for (const name of [...OPTION_NAMES.map(envVarName), 'RKV_BOOTSTRAP', 'RKV_JOIN'])
    delete env[name];
  env.NODE_OPTIONS = nodeOptionsInFull();
  env.UV_THREADPOOL_SIZE = String(options.threadPoolSize);
  // glibc would give every thread of the pool a heap of its own; bin/run.js sets the same.
  env.MALLOC_ARENA_MAX ??= '2';
  return env;
}

export type Spawn = typeof import('execa').execa;

/** execa takes 90 ms to load, so it is loaded where children are started, and only there. */
export async function loadSpawn(): Promise<Spawn> {
  return (await import('execa')).execa;
}

/**
 * Starts the process; its output is appended to its log file. Does not wait for anything: who has
 * just checked that it should start cannot be overtaken by a stop.
 */
export function startChild(execa: Spawn, spec: ChildSpec): Child {
  const options = defaultOptions(spec.options as Partial<Options>);
  const folder = dirname(spec.node.log);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // the types of execa name a few numbers; any descriptor is handed down as it is
  const log = openSync(spec.node.log, 'a', 0o600) as 3;
  const process = execa(
    spec.program.execPath,
    [`--max-semi-space-size=${options.semiSpaceMb}`, ...spec.program.args, ...serveArgs(spec)],
    {
      // the cluster's own: where somebody typed `up` may be gone by the next restart
      cwd: folder,
      env: childEnvironment(options),
      extendEnv: false,
      stdin: 'ignore',
      stdout: log,
      stderr: log,
      ipc: true,
      serialization: 'json',
      buffer: false,
      reject: false,
      // a session of its own: the terminal's Ctrl-C is for the supervisor, which stops in order
      detached: true,
      cleanup: false,
    },
  );
  closeSync(log);
  let failure: ChildExit['failure'] = null;
  const orders = new Orders((order) => {
    // a channel that has just closed: the end of the process settles it
    process.send(order as never, () => undefined);
  });
  const ready = new Promise<Extract<ChildReport, { kind: 'ready' }>>((resolve) => {
    process.on('message', (message) => {
      const report = message as unknown as ChildReport;
      if (report.kind === 'ready') resolve(report);
      else if (report.kind === 'failed') failure = report;
      else orders.onAnswer(report);
    });
  });
  const exit = process.then(async (result): Promise<ChildExit> => {
    orders.onExit();
    const wasBorn = result.exitCode !== undefined || result.signal !== undefined;
    if (!wasBorn) await tellUnborn(spec.node, result.originalMessage ?? 'no reason given');
    return {
      code: result.exitCode ?? (wasBorn ? null : 127),
      signal: result.signal ?? null,
      failure,
    };
  });
  const pid = process.pid ?? 0;
  return {
    pid,
    mark: identifyProcess(pid),
    ready,
    exit,
    signal: (signal) => void process.kill(signal),
    setFaults: (faults) => orders.give({ kind: 'faults', faults }),
    addPeers: (peers) => orders.give({ kind: 'dial-peers', list: listed(peers) }),
  };
}

/**
 * In the form of the log's other lines. One that takes none must not keep the end from its node.
 */
function tellUnborn({ id, log }: NodePlan, why: string): Promise<void> {
  const msg = `cannot start the process: ${why}`;
  const line = JSON.stringify({ level: 50, time: new Date().toISOString(), node: id, msg });
  return appendFile(log, `${line}\n`).catch(() => undefined);
}

const gone = (): Error => new Error('the process has ended');

interface Waiting {
  readonly resolve: (hits: FaultHits) => void;
  readonly reject: (error: Error) => void;
}

type OrderOf<T> = T extends ChildRequest ? Omit<T, 'order'> : never;

/** Orders to one process that have not been answered yet. */
class Orders {
  readonly #send: (order: ChildRequest) => void;
  readonly #waiting = new Map<number, Waiting>();
  #last = 0;
  #ended = false;

  constructor(send: (order: ChildRequest) => void) {
    this.#send = send;
  }

  give(what: OrderOf<ChildRequest>): Promise<FaultHits> {
    if (this.#ended) return Promise.reject(gone());
    this.#last += 1;
    const requestId = this.#last;
    return new Promise((resolve, reject) => {
      this.#waiting.set(requestId, { resolve, reject });
      this.#send({ ...what, requestId });
    });
  }

  onAnswer({ order, hits }: Extract<ChildReport, { kind: 'obeyed' }>): void {
    this.#waiting.get(order)?.resolve(hits);
    this.#waiting.delete(order);
  }

  onExit(): void {
    this.#ended = true;
    for (const { reject } of this.#waiting.values()) reject(gone());
    this.#waiting.clear();
  }
}
