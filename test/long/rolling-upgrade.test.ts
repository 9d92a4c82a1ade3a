/** A rolling upgrade from the previous release to this build. See docs/compatibility.md. */
import { expect, it } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { PROJECT, useSandbox, waitFor } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { type Build, MixedCluster } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';
import { buildPreviousRelease, PREVIOUS_RELEASE } from './release-upgrade/previous-release.js';

const sandbox = useSandbox('each');
const certificates = useCertificates();

async function expectDeliveryFromAllNodes(cluster: MixedCluster, id: number): Promise<void> {
  const channel = `channel:${id}`;
  await cluster.withRedis(id, async (subscriber) => {
    await subscriber.subscribe(channel);
    for (const from of cluster.ids)
      expect(await cluster.withRedis(from, (redis) => redis.publish(channel, 'hello'))).toBe(1);
  });
}

it('upgrades, rolls back and upgrades again under load', async () => {
  const oldVersion = PREVIOUS_RELEASE.clusterVersion;
  const newVersion = SUPPORTED_VERSIONS.max;
  const setup = { sandbox, certificates, oldRoot: await buildPreviousRelease(), newRoot: PROJECT };
  await MixedCluster.run(setup, ['old', 'old', 'old'], (cluster) =>
    underLoad(cluster, async (progress) => {
      const { admin } = cluster.client;
      /** Lets every node lead a shard, and this node the first one. */
      const leadFrom = (id: number) => cluster.placeLeaders([...new Set([id, ...cluster.ids])]);
      const exercise = async (id: number, version: number): Promise<void> => {
        await cluster.waitForVersion(version);
        await leadFrom(id);
        await Promise.all([progress(), cluster.expectEqualReplicas()]);
        for (const each of cluster.ids) await expectDeliveryFromAllNodes(cluster, each);
      };
      const restart = async (id: number, build: Build, version = oldVersion): Promise<void> => {
        await cluster.restart(id, build);
        await exercise(id, version);
      };
      /** The other two nodes must fail over, and `build` must replay the WAL of the killed one. */
      const crash = async (id: number, build: Build, version = oldVersion): Promise<void> => {
        await cluster.kill(id);
        await waitFor('a failover', () => admin.probe());
        await cluster.start(id, build);
        await cluster.waitUntilHealthy();
        await exercise(id, version);
      };

      // Upgrade with the version held. Each release leads a split.
      await restart(1, 'held');
      for (const id of [1, 2]) {
        await leadFrom(id);
        const shard = (await admin.status()).shards[0]!.id;
        await cluster.runJob({ kind: 'split', shard, at: null, into: 2 });
      }
      await crash(2, 'new');
      await restart(3, 'new');

      // Roll back. Node 1 holds the version until a node of the old release does.
      await restart(3, 'old');
      const [target, source] = (await admin.status()).shards.toSorted(
        (a, b) => a.slots![0] - b.slots![0],
      );
      await cluster.runJob({ kind: 'merge', target: target!.id, source: source!.id });
      await crash(1, 'old');
      await restart(2, 'old');

      // Upgrade for good.
      await restart(2, 'new');
      await restart(3, 'new');
      await restart(1, 'new', newVersion);
      await cluster.kill(1);
      await expect(cluster.start(1, 'old')).rejects.toThrow(
        `supports versions up to ${oldVersion}`,
      );
      await crash(1, 'new', newVersion);
    }),
  );
});
