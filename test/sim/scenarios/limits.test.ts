/**
 * Whatever can be proposed can be applied. Sends values at and around each limit through the Redis port,
 * in random combinations of wrappers. `RKV_LIMITS_SEED` selects other combinations.
 */

import { describe, expect, it } from 'vitest';
import type { JobRequest } from '../../../src/api/jobs.js';
import {
  MAX_BATCH_BYTES,
  MAX_FIELD_AND_VALUE_BYTES,
  MAX_FIELD_EXPIRY_MS,
  MAX_KEY_BYTES,
  MAX_MEMBER_BYTES,
  MAX_META_ENTRY_BYTES,
  MAX_PATCHED_STRING_BYTES,
  MAX_REPLY_BYTES,
  MAX_VALUE_BYTES,
} from '../../../src/api/limits.js';
import { MAX_REPLY_DEPTH } from '../../../src/api/reply.js';
import type { MetaReply } from '../../../src/cluster/metadata/cluster-metadata.js';
import { MetaClient } from '../../../src/cluster/metadata/meta-client.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { decodeEntry, encodeEntry } from '../../../src/kv/entry/codec.js';
import { HASH, JSON_DOCUMENT } from '../../../src/kv/handler/txn.js';
import {
  encodeChunk,
  MAX_CHUNK_BYTES,
  MAX_CHUNK_RECORDS,
} from '../../../src/rpc/codec/backup-chunk.js';
import { DEFAULT_TRANSPORT_LIMITS, OVERHEAD_BYTES } from '../../../src/rpc/transport/options.js';
import type { Admin } from '../../../src/server/admin.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { encodeMarker } from '../../../src/storage/store/pages/page-store.js';
import { ChunkReader, ChunkWriter } from '../../../src/storage/store/snapshot/chunk-codec.js';
import { MAX_INLINE_NAME_BYTES } from '../../../src/storage/tree/cells.js';
import { type Argument, encodeCommand } from '../../redis/support/encode-command.js';
import { type PlainValue, RespError, toPlain } from '../../redis/support/resp-value.js';
import { silentErrors } from '../../support/error-reporter.js';
import type { Watcher } from '../node/observer.js';
import { openRedisPort } from '../node/redis-port.js';
import { Rng } from '../world/rng.js';
import { Scenario } from './scenario.js';

type Line = readonly Argument[];

interface Limit {
  readonly name: string;
  /** Each is tried as it is, and one lower and higher. */
  readonly edges: readonly (number | bigint)[];
  /** Higher values must fail and write nothing, and all others must succeed. Null allows either. */
  readonly max: number | null;
  /** Moves megabytes, so it gets fewer cases. */
  readonly isLarge?: true;
  readonly setUp?: (key: string) => Line;
  readonly command: (key: string, value: bigint) => Line;
}

const SEED = Number(process.env.RKV_LIMITS_SEED ?? 1);
const TIMEOUT_MS = 18_000;
/** The highest `shortCommandSteps`, so that the budget does not hide a missing limit on size. */
const MAX_STEPS = 2 ** 25;
const RESTORE = { backupId: 'ab', revision: 2 ** 52, wallOffsetMs: 1000 };
const ENVELOPE_BYTES = DEFAULT_TRANSPORT_LIMITS.maxEnvelopeBytes;
const INTEGERS = [0n, 2n ** 32n, 2n ** 53n, 2n ** 63n, 2n ** 64n, -(2n ** 53n), -(2n ** 63n)];

const filler = (length: bigint | number): Buffer => Buffer.alloc(Number(length), 'x');
const upTo = (max: number) => ({ edges: [max], max });
const around = (...edges: Limit['edges']) => ({ edges, max: Infinity });
const ANY_INTEGER = { edges: INTEGERS, max: null };

/** A script that sees the key as `k` and the value as `n`. `x(n)` makes a string faster than `rep`. */
const lua =
  (body: string) =>
  (key: string, value = 0n): Line => [
    'eval',
    `local k, n = KEYS[1], tonumber(ARGV[1])
  local function x(n) local s = 'x' while 2 * #s <= n do s = s .. s end return s .. s:sub(1, n - #s) end
  ${body}`,
    1,
    key,
    value,
  ];

