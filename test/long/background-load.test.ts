/** Scans and snapshots must not starve writes. */
import { readFile, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { connectToCluster, isCaughtUp } from '../integration/writers.js';

const sandbox = useSandbox('all');

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function residentMebibytes(pid: number | null): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? Number.NaN) / 1024;
}

/** Writes `count` numbered keys in batches of 100. */
async function load(client: Client, prefix: string, count: number, bytes: number): Promise<void> {
  const value = 'v'.repeat(bytes);
  let next = 0;
  const some = async (): Promise<void> => {
    while (next < count) {
      const from = next;
      next += 100;
      const pairs = Array.from({ length: Math.min(100, count - from) }, (_, i) => from + i);
      await client.mset(
        pairs.map((i) => [`${prefix}${i}`, value] as const),
        { timeoutMs: 20_000 },
      );
    }
  };
  await Promise.all(Array.from({ length: 4 }, some));
}

/** Writes until stopped, recording latencies in milliseconds. */
function startPuts(client: Client, callers: number) {
  const latencies: number[] = [];
  const failed: unknown[] = [];
  let stopped = false;
  const put = async (caller: number): Promise<void> => {
    for (let i = 0; !stopped; i++) {
      const begin = performance.now();
      // With two of three nodes killed, a write has to outlast a restart.
      await client.set(`put:${caller}`, `${i}`, { timeoutMs: 30_000 }).then(
        () => latencies.push(performance.now() - begin),
        (error: unknown) => failed.push(error),
      );
    }
  };
  const running = Array.from({ length: callers }, (_, caller) => put(caller));
  return {
    /** Returns and clears the recorded latencies. */
    take: () => latencies.splice(0),
    get done(): number {
      return latencies.length;
    },
    stop: async (): Promise<unknown[]> => {
      stopped = true;
      await Promise.all(running);
      return failed;
    },
  };
}

const quantile = (all: readonly number[], q: number): number =>
  [...all].sort((a, b) => a - b)[Math.floor((all.length - 1) * q)] ?? Number.NaN;

const termsOf = ({ meta, shards }: ClusterStatus) => [meta, ...shards].map(({ term }) => term);

/** True if no leader transfer is pending. */
const hasPreferredLeaders = ({ meta, shards }: ClusterStatus): boolean =>
  [meta, ...shards].every(({ leader }) => leader === 1);

/** A replica that keeps up is tens of entries behind; one that receives a snapshot, thousands. */
const MAX_LAG_ENTRIES = 100;

/** Like `isCaughtUp`, but for a cluster under writes, where some follower nearly always lags. */
const isKeepingUp = ({ meta, shards }: ClusterStatus): boolean =>
  [meta, ...shards].every(
    (shard) =>
      shard.state === 'serving' &&
      shard.members.every(({ state, lag }) => state === 'replicate' && lag <= MAX_LAG_ENTRIES),
  );

