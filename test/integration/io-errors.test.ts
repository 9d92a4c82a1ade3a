/** The disks of all nodes return EIO for a while. Service must resume without an operator. */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { canInjectIoErrors, createIoErrors } from '../support/io-errors.js';
import { useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites } from './writers.js';

const sandbox = useSandbox('each');

for (const count of [1, 3])
  it.skipIf(!canInjectIoErrors)(
    `a cluster of ${count} outlasts failed writes, starts and reads`,
    { tags: count === 1 ? [] : ['nightly'] },
    async () => {
      const io = await createIoErrors(sandbox.path());
      Object.assign(sandbox.env, io.env, { RKV_FLUSH_AGE_MS: '50' });
      const cluster = await sandbox.up(['--nodes', `${count}`, '--shards', '1']);
      const nodes = async () => (await sandbox.cluster(cluster.name)).nodes;
      const untilLogged = (pattern: RegExp) =>
        Promise.all(
          cluster.nodes.map(({ log }) =>
            waitFor(`${pattern}`, async () => pattern.test(await readFile(log, 'utf8')), 90_000),
          ),
        );
      const client = await connectToCluster(cluster);
      onTestFinished(() => client.close());
      const untilAllNodesApply = async (key: string) => {
        await client.set(key, '1', { timeoutMs: 90_000 });
        for (const { id } of cluster.nodes) {
          const hasKey = async () =>
            (await client.admin.localRead(0, Buffer.from(key), { node: id })) !== null;
          await waitFor(`node ${id} to apply '${key}'`, hasKey, 90_000);
        }
      };
      const written = new Map(
        Array.from({ length: 200 }, (_, i) => [`{a}${i}`, randomBytes(5000).toString('hex')]),
      );
      for (const [key, value] of written) await client.set(key, value);

      const unreadable = { path: '*/db/*.log' };
      await io.set({ path: '*/db/*.log', operation: 'write' }, unreadable);
      await client.set('trigger', '1', { timeoutMs: 5000 }).catch(() => undefined);
      await untilLogged(/the store failed to write/);
      await untilLogged(/cannot open the store/);
      await io.set();
      // Being up is not enough. Depending on which peers a node finds, it reopens its store, rebuilds
      // it from a snapshot, or first runs without it and then restarts.
      await untilAllNodesApply('recovered');
      expect(await findLostWrites(client, written)).toEqual([]);

      // A restart moves the keys into a table, and empties the caches.
      for (const { id } of cluster.nodes) {
        const restart = await sandbox.rkv(['cluster', 'restart', `${id}`, '--name', cluster.name]);
        expect(restart).toMatchObject({ code: 0 });
      }
      await untilAllNodesApply('restarted');
      const pids = (await nodes()).map(({ pid }) => pid);

      await io.set({ path: '*.ldb' });
      const [backup, ...reads] = await Promise.all([
        cluster.rkv('backup', 'create', sandbox.path('backup')),
        ...cluster.nodes.map(({ addresses }) =>
          sandbox.rkv(['get', '{a}20', '--endpoints', addresses.grpc!, '--timeout', '3s']),
        ),
      ]);
      expect(backup).toMatchObject({ code: 5, stderr: expect.stringContaining('Input/output') });
      for (const read of reads) expect(read).toMatchObject({ code: 5 });
      await io.set();
      expect(await findLostWrites(client, written)).toEqual([]);
      expect(await cluster.rkv('backup', 'create', sandbox.path('backup'))).toMatchObject({
        code: 0,
      });
      expect((await nodes()).map(({ pid }) => pid)).toEqual(pids);
      for (const { log } of cluster.nodes)
        expect(await readFile(log, 'utf8')).not.toContain('quarantined');
    },
  );
