/** `rkv chaos` and fault injection against real nodes. The verified runs are in test/load/chaos.test.ts. */
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/connect.js';
import type { Fault } from '../../src/launcher/fault-injector.js';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { expectHealthy, fetchStatus, isPaused, type Report } from './chaos-support.js';
import { isAlive, type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, startWriters } from './writers.js';

const sandbox = useSandbox('all');
/** Three proxied nodes, shared by the tests. */
let cluster: LocalCluster;
beforeAll(async () => {
  cluster = await sandbox.up(['-n', '3', '--proxied']);
});

/** Starts a cluster for the current test only, so that it takes no CPU time from later ones. */
async function startOwnCluster(args: readonly string[]): Promise<LocalCluster> {
  const own = await sandbox.up(args);
  onTestFinished(async () => void (await sandbox.rkv(['cluster', 'down', '--name', own.name])));
  return own;
}

describe('a proxied cluster', () => {
  it('proxies the links of nodes that are added later', { tags: ['nightly'] }, async () => {
    const cluster = await startOwnCluster(['-n', '1', '--proxied']);
    for (const nodes of [2, 3]) {
      const added = await cluster.rkv('node', 'add');
      expect(added).toMatchObject({ code: 0, stderr: '' });
      expect((await sandbox.cluster(cluster.name)).nodes).toHaveLength(nodes);
    }
    await expectHealthy(sandbox, cluster);
    const name = { home: sandbox.home, name: cluster.name };
    const links = [1, 2].flatMap((other) => [
      { from: other, to: 3 },
      { from: 3, to: other },
    ]);
    const cut = injectFault(name, { kind: 'partition', links, clog: false, forMs: 60_000 });
    await waitFor('the others to miss node 3', async () => {
      const { nodes } = await fetchStatus(sandbox, cluster);
      return nodes.some(({ id, state }) => id === 3 && state !== 'up');
    });
    await healFaults(name);
    expect((await cut).hits).toBeGreaterThan(0);
    await expectHealthy(sandbox, cluster);
  });

  it('ends all faults when a signal ends the run', { tags: ['nightly'] }, async () => {
    const args = ['chaos', '--name', cluster.name, '--duration', '60s', '--rate', 'pause=600'];
    const chaos = sandbox.start([...args, '--rate', 'slow-disk=600', '--json']);
    let out = '';
    chaos.stdout?.on('data', (bytes: Buffer) => {
      out += bytes.toString();
    });
    const closed = new Promise<number | null>((resolve) => chaos.once('close', resolve));
    const { nodes } = await sandbox.cluster(cluster.name);
    const pids = nodes.map(({ pid }) => pid ?? 0);
    await waitFor('a node to be paused', async () => {
      for (const pid of pids) if (await isPaused(pid)) return true;
      return false;
    });
    chaos.kill('SIGINT');
    expect(await closed).toBe(130);
    expect(JSON.parse(out)).toMatchObject({ interrupted: true, verdict: null });
    await expectHealthy(sandbox, cluster);
    expect(pids.every(isAlive)).toBe(true);
  });
});

