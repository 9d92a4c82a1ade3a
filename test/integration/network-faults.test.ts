/** Partial partitions, lost replies and clock skew on real processes. */
import { once } from 'node:events';
import { createServer, connect as dial, type Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { GRPC_ONLY, type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, grpcEndpoints } from './writers.js';

const sandbox = useSandbox('all');

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

const bidirectional = (pairs: readonly (readonly [number, number])[]) =>
  pairs.flatMap(([a, b]) => [
    { from: a, to: b },
    { from: b, to: a },
  ]);

describe('five nodes', { tags: ['nightly'] }, () => {
  const DETECTION_MS = 4_000;
  const OBSERVATION_MS = 4_000;
  const MIN_WRITES_PER_NODE = 20;

  it('keeps stable leaders and accepts writes on every node in a partial partition', async () => {
    const args = ['-n', '5', '--replicas', '5', '--proxied'];
    const cluster = await sandbox.up(args);
    const at = { home: sandbox.home, name: cluster.name };
    const client = await connectToCluster(cluster);
    const callers = await Promise.all(
      grpcEndpoints(cluster).map((endpoint) => connect({ endpoints: [endpoint] })),
    );
    try {
      // Node 4 is the preferred leader but will reach only one peer, so it must not regain
      // leadership.
      for (const shard of [1, 2, 3, 4]) await client.admin.transferLeader(shard, 4);
      const links = bidirectional([
        [4, 1],
        [4, 3],
        [4, 5],
        [5, 1],
        [5, 2],
      ]);
      const faultResult = injectFault(at, {
        kind: 'partition',
        links,
        clog: false,
        forMs: 120_000,
      });
      await sleep(DETECTION_MS);
      const seen = async () => {
        const { shards } = await client.admin.status({ node: 2 });
        return shards.map(({ leader, term }) => ({ leader, term }));
      };
      const before = await waitFor('leaders that reach a majority', async () => {
        const shards = await seen();
        return shards.every(({ leader }) => leader !== null && leader <= 3) && shards;
      });
      const outcomes = { ok: 0, failed: 0 };
      const until = performance.now() + OBSERVATION_MS;
      const write = async (caller: Client, id: number): Promise<void> => {
        for (let i = 0; performance.now() < until || i < MIN_WRITES_PER_NODE; i++) {
          const done = caller.set(`p:${id}:${i % 50}`, `${i}`, { timeoutMs: 2_000 });
          await done.then(
            () => void outcomes.ok++,
            () => void outcomes.failed++,
          );
        }
      };
      await Promise.all(callers.map(write));
      expect(outcomes.ok / (outcomes.ok + outcomes.failed)).toBeGreaterThan(0.95);
      expect(await seen()).toEqual(before);
      await healFaults(at);
      expect((await faultResult).hits).toBeGreaterThan(0);
    } finally {
      for (const caller of callers) await caller.close();
      await client.close();
      await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    }
  });
});

describe('a node behind a network that loses its replies', () => {
  /** A TCP proxy that drops the node's output while `state.deaf` is set. */
  async function lossyProxy(port: number) {
    const state = { deaf: false, lost: 0 };
    const pairs = new Set<readonly [Socket, Socket]>();
    const server = createServer((near) => {
      const far = dial({ host: '127.0.0.1', port });
      const pair = [near, far] as const;
      pairs.add(pair);
      near.pipe(far);
      far.on('data', (bytes: Buffer) => {
        if (state.deaf) state.lost += bytes.length;
        else near.write(bytes);
      });
      for (const socket of pair) {
        socket.on('error', () => undefined);
        socket.on('close', () => {
          for (const one of pair) one.destroy();
          pairs.delete(pair);
        });
      }
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const breakAll = (): void => {
      for (const pair of pairs) for (const socket of pair) socket.destroy();
    };
    return {
      state,
      breakAll,
      address: `127.0.0.1:${(server.address() as { port: number }).port}`,
      close: (): void => {
        breakAll();
        server.close();
      },
    };
  }

  it('applies a retried write once and returns its original reply', async () => {
    const port = (await sandbox.reservePorts(1))[0]!.grpc;
    const proxy = await lossyProxy(port);
    const child = sandbox.start([
      'serve',
      ...['--data-dir', sandbox.path('alone'), '--listen-grpc', `127.0.0.1:${port}`],
      ...['--listen-peer', '127.0.0.1:0', '--advertise-grpc', proxy.address, ...GRPC_ONLY],
    ]);
    for (const stream of [child.stdout, child.stderr]) stream?.resume();
    await once(child, 'message');
    const client = await connect({ endpoints: [proxy.address], timeoutMs: 20_000 });
    try {
      const ROUNDS = 6;
      for (let round = 1; round <= ROUNDS; round++) {
        const before = Number((await client.get('n'))?.value ?? 0);
        proxy.state.deaf = true;
        const lost = proxy.state.lost;
        const waiting = Promise.all(Array.from({ length: 8 }, () => client.incr('n')));
        await waitFor('the replies to be lost', () => proxy.state.lost > lost + 8);
        proxy.breakAll();
        proxy.state.deaf = false;
        const replies = (await waiting).map(Number).sort((a, b) => a - b);
        expect(replies).toEqual(Array.from({ length: 8 }, (_, i) => before + i + 1));
        expect(Number((await client.get('n'))?.value)).toBe(before + 8);
      }
    } finally {
      await client.close();
      proxy.close();
    }
  });
});

describe('three nodes', () => {
  const HOUR_MS = 3_600_000;
  const TTL_MS = 1_000;
  /** Allows for clock slewing and scheduling delays. */
  const SLACK_MS = 1_500;

  it('keeps TTLs correct when a leader clock is off by hours', async () => {
    const cluster: LocalCluster = await sandbox.up(['--proxied']);
    const at = { home: sandbox.home, name: cluster.name };
    const client = await connectToCluster(cluster);
    try {
      const offset = async (node: number, offsetMs: number) => {
        const faultResult = injectFault(at, { kind: 'clock', node, offsetMs, forMs: 60_000 });
        await waitFor('the clock to be wrong', async () => {
          const { nodes } = await client.admin.status();
          return nodes.find(({ id }) => id === node)?.faults?.clockOffsetMs === offsetMs;
        });
        return { over: faultResult };
      };
      const shard = client.shardOf('gone') ?? expect.fail('no routing table');
      const lead = (node: number) =>
        client.admin.transferLeader(shard, node, { timeoutMs: 20_000 });
      await lead(1);
      await client.set('gone', 'v', { ttlMs: TTL_MS });
      await waitFor('the key to expire', async () => (await client.get('gone')) === null);
      for (const offsetMs of [-2 * HOUR_MS, 2 * HOUR_MS]) {
        const { over: faultResult } = await offset(2, offsetMs);
        await lead(2);
        const began = performance.now();
        await client.set('born', 'v', { ttlMs: TTL_MS });
        expect(await client.get('gone')).toBeNull();
        const alive = (await client.get('born')) !== null;
        const sooner = performance.now() - began;
        await waitFor('the new key to expire', async () => (await client.get('born')) === null);
        const lived = performance.now() - began;
        if (sooner < TTL_MS / 2) expect(alive).toBe(true);
        expect(lived).toBeGreaterThan(TTL_MS * 0.85);
        expect(lived).toBeLessThan(TTL_MS + SLACK_MS);
        await lead(3);
        expect(await client.get('gone')).toBeNull();
        await healFaults(at);
        expect((await faultResult).hits).toBeGreaterThan(0);
      }
    } finally {
      await client.close();
      await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    }
  });
});
