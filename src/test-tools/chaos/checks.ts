/**
 * Checks of the cluster's state. During a run, monitors follow leader changes and quarantines. After
 * the last fault, every shard must become available, and all replicas must hold the same data. Both
 * final checks poll the cluster until they succeed or time out.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { retryFor } from '../../api/retry.js';
import type { ClusterStatus, ShardStatus } from '../../api/status.js';
import type { Client } from '../../client/client.js';
import { toRkvError } from '../../common/errors.js';

const POLL_INTERVAL_MS = 100;
const TIMEOUT_MS = 2_000;
/** Replicas compute digests periodically; wait for this many intervals. */
const DIGEST_ROUNDS = 3;
const DIGEST_SLACK_MS = 5_000;
const DEFAULT_DIGEST_INTERVAL_MS = 10_000;

export type ReplicaFinding =
  | { readonly kind: 'equal'; readonly replicas: number }
  /** The replicas never reported digests at the same index. `why` is the reason, for display. */
  | { readonly kind: 'not-compared'; readonly why: string }
  /** `what` describes each digest mismatch, quarantined replica and failed node. */
  | { readonly kind: 'differ'; readonly what: readonly string[] };

type MonitoredClient = Pick<Client, 'topology' | 'exists'>;

export class LeaderMonitor {
  /** The last known leader of each shard. */
  readonly leaders = new Map<number, number>();
  /** Number of leader changes observed. */
  changes = 0;
  /** The clients with a read in flight. */
  readonly #reading = new Set<MonitoredClient>();

  /** Each client gets updates from a different node, so the one that knows the most leaders counts. */
  poll(connections: readonly MonitoredClient[]): void {
    for (const client of connections) void this.#keepConnected(client);
    const [shards = []] = connections
      .map(({ topology }) => topology?.shards.filter(({ leader }) => leader !== null) ?? [])
      .sort((a, b) => b.length - a.length);
    for (const { id, leader } of shards) {
      if (leader !== (this.leaders.get(id) ?? leader)) this.changes += 1;
      this.leaders.set(id, leader as number);
    }
  }

  /** A client reconnects only for a request. Idle, it would keep the topology of a killed node. */
  async #keepConnected(client: MonitoredClient): Promise<void> {
    if (this.#reading.has(client)) return;
    this.#reading.add(client);
    await client.exists('chaos:monitor').catch(() => undefined);
    this.#reading.delete(client);
  }
}

/** Describes each quarantined replica. */
function quarantinedReplicas(status: ClusterStatus): string[] {
  return [status.meta, ...status.shards].flatMap((shard) =>
    shard.members
      .filter((member) => member.quarantined === true)
      .map((member) => `the replica of shard ${shard.id} on node ${member.node} was quarantined`),
  );
}

/** Returns null on failure, which is expected under faults. */
const readStatus = (client: Client): Promise<ClusterStatus | null> =>
  client.admin.status({ timeoutMs: TIMEOUT_MS }).catch(() => null);

/** Adds quarantined replicas to `found`. No injected fault corrupts data, so each is a violation. */
export async function pollQuarantines(client: Client, found: Set<string>): Promise<void> {
  const status = await readStatus(client);
  for (const description of status ? quarantinedReplicas(status) : []) found.add(description);
}

/** Waits until a write and a read succeed on every shard. Returns null, or the last error. */
export function waitForAvailability(client: Client, timeoutMs: number): Promise<string | null> {
  const deadline = performance.now() + timeoutMs;
  const probe = async (): Promise<null> => {
    const remainingMs = Math.round(deadline - performance.now());
    await client.admin.probe({ timeoutMs: Math.max(1, Math.min(TIMEOUT_MS, remainingMs)) });
    return null;
  };
  return retryFor(timeoutMs, POLL_INTERVAL_MS, () => true, probe).catch(
    (error) => toRkvError(error).message,
  );
}

/**
 * Waits until all replicas of each group report a digest at one index past the run's writes, and
 * compares them.
 */
export async function compareReplicas(client: Client): Promise<ReplicaFinding> {
  let reason = 'could not read the cluster status';
  const minIndexes = new Map<number, number>();
  const options = await client.admin.options().catch(() => null);
  const intervalMs = Number(options?.digestEveryMs ?? DEFAULT_DIGEST_INTERVAL_MS);
  const deadline = performance.now() + DIGEST_ROUNDS * intervalMs + DIGEST_SLACK_MS;
  do {
    const status = await readStatus(client);
    if (status !== null) {
      const groups = [status.meta, ...status.shards];
      for (const { id, commit } of groups) if (!minIndexes.has(id)) minIndexes.set(id, commit);
      const mismatches = [...quarantinedReplicas(status), ...groups.flatMap(digestMismatches)];
      if (mismatches.length > 0) return { kind: 'differ', what: mismatches };
      const missing = groups.find(
        (group) => !hasComparableDigests(group, minIndexes.get(group.id) ?? 0),
      );
      const replicas = groups.flatMap(({ members }) => members).length;
      if (missing === undefined) return { kind: 'equal', replicas };
      reason = `the replicas of shard ${missing.id} did not all report a digest at the same index`;
    }
    await sleep(POLL_INTERVAL_MS);
  } while (performance.now() < deadline);
  return { kind: 'not-compared', why: reason };
}

function hasComparableDigests({ members }: ShardStatus, minIndex: number): boolean {
  const indexes = new Set(members.map(({ digest }) => digest?.index ?? -1));
  const [index] = indexes;
  return indexes.size === 1 && index !== undefined && index >= minIndex;
}

/** Describes replicas that report different digests at the same index. */
export function digestMismatches({ id, members }: ShardStatus): string[] {
  const byIndex = new Map<number, Map<string, number[]>>();
  for (const { node, digest } of members) {
    if (digest === null) continue;
    const nodesByDigest = byIndex.get(digest.index) ?? new Map<string, number[]>();
    nodesByDigest.set(digest.value, [...(nodesByDigest.get(digest.value) ?? []), node]);
    byIndex.set(digest.index, nodesByDigest);
  }
  return [...byIndex]
    .filter(([, nodesByDigest]) => nodesByDigest.size > 1)
    .map(([index, nodesByDigest]) => {
      const sides = [...nodesByDigest].map(
        ([value, nodes]) => `${value} on node ${nodes.join(', ')}`,
      );
      return `shard ${id} at index ${index}: ${sides.join(' against ')}`;
    });
}
