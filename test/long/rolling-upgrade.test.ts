/** Upgrades from real earlier releases, which are built from git history. See docs/compatibility.md. */
import { expect, it } from 'vitest';
import { buildCommit } from '../../scripts/lib/build-commit.js';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { useSandbox, waitFor } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { type Build, MixedCluster } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';

const RELEASES = [
  { name: '1.0.0-rc.3', commit: '1de7de2a', clusterVersion: 10 },
  { name: '1.0.0-rc.4', commit: '1dd576cf', clusterVersion: 11 },
];

const sandbox = useSandbox('each');
const certificates = useCertificates();

/** Version 11 changes which nodes a message is sent to. */
async function expectDeliveryFromAllNodes(cluster: MixedCluster, id: number): Promise<void> {
  const channel = `channel:${id}`;
  await cluster.withRedis(id, async (subscriber) => {
    await subscriber.subscribe(channel);
    for (const from of cluster.ids)
      expect(await cluster.withRedis(from, (redis) => redis.publish(channel, 'hello'))).toBe(1);
  });
}

it.each(RELEASES)('upgrades $name, rolls back and upgrades again under load', async (old) => {
  const setup = { sandbox, certificates, oldRoot: await buildCommit(old.commit) };
  await MixedCluster.run(setup, ['old', 'old', 'old'], (cluster) =>
    underLoad(cluster, async (progress) => {
      const restart = async (
        id: number,
        build: Build,
        version = old.clusterVersion,
      ): Promise<void> => {
        await cluster.restart(id, build);
        await waitFor(
          `version ${version}`,
          async () => `${await cluster.versions()}` === `${version}`,
        );
        await cluster.placeLeaders([...new Set([id, ...cluster.ids])]);
        await Promise.all([progress(), cluster.expectEqualReplicas()]);
        for (const each of cluster.ids) await expectDeliveryFromAllNodes(cluster, each);
      };
      await restart(1, 'held');
      await restart(2, 'new');
      await restart(3, 'new');
      // Node 1 holds the version until a node of the old release does.
      await restart(3, 'old');
      await restart(1, 'old');
      await restart(2, 'old');
      await restart(2, 'new');
      await restart(3, 'new');
      await restart(1, 'new', SUPPORTED_VERSIONS.max);
    }),
  );
});
