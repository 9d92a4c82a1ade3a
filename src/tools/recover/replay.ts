/**
 * Advances every stored replica as far as the logs of all survivors allow, in memory. The result on
 * one node depends only on its own store and on the WALs, so it can be repeated after other nodes'
 * stores have been rewritten.
 *
 * @see docs/internals/repair.md#disaster-recovery
 */

import { formerReplicasByGroup } from '../../cluster/membership/identity-file.js';
import { initialMetadata } from '../../cluster/membership/initial-groups.js';
import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { MetadataState, openStateMachine } from '../../cluster/metadata/metadata-state.js';
import { assert, must } from '../../common/assert.js';
import { decodeEntry } from '../../kv/entry/codec.js';
import { EntryVersionError } from '../../kv/entry/errors.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import type { StateMachine } from '../../kv/state-machine.js';
import { nextConfState } from '../../raft/confchange.js';
import type { ConfChange, EntryId } from '../../raft/types.js';
import { applyConfChange } from '../../raftstore/replica/conf-change.js';
import { INITIAL_LOG_INDEX } from '../../shard/bootstrap.js';
import type { Descriptor, Member } from '../../shard/descriptor.js';
import { type GroupId, groupId, logIndex, META_GROUP } from '../../shard/ids.js';
import { toRaftMembers } from '../../shard/members.js';
import { canCommitMerge } from '../../shard/merge.js';
import { isStoreCorruption, StoreFailed } from '../../storage/engine/ordered-store.js';
import type { LogEntry, RestoredGroup } from '../../storage/wal/log.js';
import { type DroppedWrite, dropTransactions } from './in-doubt.js';
import { findDamage, UNTRUSTED } from './quarantined.js';
import type { Survivor } from './survivor.js';

const PAGE_BYTES = 1024 * 1024;

/** One node's state of a group. */
export interface Copy {
  readonly survivor: Survivor;
  /** The real group ID. The descriptor has a temporary one if the node had another copy of the group. */
  readonly group: GroupId;
  readonly machine: StateMachine;
  /** The state machine's live descriptor, which changes as entries are applied. */
  readonly descriptor: Descriptor;
  /** The range epoch without the entries that a lost leader may have overwritten. */
  committedEpoch: number;
  /** Whether the survivors are a quorum of every configuration since the last known commit. */
  hasQuorum: boolean;
  /** Created by a split that may have been overwritten, so the group's logs may not belong to it. */
  readonly isTentative: boolean;
  /** Holds data of a quarantined replica, which passed verification but may have diverged. */
  wasQuarantined: boolean;
  /** Set once the copy has stopped before a failing entry. */
  droppedWrites?: readonly DroppedWrite[];
}

/** Why a copy cannot follow its log to the end. */
export interface ReplayFailure {
  readonly node: number;
  readonly shard: number;
  /** The entry that cannot be applied, or null if the stored data is damaged. */
  readonly index: number | null;
  /** The end of the most up-to-date surviving log. */
  readonly lastIndex: number;
  readonly reason: string;
}

interface SurvivingLog extends RestoredGroup {
  readonly survivor: Survivor;
}

/** Returns the group's logs, the most up-to-date first (Raft dissertation, section 3.6.1). */
export function findLogs(survivors: readonly Survivor[], group: GroupId): SurvivingLog[] {
  return survivors
    .flatMap((survivor) => {
      const log = survivor.log.restored.groups.get(group);
      return log ? { ...log, survivor } : [];
    })
    .sort((a, b) => b.last.term - a.last.term || b.last.index - a.last.index);
}

function hasEntry(log: RestoredGroup, { index, term }: EntryId): boolean {
  return log.termAt(index) === term;
}

/** Whether a log proves that the entry is committed. */
const isCommitted = (logs: readonly SurvivingLog[], entry: EntryId): boolean =>
  logs.some((log) =>
    entry.index <= log.lastCompacted.index
      ? entry.term === log.lastCompacted.term
      : entry.index <= log.hardState.commit && hasEntry(log, entry),
  );

/** Counts replicas, not nodes: a node that has destroyed its replica has lost what it acknowledged. */
function hasQuorum(
  survivors: readonly Survivor[],
  group: GroupId,
  { members }: Descriptor,
): boolean {
  const survives = ({ node, replica }: Member): boolean => {
    const survivor = survivors.find((candidate) => candidate.node === node);
    if (survivor === undefined) return false;
    const { groups, tombstones } = survivor.log.restored;
    const former = formerReplicasByGroup(survivor.dataDir.identity).get(group) ?? 0;
    return (
      replica > Math.max(former, tombstones.get(group) ?? 0) &&
      replica >= (groups.get(group)?.replica ?? 0)
    );
  };
  const isMajority = (voters: readonly Member[]) =>
    2 * voters.filter(survives).length > voters.length;
  const outgoing = members.filter((member) => member.outgoing === 'voter');
  return (
    isMajority(members.filter(({ role }) => role === 'voter')) &&
    (outgoing.length === 0 || isMajority(outgoing))
  );
}