describe('an impaired leader', () => {
  /** Three maximum election timeouts, plus slack. */
  const FAILOVER_TIMEOUT_MS = 3 * 2_000 + 5_000;

  it.each<[string, (node: number) => Fault]>([
    ['whose disk hangs', (node) => ({ kind: 'slow-disk', node, delayMs: null, forMs: 20_000 })],
    [
      'that can send but not receive',
      (node) => ({
        kind: 'partition',
        links: [1, 2, 3].filter((id) => id !== node).map((from) => ({ from, to: node })),
        clog: false,
        forMs: 20_000,
      }),
    ],
  ])('%s loses its shards, and the others serve', async (_, faultOn) => {
    const cluster = await startOwnCluster(['-n', '3', '--proxied']);
    const client = await connectToCluster(cluster);
    try {
      const before = await client.admin.status();
      const zombie = before.shards[0]?.leader ?? expect.fail('no leader');
      const faultResult = injectFault({ home: sandbox.home, name: cluster.name }, faultOn(zombie));
      const began = performance.now();
      const keys = Array.from({ length: 40 }, (_, index) => `z:${index}`);
      const other = before.nodes.find(({ id }) => id !== zombie)?.addresses.grpc ?? '';
      const observer = await connect({ endpoints: [other] });
      try {
        const options = { timeoutMs: FAILOVER_TIMEOUT_MS };
        // Write from the start: a stalled disk is only detected by writing to it.
        await Promise.all([
          ...keys.map((key) => observer.set(key, 'v', options)),
          waitFor('every shard to be led by somebody else', async () => {
            const { shards } = await observer.admin.status({ timeoutMs: 2_000 });
            return shards.every(({ leader }) => leader !== null && leader !== zombie);
          }),
        ]);
        expect(performance.now() - began).toBeLessThan(FAILOVER_TIMEOUT_MS);
        const read = await observer.mget(keys, options);
        expect(read.every((item) => item?.value.toString() === 'v')).toBe(true);
      } finally {
        await observer.close();
      }
      await healFaults({ home: sandbox.home, name: cluster.name });
      expect((await faultResult).hits).toBeGreaterThan(0);
      await expectHealthy(sandbox, cluster);
    } finally {
      await client.close();
    }
  });
});

describe('a link that is cut between a leader and a follower', () => {
  it('keeps the leader, and relays requests from the follower', { tags: ['nightly'] }, async () => {
    const client = await connectToCluster(cluster);
    try {
      // The balancer may be transferring a leader.
      const before = await waitFor('every shard to be led', async () => {
        const status = await client.admin.status();
        return status.shards.every(({ leader }) => leader !== null) && status;
      });
      const leader = before.shards[0]?.leader ?? expect.fail('no leader');
      const others = before.shards[0]?.members.filter(({ node }) => node !== leader) ?? [];
      const follower = others[0]?.node ?? expect.fail('no follower');
      const address = before.nodes.find(({ id }) => id === follower)?.addresses.grpc;
      if (address == null) expect.fail(`no address of node ${follower}: ${JSON.stringify(before)}`);
      const caller = await connect({ endpoints: [address] });
      try {
        const links = [
          { from: leader, to: follower },
          { from: follower, to: leader },
        ];
        const fault: Fault = { kind: 'partition', links, clog: false, forMs: 60_000 };
        const faultResult = injectFault({ home: sandbox.home, name: cluster.name }, fault);
        const keys = Array.from({ length: 200 }, (_, index) => `p:${index}`);
        const mine = keys.filter((key) => caller.shardOf(key) === before.shards[0]?.id);
        const begins = performance.now();
        // The cut outlasts the timeout, so a request that is not relayed fails.
        const options = { timeoutMs: 15_000 };
        for (let at = 0; performance.now() - begins < 6_000; at += 1) {
          const key = mine[at % mine.length] ?? '';
          await caller.set(key, `${at}`, options);
          expect((await caller.get(key, options))?.value.toString()).toBe(`${at}`);
        }
        const after = await client.admin.status();
        const terms = [before, after].map(({ shards }) => shards[0]?.term ?? 0) as [number, number];
        expect(terms[1] - terms[0]).toBeLessThanOrEqual(2);
        await healFaults({ home: sandbox.home, name: cluster.name });
        expect((await faultResult).hits).toBeGreaterThan(0);
      } finally {
        await caller.close();
      }
      await expectHealthy(sandbox, cluster);
    } finally {
      await client.close();
    }
  });
});

