/** Kills supervised nodes repeatedly under load, then verifies the data on every replica. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, MemberStatus } from '../../src/index.js';
import { reshardUntil } from '../../src/test-tools/chaos/resharder.js';
import { FOUR_SHARDS, TempCluster, UNTHROTTLED } from '../lib/cluster.js';
import { keyInBuckets } from '../lib/keys.js';
import { killPid, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import type { FaultOptions, FaultScenario } from './scenario.js';
import {
  AppendWorkload,
  checkScan,
  classifyWrite,
  KEY_PREFIX,
  type KeyRecord,
  readBack,
} from './workload.js';

const WRITERS = 64;
const FILL_VALUE_BYTES = 4096;
const MAX_UNAVAILABLE_MS = 10_000;
const PROBES = 64;
const BUCKETS_PER_PROBE = 4;
const KILL_PATTERN = [
  'leader',
  'any',
  'leader',
  'any',
  'leader',
  'any',
  'leader',
  'any',
  'any',
  'all',
] as const;
/** A run with less activity than this per three minutes is inconclusive. */
const MIN_ACTIVITY = { kills: 60, leaderKills: 20, clusterKills: 5, writes: 200_000 };

/** Kills nodes by PID, following `KILL_PATTERN`. The supervisor must restart them. */
class Killer {
  readonly counts = { kills: 0, leaderKills: 0, clusterKills: 0 };
  /** When a quorum last became available, or infinity while all nodes are down. */
  quorumSince = 0;
  readonly #cluster: TempCluster;
  readonly #client: Client;
  #round = 0;

  constructor(cluster: TempCluster, client: Client) {
    this.#cluster = cluster;
    this.#client = client;
  }

  async killNext(): Promise<void> {
    const nodes = await this.#cluster.runningNodes();
    this.quorumSince = Math.min(this.quorumSince, performance.now());
    const target = KILL_PATTERN[this.#round++ % KILL_PATTERN.length];
    let victims = nodes;
    if (target === 'all') {
      this.quorumSince = Infinity;
    } else {
      const ids = target === 'leader' ? await this.#leaders() : nodes.map(({ id }) => id);
      const victim = ids[randomInt(ids.length)];
      victims = nodes.filter(({ id }) => id === victim);
    }
    const killed = victims.filter(({ pid }) => killPid(pid)).length;
    this.counts.kills += killed;
    if (target === 'leader') this.counts.leaderKills += killed;
    if (killed === nodes.length) this.counts.clusterKills += 1;
    await sleep(1_000);
  }

  #leaders(): Promise<number[]> {
    return waitFor('a shard to have a leader', async () => {
      const { shards } = await this.#client.admin.status();
      const leaders = shards.flatMap(({ leader }) => leader ?? []);
      return leaders.length > 0 && leaders;
    });
  }
}

/**
 * Runs `action` while shards split, merge and move, and probes keys across the whole slot space.
 *
 * @returns The longest time that a key was unavailable despite a quorum, in milliseconds.
 */
async function whileResharding(
  client: Client,
  killer: Killer,
  action: () => Promise<void>,
): Promise<number> {
  let stopped = false;
  let longestMs = 0;
  const probes = Array.from({ length: PROBES }, async (_, i) => {
    const key = keyInBuckets(
      `${KEY_PREFIX}probe:`,
      i * BUCKETS_PER_PROBE,
      (i + 1) * BUCKETS_PER_PROBE - 1,
    );
    let lastAckAt = performance.now();
    while (!stopped) {
      const outcome = await classifyWrite(client.incr(key, 1, { timeoutMs: 1_000 }));
      const now = performance.now();
      longestMs = Math.max(longestMs, now - Math.max(lastAckAt, killer.quorumSince));
      if (outcome === 'ok') lastAckAt = now;
      await sleep(100);
    }
  });
  const stop = new AbortController();
  const reshards = reshardUntil(client.admin, 1, () => undefined, stop.signal);
  try {
    await action();
  } finally {
    stop.abort();
    await reshards;
    stopped = true;
    await Promise.all(probes);
  }
  console.error(`resharding: ${JSON.stringify(await reshards)}`);
  console.error(`longest unavailability: ${Math.round(longestMs)} ms`);
  return Math.round(longestMs);
}

interface ShardDigests {
  readonly id: number;
  readonly members: readonly Pick<MemberStatus, 'digest'>[];
}

/**
 * Waits until the replicas of each shard report digests for the same log index, then compares them.
 *
 * @param afterIndex - By shard ID. Digests at or below this index are too old to count.
 */
