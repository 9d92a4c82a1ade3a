/** Search indexes in backups, archives, imports and migrations. */
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { MAX_INDEXES } from '../../src/api/search.js';
import type { RestoreReport } from '../../src/cli/restore-view.js';
import { readIndexes } from '../../src/tools/migrate/indexes.js';
import { OMISSIONS } from '../../src/tools/migrate/omissions.js';
import { REDIS_SERVER } from '../redis/differential/server.js';
import {
  attribute,
  infoReply,
  type Scripted,
  STATUS_TAG,
  toResp,
} from '../tools/migrate/index-info-replies.js';
import { advice, FollowFixture, failed, WITHOUT_SOURCE } from './follow-support.js';
import { waitFor } from './support.js';

const rkv = new FollowFixture(1);

const BY_STATUS = 'PREFIX 1 order: SCHEMA status TAG';
const BY_TOTAL = 'PREFIX 1 order: SCHEMA total NUMERIC';

function run(line: string, redis = rkv.target) {
  const [name, ...args] = line.split(' ');
  return redis.call(name!, args);
}

const addOrders = (redis: Redis) =>
  Promise.all([1, 2, 3].map((i) => redis.hset(`order:${i}`, { status: 'open', total: i })));

const definitions = async (): Promise<string[]> =>
  (await readIndexes(rkv.client)).map(({ name, args }) => [name, ...args].join(' '));

const matches = async (query: string): Promise<unknown> =>
  ((await rkv.target.call('FT.SEARCH', 'orders', query, 'NOCONTENT')) as unknown[])[0];

const cli = (line: string): string[] => [...line.split(' '), '--cluster', rkv.cluster.name];

const restore = async (line: string) =>
  (await rkv.sandbox.json<{ restore: RestoreReport }>(cli(`backup ${line}`))).restore.indexes;

const only = (outcomes: object) => ({
  added: [],
  replaced: [],
  skipped: [],
  failed: [],
  ...outcomes,
});

it('restores the indexes of a backup, and resolves conflicts as it is told', async () => {
  await addOrders(rkv.target);
  await run(`FT.CREATE orders ${BY_STATUS}`);
  await run(`FT.CREATE totals FILTER @total>1 ${BY_TOTAL}`);
  await run('FT.ALTER totals SCHEMA ADD note TEXT');
  await run('FT.ALIASADD sums totals');
  const original = await definitions();
  await rkv.sandbox.json(cli('backup create full.rkvb'));

  await run('FLUSHALL');
  await run(`FT.CREATE orders ${BY_TOTAL}`);
  expect(await restore('restore full.rkvb')).toEqual(
    only({ added: ['totals'], replaced: ['orders'] }),
  );
  expect(await definitions()).toEqual(original);
  expect(await matches('@status:{open}')).toBe(3);

  await run('FLUSHALL');
  await run(`FT.CREATE orders ${BY_TOTAL}`);
  const online = 'restore-keys full.rkvb --existing keep';
  expect(await restore(`${online} --key order:1`)).toEqual(only({ skipped: ['orders', 'totals'] }));
  const undone = only({ added: ['totals'], skipped: ['orders'] });
  expect(await restore(`${online} --dry-run`)).toEqual(undone);
  expect(await restore(online)).toEqual(undone);
  expect(await matches('*')).toBe(3);

  const { stdout } = await rkv.sandbox.rkv(cli('backup restore-metadata full.rkvb --indexes keep'));
  const [, advised] = /indexes: skipped orders .*: rkv backup (.*)\)/.exec(stdout)!;
  expect(await restore(advised!.replace('FILE', 'full.rkvb'))).toEqual(
    only({ replaced: ['orders'] }),
  );
  expect(await definitions()).toEqual(original);

  await run('FLUSHALL');
  for (let i = 1; i < MAX_INDEXES; i++) await run(`FT.CREATE ${i} PREFIX 1 none: SCHEMA a TAG`);
  const reason = expect.stringContaining(`${MAX_INDEXES}`);
  const partial = await rkv.sandbox.rkv(cli('backup restore full.rkvb --json'));
  expect(partial).toMatchObject(failed(7, "cannot create the index 'totals'"));
  expect(JSON.parse(partial.stdout).restore.indexes).toEqual(
    only({ added: ['orders'], failed: [{ name: 'totals', reason }] }),
  );
  expect(await rkv.target.dbsize()).toBe(3);
  expect(await rkv.sandbox.rkv(cli(`backup ${online}`))).toMatchObject(failed(7, "'totals'"));
});

