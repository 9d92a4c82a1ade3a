/** Serving clusters of versions 13 and 14 are rolled forward and back, and then index their existing data. */
import { once } from 'node:events';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { SEARCH_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { readIndexes } from '../../src/tools/migrate/indexes.js';
import { PROJECT, useSandbox, waitFor } from '../integration/support.js';
import { useCertificates } from '../support/certificates.js';
import { MixedCluster, PASSWORD } from './release-upgrade/cluster.js';
import { underLoad } from './release-upgrade/load.js';
import {
  buildPreviousRelease,
  buildVersion14,
  PREVIOUS_RELEASE,
} from './release-upgrade/previous-release.js';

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

/** The errors after which a client tries again, including those of a node that is restarting. */
const RETRYABLE = /^(TRYAGAIN|CLUSTERDOWN|LOADING) |Connection is closed/;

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
          /needs cluster version|search is paused/,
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

/**
 * Keeps moving the order with the lowest total to the top, and then queries the next node. The totals
 * are thus always the last `ORDERS` numbers, and a partial or stale index has fewer of them.
 */
function startQueries(cluster: MixedCluster) {
  const outcomes = new Map<number, string[]>(cluster.ids.map((id) => [id, []]));
  const wrongAnswers: unknown[] = [];
  const keyOf = (total: number) => `order:${total % ORDERS}`;
  let isRunning = true;
  const running = (async () => {
    for (let total = ORDERS; isRunning; total++) {
      await cluster.client.call('JSON.SET', [keyOf(total), '$.total', `${total}`]);
      const node = cluster.ids[total % cluster.ids.length]!;
      const query = [`@total:[${total - ORDERS + 1} +inf]`, ...QUERY.slice(2), 'TIMEOUT', 1000];
      const reply = await cluster
        .withRedis(node, (redis) =>
          redis.on('error', () => undefined).call('FT.SEARCH', 'orders', ...query),
        )
        .catch((error: Error) => error.message);
      outcomes.get(node)!.push(typeof reply === 'string' ? reply : 'answered');
      const expected = [ORDERS, ...Array.from({ length: 10 }, (_, i) => keyOf(total - i))];
      const isRight =
        typeof reply === 'string' ? RETRYABLE.test(reply) : isDeepStrictEqual(reply, expected);
      if (!isRight) wrongAnswers.push({ node, build: cluster.builds.get(node), total, reply });
    }
  })();
  return {
    /** Waits until each of the nodes has had such an outcome again. */
    async expect(nodes: readonly number[], outcome: RegExp): Promise<void> {
      for (const list of outcomes.values()) list.length = 0;
      const hasOutcome = (node: number) => outcomes.get(node)!.some((each) => outcome.test(each));
      await waitFor(`${outcome} from nodes ${nodes}`, () => nodes.every(hasOutcome));
      expect(wrongAnswers).toEqual([]);
    },
    async stop(): Promise<void> {
      isRunning = false;
      await running;
      expect(wrongAnswers).toEqual([]);
    },
  };
}

it('fills an index of version 14 again, and gives no partial or stale answer meanwhile', async () => {
  const setup = { sandbox, certificates, oldRoot: await buildVersion14(), newRoot: PROJECT };
  await MixedCluster.run(setup, ['old', 'old', 'old'], async (cluster) => {
    const { client, ids } = cluster;
    await cluster.waitForVersion(SEARCH_CLUSTER_VERSION);
    const shard = (await client.admin.status()).shards[0]!.id;
    await cluster.runJob({ kind: 'split', shard, at: null, into: 3 });
    expect(await createIndex(cluster, 1)).toBe('OK');
    for (let first = 0; first < ORDERS; first += 100)
      await Promise.all(Array.from({ length: 100 }, (_, i) => addOrder(cluster, first + i)));
    await expectOrders(cluster, ORDERS - 2);

    const queries = startQueries(cluster);
    try {
      await underLoad(cluster, async (progress) => {
        // The new build flushes changes that the old one never sees as markers.
        for (const id of ids) {
          await cluster.restart(id, 'held');
          await cluster.placeLeaders(ids);
          await Promise.all([progress(), queries.expect([id], /search is paused/)]);
        }
        for (const id of ids) {
          await cluster.restart(id, 'old');
          await cluster.placeLeaders(ids);
          await Promise.all([progress(), queries.expect([id], /answered/)]);
        }
        await cluster.waitForVersion(SEARCH_CLUSTER_VERSION);

        for (const id of ids) {
          await cluster.restart(id, 'new');
          await progress();
        }
        await cluster.waitForVersion(SUPPORTED_VERSIONS.max);
        await queries.expect(ids, /answered/);
        await cluster.kill(1);
        await cluster.start(1, 'new');
        await Promise.all([progress(), queries.expect(ids, /answered/)]);
      });
    } finally {
      await queries.stop();
    }
  });
});
