/** Follows "Without other replicas" in the recovery guide. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import type { Options } from '../../src/config/options.js';
import { startNode } from '../../src/node/node.js';
import { keySlot } from '../../src/shard/slot.js';
import { openLevelStore } from '../../src/storage/engine/level-store.js';
import { HAS_PATCH } from '../storage/engine/binaries.js';
import { soloNodeOptions } from '../support/node-options.js';
import { storeFilesWith } from './corruption.js';

const slotOf = (key: string) => keySlot(Buffer.from(key));
const SPREAD = Array.from({ length: 60 }, (_, i) => `k${i}`);
const OTHER_SHARDS = SPREAD.filter((key) => slotOf(key) < 8192);
/** In the last shard. Startup reads the beginning of each bucket, but not the middle of this one. */
const LARGE_SLOT = Array.from({ length: 100 }, (_, i) => `{a}${100 + i}`);
const KEYS = [...SPREAD, ...LARGE_SLOT];
const VALUES = new Map(KEYS.map((key) => [key, randomBytes(16_000)]));

async function withNode(
  dir: string,
  use: (client: Client, redis: Redis) => Promise<unknown>,
  overrides: Partial<Options> = {},
): Promise<void> {
  const solo = soloNodeOptions(dir);
  const node = await startNode({ ...solo, options: { ...solo.options, ...overrides } });
  const client = await connect({ endpoints: [node.addresses.grpc!], timeoutMs: 20_000 });
  const redis = new Redis(`redis://${node.addresses.redis}`, { lazyConnect: true });
  try {
    await Promise.race([use(client, redis), node.failed.then((error) => Promise.reject(error))]);
  } finally {
    redis.disconnect();
    await client.close();
    await node.stop().catch(() => undefined);
  }
}

/** Damages a key until the node stops, and follows its advice. Returns the data directory. */
async function prepareSalvage(damagedKey: string): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-salvage-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  await withNode(dir, (client) =>
    Promise.all(KEYS.map((key) => client.set(key, VALUES.get(key)!))),
  );
  // Opening the store turns its log into a table.
  await (await openLevelStore(join(dir, 'db'))).close();
  for (const { path, at } of await storeFilesWith(dir, VALUES.get(damagedKey)!)) {
    const bytes = await readFile(path);
    await writeFile(path, bytes.with(at, bytes[at]! ^ 1));
  }
  const writeUntilFailure = async (client: Client) => {
    for (;;) await client.set(KEYS[0]!, VALUES.get(KEYS[0]!)!);
  };
  // Adds overlapping tables until a compaction reaches the damage.
  const store = await openLevelStore(join(dir, 'db'));
  await expect(async () => {
    for (;;) {
      const batch = store.batch();
      for (const byte of [0, 0xff]) batch.del(Buffer.from([byte]));
      await batch.write();
      await store.makeDurable();
    }
  }).rejects.toThrow('checksum mismatch');
  await store.close();
  await expect(withNode(dir, writeUntilFailure)).rejects.toThrow('db/NO_COMPACTION');

  await writeFile(join(dir, 'db/NO_COMPACTION'), '');
  return dir;
}

const listSlot = (redis: Redis, key: string) => redis.cluster('GETKEYSINSLOT', slotOf(key), 1000);

async function expectIntact(client: Client, keys: readonly string[]): Promise<void> {
  for (const key of keys)
    expect((await client.get(key))?.value.equals(VALUES.get(key)!)).toBe(true);
}

describe.skipIf(!HAS_PATCH)('a single node that cannot compact', { timeout: 60_000 }, () => {
  it('serves every key but the damaged one', async () => {
    const damaged = LARGE_SLOT[50]!;
    await withNode(await prepareSalvage(damaged), async (client, redis) => {
      for (const key of OTHER_SHARDS) expect(await listSlot(redis, key)).toContain(key);
      await expect(listSlot(redis, damaged)).rejects.toThrow();
      await expectIntact(
        client,
        KEYS.filter((key) => key !== damaged),
      );
      await expect(client.get(damaged, { timeoutMs: 300 })).rejects.toThrow();
      await expectIntact(client, OTHER_SHARDS);
    });
  });

  it('serves the other shards if one cannot be opened', async () => {
    const damaged = LARGE_SLOT[0]!;
    const check = async (client: Client, redis: Redis) => {
      await expectIntact(client, OTHER_SHARDS);
      for (const key of OTHER_SHARDS) expect(await listSlot(redis, key)).toContain(key);
      await expect(client.get(damaged, { timeoutMs: 300 })).rejects.toThrow();
    };
    // The lower limit makes the failed attempt to open the shard compact its log.
    await withNode(await prepareSalvage(damaged), check, { logBytesPerGroup: 1024 * 1024 });
  });
});