it('archives the indexes of every point', { tags: ['nightly'] }, async () => {
  await addOrders(rkv.target);
  await run(`FT.CREATE orders ${BY_STATUS}`);
  const archiver = rkv.sandbox.start(cli('backup follow archive --interval 200ms'));
  const closed = once(archiver, 'close');
  rkv.cleanups.push(() => archiver.kill('SIGTERM') && closed);
  await waitFor('the full backup', async () => {
    return (await rkv.sandbox.rkv(['backup', 'verify', 'archive'])).code === 0;
  });

  type Point = { id: string };
  const list = <T>(...flags: string[]) =>
    rkv.sandbox.json<T>(['backup', 'list', 'archive', ...flags]);
  const points: { id: string; expected: string[] }[] = [];
  for (const lines of [
    ['FT.DROPINDEX orders', `FT.CREATE orders ${BY_TOTAL}`, 'FT.CREATE all SCHEMA a TAG'],
    ['FLUSHALL'],
    [`FT.CREATE again ${BY_STATUS}`],
  ]) {
    const key = `step:${points.length}`;
    for (const line of [...lines, `INCR ${key}`]) await run(line);
    await waitFor(
      'a point',
      async () => (await list<{ changes: [] }>('--key', key)).changes.length,
    );
    const { chains } = await list<{ chains: [{ last: Point }] }>();
    points.push({ id: chains[0].last.id, expected: await definitions() });
  }
  archiver.kill('SIGTERM');
  await closed;

  const { flushes } = await list<{ flushes: [{ before: Point }] }>();
  expect(
    await restore(`restore-keys archive --at ${flushes[0].before.id} --existing keep`),
  ).toEqual(only({ added: ['all', 'orders'] }));
  expect(await matches('@total:[2 3]')).toBe(2);
  for (const { id, expected } of points) {
    await run('FLUSHALL');
    await restore(`restore archive --at ${id}`);
    expect(await definitions()).toEqual(expected);
  }
});

it('imports the indexes of another rkv exactly, verifies them, and exports them', {
  tags: ['nightly'],
}, async () => {
  const { nodes } = await rkv.sandbox.up(['-n', '1']);
  const address = nodes[0]!.addresses.redis!;
  const source = rkv.connect(Number(address.split(':')[1]));
  await addOrders(source);
  await run(`FT.CREATE orders ${BY_STATUS}`, source);
  await run('FT.ALIASADD live orders', source);
  const from = `--from redis://${address}`;

  const refusal = await rkv.sandbox.rkv(cli(`import ${from}/0 --database 2`));
  expect(refusal).toMatchObject(failed(2, '"orders" (rkv indexes only database 0)'));
  const elsewhere = await rkv.sandbox.rkv(cli(`import ${from}/0 --database 2 --skip-unsupported`));
  expect(elsewhere).toMatchObject(failed(0, '"orders" (rkv indexes only database 0)'));
  await run('FLUSHALL');
  await run(`FT.CREATE orders ${BY_TOTAL}`);
  expect(await rkv.sandbox.rkv(cli(`import ${from}`))).toMatchObject({
    stdout: 'imported 3 keys\nsearch indexes: orders\n',
    stderr: expect.not.stringContaining('index'),
  });
  expect(await definitions()).toEqual([`orders ALIASES 1 live ${BY_STATUS}`]);
  expect(await matches('@status:{open}')).toBe(3);
  for (const file of ['indexes.ndjson', 'indexes.rdb'].map((name) => rkv.sandbox.path(name))) {
    expect(await rkv.sandbox.rkv(cli(`export ${file}`))).toMatchObject({ code: 0 });
    await run('FLUSHALL');
    expect(await definitions()).toEqual([]);
    expect(await rkv.sandbox.rkv(cli(`import ${file}`))).toMatchObject({ code: 0, stderr: '' });
    expect(await definitions()).toEqual([`orders ALIASES 1 live ${BY_STATUS}`]);
  }

  await run(`FT.CREATE totals ${BY_TOTAL}`, source);
  expect(await rkv.sandbox.rkv(cli(`migrate verify ${from}`))).toMatchObject({
    code: 8,
    stdout: 'index: totals\ncompared 3 keys: 1 difference\n',
  });
});

