/** The FT.* commands on a real cluster with four shards, through every API. */
import { createClient } from 'redis';
import { beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { type Plain, RespClient } from '../redis/support/resp-client.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import { grpcEndpoints, spreadLeaders } from './writers.js';

const CREATE = 'FT.CREATE orders ON HASH PREFIX 1 order: SCHEMA status TAG total NUMERIC';
const TOP = 'FT.SEARCH orders @status:{open} SORTBY total DESC LIMIT 1 2 NOCONTENT';
const TOP_REPLY = [20, 'order:36', 'order:34'];
const COUNT = 'FT.SEARCH orders * LIMIT 0 0';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

const address = (node: number, listener: string) => cluster.nodes[node - 1]!.addresses[listener]!;

async function open(node: number, listener = 'redis') {
  const connection = await RespClient.connect(address(node, listener));
  onTestFinished(() => connection.close());
  const all = (...lines: string[]) => connection.pipeline(lines.map((line) => line.split(' ')));
  return { all, run: async (line: string): Promise<Plain> => (await all(line))[0] as Plain };
}

const orders = (count: number, first = 0): string[] =>
  Array.from({ length: count }, (_, i) => first + i).map(
    (i) => `HSET order:${i} status ${i % 2 ? 'paid' : 'open'} total ${i}`,
  );

beforeAll(async () => {
  cluster = await sandbox.up();
  await spreadLeaders(cluster);
});

beforeEach(async () => {
  const replies = await (await open(1)).all('FLUSHALL', ...orders(20), CREATE, ...orders(20, 20));
  expect(replies[21]).toBe('+OK');
});

it('answers for the whole cluster on every node and port, in both protocols', async () => {
  for (const node of [1, 2, 3]) {
    for (const listener of ['redis', 'redisCluster']) {
      const { run } = await open(node, listener);
      expect(await run(TOP)).toEqual(TOP_REPLY);
      expect(await run('FT._LIST')).toEqual(['orders']);
      expect(await run(CREATE)).toBe('-Index already exists');
      expect(String(await run('FT.INFO orders'))).toMatch(/\+num_docs,40,.*\+indexing,0,/);
      await run('HELLO 3');
      expect(String(await run(TOP))).toMatch(/order:36.*order:34/);
      expect(String(await run(TOP))).toContain('total_results,20');
    }
  }
});

it('works through the client, the CLI and the REST protocol', async () => {
  const client = await connect({ endpoints: grpcEndpoints(cluster), timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const [name = '', ...args] = TOP.split(' ');
  expect(JSON.stringify(await client.call(name, args))).toContain('total_results');
  const { stdout } = await sandbox.rkv(['exec', '--name', cluster.name, name, ...args]);
  expect(stdout).toMatch(/order:36.*order:34/s);
  const body = JSON.stringify([name, ...args]);
  const response = await fetch(`http://${address(2, 'http')}/upstash`, {
    method: 'POST',
    headers: { authorization: 'Bearer any' },
    body,
  });
  expect(await response.json()).toEqual({ result: TOP_REPLY });
  expect(await client.call('FT.DROPINDEX', ['orders', 'DD'])).toBe('OK');
  await expect(client.call('FT.INFO', ['orders'])).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

it('runs in pipeline order, but not in MULTI', async () => {
  const { all } = await open(2);
  const replies = await all(...orders(5, 40), COUNT, 'DEL order:1', COUNT, 'MULTI', COUNT, 'EXEC');
  expect(replies.slice(5, 8)).toEqual([[45], 1, [44]]);
  expect(replies.slice(9).join()).toMatch(/not allowed inside a transaction.*EXECABORT/);
});

it('ranks by the statistics of all shards, and finds a page across them', async () => {
  const { all, run } = await open(1);
  const keys = Array.from({ length: 300 }, (_, i) => `note:${100_000 + i}`);
  await run('FT.CREATE notes PREFIX 1 note: SCHEMA text TEXT');
  await all(...keys.map((key, i) => `HSET ${key} text ${i < 3 ? 'rare' : 'common'}`));
  const [, , ...scored] = (await run('FT.SEARCH notes rare NOCONTENT WITHSCORES')) as Plain[];
  const idf = Math.log(1 + (300 - 3 + 0.5) / (3 + 0.5));
  for (const at of [0, 2, 4]) expect(Number(scored[at])).toBeCloseTo(idf, 9);
  expect(await run('FT.SEARCH notes common LIMIT 295 999705')).toEqual([
    297,
    ...keys.slice(-2).flatMap((key) => [key, ['text', 'common']]),
  ]);
});

it('notices that another node has replaced an index', async () => {
  const [first, second] = [await open(1), await open(2)];
  expect(await first.run(COUNT)).toEqual([40]);
  await second.all('FT.DROPINDEX orders', 'FT.CREATE orders PREFIX 1 order:1 SCHEMA status TAG');
  expect(await first.run(COUNT)).toEqual([11]);
  await second.run('FT.DROPINDEX orders');
  expect(await first.all(COUNT, 'DBSIZE')).toEqual(['-orders: no such index', 40]);
});

it('alters an index through an alias, and filters the keys of another', async () => {
  const [first, second] = [await open(1), await open(2)];
  const count = (query: string) => second.run(`FT.SEARCH live ${query} LIMIT 0 0`);
  await first.all('HSET order:1 note Baker’s', 'FT.ALIASADD live orders');
  expect(await count('baker')).toEqual([0]);
  expect(await first.run('FT.ALTER live SCHEMA ADD note TEXT')).toBe('+OK');
  expect(await count('@note:baker')).toEqual([1]);
  await waitFor('the switch', async () => /indexing,0/.test(`${await first.run('FT.INFO live')}`));
  expect(await count('baker')).toEqual([1]);

  await first.all(
    'FT.CREATE large FILTER @total>=30 SCHEMA status TAG',
    'FT.ALIASUPDATE live large',
  );
  expect(await count('*')).toEqual([10]);
  await first.all('HSET order:0 total 99', 'HSET order:30 total 0', 'HDEL order:31 total');
  expect(await count('*')).toEqual([9]);
  expect(await first.all('FT.DROPINDEX live DD', 'DBSIZE')).toEqual(['+OK', 31]);
  await first.all('FT.ALIASADD live orders', 'FT.ALIASDEL live');
  expect(await count('*')).toBe('-live: no such index');
});

it('takes the default dialect from a cluster setting', async () => {
  const [first, second] = [await open(1), await open(2)];
  const query = 'FT.SEARCH orders @total>=$min PARAMS 2 min 30 LIMIT 0 0';
  expect(await first.run('CONFIG SET search-default-dialect 2')).toBe('+OK');
  expect(await second.all(query, 'FT.CONFIG GET *')).toEqual([[10], [['+DEFAULT_DIALECT', '2']]]);
  expect(await first.run('FT.CONFIG HELP')).toContain('+SET <option> <value>');
  expect(await first.run('FT.CONFIG SET DEFAULT_DIALECT 3')).toMatch(/between 1 and 2/);
  expect(await first.run('FT.CONFIG SET DEFAULT_DIALECT 1')).toBe('+OK');
  expect(await second.run(query)).toMatch(/need DIALECT 2/);
});

it('deletes only the indexed documents with DD', async () => {
  const { all } = await open(3);
  const tagged = Array.from({ length: 1500 }, (_, i) => `HSET order:{one-bucket}${i} total ${i}`);
  await all(...orders(3000), ...tagged, 'SET order:string x', 'HSET user:1 total 1');
  expect(await all('FT.DROPINDEX orders DD', 'DBSIZE', 'FT._LIST')).toEqual(['+OK', 2, []]);
});

it.each([
  [['SELECT 1', 'FLUSHDB'], ['orders']],
  [['FLUSHDB'], []],
  [['SELECT 1', 'FLUSHALL'], []],
  [['MULTI', 'FLUSHDB', 'EXEC'], []],
  [["EVAL redis.call('FLUSHALL') 0"], []],
])('after %j, the indexes are %j', async (lines, left) => {
  await (await open(2)).all(...lines);
  expect(await (await open(3)).run('FT._LIST')).toEqual(left);
});

it.each([2, 3] as const)(
  'aggregates for node-redis in RESP%i, with a cursor that any node can read',
  async (RESP) => {
    const [first, second] = await Promise.all(
      [1, 2].map((node) =>
        createClient({ url: `redis://${address(node, 'redis')}`, RESP }).connect(),
      ),
    );
    onTestFinished(async () => void (await Promise.all([first!.close(), second!.close()])));
    const facet = await first!.ft.aggregate('orders', '@total:[$min +inf]', {
      PARAMS: { min: 10 },
      STEPS: [
        {
          type: 'GROUPBY',
          properties: '@status',
          REDUCE: { type: 'SUM', property: '@total', AS: 'sum' },
        },
        { type: 'SORTBY', BY: { BY: '@sum', DIRECTION: 'DESC' }, MAX: 1 },
      ],
    });
    expect(facet).toMatchObject({ total: 2, results: [{ status: 'paid', sum: '375' }] });
    expect(await second!.ft.tagVals('orders', 'status')).toEqual(['open', 'paid']);

    const options = { LOAD: '@total', COUNT: 3 } as const;
    let page = await first!.ft.aggregateWithCursor('orders', '*', options);
    const rows = [...page.results];
    for (; page.cursor !== 0; rows.push(...page.results))
      page = await second!.ft.cursorRead('orders', page.cursor);
    expect(rows.map(({ total }) => total)).toEqual(
      Array.from({ length: 40 }, (_, i) => `${i}`).sort(),
    );
    const { cursor } = await first!.ft.aggregateWithCursor('orders', '*', options);
    expect(await second!.ft.cursorDel('orders', cursor)).toBe('OK');
    await expect(first!.ft.cursorRead('orders', cursor)).rejects.toThrow('Cursor not found');
  },
);

it('lets clients discover the commands, and names those that are missing', async () => {
  const { run } = await open(1);
  expect(String(await run('MODULE LIST'))).toContain('name,search,ver,80000');
  expect(await run('INFO modules')).toContain('module:name=search,ver=80000');
  expect(await run('COMMAND LIST FILTERBY MODULE search')).toEqual(await run('ACL CAT search'));
  expect(await run('ACL CAT search')).toEqual(expect.arrayContaining(['ft.search', 'ft.alter']));
  expect(String(await run('COMMAND DOCS ft.search'))).toContain('group,search');
  expect(await run('FT.SPELLCHECK orders a')).toMatch(/'FT.SPELLCHECK' is unsupported/);
});

// This turns on access control, so it comes last.
it("confines a user to the indexes of the user's own keys", async () => {
  await (await open(1)).run('ACL SETUSER root on >a-long-password ~* &* +@all');
  const [admin, ann] = [await open(1), await open(1)];
  await admin.run('AUTH root a-long-password');
  expect(await admin.run('ACL SETUSER ann on >a-long-password ~user:* +@search')).toBe('+OK');
  expect(await ann.run('AUTH ann a-long-password')).toBe('+OK');
  for (const line of [COUNT, 'FT.DROPINDEX orders', 'FT.CREATE all SCHEMA name TAG'])
    expect(await ann.run(line)).toMatch(/^-NOPERM/);
  const own = ['FT.CREATE users PREFIX 1 user: SCHEMA name TAG', 'FT._LIST', 'FT.SEARCH users *'];
  expect(await ann.all(...own)).toEqual(['+OK', ['users'], [0]]);
  expect(String(await admin.run('ACL LOG'))).toContain('count,3,reason,key');

  const openCursor = async ({ run }: typeof ann) =>
    ((await run('FT.AGGREGATE users * WITHCURSOR COUNT 1')) as Plain[])[1];
  for (const line of ['FT.AGGREGATE orders *', 'FT.TAGVALS orders status'])
    expect(await ann.run(line)).toMatch(/^-NOPERM/);
  await admin.run('HSET user:1 name Ann');
  expect(await ann.run(`FT.CURSOR READ users ${await openCursor(admin)}`)).toMatch(
    /^-Cursor not found/,
  );
  const cursor = await openCursor(ann);
  await admin.run('ACL SETUSER ann resetkeys ~other:*');
  expect(await ann.run(`FT.CURSOR READ users ${cursor}`)).toMatch(/^-NOPERM/);
});
