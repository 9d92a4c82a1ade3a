/**
 * Damage is repaired without an operator if, in every group, an intact store and the retained logs
 * cover all committed entries. Otherwise the nodes keep their stores and report the damage.
 */
import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import type { Cluster } from '../cluster.js';
import type { Applied } from '../node/observer.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** Nodes rebuild one after another, and a read error counts only after ten seconds. */
const REPAIR_TIMEOUT_MS = 90_000;
const POLL_MS = 500;

export class Repair implements Invariant {
  readonly name = 'damage is repaired or kept';
  checks = 0;
  /** By group, the index that each node's current store has reached. */
  readonly #applied = new Map<GroupId, Map<NodeId, number>>();

  onOpened(node: NodeId, group: GroupId, machine: StateMachine): void {
    const byNode = this.#applied.get(group) ?? new Map<NodeId, number>();
    const { index } = machine.state.descriptor.applied;
    this.#applied.set(group, byNode.set(node, Math.max(index, byNode.get(node) ?? 0)));
  }

  onApplied(node: NodeId, group: GroupId, { machine, result }: Applied): void {
    this.onOpened(node, group, machine);
    if (result.merge) this.#merged.add(result.merge.request.source);
  }

  readonly #merged = new Set<GroupId>();

  onSetAside(node: NodeId, compacted: ReadonlyMap<GroupId, number>): void {
    for (const byNode of this.#applied.values()) byNode.delete(node);
    for (const [group, index] of compacted) {
      if (this.#merged.has(group)) continue;
      this.checks++;
      assertInvariant(
        this.name,
        Math.max(0, ...(this.#applied.get(group)?.values() ?? [])) >= index,
        () => `node ${node} set aside the only store with entry ${index} of group ${group}`,
      );
    }
  }

  /** Call when the faults have ended. Returns whether all damage was repaired. */
  async wait(cluster: Cluster): Promise<boolean> {
    const { nodes, timeline, coverage } = cluster;
    const findDamaged = () =>
      nodes.filter(
        ({ store, serving, running }) =>
          store.damage !== null ||
          !serving ||
          [...(running?.raftStore?.replicas.values() ?? [])].some((it) => it.quarantined),
      );
    const deadline = timeline.now + REPAIR_TIMEOUT_MS;
    while (cluster.violation === null && timeline.now < deadline) {
      for (const { store } of nodes) store.scrub();
      await cluster.run(timeline.now + POLL_MS);
      if (findDamaged().length > 0) continue;
      coverage.hit('damage: repaired');
      return true;
    }
    const ids = findDamaged().map(({ id }) => id);
    const isRepairable = cluster.groupIds.every(
      (group) => this.#merged.has(group) || isCovered(cluster, group),
    );
    if (isRepairable) cluster.fail(this.name, `nodes ${ids} were not repaired`);
    for (const { id, store, hasReportedDamage, retired } of nodes) {
      if (retired !== null) cluster.fail(this.name, `node ${id} gave up: ${retired}`);
      if (store.damage !== null && !hasReportedDamage)
        cluster.fail(this.name, `node ${id} has not reported its damage`);
    }
    coverage.hit('damage: beyond repair');
    return false;
  }
}

/** Whether the committed parts of the logs lead from an intact replica to the last commit. */
function isCovered({ nodes }: Cluster, group: GroupId): boolean {
  const replicas = nodes.flatMap(({ store, running }) => {
    const replica = running?.raftStore?.replicas.get(group);
    if (replica === undefined) return [];
    const from = running?.log?.lastCompacted(group)?.index ?? 0;
    return { from, to: replica.view().commit, isIntact: !store.damage && !replica.unavailable };
  });
  let reached = Math.max(-1, ...replicas.filter((it) => it.isIntact).map(({ to }) => to));
  for (const { from, to } of replicas.sort((a, b) => a.from - b.from)) {
    if (from > reached) return false;
    reached = Math.max(reached, to);
  }
  return reached >= 0;
}
