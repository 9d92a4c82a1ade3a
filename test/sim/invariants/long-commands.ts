/**
 * Once the load has stopped, no long command is running, and no grant or chunk is left. `CleanStores`
 * checks the stored records. Also counts what happens to shards while they have chunks.
 */

import type { LockTable } from '../../../src/kv/locks/lock-table.js';
import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { TraceEvent } from '../../../src/raft/types.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import { Coverage } from '../coverage.js';
import type { Applied } from '../node/observer.js';
import type { SimNode } from '../node/sim-node.js';
import type { Interceptor } from '../node/step-interceptors.js';
import type { Invariant } from './invariant.js';

export const CHUNK_PHASES = ['staged', 'half applied'] as const;
export const CHUNK_EVENTS = ['crash', 'failover', 'split', 'merge', 'move', 'snapshot'] as const;
type Phase = (typeof CHUNK_PHASES)[number];

const phasesOf = ({ chunks, intents }: LockTable): Phase[] =>
  Array.from(chunks.keys(), (id) =>
    intents.get(id)?.some(({ state }) => state === 'committed') ? 'half applied' : 'staged',
  );

export class LongCommands implements Invariant {
  readonly name = 'nothing is left of a command';
  checks = 0;
  readonly coverage = new Coverage();
  /** The phases of the attempts that have chunks in each replica. */
  readonly #phases = new Map<NodeId, Map<GroupId, readonly Phase[]>>();
  readonly #attempts = new Set<string>();
  /** The attempts that recovery has inquired about. */
  readonly #recovered = new Set<string>();

  readonly onStep: Interceptor = ({ name, id }) => {
    if (id === null) return false;
    this.#attempts.add(id);
    if (name === 'inquire') this.#recovered.add(id);
    else if ((name === 'apply' || name === 'drop') && this.#recovered.has(id))
      this.coverage.hit(`chunks: ${name} in recovery`);
    return false;
  };

  onStart(node: NodeId): void {
    this.#phases.set(node, new Map());
  }

  onDeath(node: NodeId): void {
    for (const group of this.#phases.get(node)?.keys() ?? []) this.#count('crash', node, group);
  }

  onOpened(node: NodeId, group: GroupId, { locks }: StateMachine): void {
    this.#phases.get(node)?.set(group, phasesOf(locks));
  }

  onTrace(node: NodeId, group: GroupId, event: TraceEvent): void {
    if (event.kind === 'role' && event.role === 'leader') this.#count('failover', node, group);
  }

  onWrite(node: NodeId, records: readonly LogRecord[]): void {
    for (const record of records) {
      if (record.kind === 'installed') this.#count('snapshot', node, record.group);
      else if (record.kind === 'tombstone') this.#phases.get(node)?.delete(record.group);
    }
  }

  onApplied(node: NodeId, group: GroupId, { result, machine }: Applied): void {
    if (result.split !== undefined) this.#count('split', node, group);
    this.onOpened(node, group, machine);
    if (result.merge !== undefined) this.#count('merge', node, group);
    if (result.payload?.kind === 'config') this.#count('move', node, group);
  }

  #count(event: (typeof CHUNK_EVENTS)[number], node: NodeId, group: GroupId): void {
    for (const phase of this.#phases.get(node)?.get(group) ?? [])
      this.coverage.hit(`chunks ${phase}: ${event}`);
  }

  /** Describes the first thing that is left, or returns null. */
  problem(nodes: readonly SimNode[]): string | null {
    this.checks++;
    for (const { id: node, running } of nodes) {
      for (const { name, phase } of running?.longCommands?.active.values() ?? [])
        return `node ${node} has a long ${name} that is ${phase}`;
      for (const replica of running?.raftStore?.replicas.values() ?? []) {
        const where = `group ${replica.group} on node ${node}`;
        if (replica.stateMachine?.locks.chunks.size) return `${where} has chunks`;
        if (replica.stateMachine?.locks.intents.size) return `${where} has intents or markers`;
        if (replica.isLeader && [...this.#attempts].some((id) => replica.holdsGrant(id)))
          return `${where} has a grant`;
      }
    }
    return null;
  }
}
