/**
 * A sandbox for tests with real processes. It has its own RKV_HOME and TMPDIR, and fails the test
 * if a process or file is left behind. The node logs of a failed test are kept in test-results/.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { beforeAll, beforeEach } from 'vitest';
import { keepNodeLogs, keepResult } from '../../scripts/lib/test-results.js';
import { clusterStatus, down } from '../../src/launcher/operations.js';
import {
  BASE_STEP,
  bind,
  MAX_NODES_PER_BASE,
  type NodePorts,
  portsForNode,
  portsInUse,
} from '../../src/launcher/ports.js';
import { afterTests } from '../support/failure-logs.js';

export const PROJECT = resolve(import.meta.dirname, '../..');
const RUN = join(PROJECT, 'bin', 'run.js');
/** Disables the Redis and HTTP listeners, whose default ports would collide between nodes. */
export const GRPC_ONLY = [
  '--listen-redis',
  'off',
  '--listen-redis-cluster',
  'off',
  '--listen-sentinel',
  'off',
  '--listen-http',
  'off',
];
const DEFAULT_TIMEOUT_MS = 60_000;
/** Long enough for jobs that copy shards. */
const CLUSTER_TIMEOUT_MS = 180_000;

/**
 * Stopped clusters must get their ports back, so tests use a range outside both the launcher's
 * defaults and the ephemeral ports.
 */
const FIRST_BASE = 10_000;
const BASES = 200;
let basesTried = process.pid;
/** Listening on a base port, which no node uses, reserves its range across test processes. */
const claims = new Map<number, Server>();

/** Reserves a port range until it is released or this process exits. */
export async function reserveBasePort(): Promise<number> {
  for (let tries = 0; tries < BASES; tries++) {
    const base = FIRST_BASE + (basesTried++ % BASES) * BASE_STEP;
    const server = await bind(base);
    if (server === null) continue;
    server.unref();
    claims.set(base, server);
    const ids = Array.from({ length: MAX_NODES_PER_BASE }, (_, i) => i + 1);
    const ports = ids.flatMap((id) => Object.values(portsForNode(base, id)));
    if ((await portsInUse(ports)).length === 0) return base;
    releaseBasePort(base);
  }
  throw new Error('all ports of the tests are taken');
}

export function releaseBasePort(base: number): void {
  claims.get(base)?.close();
  claims.delete(base);
}

export interface RunResult {
  /** Null if the process was killed by a signal. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly input?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  /** The executable of a different build. */
  readonly program?: string;
  /** A command prefix, such as strace. */
  readonly wrapper?: readonly string[];
}

/** The fields of `rkv cluster status -o json` that tests use. */
export interface LocalCluster {
  readonly name: string;
  readonly dir: string;
  readonly state: 'running' | 'starting' | 'stopped' | 'failed';
  readonly supervisor: { readonly pid: number } | null;
  readonly nodes: readonly LocalNode[];
  /** Runs `rkv …` on this cluster. */
  rkv(...args: string[]): Promise<RunResult>;
}

export interface LocalNode {
  readonly id: number;
  readonly pid: number | null;
  readonly state: string;
  readonly restarts: number;
  readonly lastExit: {
    readonly code: number | null;
    readonly signal: string | null;
    readonly at: string;
  } | null;
  readonly addresses: Readonly<Record<string, string | null>>;
  readonly log: string;
}

