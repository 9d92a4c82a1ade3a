import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ShardStatus } from '../../src/index.js';
import { freePort } from '../lib/free-port.js';
import { timeMs, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import { ClientProcess, NodeProcess, type NodeSpec } from './processes.js';

export const ELECTION_TIMEOUT_MS = 2_000;
export const MAX_FAILOVER_MS = 3 * ELECTION_TIMEOUT_MS + 5_000;
const WRITERS = 16;

/** Where a node runs. Defaults to a temporary directory and the loopback interface. */
interface NodeLocation {
  readonly directory?: string;
  readonly ip?: string;
  readonly namespace?: string;
}

/** A cluster of unsupervised nodes, numbered from 1, under continuous write load. */
export class Testbed {
  readonly client: ClientProcess;
  readonly #nodes: readonly NodeProcess[];

  private constructor(nodes: readonly NodeProcess[], client: ClientProcess) {
    this.#nodes = nodes;
    this.client = client;
  }

  static async start(
    scope: Scope,
    locations: readonly NodeLocation[] = [{}, {}, {}],
    clientNamespace?: string,
    flags: readonly string[] = [],
  ): Promise<Testbed> {
    const specs: NodeSpec[] = [];
    const logDir = scope.tempDir('logs');
    for (const { directory = scope.tempDir('node'), ip = '127.0.0.1', namespace } of locations) {
      specs.push({
        id: specs.length + 1,
        dataDir: join(directory, 'data'),
        logPath: join(logDir, `node-${specs.length + 1}.log`),
        grpcAddress: `${ip}:${namespace ? 7410 : await freePort()}`,
        peerAddress: `${ip}:${namespace ? 7413 : await freePort()}`,
        redisAddress: namespace && `${ip}:6379`,
        namespace,
      });
    }
    const nodes = specs.map((spec) => new NodeProcess(spec, specs, flags));
    scope.defer(() => Promise.all(nodes.map((node) => node.kill())));
    for (const node of nodes) await node.waitUntilReady();
    const endpoints = specs.map(({ grpcAddress }) => grpcAddress);
    const client = await ClientProcess.start(scope, endpoints, clientNamespace);
    const testbed = new Testbed(nodes, client);
    await testbed.waitUntilServing();
    await client.call('startLoad', WRITERS);
    await sleep(2_000);
    await client.call('takeStats');
    return testbed;
  }

  node(id: number): NodeProcess {
    return this.#nodes[id - 1]!;
  }

  /** Returns the shards as seen by the first running node that is not excluded. */
  async shards(excluded: readonly number[] = []): Promise<readonly ShardStatus[]> {
    const node = this.#nodes.find(
      ({ spec, isRunning }) => isRunning && !excluded.includes(spec.id),
    );
    assert(node, 'No node is running');
    return (await this.client.call('status', node.spec.id)).shards;
  }

  /** Waits until every shard has a leader outside `excluded`. Returns the wait in milliseconds. */
  async waitUntilServing(excluded: readonly number[] = []): Promise<number> {
    const isServing = async () =>
      (await this.shards(excluded)).every(
        ({ state, leader }) => state === 'serving' && leader !== null && !excluded.includes(leader),
      );
    return Math.round(
      await timeMs(() => waitFor('all shards to serve', isServing, { timeoutMs: 30_000 })),
    );
  }

  /** Checks that other nodes replace a failed leader in time. Returns the time in milliseconds. */
  async expectFailover(failedNode: number): Promise<number> {
    const ms = await this.waitUntilServing([failedNode]);
    assert(ms <= MAX_FAILOVER_MS, `Failover took ${ms} ms; the limit is ${MAX_FAILOVER_MS} ms`);
    return ms;
  }

  /** Returns the ID of the node that leads the most shards. */
  async busiestLeader(): Promise<number> {
    const shards = await this.shards();
    const leaderCount = (id: number) => shards.filter(({ leader }) => leader === id).length;
    return this.#nodes
      .map(({ spec }) => spec.id)
      .reduce((a, b) => (leaderCount(b) > leaderCount(a) ? b : a));
  }

  /** Stops the load and checks that every acknowledged write is readable. Returns a summary. */
  async verify(): Promise<string> {
    const { acknowledged, lost } = await this.client.call('stopAndReadBack');
    assert(acknowledged > 0, 'No write was acknowledged');
    assert(lost === 0, `${lost} of ${acknowledged} acknowledged writes were lost`);
    return `${acknowledged} acknowledged writes, none lost`;
  }
}
