/** Unsupervised nodes and clients, each optionally in a network namespace. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { ROOT } from '../lib/paths.js';
import { hasExited, killAndWait, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import type { ClientMethods } from './client-worker.js';

const ENV = {
  // strace cannot intercept io_uring operations.
  UV_USE_IO_URING: '0',
  // Stops `rkv serve` from respawning itself, so that the child's PID is the node's.
  UV_THREADPOOL_SIZE: '16',
  NO_COLOR: '1',
};

function spawnNode(
  args: string[],
  namespace: string | undefined,
  output: 'pipe' | 'inherit',
): ChildProcess {
  const prefix = namespace === undefined ? [] : ['ip', 'netns', 'exec', namespace];
  const [command, ...rest] = [...prefix, process.execPath, ...args];
  return spawn(command!, rest, {
    cwd: ROOT,
    env: { ...process.env, ...ENV },
    stdio: ['ignore', output, output, 'ipc'],
  });
}

/** Calls the methods of client-worker.ts, one call at a time. */
export class ClientProcess {
  readonly #child: ChildProcess;
  readonly #exited = new AbortController();

  private constructor(child: ChildProcess) {
    this.#child = child.on('exit', () => this.#exited.abort());
  }

  static async start(
    scope: Scope,
    endpoints: string[],
    namespace?: string,
  ): Promise<ClientProcess> {
    const args = ['--import', 'tsx', 'scripts/faults/client-worker.ts', ...endpoints];
    const client = new ClientProcess(scope.adopt(spawnNode(args, namespace, 'inherit')));
    await client.#nextReply();
    return client;
  }

  call<M extends keyof ClientMethods>(
    method: M,
    ...args: Parameters<ClientMethods[M]>
  ): Promise<Awaited<ReturnType<ClientMethods[M]>>> {
    assert(this.#child.connected, 'The client process has exited');
    this.#child.send({ method, args });
    return this.#nextReply();
  }

  async #nextReply<T>(): Promise<T> {
    const [reply] = await once(this.#child, 'message', { signal: this.#exited.signal });
    if (reply.error !== undefined) throw new Error(reply.error);
    return reply.result;
  }
}

export interface NodeSpec {
  readonly id: number;
  readonly dataDir: string;
  /** Receives the output of all of the node's processes. Must not be on a disk with faults. */
  readonly logPath: string;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly redisAddress: string | undefined;
  readonly namespace: string | undefined;
}

/** A restartable `rkv serve` process. The constructor launches it. */
export class NodeProcess {
  readonly spec: NodeSpec;
  /** The most recent output of the current process. */
  output = '';
  readonly #args: string[];
  #child!: ChildProcess;
  #ready = false;

  constructor(spec: NodeSpec, members: readonly NodeSpec[], flags: readonly string[] = []) {
    this.spec = spec;
    this.#args = [
      `--node-id=${spec.id}`,
      `--data-dir=${spec.dataDir}`,
      '--shards=4',
      `--replicas=${members.length}`,
      `--bootstrap=${members.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join(',')}`,
      `--listen-grpc=${spec.grpcAddress}`,
      `--listen-peer=${spec.peerAddress}`,
      ...(flags.some((flag) => flag.startsWith('--listen-http=')) ? [] : ['--listen-http=off']),
      `--listen-redis=${spec.redisAddress ?? 'off'}`,
      '--listen-redis-cluster=off',
      '--listen-sentinel=off',
      ...(spec.namespace === undefined ? [] : ['--insecure-listen']),
      // Small files keep disk images quick to copy.
      '--segment-bytes=2MiB',
      '--disk-reserve-bytes=32MiB',
      ...flags,
    ];
    this.launch();
  }

  get pid(): number {
    return this.#child.pid!;
  }

  get isRunning(): boolean {
    return !hasExited(this.#child);
  }

  /** Starts the process without waiting for it to become ready. */
  launch(): void {
    this.output = '';
    this.#ready = false;
    this.#child = spawnNode(['bin/run.js', 'serve', ...this.#args], this.spec.namespace, 'pipe');
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output = (this.output + text).slice(-4000);
        appendFileSync(this.spec.logPath, text);
      });
    }
    this.#child.on('message', (message: { kind: string }) => {
      this.#ready ||= message.kind === 'ready';
    });
  }

  async waitUntilReady(): Promise<void> {
    await waitFor(`node ${this.spec.id} to start`, () => this.#ready || !this.isRunning);
    assert(this.#ready, `Node ${this.spec.id} failed to start: ${this.output}`);
  }

  async start(): Promise<void> {
    this.launch();
    await this.waitUntilReady();
  }

  async expectExit(expected: number): Promise<void> {
    await waitFor(`node ${this.spec.id} to exit`, () => !this.isRunning, { timeoutMs: 30_000 });
    const actual = this.#child.exitCode ?? this.#child.signalCode;
    assert(actual === expected, `Expected exit code ${expected}, got ${actual}: ${this.output}`);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  kill(): Promise<void> {
    return killAndWait(this.#child);
  }
}