const LIMITS: readonly Limit[] = [
  ...['{t}', '{map = {a = t}}'].map((level) => ({
    name: `depth of ${level}`,
    ...around(MAX_REPLY_DEPTH - 2, MAX_REPLY_DEPTH + 1),
    command: lua(`local t = 1 for i = 1, n do t = ${level} end return t`),
  })),
  {
    name: 'numbers in a reply',
    ...around(...INTEGERS),
    command: lua('return {n, -n, n / 0, {double = n / 0}}'),
  },
  {
    name: 'status and error length',
    ...around(32 * 1024),
    command: lua("return {{ok = x(n)}, {err = '\\255' .. x(n)}}"),
  },
  { name: 'counter', ...ANY_INTEGER, command: (k, n) => ['incrby', k, n] },
  { name: 'expiry', ...ANY_INTEGER, command: (k, n) => ['set', k, 1, 'pxat', n] },
  { name: 'time to live', ...ANY_INTEGER, command: (k, n) => ['psetex', k, n, 1] },
  { name: 'stream ID', ...ANY_INTEGER, command: (k, n) => ['xadd', k, `${n}-${n}`, 'f', 'v'] },
  {
    name: 'entries read',
    ...ANY_INTEGER,
    command: (k, n) => ['xgroup', 'create', k, 'g', 0, 'mkstream', 'entriesread', n],
  },
  {
    name: 'delivery time and count',
    ...ANY_INTEGER,
    setUp: lua("redis.call('xadd', k, 1, 'f', 'v') redis.call('xgroup', 'create', k, 'g', 0)"),
    command: (k, n) => ['xclaim', k, 'g', 'c', 0, 1, 'force', 'idle', n, 'retrycount', n],
  },
  {
    name: 'field expiry',
    ...upTo(MAX_FIELD_EXPIRY_MS),
    setUp: (k) => ['hset', k, 'f', 1],
    command: (k, n) => ['hpexpireat', k, n, 'fields', 1, 'f'],
  },
  {
    name: 'string offset',
    ...upTo(MAX_PATCHED_STRING_BYTES - 1),
    command: (k, n) => ['setrange', k, n, 'x'],
  },
  {
    name: 'key length',
    ...upTo(MAX_KEY_BYTES),
    command: (k, n) => ['setex', k.padEnd(Number(n)), 9999, 1],
  },
  { name: 'channel length', ...upTo(MAX_KEY_BYTES), command: (_, n) => ['publish', filler(n), 1] },
  {
    name: 'inline member length',
    // The two names of a member have prefixes of 9 and 6 bytes.
    ...around(MAX_INLINE_NAME_BYTES - 9, MAX_INLINE_NAME_BYTES - 6, MAX_INLINE_NAME_BYTES),
    setUp: (k) => ['zadd', k, 1, filler(40_000), 1, filler(300)],
    command: (k, n) => ['zadd', k, 1, filler(n)],
  },
  {
    name: 'member length',
    isLarge: true,
    ...upTo(MAX_MEMBER_BYTES),
    command: lua("return redis.call('zadd', k, 1, x(n))"),
  },
  {
    name: 'length of a field and its value',
    isLarge: true,
    ...upTo(MAX_FIELD_AND_VALUE_BYTES),
    command: lua("return redis.call('hset', k, x(2^22), x(n - 2^22))"),
  },
  {
    name: 'element count',
    ...around(128, MAX_CHUNK_RECORDS),
    command: (k, n) => ['rpush', k, ...Array(Number(n)).fill(1)],
  },
  {
    name: 'value length',
    isLarge: true,
    ...upTo(MAX_VALUE_BYTES),
    max: null,
    command: (k, n) => ['hset', k, 'f', filler(n)],
  },
  {
    name: 'reply length',
    isLarge: true,
    ...around(MAX_REPLY_BYTES),
    command: lua("redis.call('incr', k) return x(n)"),
  },
  {
    name: 'length of a key that is only read',
    isLarge: true,
    ...around(ENVELOPE_BYTES),
    command: lua("return redis.call('get', x(n))"),
  },
  {
    name: 'message length',
    isLarge: true,
    edges: [MAX_VALUE_BYTES, ENVELOPE_BYTES],
    max: MAX_VALUE_BYTES,
    command: lua("redis.call('publish', k, x(n))"),
  },
  {
    name: 'patches to short strings',
    isLarge: true,
    ...around(Math.ceil(MAX_BATCH_BYTES / 16_000) + 8, Math.ceil(ENVELOPE_BYTES / 16_000)),
    setUp: (k) => ['mset', `${k}.0`, 1, `${k}.1`, 1],
    command: lua(
      "local s = x(16000) for i = 1, n do redis.call('setrange', k .. '.' .. i % 2, 0, s) end",
    ),
  },
];

