/** Archives every kind of write from a real cluster, for the tests and for the committed fixture. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { waitFor } from '../../../scripts/lib/process.js';
import type { Client } from '../../../src/client/client.js';
import { BackupReader } from '../../../src/cluster/backup/backup-stream.js';
import { systemClock } from '../../../src/common/clock.js';
import { Archive } from '../../../src/tools/archive/archive.js';
import { Archiver } from '../../../src/tools/archive/archiver.js';
import { openDestination } from '../../../src/tools/archive/open-destination.js';
import type { Point } from '../../../src/tools/archive/segment.js';
import { createBackup } from '../../../src/tools/backup/backup.js';

export const archiveFixture = (format: number): string =>
  join(import.meta.dirname, `../../fixtures/archive-${format}`);

/** Makes the larger commands run as long commands, which are logged in chunks. */
export const RECORDING_ENV = {
  RKV_SHORT_COMMAND_STEPS: '20000',
  RKV_CHUNK_EDITS: '128',
  RKV_BALANCE_MS: '0',
};
/** The TTL of the keys `*:session`. All other TTLs end at once or in 2200. */
export const SESSION_TTL_MS = 3_600_000;

/** The last point of each stage, and the cluster's own backup of that state. */
export type Recording = Record<
  keyof typeof STAGES,
  { point: Point; keys: number; revision: number; digest: string }
>;

const EXPIRY_MS = Date.UTC(2200, 0, 1);
const OPTIONS = {
  intervalMs: 10_000,
  fullEveryMs: Infinity,
  retainMs: Infinity,
  verifyEveryMs: Infinity,
  spoolDirectory: tmpdir(),
  spoolBytes: 2 ** 26,
  timeoutMs: 60_000,
};

const many = (count: number, item: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => item(i)).join(' ');

async function run(client: Client, commands: readonly string[], database = 0): Promise<void> {
  for (const command of commands) {
    const [name = '', ...args] = command.split(' ');
    await client.call(name, args, { database });
  }
}

async function create(client: Client, p: string): Promise<void> {
  await run(client, [
    `SET ${p}:string ${'text'.repeat(500)} PXAT ${EXPIRY_MS}`,
    `SET ${p}:session 1 PX ${SESSION_TTL_MS}`,
    `SET ${p}:large ${'0123456789'.repeat(10_000)}`,
    `SETBIT ${p}:bitmap 1000000 1`,
    `PFADD ${p}:hll a b c`,
    `GEOADD ${p}:geo 13.361389 38.115556 Palermo`,
    `HSET ${p}:hash ${many(300, (i) => `field-${i} value-${i}`)} large ${'v'.repeat(20_000)}`,
    `HPEXPIREAT ${p}:hash ${EXPIRY_MS} FIELDS 1 field-1`,
    `SADD ${p}:set ${many(400, (i) => `member-${i}`)} ${'m'.repeat(33_000)}`,
    `ZADD ${p}:zset ${many(300, (i) => `${i / 4} member-${i}`)}`,
    // Spans several chunks of a backup.
    `RPUSH ${p}:list ${many(2500, (i) => `${i}`)}`,
    ...[1, 2, 3, 4].map((i) => `XADD ${p}:stream ${i}-0 text ${'x'.repeat(1500)}`),
    `XGROUP CREATE ${p}:stream workers 0`,
    `JSON.SET ${p}:json $ {"n":1,"a":[null],"text":"${'0123456789'.repeat(10_000)}"}`,
    // One bucket, in which a rename moves the tree, and equal tree IDs would collide.
    `SADD {tag}${p} ${many(300, (i) => `${p}-${i}`)}`,
    `SCRIPT LOAD return'${p}'`,
  ]);
  const library = `#!lua name=${p}\nredis.register_function('${p}', function() return 1 end)`;
  await client.call('FUNCTION', ['LOAD', library]);
  await client.incr(`${p}:counter`, 1, { idempotencyKey: p });
}

