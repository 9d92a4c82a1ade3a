/** Runs rkv and Kvrocks on existing directories. Unlike `TempCluster`, gives each process a container. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, createReadStream, openSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { ClusterStatus } from '../../../src/index.js';
import { childEnvironment } from '../../../src/launcher/child.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { freePort } from '../../lib/free-port.js';
import { hasExited, killAndWait, waitFor } from '../../lib/process.js';
import type { Scope } from '../../lib/scope.js';
import { connectResp } from '../resp-client.js';
import type { Container } from './container.js';
import { evictFiles } from './disk.js';

const PORTS = { grpc: 17410, redis: 17411, http: 17412, peer: 17413 };
const PROBE_TIMEOUT_MS = 5000;

interface ServerOptions {
  readonly scope: Scope;
  /** Holds a data directory for each node. */
  readonly dir: string;
  /** The container size to configure the server for. Without it, the server uses its defaults. */
  readonly memoryMib?: number;
  /** One for each node, or none. */
  readonly containers: readonly Container[];
}

export interface Server {
  readonly processes: readonly ServerProcess[];
  /** Starts any process that is not running, and waits until it serves. Returns the leader's Redis address. */
  ensureRunning(): Promise<string>;
}

export interface System {
  readonly kind: 'rkv' | 'kvrocks';
  /** Names the directory of the system's loaded data. */
  readonly id: string;
  readonly nodes: number;
  /** The system stores keys in the order of this number, and then of their names. */
  partitionOf(key: string): number;
  createServer(options: ServerOptions): Promise<Server>;
}

class ServerProcess {
  readonly #scope: Scope;
  readonly #command: readonly string[];
  readonly #log: string;
  #child: ChildProcess | undefined;

  constructor({ scope, containers }: ServerOptions, node: number, command: readonly string[]) {
    this.#scope = scope;
    this.#command = [...(containers[node - 1]?.commandPrefix ?? []), ...command];
    this.#log = join(scope.tempDir('log'), `node-${node}.log`);
  }

  /** Undefined unless the process is running. */
  get pid(): number | undefined {
    return this.#child && !hasExited(this.#child) ? this.#child.pid : undefined;
  }