describe('three nodes', () => {
  /** Forces an early snapshot that takes several seconds. */
  const OPTIONS = `options:
  segmentBytes: 1MiB
  logBytesPerGroup: 1MiB
  flushBytes: 256KiB
  snapshotBytesPerSecond: 1MiB
`;
  const KEYS = 1_000;
  /** The number of scan pages, and of concurrent writes, to wait for. */
  const PAGES = 64;
  let cluster: LocalCluster;
  let client: Client;

  beforeAll(async () => {
    const file = sandbox.path('cluster.yaml');
    await writeFile(file, OPTIONS);
    cluster = await sandbox.up(['-f', file]);
    client = await connectToCluster(cluster);
  });
  afterAll(() => client?.close());

  it('serves writes during 64 concurrent scans, with no election and bounded memory', async () => {
    const mebibytes = () => Promise.all(cluster.nodes.map(({ pid }) => residentMebibytes(pid)));
    const scanner = await connectToCluster(cluster);
    try {
      await load(client, 'k:', KEYS, 500);
      const before = await mebibytes();
      const terms = await waitFor('leaders to be where they belong', async () => {
        const status = await client.admin.status();
        return hasPreferredLeaders(status) && termsOf(status);
      });
      const puts = startPuts(client, 8);
      let stopped = false;
      let pages = 0;
      const scan = async (): Promise<void> => {
        while (!stopped) {
          let keys = 0;
          for await (const { items } of scanner.scan({ prefix: 'k:', timeoutMs: 60_000 })) {
            pages += 1;
            keys += items.length;
            if (stopped) return;
          }
          expect(keys).toBe(KEYS);
        }
      };
      const scans = Promise.all(Array.from({ length: 64 }, scan));
      await waitFor('scans to be under way', () => pages >= 16);
      puts.take();
      const from = pages;
      await waitFor(
        'scans and puts to go on beside each other',
        () => pages - from >= PAGES && puts.done >= PAGES,
        120_000,
      );
      const after = await mebibytes();
      stopped = true;
      await scans;
      expect(await puts.stop()).toEqual([]);
      expect(termsOf(await client.admin.status())).toEqual(terms);
      // Uncollected garbage accounts for 200 to 280 MiB; live growth is about 30 MiB.
      for (const [i, now] of after.entries()) expect(now - (before[i] ?? 0)).toBeLessThan(400);
    } finally {
      await scanner.close();
    }
  });

  const membersOf = ({ shards }: ClusterStatus, node: number) =>
    shards.map(({ id, leader, term, members }) => {
      const member = members.find((it) => it.node === node);
      return { id, leader, term, state: member?.state, lag: member?.lag };
    });

  const pidOf = async (cluster: LocalCluster, id: number): Promise<number> => {
    const { nodes } = await sandbox.cluster(cluster.name);
    return nodes.find((node) => node.id === id)?.pid ?? expect.fail(`node ${id} does not run`);
  };

  it('serves writes during a snapshot, and retries it when either side is killed', async () => {
    const inSnapshot = (what: string) =>
      waitFor(what, async () => {
        const found = membersOf(await client.admin.status(), 3).find(
          ({ state, leader }) => state === 'snapshot' && leader !== null,
        );
        return found ?? false;
      });
    await sandbox.rkv(['cluster', 'kill', '3', '--name', cluster.name]);
    await load(client, 'big:', 1_200, 8 * 1024);
    const puts = startPuts(client, 8);
    await sleep(1_500);
    const baseline = puts.take();
    const before = await client.admin.status();
    await sandbox.rkv(['cluster', 'restart', '3', '--name', cluster.name, '--timeout', '1s']);
    await inSnapshot('a first snapshot');
    puts.take();
    await sleep(2_000);
    const during = puts.take();
    const { term, id } = await inSnapshot('a snapshot still under way');
    expect(term).toBe(before.shards.find((shard) => shard.id === id)?.term);
    expect(during.length).toBeGreaterThan(20);
    expect(quantile(during, 0.99)).toBeLessThan(5 * quantile(baseline, 0.99) + 200);

    kill(await pidOf(cluster, 3));
    const again = await inSnapshot('another snapshot after its receiver was killed');
    const sender = again.leader ?? expect.fail('no sender');
    kill(await pidOf(cluster, sender));
    await waitFor(
      'node 3 to catch up while the writes continue',
      async () => isKeepingUp(await client.admin.status()),
      60_000,
    );
    // The kills stall the writers, so node 3 may have caught up under little load.
    puts.take();
    await waitFor(
      'node 3 to keep up with further writes',
      async () => puts.done >= 20 * MAX_LAG_ENTRIES && isKeepingUp(await client.admin.status()),
      60_000,
    );
    expect(await puts.stop()).toEqual([]);
    await waitFor('the lag to end', async () => isCaughtUp(await client.admin.status()));
    const { nodes } = await sandbox.cluster(cluster.name);
    const third = nodes.find((node) => node.id !== 3 && node.id !== sender);
    expect(third?.restarts).toBe(0);
    const read = await client.admin.localRead(0, Buffer.from('big:7'), { node: 3 });
    expect(read?.length).toBe(8 * 1024);
  });
});
