/** Upgrades from the real 1.0.0-rc.2, which is built from git history. See docs/compatibility.md. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { buildCommit } from '../../scripts/lib/build-commit.js';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { PROJECT, type RunResult, useSandbox, waitFor } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { type Build, MixedCluster } from './release-upgrade/cluster.js';
import { expectFeaturesOf, usesShortLeases } from './release-upgrade/features.js';
import { underLoad } from './release-upgrade/load.js';

const OLD_COMMIT = 'db4af999';
const OLD_NODES = ['old', 'old', 'old'] as const;
const LATEST = SUPPORTED_VERSIONS.max;
const BACKUP_REFUSAL = `needs cluster version ${LATEST}, but the cluster is at 9`;

const setup = { sandbox: useSandbox('each'), certificates: useCertificates(), oldRoot: '' };

beforeAll(async () => {
  setup.oldRoot = await buildCommit(OLD_COMMIT);
}, 900_000);

const releaseOf = (build?: Build): string =>
  JSON.parse(readFileSync(join(build === 'old' ? setup.oldRoot : PROJECT, 'package.json'), 'utf8'))
    .version;

async function succeeds(run: Promise<RunResult>): Promise<string> {
  const { code, stdout, stderr } = await run;
  expect(code, stderr).toBe(0);
  return stdout;
}

async function isRefused(run: Promise<RunResult>, reason: string, code = 7): Promise<void> {
  expect(await run).toMatchObject({ code, stderr: expect.stringContaining(reason) });
}

const waitForLatestVersion = (cluster: MixedCluster) =>
  waitFor(
    'the cluster version to rise',
    async () => String(await cluster.versions()) === `${LATEST}`,
  );

it.each([{ leaseReads: false }, { leaseReads: true }])(
  'upgrades, rolls back and upgrades again under load (leaseReads: $leaseReads)',
  ({ leaseReads }) => {
    const flags = () => (leaseReads ? ['--lease-reads'] : []);
    return MixedCluster.run({ ...setup, flags }, OLD_NODES, (cluster) =>
      underLoad(cluster, async (progress) => {
        const { admin } = cluster.client;
        /** Lets every node lead a shard, and this node the first one. */
        const leadFrom = (id: number) => cluster.placeLeaders([...new Set([id, ...cluster.ids])]);
        const exercise = async (id: number): Promise<void> => {
          await leadFrom(id);
          await Promise.all([progress(), cluster.expectEqualReplicas()]);
          expect((await admin.status()).nodes.map(({ version }) => version)).toEqual(
            cluster.ids.map((each) => releaseOf(cluster.builds.get(each))),
          );
        };
        const roll = async (ids: readonly number[], build: Build): Promise<void> => {
          for (const id of ids) {
            await cluster.restart(id, build);
            await exercise(id);
          }
        };
        /** The other two nodes must fail over, and `build` must replay the WAL of the killed one. */
        const crash = async (id: number, build: Build): Promise<void> => {
          await cluster.kill(id);
          await waitFor('a failover', () => admin.probe());
          await cluster.start(id, build);
          await cluster.waitUntilHealthy();
          await exercise(id);
        };
        const splitShardOf = async (id: number): Promise<void> => {
          await leadFrom(id);
          const shard = (await admin.status()).shards[0]!.id;
          await cluster.runJob({ kind: 'split', shard, at: null, into: 2 });
        };

        // Upgrade with the version held.
        await roll([1], 'held');
        await expectFeaturesOf(9, cluster);
        await splitShardOf(1);
        await splitShardOf(2);
        await crash(2, 'held');
        await roll([3], 'held');
        if (!leaseReads) await admin.changeSettings({ leaderLeases: 'on' });
        await expectFeaturesOf(9, cluster);

        // Roll back.
        await roll([3], 'old');
        const [target, source] = (await admin.status()).shards.toSorted(
          (a, b) => a.slots![0] - b.slots![0],
        );
        await cluster.runJob({ kind: 'merge', target: target!.id, source: source!.id });
        await crash(2, 'old');
        await roll([1], 'old');

        // Upgrade again, in the other order.
        // Node 1 alone holds the version, first by its release and then by the option.
        await roll([3, 2], 'new');
        await expectFeaturesOf(9, cluster);
        await roll([1], 'held');
        await expectFeaturesOf(9, cluster);
        if (!leaseReads) await admin.changeSettings({ leaderLeases: null });

        // Release the hold.
        await cluster.restart(1, 'new');
        await waitForLatestVersion(cluster);
        await exercise(1);
        await expectFeaturesOf(LATEST, cluster);
        expect(await usesShortLeases(cluster)).toBe(leaseReads);
        await admin.changeSettings({ leaderLeases: 'on' });
        expect(await usesShortLeases(cluster)).toBe(true);

        await cluster.kill(1);
        await expect(cluster.start(1, 'old')).rejects.toThrow(
          new RegExp(
            `^serve ended with 7: .* at version ${LATEST}, but this rkv supports versions up to 9`,
            's',
          ),
        );
        await crash(1, 'new');
      }),
    );
  },
);

