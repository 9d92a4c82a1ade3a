/**
 * Entries the WAL reported as durable survive any crash. A write acknowledged to a client is on the
 * disks of a quorum (of both configurations, during joint consensus). Source: Ongaro 2014 (thesis),
 * sections 3.8 and 10.2.1.
 */

import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { TraceEvent } from '../../../src/raft/types.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import type { Log } from '../../../src/storage/wal/log.js';
import type { LogMirror } from '../node/log-mirror.js';
import type { Applied } from '../node/observer.js';
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';
import { isQuorum, VotingHistory } from './voting.js';

interface Entry {
  readonly group: GroupId;
  readonly index: number;
  readonly term: number;
  readonly bytes: Uint8Array;
  readonly voters: readonly NodeId[];
}

export interface DurabilityDeps {
  readonly mirror: LogMirror;
  /** Whether these WAL bytes would survive a power cut on the node now. */
  readonly onDisk: (node: NodeId, bytes: Uint8Array) => boolean;
}

/** Searching the disks is slow, so do it for one in this many acknowledgments. */
const SAMPLE_INTERVAL = 8;
const MAX_TRACKED_REQUESTS = 4096;

export class AcknowledgedIsDurable implements Invariant {
  readonly name = 'acknowledged is durable';
  checks = 0;
  readonly #deps: DurabilityDeps;
  readonly #entries = new Map<string, Entry[]>();
  /** Highest index applied by any replica of each group. */
  readonly #applied = new Map<GroupId, number>();
  readonly #voting = new VotingHistory();
  /** Highest index flushed to the store, per node and group. The WAL may be compacted up to it. */
  readonly #stored = new Map<string, number>();
  #acknowledged = 0;

  constructor(deps: DurabilityDeps) {
    this.#deps = deps;
  }

  onStart(node: NodeId): void {
    this.#voting.onStart(node);
  }

  onOpened(node: NodeId, group: GroupId, machine: StateMachine): void {
    this.#voting.onOpened(node, group, machine);
  }

  onTrace(node: NodeId, group: GroupId, event: TraceEvent): void {
    this.#voting.onTrace(node, group, event);
  }

  onReleased(node: NodeId, group: GroupId, index: number): void {
    this.#stored.set(`${node}/${group}`, index);
  }

  /** Must run before the mirror is reset to the restored log. */
  onRestored(node: NodeId, log: Log): void {
    for (const [group, restored] of log.restored.groups) {
      const mirror = this.#deps.mirror.get(node, group);
      const terms = new Map(
        Array.from(restored.entries, (entry) => [entry.index as number, entry.term]),
      );
      for (const [index, { term }] of mirror.durable) {
        if (index <= restored.lastCompacted.index) continue;
        this.checks++;
        assertInvariant(this.name, terms.get(index) === term, () => {
          const found = terms.get(index) ?? 'nothing';
          return `node ${node} reported index ${index} of group ${group} in term ${term} as durable; after restart it holds ${found}`;
        });
      }
    }
  }

  onApplied(_node: NodeId, group: GroupId, { entry, result, machine }: Applied): void {
    const { payload } = result;
    if (payload?.kind === 'config') this.#voting.onPlaced(group, payload.placed);
    if (payload?.kind !== 'writes' || entry.index <= (this.#applied.get(group) ?? 0)) return;
    this.#applied.set(group, entry.index);
    const { members } = machine.state.descriptor;
    const voters = members.filter((member) => member.role === 'voter').map((member) => member.node);
    const { index, term, bytes } = entry;
    for (const { requestId } of payload.batches) {
      if (requestId === null) continue;
      const key = requestKey(requestId);
      const entries = this.#entries.get(key) ?? [];
      entries.push({ group, index, term, bytes, voters });
      this.#entries.set(key, entries);
    }
    if (this.#entries.size <= MAX_TRACKED_REQUESTS) return;
    for (const key of [...this.#entries.keys()].slice(0, MAX_TRACKED_REQUESTS / 2))
      this.#entries.delete(key);
  }

  onOutcome({ result, requestId, client }: Pick<Outcome, 'result' | 'requestId' | 'client'>): void {
    if (result !== 'ok' || requestId === null) return;
    const sampled = this.#acknowledged++ % SAMPLE_INTERVAL === 0;
    for (const entry of this.#entries.get(requestKey(requestId)) ?? []) {
      this.checks++;
      const { group, index, voters } = entry;
      const voting = this.#voting.at(group, index) ?? { voters, outgoing: [] };
      const holds = (node: NodeId): boolean => this.#holds(node, entry, sampled);
      assertInvariant(this.name, isQuorum(voting, holds), () => {
        const allVoters = [...new Set([...voting.voters, ...voting.outgoing])];
        const outgoing = voting.outgoing.length > 0 ? ` and [${voting.outgoing}]` : '';
        return `request ${requestId.sequence} of client ${client} was acknowledged (group ${group}, index ${index}), but only nodes [${allVoters.filter(holds)}] of [${voting.voters}]${outgoing} hold it`;
      });
    }
  }

  #holds(node: NodeId, { group, index, term, bytes }: Entry, sampled: boolean): boolean {
    const mirror = this.#deps.mirror.get(node, group);
    if (index <= mirror.lastCompacted || index <= mirror.removedUpTo) return true;
    if (mirror.durable.get(index)?.term !== term) return false;
    const isStored = index <= (this.#stored.get(`${node}/${group}`) ?? 0);
    return isStored || !sampled || this.#deps.onDisk(node, bytes);
  }
}

const requestKey = ({ session, sequence }: { session: string; sequence: number }): string =>
  `${session}/${sequence}`;
