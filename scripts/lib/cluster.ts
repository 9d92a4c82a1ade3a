import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type * as Rkv from '../../src/index.js';
import type { ClusterView } from '../../src/launcher/view.js';
import type { BenchReport } from '../../src/test-tools/bench/run.js';
import { ROOT } from './paths.js';
import { waitFor, waitUntilIdle } from './process.js';
import type { Scope } from './scope.js';

const CLUSTER_NAME = 'script';
const COMMAND_TIMEOUT_MS = 3_600_000;

/** Node environment that effectively disables the rate limits on replica moves. */
export const UNTHROTTLED = {
  RKV_JOB_BYTES_PER_SECOND: String(2 ** 30),
  RKV_SNAPSHOT_BYTES_PER_SECOND: String(2 ** 30),
};

/** Arguments of `rkv cluster up` for scenarios that need several shards. */
export const FOUR_SHARDS = ['--shards', '4'];

export interface ClusterOptions {
  /** The built source tree to run. Defaults to this repository. */
  readonly root?: string;
  readonly nodes?: number;
  /** A cluster file, instead of `nodes`. */
  readonly spec?: string;
  /** Extra arguments for `rkv cluster up`. */
  readonly args?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/**
 * A supervised local cluster in a temporary RKV_HOME. It is driven only through the CLI and the
 * public client of its own build, so it also works for other commits.
 */
export class TempCluster {
  readonly home: string;
  readonly #scope: Scope;
  readonly #root: string;
  readonly #env: NodeJS.ProcessEnv;

  private constructor(scope: Scope, { root = ROOT, env }: ClusterOptions) {
    this.home = scope.tempDir('cluster');
    this.#scope = scope;
    this.#root = root;
    this.#env = {
      ...env,
      RKV_HOME: this.home,
      RKV_CLUSTER: CLUSTER_NAME,
      RKV_ENDPOINTS: undefined,
      NO_COLOR: '1',
    };
  }

  /** Starts a cluster that runs until `scope` closes. */
  static async start(scope: Scope, options: ClusterOptions): Promise<TempCluster> {
    const { nodes = 3, spec, args = [] } = options;
    const cluster = new TempCluster(scope, options);
    scope.defer(() => cluster.manage('down'));
    const layout = spec === undefined ? ['-n', String(nodes)] : ['-f', spec];
    await cluster.manage('up', '-d', ...layout, ...args);
    return cluster;
  }

  /** Identifies the cluster to the launcher, for faults that the CLI cannot inject. */
  get ref() {
    return { home: this.home, name: CLUSTER_NAME };
  }

  /** Runs the CLI and returns its standard output. Rejects on a non-zero exit code. */
  rkv(...args: string[]): Promise<string> {
    return this.rkvWithInput(undefined, ...args);
  }

  /** Like `rkv`, with a file as its standard input. */
  async rkvWithInput(file: string | undefined, ...args: string[]): Promise<string> {
    const { stdout } = await execa(process.execPath, [join(this.#root, 'bin/run.js'), ...args], {
      cwd: this.#root,
      env: this.#env,
      stdin: file === undefined ? 'ignore' : { file },
      timeout: COMMAND_TIMEOUT_MS,
    });
    return stdout;
  }

  /** Runs a subcommand of `rkv cluster` on this cluster. */
  manage(...args: string[]): Promise<string> {
    return this.rkv('cluster', ...args, '--name', CLUSTER_NAME);
  }

  /** Runs `rkv bench` with the space-separated `flags`, followed by `args`. All runs share their keys. */
  async bench(flags: string, ...args: string[]): Promise<BenchReport> {
    // A baseline that lacks the flag always uses this prefix.
    const manifest = await readFile(join(this.#root, 'oclif.manifest.json'), 'utf8');
    const keys = manifest.includes('"key-prefix"') ? ['--key-prefix', 'bench:0000'] : [];
    return JSON.parse(await this.rkv('bench', ...flags.split(' '), ...keys, ...args, '--json'));
  }

  async status(): Promise<Rkv.ClusterStatus> {
    return JSON.parse(await this.rkv('status', '--json'));
  }

  /** Waits until the supervisor reports every node as up, and returns the node processes. */
  runningNodes() {
    return waitFor('all nodes to be up', async () => {
      const { nodes }: ClusterView = JSON.parse(await this.manage('status', '--json'));
      return (
        nodes.every(({ state, pid }) => state === 'up' && pid !== null) &&
        nodes.map(({ id, pid, addresses }) => ({ id, pid: pid!, addresses: addresses! }))
      );
    });
  }

  async pids(): Promise<number[]> {
    return (await this.runningNodes()).map(({ pid }) => pid);
  }

  /** The node that leads the first shard. */
  async leader() {
    const [{ shards }, nodes] = await Promise.all([this.status(), this.runningNodes()]);
    return nodes.find(({ id }) => id === shards[0]!.leader)!;
  }

  /** The standard Redis port of node 1. */
  async redisPort(): Promise<number> {
    const [node] = await this.runningNodes();
    return Number(node!.addresses.redis!.split(':')[1]);
  }

  /** Opens a client that is closed with the cluster's scope. */
  async connect(options: Omit<Rkv.ConnectOptions, 'endpoints'> = {}): Promise<Rkv.Client> {
    const rkv: typeof Rkv = await import(pathToFileURL(join(this.#root, 'dist/src/index.js')).href);
    const endpoints = (await this.runningNodes()).map(({ addresses }) => addresses.grpc!);
    const client = await rkv.connect({ ...options, endpoints });
    this.#scope.defer(() => client.close());
    return client;
  }

  /** Load can move leadership, so call this before each measurement. */
  async waitForBalancedLeaders(): Promise<void> {
    const isBalanced = async () => {
      const { balance } = JSON.parse(await this.rkv('balance', '--dry-run', '--json'));
      const { steps, leaving } = balance as Rkv.BalanceStatus;
      return steps.length + leaving.length === 0 && (await this.status()).cluster.health === 'ok';
    };
    await waitFor('the leaders to settle', isBalanced, {
      timeoutMs: 120_000,
      intervalMs: 500,
    });
  }

  /** Waits for flushes and compactions, which would distort the next measurement. */
  async waitUntilIdle(): Promise<void> {
    await waitUntilIdle(await this.pids());
  }

  /** Writes `keys` keys, using the preload phase of a read benchmark. */
  async preload(keys: number, valueBytes = 256): Promise<void> {
    await this.bench(
      `--any --keys ${keys} --value-bytes ${valueBytes} --reads 1 --warmup 0s --duration 1s --timeout 30s --keep`,
    );
  }
}