async function edit(client: Client, p: string): Promise<void> {
  await run(client, [
    `SETRANGE ${p}:string 100 patched`,
    `APPEND ${p}:string end`,
    `SETRANGE ${p}:large 50000 patched`,
    `SETBIT ${p}:bitmap 2000000 1`,
    `PFADD ${p}:hll d`,
    `GEOADD ${p}:geo 15.087269 37.502669 Catania`,
    // Whether these values are stored out of line depends on the page size.
    `RPUSH ${p}:list ${many(4, () => 'w'.repeat(3000))}`,
    `HDEL ${p}:hash field-7 large`,
    `HPEXPIRE ${p}:hash 1 FIELDS 1 field-9`,
    `SPOP ${p}:set 5`,
    `SUNIONSTORE ${p}:union ${p}:set {tag}${p}`,
    `ZREMRANGEBYRANK ${p}:zset 20 149`,
    `ZINCRBY ${p}:zset 100 member-3`,
    `LTRIM ${p}:list 100 -2`,
    `LINSERT ${p}:list BEFORE 2200 inserted`,
    `RPUSH ${p}:list ${many(600, () => 'appended')}`,
    `COPY ${p}:list ${p}:copy DB 9`,
    `XREADGROUP GROUP workers alice COUNT 3 STREAMS ${p}:stream >`,
    `XACK ${p}:stream workers 2-0`,
    `XDEL ${p}:stream 4-0`,
    `JSON.NUMINCRBY ${p}:json $.n 1`,
    `RENAME {tag}${p} {tag}${p}:renamed`,
    `SREM {tag}${p}:renamed ${p}-150`,
    `MOVE {tag}${p}:renamed 9`,
    `RENAME ${p}:zset ${p}:ranking`,
    `MSET ${many(8, (i) => `${p}:part:${i} ${i}`)}`,
    `DEL ${p}:part:0 ${p}:set`,
  ]);
  // Its shard purges this key after the expired field, so that the state no longer changes.
  await run(client, [`SET {${p}:hash}brief 1 PX 1`], 5);
  await waitFor('the purge', async () => (await client.call('DBSIZE', [], { database: 5 })) === 0);
}

/** The full backup has the keys `full:*`. */
const STAGES = {
  start: async () => undefined,
  async oneShard(client: Client) {
    await create(client, 'logged');
    await edit(client, 'full');
  },
  async twoShards(client: Client) {
    const { id } = await client.admin.startJob({ kind: 'split', shard: 1, at: null, into: 2 });
    assert.equal((await client.admin.watchJob(id, OPTIONS.timeoutMs)).state, 'done');
    await edit(client, 'logged');
  },
  flushDatabase: (client: Client) => run(client, ['FLUSHDB', 'RPUSH full:copy again'], 9),
  flushAll: (client: Client) =>
    run(client, ['FLUSHALL', 'FUNCTION DELETE full', 'SCRIPT FLUSH', 'HSET full:hash again 1']),
};

/** Returns the manifest of the backup that `produce` writes, and the SHA-256 of its chunks. */
export async function digestBackup(
  produce: (write: (bytes: Buffer) => Promise<void>) => Promise<unknown>,
) {
  const parts: Buffer[] = [];
  await produce(async (bytes) => void parts.push(bytes));
  const reader = new BackupReader(Readable.from(parts), 'the backup');
  const manifest = await reader.readManifest();
  const hash = createHash('sha256');
  for await (const chunk of reader.chunks()) hash.update(chunk);
  return { manifest, digest: hash.digest('hex') };
}

/** Runs an archiver during `work`, and returns its last point. */
async function follow({ admin }: Client, archive: Archive, work: () => Promise<void>) {
  let isFollowing = false;
  const onEvent = ({ event }: { event: string }): void => {
    isFollowing ||= event === 'full-backup' || event === 'resumed';
  };
  const stop = new AbortController();
  const [point] = await Promise.all([
    new Archiver({ admin, archive, clock: systemClock, options: OPTIONS, onEvent }).run(
      stop.signal,
    ),
    waitFor('the archiver', () => isFollowing)
      .then(work)
      .finally(() => stop.abort()),
  ]);
  assert.equal(point?.chain, 1);
  return point;
}

/** @param client - Of an empty cluster with one shard and `RECORDING_ENV`. */
export async function recordArchive(client: Client, dir: string): Promise<Recording> {
  const { cluster } = await waitFor('the status', () => client.admin.status());
  const identity = { clusterId: cluster.id, clusterName: cluster.name };
  const archive = await Archive.openFor(await openDestination(dir), identity);
  await create(client, 'full');
  const stages = [];
  for (const [name, stage] of Object.entries(STAGES)) {
    const point = await follow(client, archive, () => stage(client));
    const { manifest, digest } = await digestBackup((write) =>
      createBackup(client.admin.backup, write, OPTIONS),
    );
    stages.push([name, { point, keys: manifest.keys, revision: manifest.revision, digest }]);
  }
  return Object.fromEntries(stages);
}