function commandLine(args: readonly string[], options: RunOptions): [string, string[]] {
  const words = [process.execPath, options.program ?? RUN, ...args];
  const [command = '', ...rest] = [...(options.wrapper ?? []), ...words];
  return [command, rest];
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Signals a process, ignoring one that has already exited. */
export function kill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/**
 * Polls until the condition returns something other than false or undefined. Errors are retried.
 */
export async function waitFor<T>(
  description: string,
  condition: () => T | Promise<T>,
  deadlineMs = 30_000,
): Promise<Exclude<T, false | undefined>> {
  const deadline = performance.now() + deadlineMs;
  let last: unknown;
  for (;;) {
    try {
      const reply = await condition();
      if (reply !== false && reply !== undefined) return reply as Exclude<T, false | undefined>;
      last = reply;
    } catch (error) {
      last = error;
    }
    if (performance.now() > deadline) {
      throw new Error(`timed out after ${deadlineMs} ms waiting for ${description}`, {
        cause: last,
      });
    }
    await new Promise((done) => setTimeout(done, 50));
  }
}

async function collect(
  child: ChildProcess,
  options: RunOptions,
  description: string,
): Promise<RunResult> {
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout?.on('data', (bytes: Buffer) => stdout.push(bytes));
  child.stderr?.on('data', (bytes: Buffer) => stderr.push(bytes));
  child.stdin?.on('error', () => undefined);
  child.stdin?.end(options.input ?? '');
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
  const closed = await once(child, 'close');
  clearTimeout(timer);
  const [code, signal] = closed as [number | null, NodeJS.Signals | null];
  const result = {
    code,
    signal,
    stdout: Buffer.concat(stdout).toString(),
    stderr: Buffer.concat(stderr).toString(),
  };
  if (signal === 'SIGKILL') {
    throw new Error(`${description} took over ${timeoutMs} ms\n${result.stdout}${result.stderr}`);
  }
  return result;
}

/** Finds the sandbox's processes by the TMPDIR they inherited. */
async function pidsWithTemp(temp: string): Promise<number[]> {
  const found: number[] = [];
  const names = await readdir('/proc').catch(() => []);
  for (const name of names) {
    const pid = Number(name);
    if (!Number.isInteger(pid) || pid === process.pid) continue;
    const environment = await readFile(`/proc/${pid}/environ`, 'latin1').catch(() => '');
    if (environment.split('\0').includes(`TMPDIR=${temp}`)) found.push(pid);
  }
  return found.filter(isAlive);
}

/** Creates a sandbox per test or per suite. Hooks registered after this call can use it. */
export function useSandbox(scope: 'each' | 'all'): Sandbox {
  const sandbox = new Sandbox();
  const before = scope === 'each' ? beforeEach : beforeAll;
  before(() => sandbox.begin());
  afterTests(scope, (failurePath) => sandbox.dispose(failurePath));
  return sandbox;
}

export class Sandbox {
  home = '';
  /** TMPDIR of all sandboxed processes. */
  temp = '';
  /** Extra environment variables, typically node options. */
  env: Record<string, string> = {};
  #root = '';
  readonly #names = new Set<string>();
  readonly #bases: number[] = [];
  readonly #knownPids = new Set<number>();
  readonly #children = new Set<ChildProcess>();
  /** The output of each `rkv serve`, which has no log file, by the name to keep it under. */
  readonly #outputs = new Map<string, string[]>();

  /** Creates empty directories. Can be called again after `dispose`. */
  async begin(): Promise<void> {
    this.#names.clear();
    this.#bases.length = 0;
    this.#knownPids.clear();
    this.#outputs.clear();
    this.#root = await mkdtemp(join(tmpdir(), 'rkv-e2e-'));
    this.home = this.path('home');
    this.temp = this.path('tmp');
    // Disable the balancer so that placement is predictable.
    this.env = { RKV_BALANCE_MS: '0' };
    await mkdir(this.home);
    await mkdir(this.temp);
  }

  /** A path inside the sandbox. */
  path(...parts: string[]): string {
    return join(this.#root, ...parts);
  }

  /** Gives a cluster that `rkv serve` creates four shards, like `up`. Other nodes inherit the count. */
  #shardsForServe(args: readonly string[]): NodeJS.ProcessEnv {
    if (args[0] !== 'serve' || args.includes('--join')) return {};
    const dataDir = args[args.indexOf('--data-dir') + 1]!;
    return existsSync(join(dataDir, 'node.json')) ? {} : { RKV_SHARDS: '4' };
  }

  #environment(args: readonly string[], extra: RunOptions['env']): NodeJS.ProcessEnv {
    const { RKV_ENDPOINTS: _endpoints, RKV_CLUSTER: _cluster, ...outer } = process.env;
    // Tests bring their own authorities, and parsing a system's bundle slows every process's start.
    delete outer.NODE_EXTRA_CA_CERTS;
    const own = {
      ...this.#shardsForServe(args),
      ...this.env,
      RKV_HOME: this.home,
      TMPDIR: this.temp,
    };
    return { ...outer, ...own, NO_COLOR: '1', ...extra };
  }

  /** Runs `rkv …` to completion. */
  async rkv(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    const child = spawn(...commandLine(args, options), {
      cwd: this.#root,
      env: this.#environment(args, options.env),
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    return collect(child, options, `rkv ${args.join(' ')}`);
  }

  /** Runs `rkv … -o json`, expects success, and parses the output. */
  async json<T>(args: readonly string[], options: RunOptions = {}): Promise<T> {
    const result = await this.rkv([...args, '-o', 'json'], options);
    if (result.code !== 0) {
      throw new Error(
        `rkv ${args.join(' ')} exited ${result.code}: ${result.stderr}${result.stdout}`,
      );
    }
    return JSON.parse(result.stdout) as T;
  }

  /** Starts `rkv …` and leaves it running (`serve`, a foreground `cluster up`). */
  start(args: readonly string[], options: RunOptions = {}): ChildProcess {
    const child = spawn(...commandLine(args, options), {
      cwd: this.#root,
      env: this.#environment(args, options.env),
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#children.add(child);
    child.once('close', () => this.#children.delete(child));
    if (child.pid !== undefined) this.#knownPids.add(child.pid);
    if (args[0] === 'serve') this.#recordOutput(child);
    return child;
  }

  #recordOutput(child: ChildProcess): void {
    const output = [`${child.spawnargs.join(' ')}\n`];
    this.#outputs.set(`serve-${child.pid}.log`, output);
    // Unlike `on`, this does not resume the stream, so a test that reads it later misses nothing.
    for (const stream of [child.stdout, child.stderr])
      stream?.prependListener('data', (chunk) => output.push(String(chunk)));
  }

  #keepLogs(path: string): void {
    for (const [name, output] of this.#outputs) keepResult(join(path, name), output.join(''));
    keepNodeLogs(path, this.#root);
  }

  /**
   * Starts a detached cluster and waits until it is ready. A new cluster has four shards, so that
   * tests cover the cross-shard paths, unless `args` has `--shards`.
   */
  async up(args: readonly string[] = [], name = this.newName()): Promise<LocalCluster> {
    const ports = this.#names.has(name) ? [] : ['--base-port', `${await this.#newBase()}`];
    const shards = this.#names.has(name) || args.includes('--shards') ? [] : ['--shards', '4'];
    this.#names.add(name);
    // With --json, the command does not load the client to check for low disk space.
    const flags = ['--json', ...ports, ...shards, ...args];
    const result = await this.rkv(['cluster', 'up', '--name', name, '-d', ...flags]);
    if (result.code !== 0) {
      throw new Error(`cluster up exited ${result.code}: ${result.stderr}${result.stdout}`);
    }
    return this.cluster(name);
  }

  /**
   * Reserves ports for nodes that a test starts itself. Unlike ephemeral ports, they cannot be
   * taken by another test while a node is starting or stopped.
   */
  async reservePorts(nodeCount: number): Promise<NodePorts[]> {
    const base = await this.#newBase();
    return Array.from({ length: nodeCount }, (_, i) => portsForNode(base, i + 1));
  }

  async #newBase(): Promise<number> {
    const base = await reserveBasePort();
    this.#bases.push(base);
    return base;
  }

  newName(): string {
    return `e2e-${process.pid}-${this.#names.size}`;
  }

  /** Like `rkv cluster status`, without the cost of a process. */
  async cluster(name: string): Promise<LocalCluster> {
    this.#names.add(name);
    const cluster = await clusterStatus({ home: this.home, name });
    if (cluster.supervisor !== null) this.#knownPids.add(cluster.supervisor.pid);
    for (const { pid } of cluster.nodes) if (pid !== null) this.#knownPids.add(pid);
    const rkv = (...args: string[]) =>
      this.rkv([...args, '--cluster', name], { timeoutMs: CLUSTER_TIMEOUT_MS });
    // A copy of the addresses has a type that any string can index.
    const nodes = cluster.nodes.map((node) => ({ ...node, addresses: { ...node.addresses } }));
    return { ...cluster, nodes, rkv };
  }

  /**
   * Stops everything and removes every file; throws when a process or a temporary file was left.
   *
   * @param failurePath - Where in test-results/ to keep the nodes' logs, if the test has failed.
   */
  async dispose(failurePath?: string): Promise<void> {
    if (this.#root === '') return;
    for (const child of this.#children) child.kill('SIGTERM');
    for (const name of this.#names) {
      await down({ home: this.home, name }, false).catch(() => undefined);
    }
    const gone = waitFor('all processes to end', async () => (await this.#alive()).length === 0);
    await gone.catch(() => undefined);
    const leaked = await this.#alive();
    for (const pid of leaked) kill(pid);
    for (const base of this.#bases) releaseBasePort(base);
    const leftovers = await readdir(this.temp);
    if (failurePath !== undefined || leaked.length + leftovers.length > 0)
      this.#keepLogs(failurePath ?? 'leaks');
    await rm(this.#root, { recursive: true, force: true, maxRetries: 10 });
    if (leaked.length > 0) throw new Error(`processes outlived the test: ${leaked.join(', ')}`);
    if (leftovers.length > 0) throw new Error(`temporary files were left: ${leftovers.join(', ')}`);
  }

  /** Without /proc, falls back to the PIDs seen in status output. */
  async #alive(): Promise<number[]> {
    if (process.platform === 'linux') return pidsWithTemp(this.temp);
    return [...this.#knownPids].filter(isAlive);
  }
}