const WRAPPERS = ['script', 'multi', 'pipeline', 'shards', 'follower', 'tracking'] as const;
type Wrapper = (typeof WRAPPERS)[number];

/** Followers decode every entry anyway. This also catches what they would misread, or could not be sent. */
const entryChecker: Watcher = {
  onApplied(node, _, { entry: { bytes } }) {
    if (node !== 1 || bytes.length === 0) return;
    expect(bytes.length).toBeLessThanOrEqual(MAX_BATCH_BYTES + OVERHEAD_BYTES);
    expect(encodeEntry(decodeEntry(bytes)).equals(bytes)).toBe(true);
  },
};

/** Node 1 leads both shards. A follower that misses a few entries needs a snapshot. */
async function open(shortCommandSteps = MAX_STEPS): Promise<Scenario> {
  const options = { shards: 2, balanceMs: 0, logBytesPerGroup: 1024, shortCommandSteps };
  const scenario = await Scenario.open({
    seed: SEED,
    spreadLeaders: false,
    options,
    watcher: entryChecker,
  });
  await scenario.makeLeader(1);
  return scenario;
}

/** Sends one pipeline over a new connection. */
async function send(
  scenario: Scenario,
  node: number,
  lines: readonly Line[],
): Promise<PlainValue[]> {
  const { process, resp } = scenario.node(node).running!;
  const replies: PlainValue[] = [];
  const connection = openRedisPort(resp!)(
    (reply) => replies.push(toPlain(reply)),
    (written) => process.defer(written),
  );
  process.receive('request', () => connection.onData(Buffer.concat(lines.map(encodeCommand))));
  await scenario.until('every command has a reply', () => replies.length === lines.length);
  process.receive('request', () => connection.onClose());
  return replies;
}

async function callAdmin<T>(scenario: Scenario, run: (admin: Admin) => Promise<T>): Promise<T> {
  const { process, grpc } = scenario.node(2).running!;
  let settled: Promise<T> | undefined;
  process.receive('request', async () => {
    const result = run(grpc!.admin);
    await Promise.allSettled([result]);
    settled = result;
  });
  await scenario.until('the call ends', () => settled !== undefined);
  return settled!;
}

/** Runs a command between two increments, which must succeed, and returns its reply. */
async function runWrapped(
  scenario: Scenario,
  key: string,
  bare: Line,
  wrappers: readonly Wrapper[],
): Promise<PlainValue> {
  const has = (wrapper: Wrapper): boolean => wrappers.includes(wrapper);
  const neighbor = (name: string): Line => ['incr', `${has('shards') ? '{b}' : ''}${key}:${name}`];
  let lines: Line[] = [
    has('script') && bare[0] !== 'eval'
      ? ['eval', 'return redis.call(unpack(ARGV))', 1, key, ...bare]
      : bare,
  ];
  if (has('multi')) lines = [['multi'], neighbor('multi'), ...lines, ['exec']];
  if (has('pipeline')) lines = [neighbor('pipeline'), ...lines, neighbor('pipeline')];
  const mode = ['client', 'tracking', has('tracking') ? 'on' : 'off'];
  const [ok, ...replies] = await send(scenario, has('follower') ? 2 : 1, [mode, ...lines]);
  expect(ok).toBe('OK');
  if (has('pipeline')) expect([replies.shift(), replies.pop()]).toEqual([1, 2]);
  if (!has('multi')) return replies[0]!;
  const [, , queued, results] = replies;
  if (queued instanceof RespError) return queued;
  if (!Array.isArray(results)) throw results;
  expect(results[0]).toBe(1);
  return results[1]!;
}

