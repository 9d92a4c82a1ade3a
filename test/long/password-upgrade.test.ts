/** A cluster at version 14 with users and no TLS is upgraded node by node, and gains a peer secret. */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { SEARCH_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { PROJECT, useSandbox, waitFor } from '../integration/support.js';
import { MixedCluster } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';
import { buildVersion14 } from './release-upgrade/previous-release.js';

const sandbox = useSandbox('each');

it('upgrades version 14 under load, even if a node gets its peer secret late', async () => {
  const oldRoot = await buildVersion14();
  const setup = { sandbox, certificates: null, oldRoot, newRoot: PROJECT };
  await writeFile(sandbox.path('secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
  const withSecret = ['--peer-secret-file', sandbox.path('secret')];

  await MixedCluster.run(setup, ['old', 'old', 'old'], async (cluster) => {
    const { client } = cluster;
    await cluster.waitForVersion(SEARCH_CLUSTER_VERSION);
    const shard = (await client.admin.status()).shards[0]!.id;
    await cluster.runJob({ kind: 'split', shard, at: null, into: 3 });

    await underLoad(cluster, async (progress) => {
      /** Lets every node lead a shard. */
      const exercise = async (): Promise<void> => {
        await cluster.placeLeaders(cluster.ids);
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
