/** A serving cluster of 1.0.0 is upgraded, indexes its existing data, and is restored from its archive. */
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SEARCH_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { readIndexes } from '../../src/tools/migrate/indexes.js';
import { PROJECT, useSandbox, waitFor } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { MixedCluster, PASSWORD } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';
import { buildPreviousRelease, PREVIOUS_RELEASE } from './release-upgrade/previous-release.js';

const sandbox = useSandbox('each');
const certificates = useCertificates();

const ORDERS = 2000;
const CREATE = [
  ...'orders ON JSON PREFIX 1 order: SCHEMA'.split(' '),
  ...'$.status AS status TAG $.total AS total NUMERIC'.split(' '),
];
const QUERY = [
  'orders',
  '@status:{open} @total:[100 +inf]',
  'SORTBY',
  'total',
  'DESC',
  'NOCONTENT',
];

const addOrder = ({ client }: MixedCluster, total: number) =>
  client.call('JSON.SET', [
    `order:${total}`,
    '$',
    JSON.stringify({ status: total % 2 === 0 ? 'open' : 'paid', total }),
  ]);

const createIndex = (cluster: MixedCluster, node: number) =>
  cluster.withRedis(node, (redis) => redis.call('FT.CREATE', CREATE));

/** @param highest - The highest total of an open order. */
async function expectOrders(cluster: MixedCluster, highest: number): Promise<void> {
  const top = Array.from({ length: 10 }, (_, i) => `order:${highest - 2 * i}`);
  for (const node of cluster.ids) {
    // A query fails while the backfill takes too long, but its first answer must be complete.
    const reply = await waitFor('the backfill', () =>
      cluster.withRedis(node, (redis) => redis.call('FT.SEARCH', QUERY)),
    );
    expect(reply).toEqual([(highest - 100) / 2 + 1, ...top]);
  }
}

/** The options with which the CLI of a build reaches a cluster. */
const cliOptions = (root: string, cluster: MixedCluster, user = 'admin') => ({
  program: join(root, 'bin/run.js'),
  env: {
    RKV_ENDPOINTS: cluster.ids.map((id) => cluster.address(id, 'grpc')).join(),
    RKV_CACERT: certificates.path('ca.crt'),
    RKV_USER: user,
    RKV_PASSWORD: PASSWORD,
  },
});

/** Returns a function that stops the archiver, and checks that it has lost no change. */
function startArchiver(root: string, cluster: MixedCluster): () => Promise<void> {
  const args = ['backup', 'follow', 'archive', '--interval', '1s'];
  const child = sandbox.start(args, cliOptions(root, cluster));
  let log = '';
  child.stderr!.on('data', (text) => (log += text));
  const closed = once(child, 'close');
  return async () => {
    child.kill('SIGTERM');
    expect(await closed, log).toEqual([0, null]);
    expect(log).not.toContain('gap');
  };
}

/** Waits until the archive has a point after a write of this key. */
const untilArchived = (key: string) =>
  waitFor(`${key} to be archived`, async () => {
    const list = ['backup', 'list', 'archive', '--key', key];
    return (await sandbox.json<{ changes: unknown[] }>(list)).changes.length > 0;
  });

it('upgrades 1.0.0, indexes its data, and restores the index from its archive', async () => {
  const oldRoot = await buildPreviousRelease();
  const setup = { sandbox, certificates, oldRoot, newRoot: PROJECT };
  await MixedCluster.run(setup, ['old', 'old', 'old'], async (cluster) => {
    for (let first = 0; first < ORDERS; first += 100)
      await Promise.all(Array.from({ length: 100 }, (_, i) => addOrder(cluster, first + i)));
    const stopOldArchiver = startArchiver(oldRoot, cluster);
    await waitFor('the full backup', () => sandbox.json(['backup', 'verify', 'archive']));

    await underLoad(cluster, async (progress) => {
      const expectRefused = async (node: number): Promise<void> => {
        await expect(createIndex(cluster, node)).rejects.toThrow(
          `needs cluster version ${SEARCH_CLUSTER_VERSION}`,
        );
        expect(await cluster.withRedis(node, (redis) => redis.call('FT._LIST'))).toEqual([]);
      };
      await cluster.restart(1, 'held');
      // The new node must not pass anything on to a leader that does not know it.
      await cluster.placeLeaders([2, 3]);
      await expectRefused(1);
      expect(await readIndexes(await cluster.connect(1))).toEqual([]);
      for (const id of [2, 3]) {
        await progress();
        await cluster.restart(id, 'new');
      }
      await expectRefused(2);

      for (const id of [3, 2, 1]) {
        await cluster.restart(id, 'old');
        await progress();
      }
      await cluster.waitForVersion(PREVIOUS_RELEASE.clusterVersion);

      for (const id of cluster.ids) {
        await cluster.restart(id, 'new');
        await progress();
      }
      await cluster.waitForVersion(SUPPORTED_VERSIONS.max);
      expect(await createIndex(cluster, 2)).toBe('OK');
      await expectOrders(cluster, ORDERS - 2);
      await progress();
    });

    // The old archiver has stored the definition, since it does not decode changes.
    await addOrder(cluster, ORDERS);
    await untilArchived(`order:${ORDERS}`);
    await stopOldArchiver();
    const stopNewArchiver = startArchiver(PROJECT, cluster);
    await addOrder(cluster, ORDERS + 2);
    await untilArchived(`order:${ORDERS + 2}`);
    await stopNewArchiver();
    await sandbox.json(['backup', 'create', 'new.rkvb'], cliOptions(PROJECT, cluster));
  });

  await MixedCluster.run(setup, ['new', 'new', 'new'], async (cluster) => {
    for (const line of [
      'restore archive',
      'restore archive --to-file old.rkvb',
      'restore new.rkvb',
      'restore-keys new.rkvb --existing keep',
    ])
      expect(
        await sandbox.rkv(['backup', ...line.split(' ')], cliOptions(oldRoot, cluster)),
      ).toMatchObject({ code: 7, stderr: expect.stringMatching(/up to 13|later rkv release/) });
    expect(await cluster.client.count()).toBe(0);

    await cluster.client.admin.users.add('restorer', { rights: ['admin'], password: PASSWORD });
    expect(
      await sandbox.json(
        ['backup', 'restore', 'archive', '--add-users'],
        cliOptions(PROJECT, cluster, 'restorer'),
      ),
    ).toMatchObject({
      point: { id: expect.stringMatching(/^c1p/) },
      restore: { indexes: { added: ['orders'] } },
    });
    await expectOrders(cluster, ORDERS + 2);
  });
});