  ensureRunning(): void {
    if (this.pid !== undefined) return;
    const [program, ...args] = this.#command;
    const log = openSync(this.#log, 'a');
    const env = childEnvironment();
    this.#child = this.#scope.adopt(spawn(program!, args, { env, stdio: ['ignore', log, log] }));
    closeSync(log);
  }

  async stop(): Promise<void> {
    this.#child?.kill('SIGTERM');
    await waitFor('a server to stop', () => this.pid === undefined);
  }

  async kill(): Promise<void> {
    if (this.#child) await killAndWait(this.#child);
  }
}

const hashOf = (text: string): Buffer => createHash('sha256').update(text).digest();

export class RkvServer implements Server {
  readonly processes: readonly ServerProcess[];
  readonly #cli: string;
  readonly #dir: string;
  #leader = 1;

  constructor(options: ServerOptions, root: string, nodes: number) {
    this.#cli = join(root, 'bin/run.js');
    this.#dir = options.dir;
    const ids = Array.from({ length: nodes }, (_, i) => i + 1);
    const peers = ids.map((id) => `${id}=${this.address(id, 'peer')}`);
    const listeners = Object.keys(PORTS) as (keyof typeof PORTS)[];
    const memory = options.memoryMib ? `${Math.floor(0.9 * options.memoryMib)}MiB` : 0;
    this.processes = ids.map(
      (id) =>
        new ServerProcess(options, id, [
          process.execPath,
          this.#cli,
          'serve',
          `--ordinal=${id}`,
          `--bootstrap=${peers.join(',')}`,
          `--data-dir=${this.#dataDir(id)}`,
          `--memory=${memory}`,
          ...listeners.map((name) => `--listen-${name}=${this.address(id, name)}`),
          '--listen-redis-cluster=off',
          '--listen-sentinel=off',
        ]),
    );
  }

  #dataDir(node: number): string {
    return join(this.#dir, `node-${node}`);
  }

  /** A data directory records its peers' addresses, so each build has fixed ones on loopback. */
  address(node: number, listener: keyof typeof PORTS): string {
    return `127.${hashOf(this.#cli).subarray(0, 2).join('.')}.${node}:${PORTS[listener]}`;
  }

  async #get(node: number, path: string): Promise<string> {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const response = await fetch(`http://${this.address(node, 'http')}${path}`, { signal });
    const body = await response.text();
    assert(response.ok, body);
    return body;
  }

  async #status(): Promise<ClusterStatus> {
    return JSON.parse(await this.#get(this.#leader, '/v1/status'));
  }

  async ensureRunning(): Promise<string> {
    for (const node of this.processes) node.ensureRunning();
    this.#leader = await waitFor('rkv to be ready', async () => {
      await Promise.all(this.processes.map((_, i) => this.#get(i + 1, '/readyz')));
      return (await this.#status()).shards[0]?.leader ?? false;
    });
    return this.address(this.#leader, 'redis');
  }

  /** The highest Raft term of each group, among the nodes that respond. */
  async terms(): Promise<Map<string, number>> {
    const pages = await Promise.all(
      this.processes.map((_, i) => this.#get(i + 1, '/metrics').catch(() => '')),
    );
    const terms = new Map<string, number>();
    for (const [, group, term] of pages
      .join('\n')
      .matchAll(/^rkv_raft_term\{.*shard="(\w+)".*\} (\d+)$/gm))
      terms.set(group!, Math.max(Number(term), terms.get(group!) ?? 0));
    return terms;
  }

  /** Starts a backup and discards its output. `finished` rejects if it fails or `scope` closes. */
  async startBackup(scope: Scope): Promise<{ finished: Promise<unknown> }> {
    const finished = execa(process.execPath, this.#backupArgs('create', '-', '--no-compress'), {
      buffer: { stdout: false },
    });
    finished.catch(() => undefined);
    scope.adopt(finished.nodeChildProcess);
    let hasOutput = false;
    finished.stdout.on('data', () => {
      hasOutput = true;
    });
    await waitFor('the backup to start', () => hasOutput || hasExited(finished.nodeChildProcess));
    return { finished };
  }

  #backupArgs(...args: string[]): string[] {
    return [this.#cli, 'backup', ...args, '--endpoints', this.address(this.#leader, 'grpc')];
  }

  /**
   * Backs up for at most `durationMs`, and replaces the cluster by an empty one. Returns a function
   * that restores that backup. If the backup was cut short, the restore never ends.
   */
  async prepareRestore(scope: Scope, durationMs: number): Promise<() => Promise<unknown>> {
    const file = join(this.#dir, 'backup');
    const backup = execa(process.execPath, this.#backupArgs('create', '-', '--no-compress'), {
      stdout: { file },
      buffer: { stdout: false },
      timeout: durationMs,
      reject: false,
    });
    scope.adopt(backup.nodeChildProcess);
    const { failed, timedOut, stderr } = await backup;
    assert(timedOut || !failed, stderr);
    for (const [i, node] of this.processes.entries()) {
      await node.kill();
      rmSync(this.#dataDir(i + 1), { recursive: true });
    }
    await this.ensureRunning();
    // A new cluster moves its leaders to node 1, which would count as elections.
    await waitFor('node 1 to lead', async () => {
      const { meta, shards } = await this.#status();
      return [meta, ...shards].every(({ leader }) => leader === 1);
    });
    return () => {
      const restore = execa(process.execPath, this.#backupArgs('restore', '-'));
      scope.adopt(restore.nodeChildProcess);
      const input = createReadStream(file);
      scope.defer(() => void input.destroy());
      input.pipe(restore.stdin, { end: !timedOut });
      return restore;
    };
  }

  /** Restarts nodes without their cached files. Returns the leader's Redis address. */
  async restart(ids = this.processes.map((_, i) => i + 1)): Promise<string> {
    await Promise.all(ids.map((id) => this.processes[id - 1]!.stop()));
    for (const id of ids) await evictFiles(this.#dataDir(id));
    return this.ensureRunning();
  }

  /** Restarts a follower. `finished` resolves when it is ready. */
  async startRestart(scope: Scope): Promise<{ finished: Promise<unknown> }> {
    const finished = this.restart([this.#pickFollower(await this.#status())]);
    scope.defer(() => Promise.allSettled([finished]));
    return { finished };
  }

  #pickFollower({ nodes }: ClusterStatus): number {
    return nodes.filter(({ id }) => id !== this.#leader).sort((a, b) => a.leaders - b.leaders)[0]!
      .id;
  }

  /** Restarts a follower with an empty disk, and waits until it has a new replica to fill. */
  async startRebuild(scope: Scope): Promise<{ finished: Promise<unknown> }> {
    const before = await this.#status();
    const id = this.#pickFollower(before);
    const newReplicas = ({ shards }: ClusterStatus) =>
      shards.map((shard) => {
        const old = before.shards.find((each) => each.id === shard.id)?.members ?? [];
        return shard.members.find(
          ({ node, replica }) => node === id && old.every((each) => each.replica !== replica),
        );
      });
    const victim = this.processes[id - 1]!;
    await victim.kill();
    rmSync(this.#dataDir(id), { recursive: true });
    victim.ensureRunning();
    await waitFor('the rebuild to start', async () =>
      newReplicas(await this.#status()).some(Boolean),
    );

    const closed = new AbortController();
    scope.defer(() => closed.abort());
    const waitUntilVoter = async () => {
      for (;;) {
        await sleep(1000, undefined, { signal: closed.signal });
        const status = await this.#status().catch(() => undefined);
        if (status && newReplicas(status).every((replica) => replica?.role === 'voter')) return;
      }
    };
    return { finished: waitUntilVoter() };
  }
}

/** @param root - A built source tree. */
export const rkvSystem = (root: string, nodes: number): System => ({
  kind: 'rkv',
  id: `rkv-${basename(root)}-${hashOf(root).toString('hex', 0, 4)}-n${nodes}`,
  nodes,
  partitionOf: (key) => keyBucket(Buffer.from(key)),
  async createServer(options) {
    const server = new RkvServer(options, root, nodes);
    // The addresses are stored with the data, so a second run would measure the first one's servers.
    const inUse = await fetch(`http://${server.address(1, 'http')}`).then(
      () => true,
      () => false,
    );
    assert(!inUse, `Another run of this scenario is using ${root}.`);
    return server;
  },
});

export const KVROCKS: System = {
  kind: 'kvrocks',
  id: 'kvrocks',
  nodes: 1,
  partitionOf: () => 0,
  async createServer(options) {
    const port = await freePort();
    const settings = {
      port,
      bind: '127.0.0.1',
      dir: options.dir,
      'log-dir': 'stdout',
      'rocksdb.write_options.sync': 'yes',
      'rocksdb.compression': 'no',
      // By default, Kvrocks keeps hours of its WAL for replicas, which would count as disk space.
      'rocksdb.wal_ttl_seconds': 0,
      'rocksdb.wal_size_limit_mb': 0,
      // The defaults ignore the container's limit.
      ...(options.memoryMib && {
        'rocksdb.block_cache_size': Math.floor(options.memoryMib / 4),
        'rocksdb.write_buffer_size': Math.floor(options.memoryMib / 16),
      }),
    };
    const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const server = new ServerProcess(options, 1, ['kvrocks', ...args]);
    const address = `127.0.0.1:${port}`;
    return {
      processes: [server],
      async ensureRunning() {
        server.ensureRunning();
        await waitFor('Kvrocks to be ready', async () => {
          const connection = await connectResp(address, PROBE_TIMEOUT_MS);
          return (await connection.call('PING').finally(() => connection.close())) === '+PONG';
        });
        return address;
      },
    };
  },
};
