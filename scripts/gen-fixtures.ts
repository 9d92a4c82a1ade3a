/**
 * `npm run gen fixtures`: writes test/fixtures/VERSION, which all later versions must read. It holds
 * the data directory of a killed node, a backup, a watch token and the expected replies.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { RELEASE } from '../src/config/release.js';
import type { Client } from '../src/index.js';
import { openLevelStore } from '../src/storage/engine/level-store.js';
import { readPages, type StoreRange } from '../src/storage/engine/ordered-store.js';
import { INDEX_RANGE } from '../src/storage/store/encoding/keys.js';
import {
  ADMIN,
  type Expected,
  FIXTURES,
  openClient,
  openRedis,
  query,
  serveAt,
  WATCHED_PREFIX,
} from '../test/integration/fixture.js';
import { type Running, waitUntilReady } from '../test/integration/serve.js';
import { parseOptions } from './lib/options.js';
import { listFiles, ROOT } from './lib/paths.js';
import { waitFor } from './lib/process.js';

parseOptions('npm run gen fixtures', {});

const RUN = join(ROOT, 'bin/run.js');
const CLOCK_SHIFT_MS = Date.UTC(2025, 0, 1) - Date.now();
const EXPIRY_MS = Date.UTC(2200, 0, 1);
/** Enough for a tree with several leaves in every collection type. */
const ELEMENTS = 400;
/** The documents of each search index, per phase. */
const DOCUMENTS = 50;
/** Over 32 KiB, so that its cell holds only a prefix. */
const LONG_MEMBER = 'm'.repeat(33_000);
/** The key prefixes of the data that is flushed to the store, and of the data only in the WAL. */
const PHASES = ['stored', 'logged'] as const;

const temp = mkdtempSync(join(tmpdir(), 'rkv-fixtures-'));
const dataDir = join(temp, 'data');
const passwordFile = join(temp, 'password');
const events: string[] = [];
const queries = ['DBSIZE', 'KEYS *', 'ACL USERS'];

interface Session {
  readonly node: Running;
  readonly redis: Redis;
  readonly client: Client;
}

