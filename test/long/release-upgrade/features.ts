/** Observes, from outside the nodes, which features of cluster version 10 are in use. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import { decodeEntry } from '../../../src/kv/entry/codec.js';
import { ENTRY_VERSION, type EntryPayload } from '../../../src/kv/entry/types.js';
import { segmentName } from '../../../src/storage/wal/format.js';
import { nodeLogFs } from '../../../src/storage/wal/fs.js';
import { decodePayload } from '../../../src/storage/wal/records.js';
import { listSegments, scanLog } from '../../../src/storage/wal/scan.js';
import { waitFor } from '../../integration/support.js';
import { type MixedCluster, PASSWORD } from './cluster.js';

const REFUSAL = 'needs cluster version 10, but the cluster is at 9';
const LARGE = 'x'.repeat(40_000);
/** A leader of the old release refuses in its own words. */
const OLD_REFUSAL = /Unknown Redis command called from script|32768|32 KiB/;
/** Hash tags that cover the four initial shards. */
const TAGS = ['a', 'b', 'c', 'd'];

async function expectWrites(redis: Redis, isOn: boolean, isMixed: boolean): Promise<void> {
  for (const tag of TAGS) {
    const key = `feature:{${tag}}`;
    const writes = [
      ['JSON.SET', key, '$', '{"a":1}'],
      ['EVAL', "return redis.call('JSON.SET', KEYS[1], '$', '1')", 1, key],
      ['SADD', key, 'small', LARGE],
      ['ZADD', key, 1, LARGE],
      ['HSET', key, LARGE, 1],
    ] as const;
    for (const [name, ...args] of writes) {
      // A refusal must not affect the other commands of its pipeline.
      const [before, error, deleted] = await Promise.all([
        redis.del(key),
        redis.call(name, args).then(() => null, String),
        redis.del(key),
      ]);
      expect([before, deleted], `${name} ${key}: ${error}`).toEqual([0, Number(isOn)]);
      if (isOn) expect(error).toBeNull();
      else if (!isMixed || !OLD_REFUSAL.test(error ?? '')) expect(error).toContain(REFUSAL);
    }
  }
}

async function expectJsonRules(redis: Redis, isOn: boolean): Promise<void> {
  for (const rule of ['+@json', '-json.set', '(~* +json.get)']) {
    const reply = await redis.call('ACL', 'SETUSER', 'json', rule).catch(String);
    expect(reply).toContain(isOn ? 'OK' : REFUSAL);
    expect(await redis.call('ACL', 'DELUSER', 'json')).toBe(Number(isOn));
  }
}

async function logsScriptOutput(cluster: MixedCluster, redis: Redis): Promise<boolean> {
  const [line, user] = [randomUUID(), randomUUID()];
  for (const tag of TAGS) await redis.eval('redis.log(redis.LOG_WARNING, ARGV[1])', 1, tag, line);
  // A later audit entry shows that the node's output has arrived.
  await redis.call('ACL', 'SETUSER', user);
  await redis.call('ACL', 'DELUSER', user);
  await waitFor('the audit entry', () => cluster.log.includes(user));
  return cluster.log.includes(line);
}

/** `remote` is a connection to another node. */
async function expectClientCommands(redis: Redis, remote: Redis, isOn: boolean): Promise<void> {
  const name = randomUUID();
  await remote.client('SETNAME', name);
  const id = await remote.client('ID');
  const blocked = remote.blpop(name, isOn ? 0 : 1);
  expect(String(await redis.client('LIST')).includes(name)).toBe(isOn);
  const unblock = () => redis.client('UNBLOCK', id);
  await expect.poll(unblock, { timeout: 10_000 }).toBe(Number(isOn));
  expect(await blocked).toBeNull();
  expect(await redis.client('KILL', 'ID', id)).toBe(Number(isOn));
}

async function readWal(dir: string): Promise<EntryPayload[]> {
  const payloads: EntryPayload[] = [];
  const pathOf = (number: number) => join(dir, segmentName(number));
  await scanLog(nodeLogFs, await listSegments(nodeLogFs, dir), pathOf, null, (_, { payload }) => {
    decodePayload(payload, (record) => {
      for (const { kind, position, size } of record.kind === 'append' ? record.entries : []) {
        if (kind === 'normal' && size > 0)
          payloads.push(decodeEntry(payload.subarray(position, position + size)));
      }
    });
  });
  return payloads;
}

async function expectLogFormats(dataDir: string, isOn: boolean): Promise<void> {
  // A scan that races with the node's writes can fail.
  const payloads = await waitFor('a scan of the WAL', () => readWal(join(dataDir, 'wal')));
  const writes = payloads.filter((payload) => payload.kind === 'writes');
  const intents = writes
    .flatMap(({ batches }) => batches.flatMap(({ extra }) => extra?.changes ?? []))
    .filter((change) => change.kind === 'intent');
  expect(intents.length).toBeGreaterThan(0);
  expect({
    newEntries: writes.some(({ applyVersion }) => applyVersion === ENTRY_VERSION),
    sharedLocks: intents.some(({ intent }) => intent.sharedKeys.length > 0),
  }).toEqual({ newEntries: isOn, sharedLocks: isOn });
}

/** Whether an upgraded node has served a read under a short lease since it started. */
export async function usesShortLeases(cluster: MixedCluster): Promise<boolean> {
  const options = { ...cluster.security().tls, auth: `admin:${PASSWORD}`, agent: false };
  for (const tag of TAGS) for (let i = 0; i < 10; i++) await cluster.client.get(tag);
  for (const id of cluster.upgradedIds) {
    const request = get(`https://${cluster.address(id, 'http')}/metrics`, options);
    const metrics = await text((await once(request, 'response'))[0]);
    expect(metrics).toContain('rkv_lease_reads_total');
    if (/^rkv_lease_reads_total\S* [1-9]/m.test(metrics)) return true;
  }
  return false;
}

/** Checks through every upgraded node that the features are all off at version 9, and on from 10. */
export async function expectFeaturesOf(version: number, cluster: MixedCluster): Promise<void> {
  const { ids, upgradedIds } = cluster;
  const isOn = version >= 10;
  for (const id of upgradedIds) {
    await cluster.withRedis(id, async (redis) => {
      await expectWrites(redis, isOn, upgradedIds.length < ids.length);
      await expectJsonRules(redis, isOn);
      expect(await logsScriptOutput(cluster, redis)).toBe(isOn);
      const other = (id % ids.length) + 1;
      await cluster.withRedis(other, (remote) => expectClientCommands(redis, remote, isOn));
    });
  }
  await expectLogFormats(cluster.dataDir(1), isOn);
  // From version 10 on, leases depend on a setting.
  if (!isOn) expect(await usesShortLeases(cluster)).toBe(false);
  expect(await cluster.versions()).toEqual([version]);
}
