/**
 * An anonymous client and a restricted user attack every API of a `--secure` cluster while another
 * client writes. No node may crash, lose a write, report an internal error or outgrow its container.
 * `npm run bench -- --only stalls` measures the event-loop stalls that the same attacks cause.
 *
 * Set RKV_HOSTILE_SEED and RKV_HOSTILE_RUNS to explore other inputs.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ATTACKER, type Attack, prepareAttack } from '../../scripts/hostile/attack.js';
import { holdMsFor, KNOWN_ATTACKS } from '../../scripts/hostile/known-attacks.js';
import { RANDOM_ATTACKS } from '../../scripts/hostile/random-attacks.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { readClientFiles } from '../../src/launcher/security.js';
import { type LocalCluster, waitFor } from '../integration/support.js';
import {
  findLostWrites,
  grpcEndpoints,
  startWriters,
  type Writers,
} from '../integration/writers.js';
import { useLimitedSandbox } from './memory-limit.js';

const SEED = Number(process.env.RKV_HOSTILE_SEED ?? 1);
const RUNS = Number(process.env.RKV_HOSTILE_RUNS ?? 150);
const CONCURRENT_ATTACKS = 10;

/** Defines a test for each attack, all on one cluster. Linux only. */
export function testHostileClients(containerMib: number): void {
  const limited = useLimitedSandbox(containerMib);
  const { sandbox } = limited;
  let cluster: LocalCluster;
  let ca: string;
  let client: Client;
  let writers: Writers;

  beforeAll(async () => {
    // A runaway script outlives its client.
    sandbox.env.RKV_SCRIPT_TIMEOUT_MS = '1000';
    cluster = await limited.up(['--secure']);
    const security = await readClientFiles({
      caFile: join(cluster.dir, 'certs/ca.crt'),
      passwordFile: join(cluster.dir, 'admin-password'),
    });
    ca = String(security.tls?.ca);
    client = await connect({ endpoints: grpcEndpoints(cluster), timeoutMs: 20_000, ...security });
    await client.admin.users.add(ATTACKER.name, {
      ...ATTACKER.grants,
      password: ATTACKER.password,
    });
    writers = startWriters(client, 2, { pauseMs: 20 });
  });
  afterAll(async () => {
    await writers?.stop();
    await client?.close();
  });

  /** Sends the attacks concurrently, checks that the cluster survived, and returns the replies. */
  async function survive(
    attacks: Attack[],
    isLoggedIn: boolean,
    holdMs: number,
  ): Promise<string[]> {
    const target = { addresses: cluster.nodes[0]!.addresses, ca, isLoggedIn, holdMs };
    const sends = attacks.map((attack) => prepareAttack(attack, target));
    const replies = (await Promise.all(sends.map((send) => send()))).flat();
    const acknowledged = writers.acknowledged.size;
    await waitFor('the other client to write', () => writers.acknowledged.size > acknowledged + 2);
    expect(Math.max(...limited.takePeaksMib()), 'peak memory').toBeLessThan(containerMib);
    expect(replies.filter((reply) => /INTERNAL|internal error|^HTTP\/1.1 500/.test(reply))).toEqual(
      [],
    );
    return replies;
  }

  describe.each([
    ['an anonymous client', false],
    ['a restricted user', true],
  ])('%s', (_name, isLoggedIn) => {
    it.each(Object.entries(KNOWN_ATTACKS))('sends %s', async (_attack, attack) => {
      await survive([attack], isLoggedIn, holdMsFor(attack));
    });

    it.each([
      ['RESP', /-NOAUTH/, /-NOPERM/],
      ['HTTP', /^HTTP\/1.1 401/, /^HTTP\/1.1 403/],
      ['REST', /^HTTP\/1.1 401/, /"NOPERM/],
      ['gRPC', /^grpc-status 16/, /^grpc-status 7/],
    ] as const)('sends generated %s requests', async (api, unauthenticated, denied) => {
      const replies: string[] = [];
      const attacks = fc.array(RANDOM_ATTACKS[api], {
        minLength: CONCURRENT_ATTACKS,
        maxLength: CONCURRENT_ATTACKS,
      });
      await fc.assert(
        fc.property(attacks, async (batch) => {
          replies.push(...(await survive(batch, isLoggedIn, isLoggedIn ? 1000 : 300)));
        }),
        // Shrinking would need a new cluster for each attempt.
        { seed: SEED, numRuns: RUNS / CONCURRENT_ATTACKS, endOnFailure: true },
      );
      // Shows that the requests were well-formed enough to reach authorization.
      expect(replies).toContainEqual(expect.stringMatching(isLoggedIn ? denied : unauthenticated));
    });
  });

  it('has kept every node running and every acknowledged write', async () => {
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
    const { nodes } = await sandbox.cluster(cluster.name);
    expect(nodes.map(({ pid }) => pid)).toEqual(cluster.nodes.map(({ pid }) => pid));
    for (const { log } of nodes) {
      const lines = (await readFile(log, 'utf8')).split('\n');
      expect(lines.filter((line) => /"level":[56]0/.test(line))).toEqual([]);
    }
  });
}
