/**
 * JSON documents in the CLI, and between clusters. One rkv stands in for a Redis with the JSON module.
 */
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { MAX_VALUE_BYTES } from '../../src/api/limits.js';
import { type Client, connect } from '../../src/index.js';
import { RespClient } from '../redis/support/resp-client.js';
import { type LocalCluster, useSandbox } from './support.js';
import { grpcEndpoints } from './writers.js';

const EXACT = '{"2":1.0,"1":9007199254740993,"__proto__":{"é":"\\n"}}';
const EXPIRY = 4e12;
const DOCUMENTS = Object.entries({
  exact: EXACT,
  scalar: '42',
  deepest: '['.repeat(128) + ']'.repeat(128),
  '{same bucket}large': `[${Array(20_000).fill(EXACT)}]`,
  '{same bucket}largest': `[10${',1'.repeat(MAX_VALUE_BYTES / 2 - 2)}]`,
  ['long key'.repeat(200)]: EXACT,
});

const sandbox = useSandbox('all');
type Cluster = LocalCluster & { readonly client: Client };
let source: Cluster;
let target: Cluster;

async function start(nodes: number): Promise<Cluster> {
  const cluster = await sandbox.up(['-n', `${nodes}`]);
  const client = await connect({ endpoints: grpcEndpoints(cluster), timeoutMs: 60_000 });
  return { ...cluster, client };
}

async function succeed(cluster: Cluster, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.rkv(...args);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

async function expectAllCopied(): Promise<void> {
  const { client } = target;
  for (const [key, text] of DOCUMENTS)
    expect(`${await client.call('JSON.GET', [key])}` === text, key).toBe(true);
  expect(await client.call('DBSIZE')).toBe(DOCUMENTS.length);
  expect(await client.call('JSON.NUMINCRBY', ['scalar', '$', 0])).toEqual([42]);
  expect(Math.abs(Number(await client.call('PEXPIRETIME', ['exact'])) - EXPIRY)).toBeLessThan(1000);
}

beforeAll(async () => {
  source = await start(1);
  target = await start(3);
  for (const [key, text] of DOCUMENTS) await source.client.call('JSON.SET', [key, '$', text]);
  await source.client.expireAt('exact', EXPIRY);
  await succeed(source, 'backup', 'create', 'all.rkvb');
});
beforeEach(async () => void (await target.client.call('FLUSHALL')));
afterAll(() => Promise.all([source.client.close(), target.client.close()]));

it('prints a document with rkv get, but no collection', async () => {
  expect(await succeed(source, 'get', 'exact')).toBe(`${EXACT}\n`);
  const [stored] = (await source.client.scanPage({ prefix: 'exact' })).items;
  expect(JSON.parse(await succeed(source, 'get', 'exact', '-o', 'json'))).toMatchObject({
    type: 'ReJSON-RL',
    value: EXACT,
    revision: stored!.revision,
    expiresAt: new Date(EXPIRY).toISOString(),
  });
  await target.client.call('SADD', ['set', 1]);
  expect(await target.rkv('get', 'set')).toMatchObject({ code: 1, stdout: '' });
});

it('answers a get of a document with its text and type, but not in a transaction', async () => {
  const { client } = source;
  const document = { type: 'ReJSON-RL', value: Buffer.from(EXACT), expiresAt: EXPIRY };
  expect(await client.get('exact')).toMatchObject(document);
  expect(await client.mget(['exact', 'missing'])).toMatchObject([document, null]);
  const { nodes } = await client.admin.status();
  const response = await fetch(`http://${nodes[0]!.addresses.http}/v1/kv/exact`);
  expect(Object.fromEntries(response.headers)).toMatchObject({
    'content-type': expect.stringContaining('application/json'),
    'rkv-type': 'ReJSON-RL',
  });
  expect(await response.text()).toBe(EXACT);
  const refusal = { code: 'WRONG_TYPE' };
  await expect(client.call('GET', ['exact'])).rejects.toMatchObject(refusal);
  await expect(client.transaction((tx) => tx.get('exact'))).rejects.toMatchObject(refusal);
  const success = [{ op: 'get', key: 'exact' }] as const;
  await expect(client.txn({ success })).rejects.toMatchObject(refusal);
});

it.each(['ndjson', 'rdb'])('exports and imports %s', { tags: ['nightly'] }, async (format) => {
  await target.client.set('exact', 'replaced');
  await succeed(source, 'export', '--format', format, `all.${format}`);
  await succeed(target, 'import', `all.${format}`);
  await expectAllCopied();
});

it('imports from a server, and verifies the copy', { tags: ['nightly'] }, async () => {
  const from = ['--from', `redis://${source.nodes[0]!.addresses.redis}`];
  await succeed(target, 'import', ...from);
  await expectAllCopied();
  await succeed(target, 'migrate', 'verify', ...from);
  await target.client.call('JSON.SET', ['exact', '$["2"]', '1']);
  const { stdout } = await target.rkv('migrate', 'verify', ...from, '--json');
  expect(JSON.parse(stdout).differences).toMatchObject([{ key: 'exact', kind: 'value' }]);
});

it.for([['restore'], ['restore-keys', '--existing', 'keep']])(
  'restores a backup (%#)',
  async (command) => {
    await succeed(target, 'backup', ...command, 'all.rkvb');
    await expectAllCopied();
  },
);

it('limits a user to the JSON commands and to its keys', { tags: ['nightly'] }, async () => {
  const { nodes } = await sandbox.up(['-n', '1']);
  const redis = await RespClient.connect(nodes[0]!.addresses.redis!);
  onTestFinished(() => redis.close());
  const run = (line: string) => redis.callWithArgs(line.split(' '));
  await run('ACL SETUSER default on nopass ~* &* +@all');
  await run('ACL SETUSER app on >app-password ~own:* %R~shared:* +@json');
  expect(await run('AUTH app app-password')).toBe('+OK');
  expect(await run('JSON.SET own:1 $ 1')).toBe('+OK');
  for (const line of [
    'GET own:1',
    'JSON.MSET own:1 $ 2 shared:1 $ 2',
    'JSON.MGET own:1 x $',
    'JSON.DEBUG MEMORY x',
  ])
    expect(await run(line)).toMatch(/^-NOPERM/);
  expect(await run('JSON.MGET own:1 shared:1 $')).toEqual(['[1]', null]);
});