async function check(
  scenario: Scenario,
  key: string,
  limit: Limit,
  value: bigint,
  wrappers: readonly Wrapper[],
) {
  const revision = async () =>
    Math.max(0, Number(await send(scenario, 1, [['rkv.revision', key]])));
  if (limit.setUp) await send(scenario, 1, [limit.setUp(key)]);
  const before = limit.setUp ? await revision() : 0;
  const reply = await runWrapped(scenario, key, limit.command(key, value), wrappers);
  const error = reply instanceof RespError ? reply.message : null;
  if (limit.max !== null) expect(error !== null, error ?? 'accepted').toBe(value > limit.max);
  if (error !== null) {
    expect(error).toMatch(/^ERR (?!internal)/);
    expect(await revision()).toBe(before);
  }
  await scenario.converge();
}

/** The stored data must also get through a snapshot, and through a backup into another cluster. */
async function checkCopies(scenario: Scenario): Promise<void> {
  const installed = () => scenario.cluster.coverage.get('snapshot: installed');
  scenario.kill(3);
  const before = installed();
  for (const key of 'abab') await scenario.set(key, 'x'.repeat(40_000));
  await scenario.advance(1500);
  await scenario.start(3);
  await scenario.until('both snapshots are installed', () => installed() >= before + 2);
  await scenario.converge();
  const chunks: Uint8Array[] = [];
  await callAdmin(scenario, async ({ backup }) => {
    const { manifest, nodes } = await backup.open(TIMEOUT_MS);
    for (const node of nodes) {
      for (let index = 0; ; index++) {
        const chunk = await backup.read({ id: manifest.id, node, index });
        if (chunk === null) break;
        chunks.push(chunk);
      }
    }
  });
  const target = await open();
  await callAdmin(target, async ({ restore }) => {
    const { id } = await restore.start(RESTORE, TIMEOUT_MS);
    for (const chunk of chunks) await restore.load(id, chunk, TIMEOUT_MS);
    await restore.finish(id, async () => undefined, TIMEOUT_MS);
  });
  await target.converge();
  expect(await send(target, 2, [['dbsize']])).toEqual(await send(scenario, 3, [['dbsize']]));
}

async function fuzz(limits: readonly Limit[], cases: number, steps: number): Promise<void> {
  const scenario = await open(steps);
  const rng = new Rng(SEED + steps);
  for (const limit of limits) {
    const values = limit.edges.flatMap((edge) => [-1n, 0n, 1n].map((by) => BigInt(edge) + by));
    const first = rng.below(values.length);
    let wrappers: Wrapper[] = [];
    for (let i = 0; i < cases; i++) {
      const value = values[(first + i) % values.length]!;
      // Every second case has the opposite wrappers, so that even two cases use each wrapper.
      wrappers = WRAPPERS.filter((each) =>
        i % 2 === 0 ? rng.below(2) === 0 : !wrappers.includes(each),
      );
      await check(scenario, `{a}${limit.name} ${i}`, limit, value, wrappers).catch((cause) => {
        throw new Error(`seed ${SEED}: ${limit.name} at ${value} in [${wrappers}]`, { cause });
      });
    }
  }
  await checkCopies(scenario);
}

describe.each([
  ['on the event loop', MAX_STEPS, 22],
  ['in a worker', 1, 8],
])('%s', (_, steps, cases) => {
  const tags = steps === MAX_STEPS ? [] : ['nightly'];
  it('survives the limits on depth, counts, names and numbers', { tags }, () =>
    fuzz(
      LIMITS.filter(({ isLarge }) => !isLarge),
      cases,
      steps,
    ),
  );

  it('survives the limits on size', { tags: ['nightly'] }, () =>
    fuzz(
      LIMITS.filter(({ isLarge }) => isLarge),
      2,
      steps,
    ),
  );
});

it.for<Wrapper[]>([['pipeline'], ['multi', 'shards']])(
  'bounds an entry full of patches, in a %s',
  async (wrappers) => {
    const limit = LIMITS.find(({ name }) => name.startsWith('patches'))!;
    await check(await open(), '{a}', limit, BigInt(limit.edges[1]!), wrappers);
  },
);

