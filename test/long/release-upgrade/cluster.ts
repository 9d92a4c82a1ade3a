/** A cluster with users in which each node runs either an old or a new build. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect } from 'vitest';
import { isFinished, type JobRequest } from '../../../src/api/jobs.js';
import { describeHealthProblem } from '../../../src/cli/status-view.js';
import type { Client } from '../../../src/client/client.js';
import { connect } from '../../../src/client/connect.js';
import { type NodePorts, portsForNode } from '../../../src/launcher/ports.js';
import { compareReplicas } from '../../../src/test-tools/chaos/checks.js';
import { type Running, waitUntilReady } from '../../integration/serve.js';
import { reserveBasePort, type Sandbox, waitFor } from '../../integration/support.js';
import type { useCertificates } from '../../support/certificates.js';

/** `held` is the new build with `--hold-cluster-version`. */
export type Build = 'old' | 'held' | 'new';

/** The password of every user. */
export const PASSWORD = 'upgrade-password';
/** Outlasts any failover, so that the rkv client always learns the outcome of a write. */
export const TIMEOUT_MS = 30_000;
const LEVELS = { info: 30, warn: 40, error: 50 };

interface Setup {
  readonly sandbox: Sandbox;
  /** Null for a cluster without TLS. */
  readonly certificates: ReturnType<typeof useCertificates> | null;
  /** The built trees of the two releases. */
  readonly oldRoot: string;
  readonly newRoot: string;
}

export class MixedCluster {
  readonly setup: Setup;
  /** The build that each node last started with. */
  readonly builds = new Map<number, Build>();
  /** Logged in as `admin`. */
  client!: Client;
  /** The output of all nodes. */
  log = '';
  readonly #basePort: number;
  readonly #bootstrapIds: readonly number[];
  readonly #running = new Map<number, Running>();
  readonly #clients: Client[] = [];

  private constructor(setup: Setup, basePort: number, size: number) {
    this.setup = setup;
    this.#basePort = basePort;
    this.#bootstrapIds = Array.from({ length: size }, (_, i) => i + 1);
  }

