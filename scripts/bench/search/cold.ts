/** Builds an index over a million documents in a small container, while other clients read and write. */
import assert from 'node:assert/strict';
import { residentMb, timeMs, waitUntilIdle } from '../../lib/process.js';
import { runStreams } from '../cold/clients.js';
import { createContainer } from '../cold/container.js';
import { RkvServer } from '../cold/servers.js';
import { type CommandArgs, connectPool } from '../resp-client.js';
import type { Scenario } from '../scenario.js';
import {
  createIndex,
  keyOf,
  relativeIndexSize,
  sendAll,
  setProduct,
  timeQueries,
  waitForIndex,
} from './products.js';

const TIMEOUT_MS = 120_000;
const HOUR_MS = 3_600_000;

export const COLD_SEARCH_SCENARIO: Scenario = {
  name: 'search-cold',
  description: 'the backfill of a million cold documents in 512 MiB, and queries on them',
  requires: ['cc'],
  defaultRounds: 1,
  async *run({
    scope,
    root,
    quick,
    cases,
    keys = quick ? 2000 : 1_000_000,
    nodeCount = 1,
    memoryMib = 512,
  }) {
    const dir = scope.tempDir('search');
    const containers = [];
    for (let node = 0; node < nodeCount; node++)
      containers.push(await createContainer(scope, dir, memoryMib));
    const server = new RkvServer({ scope, dir, memoryMib, containers }, root, nodeCount);
    const pids = () => server.processes.map(({ pid }) => pid!);
    const loaders = await connectPool(scope, await server.ensureRunning(), 4, TIMEOUT_MS);
    await sendAll(loaders, keys, (id) => setProduct(id, keys));
    await waitUntilIdle(pids());

    let address = await server.restart();
    let next = 0;
    const anyProduct = () => keyOf((++next * 7919) % keys);
    const bystanders = async (name: string, durationMs: number, until?: Promise<unknown>) => {
      const [reads, writes] = await runStreams(
        { scope, address, durationMs, ...(until && { until }) },
        { connections: 16, callers: 16 },
        [
          { nextCommand: (): CommandArgs => ['HGETALL', anyProduct()], arrivalsPerSecond: 200 },
          {
            nextCommand: (): CommandArgs => ['SET', `other:${next % 1000}`, 'v'],
            arrivalsPerSecond: 200,
          },
        ],
      );
      return [
        { workload: `cold reads ${name}`, metrics: reads! },
        { workload: `writes ${name}`, metrics: writes! },
      ];
    };
    yield* await bystanders('without an index', quick ? 500 : 10_000);

    const [connection] = await connectPool(scope, address, 1, TIMEOUT_MS);
    assert.equal(await connection!.callWithArgs(createIndex('products', 'product:')), '+OK');
    const backfill = timeMs(() => waitForIndex(connection!, 'products'));
    yield* await bystanders('during the backfill', HOUR_MS, backfill);
    const peakMb = Math.max(...pids().map((pid) => residentMb(pid, 'VmHWM')));
    yield {
      workload: 'backfill',
      metrics: { seconds: (await backfill) / 1000, 'peak RSS MB': peakMb },
    };
    await waitUntilIdle(pids());

    address = await server.restart();
    const pool = await connectPool(scope, address, 1, TIMEOUT_MS);
    yield {
      workload: 'first query after a restart',
      metrics: { ms: await timeMs(() => waitForIndex(pool[0]!, 'products')) },
    };
    yield* timeQueries(pool[0]!, { count: keys, cases, durationMs: quick ? 0 : 500 }, 'restarted');
    yield {
      workload: 'after the queries',
      metrics: {
        'index ÷ data': await relativeIndexSize(pool[0]!, keys),
        'peak RSS MB': Math.max(...pids().map((pid) => residentMb(pid, 'VmHWM'))),
      },
    };
    assert(
      containers.every((container) => container.oomKills() === 0),
      'a node has run out of memory',
    );
  },
};