describe('disk and clock faults', () => {
  it('appear in status and expire, and a disk error stops the node', {
    tags: ['nightly'],
  }, async () => {
    const inject = (fault: Fault) => injectFault({ home: sandbox.home, name: cluster.name }, fault);
    const client = await connectToCluster(cluster);
    try {
      const writers = startWriters(client, 2);
      const faultResult = [
        inject({ kind: 'slow-disk', node: 2, delayMs: 40, forMs: 5_000 }),
        inject({ kind: 'clock', node: 3, offsetMs: 3_600_000, forMs: 5_000 }),
      ];
      const shown = await waitFor('the faults to be shown', async () => {
        const { nodes } = await client.admin.status();
        const faults = new Map(nodes.map((node) => [node.id, node.faults]));
        const wrong = faults.get(3)?.clockOffsetMs ?? 0;
        return faults.get(2)?.disk.kind === 'slow' && wrong !== 0 && faults;
      });
      expect(shown.get(1)).toEqual({ disk: { kind: 'none' }, clockOffsetMs: 0 });
      expect(shown.get(2)).toEqual({ disk: { kind: 'slow', delayMs: 40 }, clockOffsetMs: 0 });
      const table = await sandbox.rkv(['status', '--cluster', cluster.name, '-o', 'table']);
      expect(table.stdout).toContain('node 1 has fault injection enabled');
      for (const { hits } of await Promise.all(faultResult)) expect(hits).toBeGreaterThan(0);
      await writers.stop();
      await expectHealthy(sandbox, cluster);
      const failing = inject({ kind: 'disk-error', node: 2, forMs: 4_000 });
      await client.set('k', 'v');
      await waitFor('node 2 to exit and return', async () => {
        const { nodes } = await sandbox.cluster(cluster.name);
        const node = nodes.find(({ id }) => id === 2);
        return node?.state === 'up' && node.lastExit?.code === 8;
      });
      expect((await client.get('k'))?.value.toString()).toBe('v');
      expect(await failing).toEqual({ hits: 1 });
    } finally {
      await client.close();
    }
  });
});

describe('a cluster that is not proxied', () => {
  it('accepts only process faults, and exits 2 for invalid flags', {
    tags: ['nightly'],
  }, async () => {
    const cluster = await sandbox.up(['-n', '1']);
    const chaos = (...args: string[]) =>
      sandbox.rkv(['chaos', '--name', cluster.name, '--duration', '2s', ...args]);
    const refused = async (args: string[], sentence: string): Promise<void> => {
      const { code, stdout, stderr } = await chaos(...args);
      expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
      expect(stderr).toContain(sentence);
      expect(stderr.trimEnd().split('\n')).toHaveLength(1);
    };
    await refused(['--partition'], `--partition: cluster '${cluster.name}' is not proxied`);
    await refused(['--kill', '--rate', 'delay=9'], '--delay: cluster');
    await refused(['--seed', 'seven'], "--seed: 'seven' must be an integer");
    await refused(['--via', 'http'], '--via');
    await refused(['--rate', 'kill=often'], "Invalid --rate 'kill=often'");
    await refused(['--record', sandbox.path('no', 'folder', 'h')], '--record:');
    const lines = await chaos('--pause', '--rate', 'pause=60', '--verify', '--ops', '20');
    expect(lines.code).toBe(5);
    expect(lines.stdout.trimEnd().split('\n').at(-1)).toMatch(
      /^inconclusive: .*at least 100 are required/,
    );
    const paused = await chaos('--pause', '--rate', 'pause=60', '--json');
    const report = JSON.parse(paused.stdout) as Report;
    expect(paused.code).toBe(0);
    expect(Object.keys(report.faults)).toEqual(['pause']);
    expect(report.verdict).toBeNull();
    const up2 = await sandbox.rkv(['cluster', 'up', '--name', cluster.name, '-d', '--proxied']);
    expect(up2.code).toBe(7);
    expect(up2.stderr).toContain('already running without proxies');
    expect(up2.stderr).toContain(`then up --proxied --name ${cluster.name}`);
  });

  it('exits 3 if it is not running', async () => {
    const result = await sandbox.rkv(['chaos', '--name', 'missing']);
    expect(result).toMatchObject({ code: 3, stdout: '' });
    expect(result.stderr).toContain("no local cluster 'missing' is running");
  });
});
