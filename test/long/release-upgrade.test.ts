/** Mixes this build with real earlier releases, which are built from git history. See docs/compatibility.md. */

import { beforeAll, expect, it } from 'vitest';
import { buildCommit } from '../../scripts/lib/build-commit.js';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { readIdentity } from '../../src/cluster/membership/data-dir.js';
import { type RunResult, useSandbox } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { type Build, MixedCluster, PREVIOUS_RELEASE } from './release-upgrade/cluster.js';

const RC2_COMMIT = 'db4af999';
const OLD_NODES = ['old', 'old', 'old'] as const;
const LATEST = SUPPORTED_VERSIONS.max;
const BACKUP_REFUSAL = `needs cluster version ${LATEST}, but the cluster is at ${PREVIOUS_RELEASE.clusterVersion}`;

const setup = { sandbox: useSandbox('each'), certificates: useCertificates(), oldRoot: '' };

beforeAll(async () => {
  setup.oldRoot = await buildCommit(PREVIOUS_RELEASE.commit);
}, 900_000);

async function succeeds(run: Promise<RunResult>): Promise<string> {
  const { code, stdout, stderr } = await run;
  expect(code, stderr).toBe(0);
  return stdout;
}

async function isRefused(run: Promise<RunResult>, reason: string): Promise<void> {
  expect(await run).toMatchObject({ code: 7, stderr: expect.stringContaining(reason) });
}

it('keeps the leases of a cluster from 1.0.0-rc.2 off through upgrade, join and rollback', async () => {
  const retiredRoot = await buildCommit(RC2_COMMIT);
  await MixedCluster.run(
    { ...setup, retiredRoot },
    ['retired', 'retired', 'retired'],
    async (cluster) => {
      const { client } = cluster;
      const roll = async (ids: readonly number[], build: Build): Promise<void> => {
        for (const id of ids) await cluster.restart(id, build);
      };
      const expectLeasesOff = async (version: number): Promise<void> => {
        await cluster.waitUntilHealthy();
        await cluster.waitForVersion(version);
        for (const node of cluster.ids) {
          const { findings } = await client.admin.status({ node });
          expect(findings?.map(({ kind }) => kind)).toContain('leases-off');
          expect(await readIdentity(cluster.dataDir(node))).not.toHaveProperty('bootstrapVersion');
        }
        expect(String(await client.call('GET', ['key']))).toBe('from rc.2');
        await cluster.expectEqualReplicas();
      };
      await client.set('key', 'from rc.2');

      await cluster.kill(1);
      await expect(cluster.start(1, 'new')).rejects.toThrow('finish an upgrade to 1.0.0-rc.4');
      await cluster.start(1, 'old');
      await roll([2, 3], 'old');
      await expectLeasesOff(11);

      // Each release joins through the other.
      await cluster.start(4, 'new');
      await roll([1, 2, 3], 'held');
      await cluster.start(5, 'old');
      await expectLeasesOff(11);

      await roll([4, 3, 2, 1], 'old');
      await expectLeasesOff(11);
      await roll(cluster.ids, 'new');
      await expectLeasesOff(LATEST);
    },
  );
});

it('bootstraps with the other release, also with more nodes than replicas', () => {
  const flags = () => ['--shards', 'auto'];
  return MixedCluster.run({ ...setup, flags }, ['old', 'new', 'held', 'old'], async (cluster) => {
    await cluster.waitForVersion(PREVIOUS_RELEASE.clusterVersion);
    await cluster.expectEqualReplicas();
  });
});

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

    const restoreOnline = () =>
      cluster.cli('new', 1, 'backup', 'restore-keys', 'old.rkvb', '--existing', 'keep');
    await succeeds(restoreOnline());
    await expectRestored(cluster);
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
    await cluster.waitForVersion(LATEST);
    await succeeds(restore(cluster, 'new', 'old.rkvb'));
    await client.call('JSON.SET', ['json', '$', '[1]']);
    await succeeds(create('new', 'new.rkvb'));
    await expectRestored(cluster);
  });

  await MixedCluster.run(setup, ['old'], async (cluster) => {
    await isRefused(restore(cluster, 'old', 'new.rkvb'), BACKUP_REFUSAL);
    await isRefused(restore(cluster, 'new', 'new.rkvb'), BACKUP_REFUSAL);
    await succeeds(restore(cluster, 'old', 'held.rkvb'));
    await expectRestored(cluster);

    await cluster.restart(1, 'held');
    await isRefused(restore(cluster, 'new', 'new.rkvb'), BACKUP_REFUSAL);
    await cluster.restart(1, 'new');
    await cluster.waitForVersion(LATEST);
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

it('moves replicas between releases, which choose the same target for a drain', () => {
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
    // Each release gets a snapshot from the other.
    await cluster.start(4, 'old');
    await cluster.start(5, 'new');
    await cluster.restart(1, 'new');
    await cluster.waitUntilHealthy();
    await cluster.placeLeaders([2]);
    expect(await drainNode3()).toEqual([1, 2, 5]);
    await admin.undrainNode(3);
    await cluster.placeLeaders([1]);
    await cluster.runJob({ kind: 'move', shard: (await readShard()).id, from: 5, to: 3 });
    await cluster.expectEqualReplicas();
    expect(await cluster.client.call('SCARD', ['set'])).toBe(5000);
  });
});
