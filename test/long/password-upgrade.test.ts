/** A cluster at version 14 with users and no TLS is upgraded node by node, and gains a peer secret. */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { buildCommit } from '../../scripts/lib/build-commit.js';
import { SEARCH_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { PROJECT, useSandbox, waitFor } from '../integration/support.js';
import { MixedCluster } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';

/** The last build whose newest cluster version is 14. */
const VERSION_14_COMMIT = '21acf89ef59d08bf6ce0645ba7f39fdac7ebd949';

const sandbox = useSandbox('each');

it('upgrades version 14 under load, even if a node gets its peer secret late', async () => {
  const oldRoot = await buildCommit(VERSION_14_COMMIT);
  const setup = { sandbox, certificates: null, oldRoot, newRoot: PROJECT };
  await writeFile(sandbox.path('secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
  const withSecret = ['--peer-secret-file', sandbox.path('secret')];

  await MixedCluster.run(setup, ['old', 'old', 'old'], async (cluster) => {
    const { client } = cluster;
    await cluster.waitForVersion(SEARCH_CLUSTER_VERSION);
    const shard = (await client.admin.status()).shards[0]!.id;
    await cluster.runJob({ kind: 'split', shard, at: null, into: 3 });
    await client.call('FT.CREATE', 'orders PREFIX 1 order: SCHEMA status TAG'.split(' '));

    await underLoad(cluster, async (progress) => {
      let orders = 0;
      /** Lets every node lead a shard, and checks that each finds a new order in the index. */
      const exercise = async (): Promise<void> => {
        await cluster.placeLeaders(cluster.ids);
        await client.call('HSET', [`order:${++orders}`, 'status', 'open']);
        for (const id of cluster.ids) {
          const query = ['orders', '@status:{open}', 'LIMIT', 0, 0];
          const found = await cluster.withRedis(id, (redis) => redis.call('FT.SEARCH', query));
          expect(found).toEqual([orders]);
        }
        await Promise.all([progress(), cluster.expectEqualReplicas()]);
      };

      await exercise();
      for (const id of cluster.ids) {
        await cluster.restart(id, 'new', id === 3 ? [] : withSecret);
        await exercise();
      }
      const finding = await waitFor('a finding about the secret', async () =>
        (await client.admin.status()).findings?.find(
          ({ kind }) => kind === 'peers-unauthenticated',
        ),
      );
      expect(finding.nodes).toEqual([3]);
      await cluster.waitForVersion(SEARCH_CLUSTER_VERSION);

      await cluster.restart(3, 'new', withSecret);
      await cluster.waitForVersion(SUPPORTED_VERSIONS.max);
      await exercise();
    });

    expect(await client.admin.options()).toMatchObject({ leaderLeases: 'off' });
    await expect(cluster.start(4, 'new')).rejects.toThrow(/peer.secret/i);
    await cluster.start(4, 'new', withSecret);
    await cluster.waitUntilHealthy();
  });
});
