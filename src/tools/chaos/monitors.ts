/**
 * Monitors leader changes and quarantined replicas during a run. No injected fault corrupts data,
 * so a quarantined replica is a violation.
 */
import type { Client } from '../../client/client.js';
import type { ClusterStatus, Topology } from '../../common/status.js';

const LEADER_POLL_MS = 50;
const STATUS_POLL_MS = 500;
const STATUS_TIMEOUT_MS = 2_000;

export class LeaderMonitor {
  readonly #topology: () => Topology | null;
  readonly #leaders = new Map<number, number>();
  readonly #timer: NodeJS.Timeout;
  /** Number of leader changes observed. */
  changes = 0;

  constructor(topology: () => Topology | null) {
    this.#topology = topology;
    this.#timer = setInterval(() => this.poll(), LEADER_POLL_MS);
  }

  poll(): void {
    for (const { id, leader } of this.#topology()?.shards ?? []) {
      if (leader === null) continue;
      const before = this.#leaders.get(id);
      if (before !== undefined && before !== leader) this.changes += 1;
      this.#leaders.set(id, leader);
    }
  }

  /** Last known leaders, one for each shard. */
  get leaders(): number[] {
    return [...this.#leaders.values()];
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** Describes each quarantined replica. */
export function quarantinedReplicas(status: ClusterStatus): string[] {
  return [status.meta, ...status.shards].flatMap((shard) =>
    shard.members
      .filter((member) => member.fenced === true)
      .map((member) => `the replica of shard ${shard.id} on node ${member.node} was quarantined`),
  );
}

export class QuarantineMonitor {
  readonly #client: Client;
  readonly #timer: NodeJS.Timeout;
  readonly found = new Set<string>();
  #polling = false;

  constructor(client: Client) {
    this.#client = client;
    this.#timer = setInterval(() => void this.#poll(), STATUS_POLL_MS);
  }

  async #poll(): Promise<void> {
    if (this.#polling) return;
    this.#polling = true;
    try {
      const status = await this.#client.admin.status({ timeoutMs: STATUS_TIMEOUT_MS });
      for (const description of quarantinedReplicas(status)) this.found.add(description);
    } catch {
      // Expected under faults; the next poll retries.
    } finally {
      this.#polling = false;
    }
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
