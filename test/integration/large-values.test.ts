/** Collections and strings at real size, on three nodes. The first two tests build on each other. */
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { compareReplicas } from '../../src/test-tools/chaos/checks.js';
import { RawClient, type Tokens } from '../redis/differential/raw-client.js';
import { REDIS_SERVER, RedisServer, SKIP_REASONS } from '../redis/differential/server.js';
import { type LocalCluster, useSandbox } from './support.js';
import { connectToCluster } from './writers.js';

const ELEMENTS = 400_000;
const STREAM_ENTRIES = 100_000;
const BATCH = 1000;

const sandbox = useSandbox('all');
let cluster: LocalCluster;
beforeAll(async () => {
  sandbox.env.RKV_DIGEST_EVERY_MS = '2000';
  cluster = await sandbox.up(['-n', '3']);
});

const parse = (text: string): Tokens[] =>
  text
    .trim()
    .split(/\s*[;\n]\s*/)
    .map((line) => line.split(' '));

const QUERIES = parse(`
  zrank z m200000; zrevrank z m200000; zrange z 200000 200009 WITHSCORES; zcount z 1000 300000
  zrangebyscore z -inf +inf LIMIT 200000 10; zrevrangebyscore z +inf -inf LIMIT 200000 10; zcard z
  llen l; lindex l 150000; lrange l 99995 100010; lrange l -3 -1
  xlen s; xrange s - + COUNT 2; xrange s 70000 + COUNT 2; xrevrange s + - COUNT 2
  strlen k; getbit k 100000000; bitcount k; bitpos k 1; getrange k 12499990 -1
`);

describe.skipIf(!REDIS_SERVER)(REDIS_SERVER ? 'compared with Redis' : SKIP_REASONS.server, () => {
  let server: RedisServer;
  let redis: RawClient;
  let rkv: RawClient;
  const connect = async (): Promise<void> => {
    rkv = await RawClient.connect(Number(cluster.nodes[0]!.addresses.redis!.split(':')[1]));
  };
  beforeAll(async () => {
    server = await RedisServer.start();
    redis = await RawClient.connect(server.port);
    await connect();
  });
  afterAll(async () => {
    rkv?.close();
    await server?.stop();
  });

  async function expectSame(commands: Tokens[]): Promise<void> {
    const [ours, theirs] = await Promise.all([rkv.pipeline(commands), redis.pipeline(commands)]);
    expect(ours.filter((reply) => reply.startsWith('-'))).toEqual([]);
    expect(ours).toEqual(theirs);
  }

  async function expectEqualDigests(): Promise<void> {
    const client = await connectToCluster(cluster);
    onTestFinished(() => client.close());
    expect(await compareReplicas(client)).toMatchObject({ kind: 'equal' });
  }

  it('ranks, counts and edits in the middle', { tags: ['nightly'] }, async () => {
    for (let start = 0; start < ELEMENTS; start += BATCH) {
      const numbers = Array.from({ length: BATCH }, (_, i) => start + i);
      await expectSame([
        ['zadd', 'z', ...numbers.flatMap((i) => [`${i}`, `m${i}`])],
        ['rpush', 'l', ...numbers.map((i) => `e${i}`)],
        ...(start < STREAM_ENTRIES ? numbers : []).map((i) => ['xadd', 's', `${i}-1`, 'f', `${i}`]),
      ]);
    }
    await expectSame([...parse('setbit k 100000000 1'), ...QUERIES]);
    await expectSame(
      parse(`
        linsert l BEFORE e200000 new; lrange l 199999 200002; lrem l 1 e200001; lrem l 0 e100000
        zincrby z 0.5 m200003; zrem z m5; xtrim s MAXLEN 99000
      `),
    );
    await expectSame(QUERIES);
    await expectEqualDigests();
  });

  it('reads, edits and trims with cold caches', { tags: ['nightly'] }, async () => {
    rkv.close();
    await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    cluster = await sandbox.up([], cluster.name);
    await connect();
    await expectSame([...parse('linsert l AFTER e250000 cold; lrem l -1 e100001'), ...QUERIES]);
    for (const change of parse(`
      ltrim l 0 200000; xtrim s MAXLEN 50000; xadd s MAXLEN 1000 200000-* f v; setbit k 99999999 1
    `))
      await expectSame([change, ...QUERIES]);
    await expectEqualDigests();
  });
});

it('returns a string beyond 8 MiB whole, or fails clearly, in every API', async () => {
  const { redis: address, http } = cluster.nodes[1]!.addresses;
  const redis = new Redis(`redis://${address}`);
  onTestFinished(() => redis.disconnect());
  const client = await connectToCluster(cluster);
  onTestFinished(() => client.close());
  const value = Buffer.alloc(12_000_001);
  value.write('a');
  value.write('z', value.length - 1);
  await redis.multi().set('{s}long', 'a').setrange('{s}long', 12_000_000, 'z').exec();
  await redis.multi().set('{s}huge', 'a').setrange('{s}huge', 100_000_000, 'z').exec();
  const get = (path: string) => fetch(`http://${http}/v1/${path}`);
  const tooLarge = { code: 'REPLY_TOO_LARGE' };

  expect((await redis.getBuffer('{s}long'))?.equals(value)).toBe(true);
  expect((await client.get('{s}long'))?.value.equals(value)).toBe(true);
  expect(value.equals(Buffer.from(await (await get('kv/{s}long')).arrayBuffer()))).toBe(true);
  expect((await cluster.rkv('get', '{s}long', '-o', 'raw')).stdout === `${value}`).toBe(true);

  expect((await redis.getBuffer('{s}huge'))?.length).toBe(100_000_001);
  await expect(client.get('{s}huge')).rejects.toMatchObject(tooLarge);
  expect(await (await get('kv/{s}huge')).text()).toContain(tooLarge.code);
  expect(await cluster.rkv('get', '{s}huge')).toMatchObject({ code: 2, stdout: '' });

  await expect(client.scanPage({ prefix: '{s}l' })).rejects.toMatchObject(tooLarge);
  await redis.set('{s}first', 'v');
  expect((await client.scanPage({ prefix: '{s}', limit: 1 })).items).toHaveLength(1);
  expect(await (await get('kv?prefix={s}l')).text()).toContain(tooLarge.code);
  expect(await cluster.rkv('scan', '{s}l')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('the value of key "{s}long" exceeds'),
  });
  expect((await cluster.rkv('scan', '{s}', '--keys-only')).stdout).toBe(
    '{s}first\n{s}huge\n{s}long\n',
  );

  expect(await (await get('inspect?key={s}huge&database=0&cursor=0')).json()).toMatchObject({
    contents: { length: 100_000_001, elements: [[{ totalBytes: 100_000_001 }]] },
  });
});