  /** Runs `test` on a new cluster with one node for each of `builds`. */
  static async run(
    setup: Setup,
    builds: readonly Build[],
    test: (cluster: MixedCluster) => Promise<void>,
  ): Promise<void> {
    await writeFile(setup.sandbox.path('password'), PASSWORD, { mode: 0o600 });
    const cluster = new MixedCluster(setup, await reserveBasePort(), builds.length);
    const linesFrom = (level: number) =>
      cluster.log.split('\n').filter((line) => Number(/"level":(\d+)/.exec(line)?.[1]) >= level);
    try {
      await Promise.all(builds.map((build, i) => cluster.start(i + 1, build)));
      cluster.client = await waitFor('the first login', () => cluster.connect(1));
      await cluster.waitUntilHealthy();
      await test(cluster);
      expect(linesFrom(LEVELS.info)).not.toEqual([]);
      expect(linesFrom(LEVELS.error)).toEqual([]);
    } catch (error) {
      console.error(linesFrom(LEVELS.warn).slice(-30).join('\n'));
      throw error;
    } finally {
      await Promise.all(cluster.#clients.map((client) => client.close()));
      await Promise.all(cluster.ids.map((id) => cluster.kill(id)));
    }
  }

  get ids(): number[] {
    return [...this.builds.keys()].sort();
  }

  address(id: number, listener: keyof NodePorts): string {
    return `127.0.0.1:${portsForNode(this.#basePort, id)[listener]}`;
  }

  dataDir(id: number): string {
    return this.setup.sandbox.path(`node-${this.#basePort}-${id}`);
  }

  security(user = 'admin') {
    const tls = this.setup.certificates?.pem();
    return { ...(tls && { tls }), user, password: PASSWORD };
  }

  /** Opens a client that prefers the given node. It is closed with the cluster. */
  async connect(id: number, user = 'admin', open = connect): Promise<Client> {
    const endpoints = [...new Set([id, ...this.ids])].map((each) => this.address(each, 'grpc'));
    const client = await open({ endpoints, ...this.security(user), timeoutMs: TIMEOUT_MS });
    this.#clients.push(client);
    return client;
  }

  async withRedis<T>(id: number, use: (redis: Redis) => Promise<T>): Promise<T> {
    const { user: username, ...security } = this.security();
    const options = { ...security, username, protocol: 2 as const, retryStrategy: () => null };
    const redis = new Redis(`redis://${this.address(id, 'redis')}`, options);
    return use(redis).finally(() => redis.disconnect());
  }

  /** A node that was not part of the bootstrap joins through node 1. */
  async start(id: number, build: Build, flags: readonly string[] = []): Promise<void> {
    const { sandbox, certificates } = this.setup;
    const peers = this.#bootstrapIds.map((each) => `${each}=${this.address(each, 'peer')}`);
    const membership = this.#bootstrapIds.includes(id)
      ? ['--node-id', `${id}`, '--bootstrap', peers.join()]
      : ['--join', this.address(1, 'peer')];
    const env = {
      RKV_LISTEN_GRPC: this.address(id, 'grpc'),
      RKV_LISTEN_PEER: this.address(id, 'peer'),
      RKV_LISTEN_HTTP: this.address(id, 'http'),
      RKV_LISTEN_REDIS: this.address(id, 'redis'),
      RKV_LISTEN_REDIS_CLUSTER: this.address(id, 'redisCluster'),
      RKV_LISTEN_SENTINEL: 'off',
      ...(certificates && {
        RKV_TLS_CA_FILE: certificates.path('ca.crt'),
        RKV_TLS_CERT_FILE: certificates.path('node.crt'),
        RKV_TLS_KEY_FILE: certificates.path('node.key'),
      }),
      RKV_ADMIN_PASSWORD_FILE: sandbox.path('password'),
      RKV_DIGEST_EVERY_MS: '2000',
      RKV_HOLD_CLUSTER_VERSION: `${build === 'held'}`,
      // Avoids the wrapper process, so that SIGKILL reaches the node itself.
      UV_THREADPOOL_SIZE: '16',
    };
    const args = ['serve', '--data-dir', this.dataDir(id), ...membership, ...flags];
    const child = sandbox.start(args, { env, program: this.#program(build) });
    // A node that refuses to start reports that in the rejection, and not in the cluster's log.
    let startupLog: string | null = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (bytes) => {
        if (startupLog === null) this.log += bytes;
        else startupLog += bytes;
      });
    }
    this.#running.set(id, await waitUntilReady(child));
    this.log += startupLog;
    startupLog = null;
    this.builds.set(id, build);
  }

  async kill(id: number, signal: NodeJS.Signals = 'SIGKILL') {
    const { child, ended } = this.#running.get(id)!;
    child.kill(signal);
    return ended;
  }

  async restart(id: number, build: Build, flags: readonly string[] = []): Promise<void> {
    expect((await this.kill(id, 'SIGTERM')).code).toBe(0);
    await this.start(id, build, flags);
    await this.waitUntilHealthy();
  }

  /** Like `rkv health`, this does not wait for indexes, which cannot answer during an upgrade to version 15. */
  async waitUntilHealthy(): Promise<void> {
    for (const node of this.ids) {
      await waitFor(`node ${node} to see a healthy cluster`, async () => {
        const status = await this.client.admin.status({ node });
        const findings = (status.findings ?? []).filter(({ kind }) => kind !== 'index-unavailable');
        return describeHealthProblem({ ...status, findings }) === null;
      });
    }
  }

  /** Waits until every node reports this cluster version. */
  async waitForVersion(version: number): Promise<void> {
    await waitFor(`cluster version ${version}`, async () => {
      const all = await Promise.all(this.ids.map((node) => this.client.admin.status({ node })));
      return all.every(({ cluster }) => cluster.version === version);
    });
  }

  /** Assigns the shards' leaders to these nodes, round-robin. */
  async placeLeaders(ids: readonly number[]): Promise<void> {
    const { admin } = this.client;
    await waitFor(`nodes ${ids} to lead`, async () => {
      const { shards } = await admin.status();
      const misplaced = shards
        .map(({ id, leader }, i) => ({ id, leader, target: ids[i % ids.length]! }))
        .filter(({ leader, target }) => leader !== target);
      for (const { id, target } of misplaced) await admin.transferLeader(id, target);
      return misplaced.length === 0;
    });
  }

  async runJob(request: JobRequest): Promise<void> {
    const { admin } = this.client;
    const { id } = await admin.startJob(request);
    const finished = () => admin.watchJob(id, 1000).then((job) => isFinished(job) && job);
    const job = await waitFor(`the ${request.kind} to finish`, finished, 120_000);
    expect(job).toMatchObject({ state: 'done', error: null });
  }

  async expectEqualReplicas(): Promise<void> {
    const compared = () =>
      compareReplicas(this.client).then((found) => found.kind !== 'not-compared' && found);
    expect(await waitFor('digests at one index', compared)).toMatchObject({ kind: 'equal' });
  }

  #program(build: Build): string {
    const { oldRoot, newRoot } = this.setup;
    return join(build === 'old' ? oldRoot : newRoot, 'bin/run.js');
  }
}
