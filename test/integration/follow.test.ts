/** `rkv migrate follow` with a real Redis. Versions, topologies and more failures are in test/long. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { installSubproject } from '../../scripts/lib/subproject.js';
import { hasServer, REDIS_8, REDIS_SERVER, VALKEY_9 } from '../redis/differential/server.js';
import {
  advice,
  count,
  FollowFixture,
  failed,
  runWriteCommands,
  WITHOUT_SOURCE,
} from './follow-support.js';
import { kill, waitFor } from './support.js';

describe.skipIf(!REDIS_SERVER)('following Redis', () => {
  const rkv = new FollowFixture(3);

  /** The highest value of each import metric among the nodes. */
  async function importMetrics() {
    const texts = await Promise.all(
      rkv.cluster.nodes.map(async ({ addresses }) =>
        (await fetch(`http://${addresses.http}/metrics`)).text(),
      ),
    );
    const max = (name: string) =>
      Math.max(...texts.map((text) => Number(text.match(`\nrkv_import_${name} (.*)`)![1])));
    return { open: max('open'), following: max('following'), lag: max('lag_seconds') };
  }

  it('applies every write command, and opens the cluster once the source is paused', async () => {
    const { redis, from, port } = await rkv.startRedis();
    await redis.set('copied', 1);
    const importer = rkv.follow(from, { env: { RKV_FROM_PASSWORD: 'unneeded' } });
    await importer.prints('"phase":"following"');
    expect(importer.lines.filter((line) => !line.startsWith('{'))).toEqual([]);
    expect(JSON.parse(importer.lines.at(-1)!)).toMatchObject({
      keys: 1,
      lagMs: expect.any(Number),
    });
    expect(await rkv.target.get('copied')).toBe('1');
    await expect(rkv.target.set('own', 1)).rejects.toThrow('read-only');
    expect(await runWriteCommands(redis)).toBeGreaterThan(120);

    // While the importer is frozen, no cutover can succeed, however long it waits.
    importer.child.kill('SIGSTOP');
    const frozenAt = Date.now();
    let acknowledged = await redis.incr('hot');
    const cutOver = () => rkv.migrate('cutover', ...from, '--wait-timeout', '1ms');
    expect(await cutOver()).toMatchObject(failed(5, 'did not catch up'));
    const write = async () => {
      for (;;) acknowledged = await redis.incr('hot');
    };
    const writer = write().catch(String);
    // The error names the writes although rkv lags. It is repeated in case the writer stalls.
    await expect
      .poll(cutOver, { timeout: 120_000 })
      .toMatchObject(failed(5, 'still being written to'));
    const frozenSeconds = (Date.now() - frozenAt) / 1000;
    await expect.poll(importMetrics, { timeout: 30_000 }).toEqual({
      open: 1,
      following: 1,
      lag: expect.toSatisfy((lag) => lag >= frozenSeconds && lag < process.uptime()),
    });
    importer.child.kill('SIGCONT');
    const { pausedUntil } = await rkv.finish(importer, from, '--pause', '10m');
    expect(Date.parse(pausedUntil!)).toBeGreaterThan(Date.now());
    // Neither the end of the pause nor an abort lets Redis accept writes again.
    await rkv.connect(port).call('CLIENT', 'UNPAUSE');
    expect(await writer).toContain('NOREPLICAS');
    expect(await rkv.target.incr('hot')).toBe(acknowledged + 1);
    expect(await rkv.migrate('abort', ...from)).toMatchObject(failed(1, 'not following'));
    await expect(redis.incr('hot')).rejects.toThrow('NOREPLICAS');
    await expect
      .poll(importMetrics, { timeout: 30_000 })
      .toEqual({ open: 0, following: 0, lag: 0 });
  });

  it.skipIf(!hasServer(REDIS_8))(
    'follows Redis 8.8, and names the IDMP state that it drops',
    { tags: ['nightly'] },
    async () => {
      const { redis, from } = await rkv.startRedis([], REDIS_8);
      const importer = await rkv.startFollowing(from);
      await runWriteCommands(redis);
      await importer.prints('not carried over: the IDMP state of streams');
      expect(await rkv.finish(importer, from)).toMatchObject({
        omitted: expect.arrayContaining(['the IDMP state of streams']),
      });
      expect([await rkv.target.xlen('y5'), await rkv.target.get('n3')]).toEqual([2, '1.05']);
      const released = (side: typeof redis) =>
        side.xpending('x', 'g', 'IDLE', 10 ** 12, '-', '+', 9);
      expect(await released(redis)).toHaveLength(3);
      expect(await released(rkv.target)).toEqual(await released(redis));
    },
  );

  it.skipIf(!hasServer(VALKEY_9))(
    'follows Valkey 9 past BYPOLYGON',
    { tags: ['nightly'] },
    async () => {
      const { redis, from } = await rkv.startRedis([], VALKEY_9);
      const importer = await rkv.startFollowing(from);
      await runWriteCommands(redis);
      await rkv.finish(importer, from);
      expect(await rkv.target.zrange('g5', 0, '-1')).toEqual(['a']);
    },
  );

  it('allows a rolling restart, and reports an importer that has died', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from } = await rkv.startRedis();
    const importer = await rkv.startFollowing(from);
    const { name, nodes } = rkv.cluster;
    for (const { id, addresses } of nodes) {
      const restart = rkv.sandbox.rkv(['cluster', 'restart', `${id}`, '--name', name]);
      await count(redis);
      expect(await restart).toMatchObject({ code: 0 });
      // The checks of the Helm chart and of the deploy script.
      await waitFor('readiness', async () => (await fetch(`http://${addresses.http}/readyz`)).ok);
      const health = await rkv.sandbox.rkv([
        'health',
        '--wait',
        '30s',
        '--endpoints',
        addresses.grpc!,
      ]);
      expect(health).toMatchObject({ code: 0, stdout: expect.stringMatching(/^(ok|degraded): /) });
    }
    const health = async () => (await rkv.cluster.rkv('health')).stdout;
    await importer.until(async () => (await health()).startsWith('ok: read-only'));
    // Later tests signal the nodes.
    for (const { id, pid } of (await rkv.client.admin.status()).nodes)
      Object.assign(nodes[id - 1]!, { pid });

    await importer.kill();
    const finding = async () =>
      (await rkv.client.admin.status()).findings?.find(({ kind }) => kind === 'importer-stopped');
    await expect
      .poll(finding, { timeout: 60_000, interval: 500 })
      .toMatchObject({ remedy: expect.stringContaining('`rkv migrate follow --from URL` again') });
    expect(await health()).toContain('degraded: no importer has been active');
    const resumed = await rkv.startFollowing(from);
    expect(await finding()).toBeUndefined();
    await rkv.finish(resumed, from);
  });

  it('keeps all received writes when the importer dies and Redis restarts empty', async () => {
    const { redis, from, port, stop } = await rkv.startRedis();
    await count(redis);
    const importer = await rkv.startFollowing(from);
    const signalNodes = (signal: NodeJS.Signals) => {
      for (const { pid } of rkv.cluster.nodes) process.kill(pid!, signal);
    };
    rkv.cleanups.push(() => signalNodes('SIGCONT'));
    signalNodes('SIGSTOP');
    for (let i = 0; i < 20; i++) await count(redis);
    await redis.set('last', 'the end');
    const spool = join(rkv.sandbox.home, ...(await rkv.spools()));
    await importer.until(async () => {
      const names = await readdir(spool, { recursive: true });
      const segment = names.find((name) => name.endsWith('.stream'))!;
      return (await readFile(join(spool, segment))).includes('the end\r\n');
    });
    await importer.kill();
    await stop();
    signalNodes('SIGCONT');
    const restarted = await rkv.startRedis([], undefined, port);

    const refusal = await rkv.migrate('follow', ...from);
    expect(refusal).toMatchObject(failed(7, 'only copy'));
    expect(await rkv.client.call('EXISTS', ['n', 'last'])).toBe(1);
    expect(await rkv.migrate(...advice(refusal, WITHOUT_SOURCE), ...from)).toMatchObject(
      failed(0, 'lacks any writes after'),
    );
    expect(await rkv.client.call('INCR', ['n'])).toBe(2101);
    await expect(restarted.redis.incr('n')).rejects.toThrow('NOREPLICAS');
    expect(await rkv.spools()).toEqual([]);
  });

  it('moves a running application while the importer and a node are killed', {
    tags: ['nightly'],
  }, async ({ signal }) => {
    const node = execa({ cwd: await installSubproject('test/applications'), cancelSignal: signal });
    const { redis, from, port } = await rkv.startRedis(['--repl-backlog-size', '64mb']);
    const application = node`${process.execPath} migration.js run ${port}`;
    rkv.cleanups.push(() => application.kill() && application.catch(() => undefined));
    const moreRequests = async (server = rkv.target) => {
      const goal = Number(await redis.get('requests')) + 30;
      await waitFor('requests', async () => Number(await server.get('requests')) >= goal, 60_000);
    };
    await moreRequests(redis);
    const first = await rkv.startFollowing(from);
    await moreRequests();
    await first.kill();
    await moreRequests(redis);

    const second = await rkv.startFollowing(from);
    // Every batch writes the checkpoint, which is in the first shard.
    const { leader } = (await rkv.client.admin.status()).shards[0]!;
    kill(rkv.cluster.nodes.find(({ id }) => id === leader)!.pid!);
    await moreRequests();
    await second.kill();
    const third = await rkv.startFollowing(from);
    await moreRequests();

    application.stdin.end();
    const { stdout: requests } = await application;
    await rkv.finish(third, from);
    expect(await redis.info('stats')).toContain('sync_full:1\r');
    await node`${process.execPath} migration.js drain ${rkv.target.options.port!} ${requests}`;
    expect(await rkv.target.keys('session:*')).toHaveLength(20);
  });
});
