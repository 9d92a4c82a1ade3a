/** Spawns a node process and talks to it over IPC. Restarts are handled in supervised-node.ts. */
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import {
  HAS_POSIX_SIGNALS,
  identifyProcess,
  type ProcessIdentity,
  toModuleSpecifier,
} from '../common/platform.js';
import { adviceForVariable, NODE_VARIABLES, unknownVariables } from '../config/environment.js';
import {
  type ChildReport,
  type ChildRequestBody,
  type FaultHits,
  type NodeFaults,
  STOP_MESSAGE,
} from '../config/launcher-ipc.js';
import { toFlags } from '../config/load.js';
import { SEMI_SPACE_MIB } from '../config/memory.js';
import { flagName } from '../config/option-spec.js';
import { defaultOptions, type Options } from '../config/options.js';
import { isMarkedCompressed } from '../storage/engine/compression-marker.js';
import { PORT_NAMES } from './ports.js';
import type { NodeRecord } from './record.js';

/** How to invoke rkv, so that child processes run the same build as their parent. */
export interface Program {
  readonly execPath: string;
  /** Node.js flags followed by the script path. */
  readonly args: readonly string[];
}

/**
 * Returns this process's invocation, minus inspector flags: the children would compete for the
 * port.
 */
export function currentProgram(): Program {
  const execArgv = process.execArgv.filter((flag) => !/^--inspect/.test(flag));
  // Node.js has already made argv[1] absolute.
  return {
    execPath: process.execPath,
    args: [...resolveExecArgs(execArgv), process.argv[1] ?? ''],
  };
}

export interface ChildSpec {
  readonly program: Program;
  /** The options that all nodes share, including the cluster's name and ID. */
  readonly options: Partial<Options>;
  readonly node: NodeRecord;
  /** The `--bootstrap` or `--join` flag, or null if the node needs neither. */
  readonly membershipFlag: string | null;
  /** How long the node may wait for ports that are in use. */
  readonly portWaitMs: number;
  /** Proxy address for each peer. Null means direct connections and no fault injection. */
  readonly dialPeers: ReadonlyMap<number, string> | null;
}

export interface ChildExit {
  readonly code: number | null;
  readonly signal: string | null;
  /** The error that the node reported before exiting, if any. */
  readonly failure: Extract<ChildReport, { kind: 'failed' }> | null;
}

export interface Child {
  readonly identity: ProcessIdentity;
  /** Resolves when the node reports ready. Never settles if the process exits first. */
  readonly ready: Promise<Extract<ChildReport, { kind: 'ready' }>>;
  readonly exit: Promise<ChildExit>;
  signal(signal: NodeJS.Signals): void;
  /**
   * Replaces the node's injected faults. Requires `dialPeers`. Rejects if the process exits first.
   */
  setFaults(faults: NodeFaults): Promise<FaultHits>;
  /** Sends the proxy addresses of new peers. Has the same requirements as `setFaults`. */
  addPeers(dialPeers: ReadonlyMap<number, string>): Promise<unknown>;
}

function serveArgs(spec: ChildSpec): string[] {
  const { node, options } = spec;
  // A local cluster is for development, and must start without a compiler. A compressed store shows
  // that the patched LevelDB has worked here, so the user decides about that one.
  const allowStockLeveldb =
    options.allowStockLeveldb || !isMarkedCompressed(join(node.dataDir, 'db'));
  return [
    'serve',
    ...toFlags(defaultOptions({ ...options, allowStockLeveldb, dataDir: node.dataDir })),
    `--node-id=${node.id}`,
    // A cluster of 1.0.0-rc.1 has no Sentinel port, and its nodes must get as far as the version check.
    ...PORT_NAMES.map((name) => `--listen-${flagName(name)}=127.0.0.1:${node.ports?.[name] ?? 0}`),
    ...(spec.membershipFlag === null ? [] : [spec.membershipFlag]),
    ...(spec.portWaitMs === 0 ? [] : [`--port-timeout=${spec.portWaitMs}ms`]),
    ...faultArgs(spec.dialPeers),
    ...Object.entries(node.labels).map(([name, value]) => `--label=${name}=${value}`),
  ];
}