it('restores backups across releases, and refuses what a release cannot do', async () => {
  const keys = Array.from({ length: 20 }, (_, i) => `key:${i}`);
  const members = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(50, '.'));
  const expectRestored = async ({ client }: MixedCluster): Promise<void> => {
    for (const key of keys)
      expect(String(await client.call('LRANGE', [key, 0, -1]))).toBe(members.join());
    await client.call('FLUSHALL', []);
  };
  const restore = (cluster: MixedCluster, cli: Build, ...args: string[]) =>
    cluster.cli(cli, 1, 'backup', 'restore', ...args);

  await MixedCluster.run(setup, OLD_NODES, async (cluster) => {
    const { client } = cluster;
    const create = (cli: Build, file: string) => cluster.cli(cli, 1, 'backup', 'create', file);
    for (const key of keys) await client.call('RPUSH', [key, ...members]);
    await succeeds(create('old', 'old.rkvb'));
    await cluster.restart(1, 'held');
    await cluster.placeLeaders(cluster.ids);
    await succeeds(create('new', 'mixed.rkvb'));
    // Each release lists the keys of the other's shards.
    const countKeys = "return #redis.call('keys', 'key:*')";
    for (const id of [1, 2])
      expect(await cluster.withRedis(id, (redis) => redis.eval(countKeys, 0))).toBe(keys.length);
    await client.call('FLUSHALL', []);

    const restoreOnline = () => restore(cluster, 'new', 'old.rkvb', '--existing', 'keep');
    // The client sends its first write to an old node, to a new one that would forward it to an old
    // leader, or to a new leader.
    for (const leaders of [[2], [1, 2], [2, 1]]) {
      await cluster.placeLeaders(leaders);
      await isRefused(restoreOnline(), 'a node is too old for an online restore', 4);
      expect(await client.call('DBSIZE', [])).toBe(0);
    }
    for (const cli of ['old', 'new'] as const) {
      await succeeds(restore(cluster, cli, 'mixed.rkvb'));
      await cluster.expectEqualReplicas();
      await expectRestored(cluster);
    }

    for (const id of [2, 3]) await cluster.restart(id, 'new');
    await succeeds(restoreOnline());
    await succeeds(create('new', 'held.rkvb'));
    await expectRestored(cluster);

    await cluster.restart(1, 'new');
    await waitForLatestVersion(cluster);
    await succeeds(restore(cluster, 'new', 'old.rkvb'));
    await client.call('JSON.SET', ['json', '$', '[1]']);
    await succeeds(create('new', 'new.rkvb'));
    await expectRestored(cluster);
  });

  await MixedCluster.run(setup, ['old'], async (cluster) => {
    await isRefused(restore(cluster, 'old', 'new.rkvb'), 'has backup format 4');
    await isRefused(restore(cluster, 'new', 'new.rkvb'), BACKUP_REFUSAL);
    await succeeds(restore(cluster, 'old', 'held.rkvb'));
    await expectRestored(cluster);

    await cluster.restart(1, 'held');
    await isRefused(restore(cluster, 'new', 'new.rkvb'), BACKUP_REFUSAL);
    await cluster.restart(1, 'new');
    await waitForLatestVersion(cluster);
    await succeeds(restore(cluster, 'new', 'new.rkvb'));
    expect(String(await cluster.client.call('JSON.GET', ['json']))).toBe('[1]');
    await expectRestored(cluster);
  });
});

it('serves the CLI of the other release', () =>
  MixedCluster.run(setup, ['old', 'new', 'old'], async (cluster) => {
    for (const [build, id] of [
      ['new', 1],
      ['old', 2],
    ] as const) {
      await cluster.placeLeaders([id]);
      const rkv = (line: string) => succeeds(cluster.cli(build, id, ...line.split(' ')));
      await rkv(`mset a ${build} b 2`);
      expect(await rkv('get a')).toContain(build);
      expect(await rkv('scan')).toContain(build);
      await rkv(`export ${build}.jsonl`);
      await rkv('exec flushall');
      await rkv(`import ${build}.jsonl`);
      expect(await rkv('incr b')).toContain('3');
      await rkv(`config set slowlogMaxLength 7${id}`);
      expect(await rkv('config get slowlogMaxLength')).toContain(`7${id}`);
      await cluster.placeLeaders([id, 3 - id]);
      const lists = ['node', 'shard', 'user', 'client', 'job'].map((topic) => `${topic} list`);
      for (const line of ['status', 'health', 'slowlog', 'balance', ...lists])
        expect(await rkv(line)).not.toMatch(/undefined|NaN/);
      expect(await rkv('user list')).toContain('admin');
      expect(await rkv('node list')).toContain(cluster.address(3, 'grpc'));
    }
  }));

it('moves replicas between releases, and drains by host only from version 10', () => {
  // Node 4 shares a host with node 1, but has a lower ID than node 5.
  const flags = (id: number) => [
    ...['--label', `host=h${id === 4 ? 1 : id}`],
    ...(id <= 3 ? ['--shards', '1'] : []),
  ];
  return MixedCluster.run({ ...setup, flags }, OLD_NODES, async (cluster) => {
    const { admin } = cluster.client;
    const readShard = async () => (await admin.status()).shards[0]!;
    const drainNode3 = async (): Promise<number[]> => {
      await cluster.runJob({ kind: 'drain', node: 3 });
      await cluster.expectEqualReplicas();
      return (await readShard()).members.map(({ node }) => node).sort();
    };
    await cluster.client.call('SADD', ['set', ...Array(5000).keys()]);
    // Each release joins through the other, and gets a snapshot from it.
    await cluster.start(4, 'new');
    await cluster.restart(1, 'new');
    await cluster.start(5, 'old');
    await cluster.waitUntilHealthy();
    await cluster.placeLeaders([2]);
    expect(await drainNode3()).toEqual([1, 2, 4]);
    await admin.undrainNode(3);
    await cluster.placeLeaders([1]);
    await cluster.runJob({ kind: 'move', shard: (await readShard()).id, from: 4, to: 3 });
    await cluster.expectEqualReplicas();

    for (const id of [2, 3, 5]) await cluster.restart(id, 'new');
    await waitForLatestVersion(cluster);
    expect(await drainNode3()).toEqual([1, 2, 5]);
    expect(await cluster.client.call('SCARD', ['set'])).toBe(5000);
  });
});