/** The replay of one node. */
export class Replay {
  readonly survivor: Survivor;
  /** Keyed by the group ID in the store, which may be a temporary one. */
  readonly copies = new Map<GroupId, Copy>();
  readonly damaged: Descriptor[] = [];
  readonly #survivors: readonly Survivor[];
  readonly #failures: readonly ReplayFailure[];
  readonly #meta = new MetadataState(initialMetadata('', new Map(), [], 1));
  /** IDs that a split child must not take: the store has such a replica, or is about to delete one. */
  readonly #usedIds: Set<GroupId>;
  #nextTemporaryId = 2 ** 31;

  /** @param failures - What earlier replays ran into. This replay stops before each failure. */
  constructor(
    survivor: Survivor,
    survivors: readonly Survivor[],
    failures: readonly ReplayFailure[],
  ) {
    this.survivor = survivor;
    this.#survivors = survivors;
    this.#failures = failures.filter(({ node }) => node === survivor.node);
    this.#usedIds = new Set(survivor.state.descriptors.keys());
  }

  /** Meaningful if `copies` has the metadata group. */
  get metadata(): ClusterMetadata {
    return this.#meta.metadata;
  }

  /** Returns an ID for a replica that is never stored. */
  temporaryId(): GroupId {
    return groupId(this.#nextTemporaryId++);
  }

  /**
   * Returns the first new failure, after which the store must be reopened, or null.
   *
   * @param options.trustsVerified - Uses quarantined replicas that pass verification.
   */
  async run({ trustsVerified = false } = {}): Promise<ReplayFailure | null> {
    for (const [group, descriptor] of [...this.survivor.state.descriptors]) {
      try {
        if (this.#stopsAt(group, null)) this.damaged.push(descriptor);
        else await this.#open(group, descriptor, trustsVerified);
      } catch (error) {
        return this.#toFailure(group, null, error);
      }
    }
    // A merge waits for its source, which another group's split may have yet to create.
    for (let hasAdvanced = true; hasAdvanced;) {
      hasAdvanced = false;
      for (const copy of this.copies.values()) {
        const before = copy.descriptor.applied.index;
        const failure = await this.#advance(copy);
        if (failure !== null) return failure;
        hasAdvanced ||= copy.descriptor.applied.index > before;
      }
    }
    return null;
  }

  /** Whether the group is in `damaged` only for want of `trustsVerified`. */
  isUntrusted(group: GroupId): boolean {
    return this.#failures.some(
      ({ shard, reason }) => shard === group && reason.endsWith(UNTRUSTED),
    );
  }

  #stopsAt(group: GroupId, index: number | null): boolean {
    return this.#failures.some((failure) => failure.shard === group && failure.index === index);
  }

  #toFailure(shard: GroupId, index: number | null, error: unknown): ReplayFailure {
    const isDamage = index === null && isStoreCorruption(error);
    if ((error instanceof StoreFailed && !isDamage) || error instanceof EntryVersionError)
      throw error;
    const lastIndex = findLogs(this.#survivors, shard)[0]?.last.index ?? 0;
    return { node: this.survivor.node, shard, index, lastIndex, reason: String(error) };
  }

