/**
 * The WAL's in-memory state for all groups. Both new and replayed records are applied here, so a
 * record has the same effect in either case.
 */
import { unreachable } from '../../common/assert.js';
import type { GroupId, LogIndex, ReplicaId } from '../../common/ids.js';
import { ZERO_INDEX, ZERO_TERM } from '../../common/ids.js';
import type { EntryId, HardState } from '../../raft/types.js';
import { GroupLog } from './group-log.js';
import type { RestoredGroup, RestoredLog } from './log.js';
import { type EntryRange, pickRefs } from './reader.js';
import type { EntryRef, MetaRef, Owner } from './refs.js';

const NO_HARD_STATE: HardState = { term: ZERO_TERM, vote: null, commit: ZERO_INDEX };

export class LogState {
  readonly groups = new Map<GroupId, GroupLog>();
  /** The newest tombstone of each group. Kept forever, because replica IDs must not be reused. */
  readonly tombstones = new Map<GroupId, MetaRef>();

  append(owner: Owner, refs: readonly EntryRef[]): void {
    this.#getOrCreate(owner)?.append(refs);
  }

  copy(owner: Owner, ref: EntryRef): void {
    this.#getOrCreate(owner)?.copy(ref);
  }

  meta(ref: MetaRef): void {
    const { record } = ref;
    if (record.kind === 'tombstone') {
      this.#applyTombstone(record, ref);
      return;
    }
    const log = this.#getOrCreate(record);
    if (log === null) return;
    switch (record.kind) {
      case 'hard-state':
        log.hardState = ref;
        return;
      case 'floor':
        log.advanceCompactionPoint({ index: record.index, term: record.term }, ref);
        return;
      case 'snapshot':
        log.installSnapshot(record, ref);
        return;
      case 'installed':
        log.finishSnapshot(record.index);
        return;
      default:
        unreachable(record);
    }
  }

  /** Returns the replica's log, or null if the replica was removed or replaced. */
  find(owner: Owner): GroupLog | null {
    const log = this.groups.get(owner.group);
    return log !== undefined && log.replica === owner.replica ? log : null;
  }

  hold(group: GroupId, index: LogIndex | null): void {
    this.groups.get(group)?.hold(index);
  }

  groupState(group: GroupId): RestoredGroup | null {
    const log = this.groups.get(group);
    return log === undefined ? null : restoreGroup(log);
  }

  lastCompacted(group: GroupId): EntryId | null {
    return this.groups.get(group)?.lastCompacted ?? null;
  }

  liveBytes(group: GroupId): number {
    return this.groups.get(group)?.bytes ?? 0;
  }

  /** Returns null if the group is unknown or part of the range has been compacted. */
  pick(group: GroupId, range: EntryRange): EntryRef[] | null {
    const log = this.groups.get(group);
    return log === undefined ? null : pickRefs(log, range);
  }

  restored(tornTail: RestoredLog['tornTail']): RestoredLog {
    const groups = new Map<GroupId, RestoredGroup>();
    for (const log of this.groups.values()) groups.set(log.group, restoreGroup(log));
    const tombstones = new Map<GroupId, ReplicaId>();
    for (const [group, ref] of this.tombstones) tombstones.set(group, ref.record.replica);
    return { groups, tombstones, tornTail };
  }

  /**
   * A newer replica ID replaces the group's log. Returns null for an older or tombstoned replica.
   */
  #getOrCreate(owner: Owner): GroupLog | null {
    const { group, replica } = owner;
    const log = this.groups.get(group);
    if (log !== undefined && log.replica === replica) return log;
    const tombstone = this.tombstones.get(group);
    if (tombstone !== undefined && replica <= tombstone.record.replica) return null;
    if (log !== undefined && replica < log.replica) return null;
    const created = new GroupLog(group, replica);
    this.groups.set(group, created);
    return created;
  }

  #applyTombstone(owner: Owner, ref: MetaRef): void {
    const tombstone = this.tombstones.get(owner.group);
    if (tombstone !== undefined && tombstone.record.replica > owner.replica) return;
    this.tombstones.set(owner.group, ref);
    const log = this.groups.get(owner.group);
    if (log !== undefined && log.replica <= owner.replica) this.groups.delete(owner.group);
  }
}

function restoreGroup(log: GroupLog): RestoredGroup {
  const entries: RestoredGroup['entries'][number][] = [];
  for (let i = log.lastCompacted.index + 1; i <= log.last; i++) {
    const ref = log.get(i);
    if (ref === undefined) continue;
    entries.push({ index: i as LogIndex, term: ref.term, kind: ref.kind, size: ref.size });
  }
  const hard = log.hardState?.record;
  const snapshot = log.snapshotRef?.record;
  return {
    group: log.group,
    replica: log.replica,
    hardState: hard?.kind === 'hard-state' ? hard.state : NO_HARD_STATE,
    lastCompacted: log.lastCompacted,
    entries,
    snapshot: snapshot?.kind === 'snapshot' ? snapshot : null,
  };
}
