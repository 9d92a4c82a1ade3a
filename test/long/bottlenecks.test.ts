/** Saturates real nodes in each way that the status can name. The tests run in order. */
import { execFileSync } from 'node:child_process';
import { Redis } from 'ioredis';
import { chromium } from 'playwright-core';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { TempCluster } from '../../scripts/lib/cluster.js';
import { canLimitCpu, limitCpu } from '../../scripts/lib/cpu-quota.js';
import { Scope } from '../../scripts/lib/scope.js';
import type { Client, Finding } from '../../src/index.js';
import { canRun } from '../support/dependencies.js';
import { afterTests } from '../support/failure-logs.js';

const CORES_PER_NODE = 0.1;
const TIMEOUT_MS = 120_000;

const anyKey = () => `key:${Math.floor(Math.random() * 10_000)}`;

describe.skipIf(!canLimitCpu())('a saturated cluster', () => {
  const scope = new Scope();
  let nodes: Awaited<ReturnType<TempCluster['runningNodes']>>;
  let cluster: TempCluster;
  let client: Client;

  beforeAll(async () => {
    // A long election timeout keeps throttled nodes from looking dead.
    const env = { RKV_ELECTION_MS: '3000', RKV_REQUEST_TIMEOUT_MS: '30000' };
    cluster = await TempCluster.start(scope, { nodes: 4, env });
    client = await cluster.connect({ timeoutMs: TIMEOUT_MS });
    await client.admin.balance('pause');
    nodes = await cluster.runningNodes();
    for (const { pid } of nodes) limitCpu(scope, pid, CORES_PER_NODE);
  });

  afterTests('all', (failurePath) => {
    scope.failurePath = failurePath;
    return scope.close();
  });

  /** Writes until the test ends. Each node gets `connections`, each with `depth` commands in flight. */
  function startLoad({ targets = nodes, connections = 16, depth = 1, key = anyKey }): void {
    const clients = targets.flatMap(({ addresses }) =>
      Array.from(
        { length: connections },
        () => new Redis(`redis://${addresses.redis}`, { enableReadyCheck: false }),
      ),
    );
    let isRunning = true;
    const callers = clients.map(async (redis) => {
      while (isRunning)
        await redis.pipeline(Array.from({ length: depth }, () => ['incr', key()])).exec();
      redis.disconnect();
    });
    onTestFinished(async () => {
      isRunning = false;
      await Promise.all(callers);
    });
  }

  const expectFinding = (kind: Finding['kind'], text: string) =>
    expect
      .poll(async () => (await client.admin.status()).findings ?? [], {
        timeout: TIMEOUT_MS,
        interval: 2000,
      })
      .toContainEqual(expect.objectContaining({ kind, summary: expect.stringContaining(text) }));

  it('names a saturated leader', async () => {
    startLoad({});
    await expectFinding('saturated-leader', 'CPU limit of 0.1 cores');
  });

  it('names the node that has all clients', async () => {
    startLoad({ targets: nodes.slice(0, 1), connections: 64 });
    await expectFinding('clients-on-one-node', 'Node 1');
  });

  it.skipIf(!canRun('chromium', ['--version']))(
    'names a hot key, also in the dashboard',
    async () => {
      startLoad({ connections: 4, depth: 16, key: () => '<b>visits' });
      await expectFinding('hot-key', 'shard 1');
      const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
      const browser = await chromium.launch({ executablePath });
      onTestFinished(() => browser.close());
      const page = await browser.newPage();
      page.setDefaultTimeout(TIMEOUT_MS);
      await page.goto(`http://${nodes[3]!.addresses.http}/`);
      await page.getByText('The key is <b>visits').waitFor();
      await page.getByText('Node 4 has no shard replicas').waitFor();
    },
  );

  it('names pipelines before and after a split, until order per slot is chosen', async () => {
    startLoad({ connections: 2, depth: 32 });
    await expectFinding('cross-shard-requests', 'would span shards');
    await cluster.rkv('shard', 'split', '2');
    await expectFinding('cross-shard-requests', 'commands span shards');
    await cluster.rkv('config', 'set', 'redisOrder', 'slot');
    await expectFinding('saturated-leader', 'CPU limit of 0.1 cores');
  });
});