export async function compareDigests(
  getStatus: () => Promise<{ readonly shards: readonly ShardDigests[] }>,
  afterIndex: ReadonlyMap<number, number>,
): Promise<{ compared: number; violations: string[] }> {
  const isComparable = ({ id, members }: ShardDigests) => {
    const index = members[0]?.digest?.index ?? 0;
    return (
      index > (afterIndex.get(id) ?? 0) && members.every(({ digest }) => digest?.index === index)
    );
  };
  const shards = await waitFor('all replicas to report a current digest', async () => {
    const status = await getStatus();
    return status.shards.every(isComparable) && status.shards;
  });
  const violations = shards
    .filter(({ members }) => new Set(members.map(({ digest }) => digest?.value)).size > 1)
    .map(({ id, members }) => `shard ${id}: digests differ: ${JSON.stringify(members)}`);
  return { compared: shards.length, violations };
}

function assertNoViolations(violations: readonly string[]): void {
  assert(
    violations.length === 0,
    [`${violations.length} violations:`, ...violations.slice(0, 20)].join('\n'),
  );
}

async function verifyData(client: Client, records: readonly KeyRecord[]): Promise<void> {
  const read = async (key: string) => (await client.get(key))?.value.toString() ?? null;
  assertNoViolations(await readBack(records, read, 'cluster'));
  assertNoViolations(await checkScan(client, records));

  // Write to every shard once more, to trigger a digest that covers the whole workload.
  const { shards, nodes } = await client.admin.status();
  await client.mset(
    Array.from({ length: shards.length * 50 }, (_, i) => [`${KEY_PREFIX}touch:${i}`, 'x'] as const),
  );
  const commits = new Map(shards.map(({ id, commit }) => [id, commit]));
  assertNoViolations((await compareDigests(() => client.admin.status(), commits)).violations);

  // A local read needs a replica of the key's shard on that node.
  if (shards.some(({ members }) => members.length < nodes.length)) return;
  for (const { id } of nodes) {
    const readLocal = async (key: string) => {
      const value = await client.admin.localRead(0, Buffer.from(key), { node: id });
      return value === null ? null : Buffer.from(value).toString();
    };
    assertNoViolations(await readBack(records, readLocal, `node ${id}`));
  }
}

async function killLoop(
  scope: Scope,
  options: FaultOptions & { reshard: boolean },
): Promise<string> {
  // A replica move needs a fourth node as its target.
  const { durationMs, fillMb, reshard, nodes = reshard ? 4 : 3 } = options;
  const cluster = await TempCluster.start(scope, {
    nodes,
    args: FOUR_SHARDS,
    env: fillMb > 0 ? UNTHROTTLED : {},
  });
  if (fillMb > 0) {
    await cluster.preload(Math.ceil((fillMb * 1e6) / FILL_VALUE_BYTES), FILL_VALUE_BYTES);
    await cluster.waitUntilIdle();
  }
  const client = await cluster.connect();
  const killer = new Killer(cluster, client);
  const workload = new AppendWorkload((key, token) =>
    classifyWrite(client.append(key, token, { timeoutMs: 10_000 })),
  );
  scope.defer(() => workload.stop());

  const activity = (): Record<string, number> => ({
    ...killer.counts,
    writes: workload.stats.snapshot().ok,
  });
  const quotaScale = Math.min(durationMs, 3_600_000) / 180_000;
  const isConclusive = () =>
    Object.entries(MIN_ACTIVITY).every(([name, min]) => activity()[name]! >= min * quotaScale);
  const killRepeatedly = async () => {
    const start = performance.now();
    // A slow machine gets up to three times as long to reach the minimum activity.
    while (performance.now() - start < durationMs * (isConclusive() ? 1 : 3)) {
      await killer.killNext();
      console.error(JSON.stringify(activity()));
    }
    workload.stop();
  };
  const [unavailableMs, { ok, refused, unknown, longestGapMs }] = await Promise.all([
    reshard ? whileResharding(client, killer, killRepeatedly) : killRepeatedly().then(() => 0),
    workload.run(WRITERS).then(() => workload.stats.snapshot()),
  ]);

  await cluster.manage('wait', '--timeout', '60s');
  await verifyData(client, workload.records);
  assert(unavailableMs <= MAX_UNAVAILABLE_MS, `A slot was unavailable for ${unavailableMs} ms`);
  assert(
    isConclusive(),
    `Inconclusive: no data loss, but too little activity: ${JSON.stringify(activity())}`,
  );
  return `${killer.counts.kills} kills, write gap ${longestGapMs} ms, ${ok} acknowledged writes, none lost (${unknown} unknown, ${refused} refused)`;
}

export const KILL_LOOPS: readonly FaultScenario[] = [
  {
    name: 'kill-loop',
    description: 'SIGKILL leaders, random nodes and the whole cluster in a loop',
    requires: [],
    run: (scope, options) => killLoop(scope, { ...options, reshard: false }),
  },
  {
    name: 'kill-loop-reshard',
    description: 'run the kill loop while shards split, merge and move',
    requires: [],
    run: (scope, options) => killLoop(scope, { ...options, reshard: true }),
  },
];