describe.skipIf(!REDIS_SERVER)('following a source with indexes', () => {
  const CREATE = '_FT._CREATEIFNX';
  const DROP = '_FT._DROPINDEXIFX';

  /**
   * Redis has no search module here. A proxy answers FT._LIST and FT.INFO from `indexes`, and renamed
   * PUBLISH commands put the module's command names into the real replication stream.
   */
  async function startSource() {
    const renames = ['--rename-command', 'publish', CREATE, '--rename-command', 'spublish', DROP];
    const { redis, port, stop } = await rkv.startRedis([
      ...renames,
      '--enable-debug-command',
      'yes',
    ]);
    const indexes = new Map<string, Scripted>();
    /** The index that each alias stands for. */
    const aliases = new Map<string, string>();
    const state = { dropsListRequests: false, dialect: '1' };
    const proxy = createServer((client) => {
      const server = createConnection(port, '127.0.0.1');
      for (const socket of [client, server]) socket.on('error', () => undefined);
      server.on('close', () => client.end()).pipe(client);
      client.on('close', () => server.destroy());
      client.on('data', (bytes: Buffer) => {
        const [, , command, , name] = `${bytes}`.split('\r\n');
        if (command === 'FT._LIST' && state.dropsListRequests) client.destroy();
        else if (command === 'FT._LIST') client.write(toResp([...indexes.keys()]));
        else if (command === 'FT.INFO') {
          const info = indexes.get(aliases.get(name!) ?? name!);
          client.write(info ? toResp(info) : '-Unknown index name\r\n');
        } else if (command === 'FT.CONFIG')
          client.write(toResp([['DEFAULT_DIALECT', state.dialect]]));
        else server.write(bytes);
      });
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    rkv.cleanups.push(() => void proxy.close());
    const from = ['--from', `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`];
    await addOrders(redis);
    indexes.set('orders', infoReply());
    return { redis, indexes, aliases, state, from, stop: () => stop().then(() => proxy.close()) };
  }

  const names = async () => (await readIndexes(rkv.client)).map(({ name }) => name).join();

  it('keeps the indexes equal, and names those that it cannot create', async () => {
    const { redis, indexes, from } = await startSource();
    const importer = await rkv.startFollowing(from);
    expect(await matches('@status:{open}')).toBe(3);
    for (const line of [`FT.CREATE own ${BY_TOTAL}`, 'FT.DROPINDEX orders', 'RKV.SETINDEX orders'])
      await expect(run(line)).rejects.toThrow('read-only');

    indexes.clear();
    await redis.flushall();
    await addOrders(redis);
    const attributes = [STATUS_TAG, attribute('total', 'total', 'NUMERIC')];
    indexes.set('orders', infoReply({ attributes })).set('brief', infoReply());
    indexes.set('filtered', infoReply({ definition: ['filter', 'log(@total)>1'] }));
    await redis.call(CREATE, 'orders', 'SCHEMA');
    await importer.until(async () => (await names()) === 'brief,orders');
    indexes.delete('brief');
    await redis.call(DROP, 'brief', '_FORCEKEEPDOCS');

    expect(await rkv.migrate('verify', ...from)).toMatchObject({
      code: 8,
      stdout: expect.stringMatching(/^index: filtered\ncompared 3 keys: 1 difference/),
    });
    const refusal = await rkv.migrate('cutover', ...from);
    expect(refusal).toMatchObject(failed(7, 'lacks the search index "filtered"'));
    const retry = [...advice(refusal, /migrate cutover --skip-unsupported/), ...from];
    const { omitted } = await rkv.sandbox.json<{ omitted: string[] }>(cli(retry.join(' ')));
    expect(omitted).toEqual([
      OMISSIONS.hiddenIndexOptions,
      expect.stringMatching(/"filtered" .*FILTER/),
    ]);
    expect(await importer.exited).toMatchObject({ code: 0 });
    expect(await names()).toBe('orders');
    expect(await matches('*')).toBe(3);
  });

  it('follows aliases and filters, and verifies the dialect and the numbers of documents', {
    tags: ['nightly'],
  }, async () => {
    const { redis, indexes, aliases, state, from } = await startSource();
    rkv.cleanups.push(() => rkv.client.admin.changeSettings({ searchDefaultDialect: null }));
    state.dialect = '2';
    const large = { name: 'large', definition: ['default_score', '1', 'filter', '@total>1'] };
    const attributes = [attribute('total', 'total', 'NUMERIC')];
    indexes.set('large', infoReply({ ...large, attributes, documents: 2 }));
    const importer = await rkv.startFollowing(from);
    expect(await run('CONFIG GET search-default-dialect')).toContain('2');

    const catalog = async () => (await definitions()).map((line) => line.split(' ON ')[0]).join();
    const announce = (line: string) => redis.call('DEBUG', 'REPLICATE', ...line.split(' '));
    aliases.set('live', 'orders').set('old', 'orders');
    await announce('_FT._ALIASADDIFNX live orders');
    await announce('_FT._ALIASADDIFNX old orders');
    await importer.until(async () => (await catalog()) === 'large,orders ALIASES 2 live old');
    aliases.set('live', 'large').delete('old');
    await announce('FT.ALIASUPDATE live large');
    await importer.until(async () => (await catalog()) === 'large ALIASES 1 live,orders');
    expect(await rkv.migrate('verify', ...from)).toMatchObject({ code: 0 });

    await redis.hset('order:4', { status: 'open', total: 5 });
    indexes.set('orders', infoReply({ documents: 4 }));
    indexes.set('large', infoReply({ ...large, attributes, documents: 4 }));
    state.dialect = '1';
    expect(await rkv.migrate('verify', ...from)).toMatchObject({
      code: 8,
      stdout:
        'documents: index large has 4 in the source and 3 in rkv\n' +
        'dialect: search-default-dialect is 1 in the source and 2 in rkv\n' +
        'compared 4 keys: 2 differences\n',
    });
  });

  it("imports the dialect, unless the cluster's other indexes depend on its own", async () => {
    const { state, from } = await startSource();
    rkv.cleanups.push(() => rkv.client.admin.changeSettings({ searchDefaultDialect: null }));
    state.dialect = '2';
    await run(`FT.CREATE own ${BY_TOTAL}`);
    expect(await rkv.import(...from)).toMatchObject(failed(2, 'the default search dialect 2'));
    expect(await run('CONFIG GET search-default-dialect')).toContain('1');
    await run('FT.DROPINDEX own');
    expect(await rkv.import(...from)).toMatchObject({ code: 0 });
    expect(await run('CONFIG GET search-default-dialect')).toContain('2');
  });

  it('needs a cluster without indexes, and drops its own in an abort', {
    tags: ['nightly'],
  }, async () => {
    const { from } = await startSource();
    await run(`FT.CREATE own ${BY_TOTAL}`);
    const refusal = await rkv.migrate('follow', ...from);
    expect(refusal).toMatchObject(failed(7, 'it has search indexes'));
    await rkv.cluster.rkv(...advice(refusal, /exec FLUSHALL/));
    const importer = await rkv.startFollowing(from);
    expect(await names()).toBe('orders');
    expect(await rkv.migrate('abort', ...from)).toMatchObject({ code: 0 });
    await importer.exited;
    expect(await names()).toBe('');
  });

  it('does not cut over with outdated indexes, unless the source is lost', {
    tags: ['nightly'],
  }, async () => {
    const { redis, state, from, stop } = await startSource();
    const importer = await rkv.startFollowing(from);
    state.dropsListRequests = true;
    await redis.call(CREATE, 'later', 'SCHEMA');
    await expect
      .poll(() => rkv.migrate('cutover', ...from, '--wait-timeout', '1ms'), { timeout: 60_000 })
      .toMatchObject(failed(5, 'copying the search indexes'));
    await importer.kill();
    await stop();
    const salvage = advice(await rkv.migrate('cutover', ...from), WITHOUT_SOURCE);
    expect(await rkv.migrate(...salvage, ...from)).toMatchObject(failed(0, OMISSIONS.staleIndexes));
    expect(await names()).toBe('orders');
  });
});
