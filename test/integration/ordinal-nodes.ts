/** Runs `rkv serve --ordinal` on loopback, with the same command for every start. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { onTestFailed, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import type { NodePorts } from '../../src/launcher/ports.js';
import { type Sandbox, waitFor } from './support.js';

export class OrdinalNodes {
  /** The length of the bootstrap list, and further options, for later starts. */
  size = 3;
  env: Record<string, string> = {};
  readonly #sandbox: Sandbox;
  readonly #ports: readonly NodePorts[];
  readonly #processes = new Map<number, { child: ChildProcess; log: string }>();

  static async create(sandbox: Sandbox): Promise<OrdinalNodes> {
    return new OrdinalNodes(sandbox, await sandbox.reservePorts(5));
  }

  private constructor(sandbox: Sandbox, ports: readonly NodePorts[]) {
    this.#sandbox = sandbox;
    this.#ports = ports;
    onTestFailed(() => {
      for (const [n, { log }] of this.#processes) process.stderr.write(`${n}: ${log.slice(-2000)}`);
    });
  }

  dir(ordinal: number): string {
    return this.#sandbox.path(`volume${ordinal}`, 'data');
  }

  start(...ordinals: number[]): void {
    const list = this.#ports.slice(0, this.size).map(({ peer }, i) => `${i + 1}=127.0.0.1:${peer}`);
    for (const ordinal of ordinals) {
      const { grpc, http, peer } = this.#ports[ordinal - 1]!;
      const own = [`--ordinal=${ordinal}`, '--data-dir', this.dir(ordinal)];
      const listen = [
        ...Object.entries({ grpc, http, peer }).map(
          ([api, port]) => `--listen-${api}=127.0.0.1:${port}`,
        ),
        ...['redis', 'redis-cluster', 'sentinel'].map((api) => `--listen-${api}=off`),
      ];
      // With the pool size set, the child is the node itself instead of a wrapper.
      const env = {
        UV_THREADPOOL_SIZE: '16',
        RKV_SHARDS: '2',
        RKV_BOOTSTRAP: `${list}`,
        ...this.env,
      };
      const child = this.#sandbox.start(['serve', ...own, ...listen], { env });
      const started = { child, log: '' };
      child.stderr?.on('data', (bytes) => {
        started.log += bytes;
      });
      this.#processes.set(ordinal, started);
    }
  }

  /** Waits for the text in the log of each node's latest process. */
  async logged(text: string, ...ordinals: number[]): Promise<void> {
    await waitFor(`'${text}' from ${ordinals}`, () =>
      ordinals.every((ordinal) => this.#processes.get(ordinal)!.log.includes(text)),
    );
  }

  async up(...ordinals: number[]): Promise<void> {
    this.start(...ordinals);
    await this.logged(' is up', ...ordinals);
  }

  exitCode(ordinal: number): Promise<number> {
    return waitFor('the exit', () => this.#processes.get(ordinal)!.child.exitCode ?? undefined);
  }

  async kill(...ordinals: number[]): Promise<void> {
    const children = ordinals.map((ordinal) => this.#processes.get(ordinal)!.child);
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  }

  async loseVolumes(...ordinals: number[]): Promise<void> {
    await this.kill(...ordinals);
    for (const ordinal of ordinals) await rm(this.dir(ordinal), { recursive: true });
  }

  get #endpoints(): string[] {
    return this.#ports.slice(0, 3).map(({ grpc }) => `127.0.0.1:${grpc}`);
  }

  async connect(): Promise<Client> {
    const client = await connect({ endpoints: this.#endpoints });
    onTestFinished(() => client.close());
    return client;
  }

  /** Calls `POST /v1/nodes/resize` on the first node. */
  async resize(body: object): Promise<{ status: number; json: unknown }> {
    const response = await fetch(
      `http://127.0.0.1:${this.#ports[0]!.http}/v1/nodes/resize?timeout=20s`,
      {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      },
    );
    return { status: response.status, json: await response.json() };
  }

  rkv(command: string) {
    return this.#sandbox.rkv([...command.split(' '), `--endpoints=${this.#endpoints}`]);
  }
}