const formatPeers = (peers: ReadonlyMap<number, string>): string =>
  [...peers].map(([id, address]) => `${id}=${address}`).join(',');

/** The list is passed even if empty, because a proxied single-node cluster can grow. */
const faultArgs = (dialPeers: ChildSpec['dialPeers']): string[] =>
  dialPeers === null ? [] : ['--inject-faults', `--dial-peers=${formatPeers(dialPeers)}`];

/**
 * Builds a node's environment. Option variables are removed, because options are passed as flags.
 */
export function childEnvironment(): Record<string, string | undefined> {
  const env: Record<string, string | undefined> = { ...process.env };
  // A node would refuse these, but they may belong to the application whose tests start the cluster.
  const mistakable = unknownVariables(env).filter((name) => adviceForVariable(name) !== null);
  for (const name of [...NODE_VARIABLES, ...mistakable]) delete env[name];
  env.NODE_OPTIONS = resolveNodeOptions();
  // Without these, bin/run.js would start a second process to set them.
  env.UV_THREADPOOL_SIZE = '16';
  env.MALLOC_ARENA_MAX ??= '2';
  // Left to itself, glibc raises this threshold once a large buffer is freed. Later ones fragment
  // its heap, which then holds on to about 50 MB more on a busy node. See mallopt(3).
  env.MALLOC_MMAP_THRESHOLD_ ??= '131072';
  return env;
}

export type Spawn = typeof import('execa').execa;

/** Loads execa lazily, because it takes 90 ms to import. */
export const loadSpawn = async (): Promise<Spawn> => (await import('execa')).execa;

/**
 * Spawns a process that appends its output to `log`, talks over IPC and can outlive this one. It has
 * its own session, so that Ctrl-C reaches only its parent, which stops it gracefully.
 */
export function spawnDetached(
  execa: Spawn,
  { execPath, args }: Program,
  log: string,
  env: NodeJS.ProcessEnv,
) {
  // The directory in which the user ran `up` may not exist by the next restart.
  const cwd = dirname(log);
  mkdirSync(cwd, { recursive: true, mode: 0o700 });
  // execa's types allow only a few descriptor numbers, but any descriptor works.
  const fd = openSync(log, 'a', 0o600) as 3;
  try {
    return execa(execPath, args, {
      cwd,
      env,
      extendEnv: false,
      stdin: 'ignore',
      stdout: fd,
      stderr: fd,
      ipc: true,
      serialization: 'json',
      buffer: false,
      reject: false,
      detached: true,
      cleanup: false,
      // The supervisor decides when a node that is stopping gets SIGKILL.
      forceKillAfterDelay: false,
    });
  } finally {
    closeSync(fd);
  }
}

