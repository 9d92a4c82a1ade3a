/** Damaged stores are rebuilt without an operator, as long as one node has intact data. */
import { randomBytes } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { canInjectIoErrors, createIoErrors } from '../support/io-errors.js';
import { convertLogToTable, corruptFile, flipBit, storeFilesWith, Victim } from './corruption.js';
import { useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites, isCaughtUp } from './writers.js';

const REPAIR_TIMEOUT_MS = 120_000;
/** In the middle of its slot, which startup does not read. */
const COLD_KEY = '{a}150';

const sandbox = useSandbox('each');

async function openCluster() {
  const cluster = await sandbox.up(['--shards', '2']);
  const client = await connectToCluster(cluster);
  onTestFinished(() => client.close());
  const written = new Map<string, string>();
  const write = async (key: string) => {
    written.set(key, randomBytes(6000).toString('base64url'));
    await client.set(key, written.get(key)!, { timeoutMs: 30_000 });
  };
  await Promise.all(Array.from({ length: 100 }, (_, i) => write(`{a}${100 + i}`)));
  const node = (id: number) => new Victim(sandbox, cluster, id);
  const isHealthy = () => client.admin.status().then(isCaughtUp, () => false);
  const localRead = (id: number) => client.admin.localRead(0, Buffer.from(COLD_KEY), { node: id });
  await waitFor('all replicas to catch up', isHealthy);
  return {
    node,
    write,
    localRead,
    /** Does not wait for the cluster to serve. */
    start: (id: number) =>
      node(id)
        .start(1000)
        .catch(() => undefined),
    /** Stops a node, and returns the place of the cold key in its only table. */
    async stop(id: number) {
      await node(id).kill('SIGTERM');
      await convertLogToTable(node(id).dir);
      const [place] = await storeFilesWith(node(id).dir, Buffer.from(written.get(COLD_KEY)!));
      return place ?? expect.fail('the key is in no table');
    },
    async waitForSetAside(id: number) {
      const isSetAside = async () =>
        (await readdir(join(node(id).dir, 'db'))).some((name) => name.startsWith('damaged-'));
      await waitFor(`node ${id} to set its store aside`, isSetAside, REPAIR_TIMEOUT_MS);
    },
    async expectFullService() {
      await waitFor('the repair', isHealthy, REPAIR_TIMEOUT_MS);
      await write('after');
      expect(await findLostWrites(client, written)).toEqual([]);
      for (const id of [1, 2, 3])
        expect(Buffer.from((await localRead(id))!).toString()).toBe(written.get(COLD_KEY));
    },
  };
}

describe.skipIf(!canInjectIoErrors)('a cluster', { timeout: 2 * REPAIR_TIMEOUT_MS }, () => {
  it('repairs a flipped bit on two nodes from a third that has missed writes', async () => {
    const cluster = await openCluster();
    await cluster.node(1).kill();
    for (const key of ['a', 'b']) await cluster.write(key);
    // Startup reads the first block.
    for (const id of [2, 3]) await corruptFile((await cluster.stop(id)).path, flipBit(10));
    await Promise.all([1, 2, 3].map(cluster.start));
    for (const id of [2, 3]) await cluster.waitForSetAside(id);
    await cluster.expectFullService();
    expect(await cluster.node(1).logs()).toContain('copied the log');
  });

  it('repairs bad sectors that a read hits on one node, and startup on another', {
    tags: ['nightly'],
  }, async () => {
    const io = await createIoErrors(sandbox.path('.'));
    Object.assign(sandbox.env, io.env);
    onTestFinished(() => {
      for (const name of Object.keys(io.env)) delete sandbox.env[name];
    });
    const cluster = await openCluster();
    const [second, third] = [await cluster.stop(2), await cluster.stop(3)];
    await io.set(
      { path: second.path, offset: second.at, length: 512 },
      { path: third.path, offset: 0, length: 512 },
    );
    await Promise.all([2, 3].map(cluster.start));
    await waitFor(
      'node 2 to report the error',
      async () => {
        await cluster.localRead(2).catch(() => undefined);
        return (await cluster.node(2).logs()).includes('the store is damaged');
      },
      REPAIR_TIMEOUT_MS,
    );
    for (const id of [2, 3]) await cluster.waitForSetAside(id);
    // The rules match names, which the new stores will use again for other sectors.
    await io.set();
    await cluster.expectFullService();
  });
});
