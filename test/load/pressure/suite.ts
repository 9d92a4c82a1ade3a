/**
 * Loads that exhaust the memory of similar products, against a default cluster in small containers.
 * Beside each, another client keeps writing. No node may die, hold an election or lose a write.
 */

import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Client } from '../../../src/client/client.js';
import { splitAddress } from '../../../src/common/address.js';
import { type LocalCluster, waitFor } from '../../integration/support.js';
import {
  connectToCluster,
  findLostWrites,
  startWriters,
  type Writers,
} from '../../integration/writers.js';
import { useLimitedSandbox } from '../memory-limit.js';
import { frozenFollower } from './catch-up.js';
import { crowdOfLargeValues, crowdOfPipelines, slowSubscribers } from './clients.js';
import { massExpiry } from './expiry.js';
import { largeWrites } from './large-writes.js';
import { largestBitmaps, luaBombs, millionElements } from './long-commands.js';
import { largeReplies } from './replies.js';
import { retryStorm } from './retry-storm.js';

const SCENARIOS = {
  'mass expiry': massExpiry,
  'a retry storm': retryStorm,
  'subscribers that stop reading': slowSubscribers,
  'replies larger than their memory': largeReplies,
  '32 writers of large values': largeWrites,
  'a frozen follower': frozenFollower,
  '400 clients with large values': crowdOfLargeValues,
  '60 deep pipelines': crowdOfPipelines,
  'Lua memory bombs': luaBombs,
  'commands on a million elements': millionElements,
  'BITOP on the largest bitmaps': largestBitmaps,
};

type Name = keyof typeof SCENARIOS;

/** Defines a test for each scenario, all on one cluster. Linux only. */
export function testUnderPressure(
  containerMib: number,
  names = Object.keys(SCENARIOS) as Name[],
): void {
  const limited = useLimitedSandbox(containerMib);
  let cluster: LocalCluster;
  let client: Client;
  let writers: Writers;
  const shard = async () => (await client.admin.status()).shards[0]!;

  beforeAll(async () => {
    cluster = await limited.up(['--shards', '1']);
    client = await connectToCluster(cluster);
    await client.admin.transferLeader((await shard()).id, 1);
    writers = startWriters(client, 2, { pauseMs: 20 });
  });
  afterAll(async () => {
    await writers?.stop();
    await client?.close();
  });

  it('report their limit and where it came from', async () => {
    const limitMib = Math.floor(0.9 * containerMib);
    const source = limited.hasCgroups() ? 'container' : 'option';
    const { nodes } = await client.admin.status();
    expect(nodes[0]!.memory).toMatchObject({ limitBytes: limitMib * 2 ** 20, source });
    expect((await cluster.rkv('status', '-o', 'table')).stdout).toContain(`iB (${source})`);
    expect(await readFile(cluster.nodes[0]!.log, 'utf8')).toContain(
      `memory limit is ${limitMib} MiB`,
    );
  });

  it.each(names)('survive %s', async (name) => {
    const ports = (api: string) =>
      cluster.nodes.map(({ addresses }) => splitAddress(addresses[api]!).port);
    const pids = cluster.nodes.map(({ pid }) => pid!);
    const target = {
      redisPorts: ports('redis'),
      httpPorts: ports('http'),
      grpcPorts: ports('grpc'),
      pids,
    };
    const { term } = await shard();
    const figures = await SCENARIOS[name](target);
    const peaksMib = limited.takePeaksMib();
    console.info(name, JSON.stringify({ peaksMib, figures }));
    expect(Math.max(...peaksMib)).toBeLessThan(containerMib);
    const acknowledged = writers.acknowledged.size;
    await waitFor('the other client to write', () => writers.acknowledged.size > acknowledged + 2);
    // The logs tell an election from a leadership transfer.
    const logs = await Promise.all(cluster.nodes.map(({ log }) => readFile(log, 'utf8')));
    expect((await shard()).term, logs.map((log) => log.slice(-3000)).join('\n')).toBe(term);
  });

  it('have kept every acknowledged write, and have freed what the clients held', async () => {
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
    const clientBytes = async () =>
      Math.max(
        ...(await client.admin.status()).nodes.map(({ memory }) => memory!.usedBytes.clients!),
      );
    await expect.poll(clientBytes).toBeLessThan(2 ** 20);
  });
}