/** Synchronous, so that a stop cannot slip in between the caller's checks and the spawn. */
export function startChild(execa: Spawn, spec: ChildSpec): Child {
  const { program, node } = spec;
  const args = [`--max-semi-space-size=${SEMI_SPACE_MIB}`, ...program.args, ...serveArgs(spec)];
  const subprocess = spawnDetached(execa, { ...program, args }, node.log, childEnvironment());
  const channel = subprocess.nodeChildProcess;
  let failure: ChildExit['failure'] = null;
  /** Resolves the requests that the node has not acknowledged yet, by ID. */
  const unacknowledged = new Map<number, (hits: FaultHits) => void>();
  let lastRequestId = 0;
  const ready = new Promise<Extract<ChildReport, { kind: 'ready' }>>((resolve) => {
    channel.on('message', (report: ChildReport) => {
      if (report.kind === 'ready') resolve(report);
      else if (report.kind === 'failed') failure = report;
      else unacknowledged.get(report.requestId)?.(report.hits);
    });
  });
  const exit = subprocess.then(
    async ({ exitCode, signal, originalMessage }): Promise<ChildExit> => {
      const spawned = exitCode !== undefined || signal !== undefined;
      if (!spawned) await logSpawnFailure(node, originalMessage ?? 'no reason given');
      return { code: exitCode ?? (spawned ? null : 127), signal: signal ?? null, failure };
    },
  );
  const request = (body: ChildRequestBody): Promise<FaultHits> => {
    const requestId = ++lastRequestId;
    return new Promise<FaultHits>((resolve, reject) => {
      unacknowledged.set(requestId, resolve);
      void exit.then(() => reject(new Error('the node process has exited')));
      // If the channel has closed, the exit rejects the request.
      channel.send({ ...body, requestId }, () => undefined);
    }).finally(() => unacknowledged.delete(requestId));
  };
  return {
    identity: identifyProcess(subprocess.pid ?? 0),
    ready,
    exit,
    signal(signal) {
      if (HAS_POSIX_SIGNALS || signal !== 'SIGTERM') subprocess.kill(signal);
      else if (channel.connected) channel.send(STOP_MESSAGE, () => undefined);
    },
    setFaults: (faults) => request({ kind: 'faults', faults }),
    addPeers: (peers) => request({ kind: 'dial-peers', list: formatPeers(peers) }),
  };
}

/**
 * Appends a pino-style line to the node's log. Ignores errors, so that the exit is still reported.
 */
function logSpawnFailure({ id, log }: NodeRecord, reason: string): Promise<void> {
  const msg = `cannot start the process: ${reason}`;
  const line = JSON.stringify({ level: 50, time: new Date().toISOString(), node: id, msg });
  return appendFile(log, `${line}\n`).catch(() => undefined);
}

const MODULE_FLAGS: readonly string[] = [
  '-r',
  '--require',
  '--import',
  '--loader',
  '--experimental-loader',
];
const FILE_FLAGS: readonly string[] = ['--env-file', '--env-file-if-exists'];

/**
 * Makes the paths in Node.js flags absolute, for child processes with a different working
 * directory.
 */
export function resolveExecArgs(args: readonly string[]): string[] {
  return args.map((arg, index) => {
    // Handle both `--flag=value` and `--flag value`.
    const [, flag = args[index - 1] ?? '', value = arg] = /^(--[^=]+)=(.*)$/.exec(arg) ?? [];
    const prefix = arg.slice(0, arg.length - value.length);
    if (MODULE_FLAGS.includes(flag)) return prefix + resolveModule(flag, value);
    return FILE_FLAGS.includes(flag) ? prefix + resolve(value) : arg;
  });
}

/** Applies `resolveExecArgs` to a NODE_OPTIONS value. */
export function resolveNodeOptions(options = process.env.NODE_OPTIONS): string | undefined {
  if (options === undefined) return undefined;
  // Node.js splits at spaces outside double quotes. A backslash escapes only inside them.
  const args = (options.match(/(?:"(?:\\.|[^"\\])*"|[^ ])+/g) ?? []).map((arg) =>
    arg.replace(/"((?:\\.|[^"\\])*)"/g, (_, text: string) => text.replace(/\\(.)/g, '$1')),
  );
  const quoted = (arg: string): string => (/[ "]/.test(arg) ? JSON.stringify(arg) : arg);
  return resolveExecArgs(args).map(quoted).join(' ');
}

/** Package names need resolving too, because they are looked up from the working directory. */
function resolveModule(flag: string, name: string): string {
  try {
    const path = createRequire(resolve('here')).resolve(name);
    return flag === '-r' || flag === '--require' ? path : toModuleSpecifier(path);
  } catch {
    // A URL or a missing module: leave it for Node.js to load or report.
    return name;
  }
}
