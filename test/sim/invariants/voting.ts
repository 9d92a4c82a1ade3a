/**
 * Records the configuration under which each entry was committed: the leader's at that time. An
 * entry that follows a configuration change may commit before the change is applied, in which case
 * the old quorum counts (Ongaro 2014, section 4.1).
 */

import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { ConfState, TraceEvent } from '../../../src/raft/types.js';
import type { GroupId, NodeId, ReplicaId } from '../../../src/shard/ids.js';
import { type ReplicaLocation, toRaftMembers } from '../../../src/shard/members.js';
import type { Watcher } from '../node/observer.js';

/** `outgoing` is empty unless the configuration is joint. */
export interface VoterSets {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
}

interface GroupVoting {
  readonly nodes: Map<ReplicaId, NodeId>;
  committed: number;
  /** Each configuration applies from its index until the next one. */
  readonly history: { readonly from: number; readonly members: ConfState }[];
}

const isMajority = (nodes: readonly NodeId[], holds: (node: NodeId) => boolean): boolean =>
  nodes.length === 0 || 2 * nodes.filter(holds).length > nodes.length;

export const isQuorum = (
  { voters, outgoing }: VoterSets,
  holds: (node: NodeId) => boolean,
): boolean => isMajority(voters, holds) && isMajority(outgoing, holds);

export class VotingHistory implements Watcher {
  readonly #groups = new Map<GroupId, GroupVoting>();
  readonly #activeConfigs = new Map<string, ConfState>();
  readonly #leaders = new Set<string>();

  #groupState(group: GroupId): GroupVoting {
    let state = this.#groups.get(group);
    if (state === undefined) {
      state = { nodes: new Map(), committed: 0, history: [] };
      this.#groups.set(group, state);
    }
    return state;
  }

  onStart(node: NodeId): void {
    for (const key of [...this.#leaders]) if (key.startsWith(`${node}/`)) this.#leaders.delete(key);
  }

  onOpened(node: NodeId, group: GroupId, machine: StateMachine): void {
    const { descriptor } = machine.state;
    const { nodes } = this.#groupState(group);
    for (const member of descriptor.members) nodes.set(member.replica, member.node);
    this.#activeConfigs.set(`${node}/${group}`, toRaftMembers(descriptor));
  }

  /** Records the nodes of new members. */
  onPlaced(group: GroupId, placed: readonly ReplicaLocation[]): void {
    const { nodes } = this.#groupState(group);
    for (const { replica, node } of placed) nodes.set(replica, node);
  }

  onTrace(node: NodeId, group: GroupId, event: TraceEvent): void {
    const key = `${node}/${group}`;
    if (event.kind === 'config') this.#activeConfigs.set(key, event.members);
    else if (event.kind === 'role') {
      if (event.role === 'leader') this.#leaders.add(key);
      else this.#leaders.delete(key);
    } else if (event.kind === 'commit' && this.#leaders.has(key)) {
      this.#onCommit(group, event.index, this.#activeConfigs.get(key));
    }
  }

  #onCommit(group: GroupId, to: number, members: ConfState | undefined): void {
    const state = this.#groupState(group);
    if (members === undefined || to <= state.committed) return;
    if (state.history.at(-1)?.members !== members) {
      state.history.push({ from: state.committed + 1, members });
    }
    state.committed = to;
  }

  /** Returns null if no leader was seen to commit the index. */
  at(group: GroupId, index: number): VoterSets | null {
    const { nodes, committed, history } = this.#groupState(group);
    if (index > committed) return null;
    const found = history.findLast(({ from }) => from <= index);
    if (found === undefined) return null;
    const toNodes = (replicas: readonly ReplicaId[]): NodeId[] =>
      replicas.flatMap((replica) => nodes.get(replica) ?? []);
    const { voters, outgoing } = found.members;
    return { voters: toNodes(voters), outgoing: toNodes(outgoing) };
  }
}