  async #open(group: GroupId, descriptor: Descriptor, trustsVerified: boolean): Promise<void> {
    const { survivor } = this;
    const { state, options } = survivor;
    const wasQuarantined = descriptor.state === 'quarantined';
    if (wasQuarantined && !state.corrupt.has(group)) {
      const damage = await findDamage(survivor, group);
      if (damage !== null || !trustsVerified) throw new Error(damage ?? UNTRUSTED);
      state.shard(group).update({ state: 'live' });
    }
    if (descriptor.state !== 'live' || state.corrupt.has(group))
      throw new Error(state.corrupt.get(group) ?? `the replica is ${descriptor.state}`);
    const machine = await openStateMachine(group, this.#meta, {
      state: state.shard(group),
      history: options,
      mergeSource: (source) => this.copies.get(source)?.machine,
    });
    assert(group !== META_GROUP || this.#meta.hasLocalReplica, 'the metadata must be stored');
    this.copies.set(group, {
      survivor,
      group,
      machine,
      descriptor,
      committedEpoch: descriptor.rangeEpoch,
      hasQuorum: hasQuorum(this.#survivors, group, descriptor),
      isTentative: false,
      wasQuarantined,
    });
  }

  /** Applies one page of the best log that continues the copy. */
  async #advance(copy: Copy): Promise<ReplayFailure | null> {
    const { group, descriptor } = copy;
    const logs = findLogs(this.#survivors, group);
    const log = logs.find((candidate) => hasEntry(candidate, descriptor.applied));
    const next = logIndex(descriptor.applied.index + 1);
    if (copy.isTentative || log === undefined || next > log.last.index) return null;
    const entries = await log.survivor.log.entries(group, next, log.last.index, PAGE_BYTES);
    // If a log leads up to the best one, its entries until then are committed (Log Matching).
    const [best = log] = logs;
    const joinsAt = hasEntry(log, best.lastCompacted) ? best.lastCompacted.index : 0;
    for (const entry of must(entries, 'the entries of a stopped node')) {
      if (this.#stopsAt(group, entry.index)) {
        copy.droppedWrites ??= dropTransactions(copy.machine, entry);
        break;
      }
      try {
        if (!(await this.#apply(copy, entry, entry.index <= joinsAt || isCommitted(logs, entry))))
          break;
      } catch (error) {
        const isDamaged = this.survivor.state.corrupt.has(descriptor.shard);
        return this.#toFailure(group, isDamaged ? null : entry.index, error);
      }
      if (entry.index === joinsAt) break;
    }
    return null;
  }

  /** Returns false if the entry is a merge whose source is not frozen on this node. */
  async #apply(copy: Copy, entry: LogEntry, isKnownCommitted: boolean): Promise<boolean> {
    const { group, machine, descriptor } = copy;
    const payload = entry.kind === 'normal' ? decodeEntry(entry.bytes) : null;
    if (payload?.kind === 'commitMerge' && canCommitMerge(descriptor, payload.request)) {
      const source = this.copies.get(payload.request.source)?.descriptor.mergeState;
      const { attempt, frozenAt } = payload.request;
      if (
        source?.kind !== 'frozen' ||
        source.attempt !== attempt ||
        source.at.term !== frozenAt.term
      )
        return false;
    }
    const local = payload === null ? entry : { ...entry, payload: this.#localize(copy, payload) };
    await machine.prefetch(local);
    const result = machine.apply(local);
    if (entry.kind === 'config') applyConfig(copy, result.payload);
    if (result.merge) {
      const { source } = result.merge.request;
      if (this.copies.get(source)?.wasQuarantined) copy.wasQuarantined = true;
      this.copies.delete(source);
    }
    const child = result.split && payload?.kind === 'split' ? payload.request.child : null;
    const isCertain = isKnownCommitted || (child !== null && this.#wasSplit(group, entry, child));
    // The metadata group has decided a merge before it is logged.
    if (isCertain || result.merge) copy.committedEpoch = descriptor.rangeEpoch;
    copy.hasQuorum = (isCertain || copy.hasQuorum) && hasQuorum(this.#survivors, group, descriptor);
    if (child !== null)
      this.#addChild(copy, child, must(result.split?.stateMachine, 'a split child'), isCertain);
    return true;
  }

  /** Makes a split create its child, even if this node has left either group or has both. */
  #localize({ machine, descriptor }: Copy, payload: EntryPayload): EntryPayload {
    if (payload.kind !== 'split') return payload;
    const { request } = payload;
    const child = this.#usedIds.has(request.child) ? this.temporaryId() : request.child;
    machine.state.update({ replica: must(descriptor.members[0], 'a member').replica });
    this.survivor.state.expectSplitChild(child);
    return { ...payload, request: { ...request, child } };
  }

  /** Commit indexes are stored lazily, but only a node that applies a split starts the child's log. */
  #wasSplit(parent: GroupId, entry: EntryId, child: GroupId): boolean {
    return findLogs(this.#survivors, parent).some(
      (log) =>
        hasEntry(log, entry) &&
        log.survivor.log.restored.groups.get(child)?.lastCompacted.index === INITIAL_LOG_INDEX,
    );
  }

  #addChild(parent: Copy, group: GroupId, machine: StateMachine, isCertain: boolean): void {
    const { descriptor } = machine.state;
    this.#usedIds.add(group);
    if (this.#stopsAt(group, null)) {
      this.damaged.push(descriptor);
      return;
    }
    const [best] = findLogs(this.#survivors, parent.group);
    const isInBestLog = best !== undefined && hasEntry(best, parent.descriptor.applied);
    this.copies.set(descriptor.shard, {
      ...parent,
      group,
      machine,
      descriptor,
      hasQuorum:
        (isCertain || (parent.hasQuorum && isInBestLog)) &&
        hasQuorum(this.#survivors, group, descriptor),
      isTentative: !isCertain,
    });
  }
}

function applyConfig({ machine, descriptor }: Copy, payload: EntryPayload | null): void {
  const members = toRaftMembers(descriptor);
  const raft = {
    applyConfChange(change: ConfChange) {
      const next = nextConfState(members, change);
      return next.ok ? next.members : members;
    },
  };
  machine.state.update(applyConfChange(raft, descriptor, payload, descriptor.applied.index));
}