async function withNode<T>(signal: NodeJS.Signals, use: (session: Session) => Promise<T>) {
  const { args, env } = serveAt(dataDir, Date.now() + CLOCK_SHIFT_MS);
  const tuning = {
    RKV_SHARDS: '2',
    RKV_LOG_LEVEL: 'debug',
    RKV_ADMIN_PASSWORD_FILE: passwordFile,
    RKV_SEGMENT_BYTES: '2MiB',
    RKV_FLUSH_AGE_MS: '60s',
    RKV_FLUSH_BYTES: '16MiB',
    RKV_DIGEST_EVERY_MS: '3600000',
    // The larger commands then run as long commands, and are logged in chunks.
    RKV_SHORT_COMMAND_STEPS: '20000',
    RKV_CHUNK_EDITS: '128',
  };
  const child = spawn(process.execPath, [RUN, ...args], {
    env: { ...env, ...tuning },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (log += text));
  const node = await waitUntilReady(child);
  let redis: Redis | undefined;
  let client: Client | undefined;
  try {
    client = await openClient(node.grpc);
    redis = openRedis(node.redis);
    // The scrub after startup flushes the store before each shard and the metadata group.
    const groups = (await client.admin.status()).shards.length + 1;
    await waitFor('the first scrub', () => log.match(/"scrubbed"/g)?.length === groups);
    return await use({ node, redis, client });
  } finally {
    child.kill(signal);
    redis?.disconnect();
    await client?.close();
    await node.ended;
  }
}

async function split({ admin }: Client, shard: number): Promise<void> {
  const { id } = await admin.startJob({ kind: 'split', shard, at: null, into: 2 });
  assert.equal((await admin.watchJob(id, 30_000)).state, 'done');
}

async function runAll(redis: Redis, ...commands: string[]): Promise<void> {
  await Promise.all(commands.map((command) => query(redis, command)));
}

/** Writes every kind of data under the key prefix `p`, and adds the queries that read it. */
async function writeAll({ redis, client }: Session, p: string): Promise<void> {
  const many = (item: (i: number) => string): string =>
    Array.from({ length: ELEMENTS }, (_, i) => item(i)).join(' ');
  await runAll(
    redis,
    `SET ${p}:string ${p}-value PXAT ${EXPIRY_MS}`,
    `SET ${p}:large ${'0123456789'.repeat(10_000)}`,
    `SETBIT ${p}:bitmap 1000000 1`,
    `PFADD ${p}:hll a b c`,
    `GEOADD ${p}:geo 13.361389 38.115556 Palermo`,
    `HSET ${p}:small a 1 b 2`,
    `HPEXPIREAT ${p}:small ${EXPIRY_MS} FIELDS 1 a`,
    `HSET ${p}:hash ${many((i) => `field-${i} value-${i}`)} large ${'v'.repeat(20_000)}`,
    `PEXPIREAT ${p}:hash ${EXPIRY_MS}`,
    `SADD ${p}:set ${many((i) => `member-${i}`)} ${'long-name'.repeat(500)}`,
    `ZADD ${p}:zset ${many((i) => `${i / 4} member-${i}`)}`,
    `RPUSH ${p}:list ${many((i) => `element-of-the-list-${i}`)}`,
    `SUNIONSTORE ${p}:union ${p}:set missing`,
    ...Array.from({ length: ELEMENTS }, (_, i) => `XADD ${p}:stream ${i + 1}-0 number-of-it ${i}`),
    `XGROUP CREATE ${p}:stream workers 0`,
    `XREADGROUP GROUP workers alice COUNT 3 STREAMS ${p}:stream >`,
    `XACK ${p}:stream workers 2-0`,
    `XDEL ${p}:stream 9-0`,
    `XNACK ${p}:stream workers FAIL IDS 1 3-0`,
    `ACL SETUSER ${p} on >${p}-password ~${p}:* %R~shared:* &news +@read -hgetall (~own:* +set)`,
    `SADD ${p}:long-members ${LONG_MEMBER}-1 ${LONG_MEMBER}-2`,
    `ZADD ${p}:long-scored 1 ${LONG_MEMBER}-1 1 ${LONG_MEMBER}-2`,
    `HSET ${p}:long-fields ${LONG_MEMBER} value`,
    `JSON.SET ${p}:json $ {"z":9007199254740993,"1":[1.0,"é",null],"a":{"b":true}}`,
    `JSON.SET ${p}:large-json $ {"text":"${'0123456789'.repeat(10_000)}"}`,
    // The second phase edits pages that the first one has flushed.
    `HSET stored:hash field-7 ${p}`,
    'ZREMRANGEBYRANK stored:zset 10 11',
    'LPOP stored:list',
  );
  const transaction = redis.multi();
  for (const key of 'abcd') transaction.set(`${p}:txn:${key}`, key);
  await transaction.exec();
  await redis.function(
    'LOAD',
    `#!lua name=${p}\nredis.register_function('${p}', function(_, args) return args[1] end)`,
  );
  const sha = await redis.script('LOAD', `return '${p}-script'`);
  await client.incr(`${p}:counter`, 1, { idempotencyKey: p });
  await client.set(`${p}:other-database`, Buffer.of(0, 255), { database: 9 });
  for (const key of [...'abcd'].map((name) => WATCHED_PREFIX + name)) {
    await redis.set(key, p);
    events.push(`put ${key} ${p}`);
  }
  await redis.del(`${WATCHED_PREFIX}a`);
  events.push(`delete ${WATCHED_PREFIX}a null`);
  queries.push(
    `MGET ${p}:string ${p}:counter ${p}:txn:a ${p}:txn:b ${p}:txn:c ${p}:txn:d`,
    `PEXPIRETIME ${p}:string`,
    `GET ${p}:large`,
    `BITPOS ${p}:bitmap 1`,
    `PFCOUNT ${p}:hll`,
    `GEOHASH ${p}:geo Palermo`,
    `HGETALL ${p}:small`,
    `HPEXPIRETIME ${p}:small FIELDS 2 a b`,
    `HGETALL ${p}:hash`,
    `PEXPIRETIME ${p}:hash`,
    `SMEMBERS ${p}:set`,
    `SMEMBERS ${p}:union`,
    `ZRANGE ${p}:zset 0 -1 WITHSCORES`,
    `ZRANK ${p}:zset member-333`,
    `LRANGE ${p}:list 0 -1`,
    `XRANGE ${p}:stream - +`,
    `XPENDING ${p}:stream workers`,
    `XINFO GROUPS ${p}:stream`,
    `SMEMBERS ${p}:long-members`,
    `ZRANGE ${p}:long-scored 0 -1 WITHSCORES`,
    `HGETALL ${p}:long-fields`,
    `JSON.GET ${p}:json`,
    `JSON.GET ${p}:large-json`,
    `FCALL ${p} 0 hello`,
    `EVALSHA ${sha} 0`,
  );
}

/** Writes the hashes and JSON documents that are numbered from `first`. */
async function writeDocuments(redis: Redis, first: number): Promise<void> {
  for (let n = first; n < first + DOCUMENTS; n++) {
    const [title, color] = n % 2 === 0 ? ['Running shoes', 'red'] : ['Straße map', 'blue'];
    await runAll(
      redis,
      `HSET item:${n} title '${title}' color ${color} price ${n} place ${n},0`,
      `JSON.SET point:${n} $ {"n":${n},"v":[${n},0],"tags":["all","t${n % 10}"]}`,
    );
  }
}

/** Creates an index of each key type, with every type of field, and adds the queries that read them. */
async function createIndexes(redis: Redis): Promise<void> {
  await runAll(
    redis,
    `FT.CREATE items PREFIX 1 item: FILTER '@price != 9' SCHEMA title TEXT color TAG price NUMERIC SORTABLE`,
    'FT.CREATE points ON JSON PREFIX 1 point: SCHEMA $.n AS n NUMERIC $.tags[*] AS tags TAG ' +
      '$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
  );
  await query(redis, 'FT.ALTER items SCHEMA ADD place GEO');
  await query(redis, 'FT.ALIASADD goods items');
  const all = `NOCONTENT LIMIT 0 ${PHASES.length * DOCUMENTS} DIALECT 2`;
  queries.push(
    `FT.SEARCH goods * SORTBY price ${all}`,
    `FT.SEARCH items '"running shoes"' SORTBY price ${all}`,
    `FT.SEARCH items '@color:{blue} @price:[45 55]' SORTBY price ${all}`,
    `FT.SEARCH items '@place:[2 0 250 km]' SORTBY price ${all}`,
    `FT.SEARCH points @tags:{t1} SORTBY n ${all}`,
    // As a FLOAT32, the bytes AAAA are about 12.
    `FT.SEARCH points '*=>[KNN 3 @v $v]' PARAMS 2 v AAAAAAAA SORTBY n ${all}`,
  );
}

/** Leaves a tracking client and a Sentinel client in the cluster's state. */
async function useDiscovery({ node, redis }: Session): Promise<void> {
  const sentinel = openRedis(node.sentinel);
  await query(sentinel, 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster');
  sentinel.disconnect();
  await query(redis, 'CLIENT TRACKING ON');
  await query(redis, 'GET stored:string');
}

const filesWith = (dir: string, text: string): string[] =>
  listFiles(dir).filter((file) => readFileSync(file).includes(text));

/** Returns the decompressed records in `range` as text. Reads a copy, since opening changes the files. */
async function readStore(range: StoreRange): Promise<string> {
  const copy = join(temp, 'db-copy');
  cpSync(join(dataDir, 'db'), copy, { recursive: true });
  const store = await openLevelStore(copy);
  let text = '';
  for await (const page of readPages(store, range, 1000)) text += page.join();
  await store.close();
  rmSync(copy, { recursive: true });
  return text;
}

try {
  writeFileSync(passwordFile, ADMIN.password);
  const watchToken = await withNode('SIGTERM', async (session) => {
    const watch = session.client.watch({ prefix: WATCHED_PREFIX, progress: true });
    await watch.next();
    await session.redis.set(`${WATCHED_PREFIX}a`, 'before the token');
    let event = await watch.next();
    while (event.value?.type !== 'put') event = await watch.next();
    await watch.return();
    await writeAll(session, PHASES[0]);
    // Collecting the dropped pages causes a flush, so only this phase drops any.
    await query(session.redis, 'ZREMRANGEBYRANK stored:zset 20 149');
    await writeDocuments(session.redis, 0);
    await createIndexes(session.redis);
    await waitFor('the backfill', async () => {
      const { indexes = [] } = await session.client.admin.status();
      return indexes.length > 0 && indexes.every(({ state }) => state === 'ready');
    });
    await split(session.client, 1);
    return event.value.token;
  });
  const expected = await withNode('SIGKILL', async (session): Promise<Expected> => {
    await writeAll(session, PHASES[1]);
    await writeDocuments(session.redis, DOCUMENTS);
    // The stored indexes still have these documents as they were.
    await runAll(session.redis, 'DEL item:2 point:12', 'HSET item:47 color red');
    const replies: Record<string, string> = {};
    for (const command of queries) replies[command] = await query(session.redis, command);
    await useDiscovery(session);
    return { stoppedAt: Date.now() + CLOCK_SHIFT_MS, watchToken, events, replies };
  });

  // These describe the process or only reserve space, and the node recreates them.
  for (const name of ['LOCK', 'ballast', 'ballast.first', 'db/LOG', 'db/LOG.old'])
    rmSync(join(dataDir, name), { force: true });
  assert.deepEqual(filesWith(dataDir, temp), [], 'the data directory contains its own path');
  assert((await readStore(INDEX_RANGE)).includes('shoe'), 'the index was not stored');
  const stored = await readStore({ gte: Buffer.alloc(0), lt: INDEX_RANGE.gte });
  assert(stored.includes('stored-value'), 'the store was not flushed');
  assert.notDeepEqual(filesWith(join(dataDir, 'wal'), 'logged-value'), []);
  assert(!stored.includes('logged-value'), 'the WAL was flushed');

  const out = join(FIXTURES, RELEASE);
  mkdirSync(out, { recursive: true });
  const anonymous = ['--owner=0', '--group=0', '--numeric-owner', '--mtime=2025-01-01'];
  execFileSync('tar', ['-czf', join(out, 'data.tar.gz'), ...anonymous, '-C', temp, 'data']);
  writeFileSync(join(out, 'expected.json'), `${JSON.stringify(expected, null, 2)}\n`);
  // A backup flushes the store, so it comes last.
  await withNode('SIGTERM', async ({ node }) => {
    const env = { RKV_ENDPOINTS: node.grpc, RKV_PASSWORD: ADMIN.password };
    const args = [RUN, 'backup', 'create', join(out, 'backup.rkvb'), '--force'];
    execFileSync(process.execPath, args, { env });
  });
} finally {
  rmSync(temp, { recursive: true });
}