it.for([MAX_STEPS, 1])(
  'orders large members in transactions on a node without their pages, with %d steps',
  async (shortCommandSteps) => {
    const options = { shards: 3, replicas: 1, balanceMs: 0, shortCommandSteps };
    const scenario = await Scenario.open({ seed: SEED, spreadLeaders: false, options });
    const stored: number[] = [];
    for (let i = 0; i < 24; i++) {
      const n = 10 + ((7 * i) % 24);
      const member = `${filler(40_000)}${n}`;
      const lines = [
        ['multi'],
        ['mset', 'a', 1, 'b', 1],
        ['zadd', 'z', 0, member],
        ['zrank', 'z', member],
        ['zlexcount', 'z', '-', `(${member}`],
        ['exec'],
      ];
      const rank = stored.filter((other) => other < n).length;
      expect((await send(scenario, 1 + (i % 3), lines)).at(-1)).toEqual(['OK', 1, rank, rank]);
      stored.push(n);
    }
  },
);

it('bounds the entries of the metadata group', async () => {
  const scenario = await open();
  const { process, raftStore, transport } = scenario.node(1).running!;
  const client = new MetaClient(
    process,
    raftStore!,
    new Messenger(raftStore!.node, transport!, silentErrors()),
  );
  const lengths = [MAX_META_ENTRY_BYTES, ...Array(18).fill(MAX_META_ENTRY_BYTES - 100)];
  const replies: MetaReply[] = [];
  process.receive('request', () => {
    for (const length of lengths)
      void client
        .propose({ op: 'abort-merge', attempt: 1, reason: 'x'.repeat(length) }, TIMEOUT_MS)
        .then((reply) => replies.push(reply));
  });
  await scenario.until('all have replies', () => replies.length === lengths.length);
  expect(replies.filter((reply) => !reply.ok && reply.code === 'LIMIT')).toHaveLength(1);
});

it('applies metadata commands with any numbers', async () => {
  const scenario = await open();
  for (const n of [257, 2 ** 16, 2 ** 32, Number.MAX_SAFE_INTEGER]) {
    const requests: JobRequest[] = [
      { kind: 'split', shard: 1, at: null, into: n },
      { kind: 'split', shard: n, at: null, into: 2 },
      { kind: 'move', shard: 1, from: 1, to: n },
      { kind: 'merge', target: 1, source: n },
      { kind: 'create', slots: [0, 63], nodes: [1, 2, n] },
      { kind: 'drain', node: n },
      { kind: 'replace', node: n },
    ];
    for (const job of requests) {
      const start = ({ jobs }: Admin) => jobs.start('r', job, TIMEOUT_MS);
      await expect(callAdmin(scenario, start)).rejects.toMatchObject({
        code: expect.stringMatching(/USAGE|NOT_FOUND|CONFLICT/),
      });
    }
  }
  await scenario.converge();
});

it.for([
  ['a field that cannot be decoded', HASH, 0],
  ['a field that the next backup could not hold', HASH, MAX_CHUNK_BYTES - 1024],
  ['a document that is not JSON', JSON_DOCUMENT, 1],
] as const)('refuses to restore %s', async ([, type, length]) => {
  const scenario = await open();
  const key = {
    database: 0,
    key: 'x',
    type,
    expiresAt: null,
    nextElementExpiry: null,
    stringLength: null,
    value: filler(0),
    isContinuation: false,
    elements: [{ name: '', value: filler(length) }],
  };
  const chunk = encodeChunk({ bucket: keyBucket(filler(1)), sequence: 0, keys: [key] });
  const loading = callAdmin(scenario, async ({ restore }) =>
    restore.load((await restore.start(RESTORE, TIMEOUT_MS)).id, chunk, TIMEOUT_MS),
  );
  await expect(loading).rejects.toThrow('the backup contains');
  await scenario.converge();
});

it('accepts the GC marker of many subtrees with long names in a snapshot', () => {
  const lowerBound = 'x'.repeat(32 * 1024);
  const subtrees = Array.from({ length: 600 }, (_, id) => ({
    id,
    version: 1,
    count: 1,
    bytes: 1,
    checksum: 0,
    lowerBound,
  }));
  const [writer, reader] = [new ChunkWriter(), new ChunkReader()];
  const chunks = [...writer.add(filler(19), encodeMarker(subtrees)), writer.end()!];
  for (const chunk of chunks) expect(reader.add(chunk)).toBeInstanceOf(Array);
});
