/**
 * A model of the shard leaders. They reconcile toward the desired state in small steps and report
 * their committed state, possibly late.
 */
import { expect } from 'vitest';
import { findMerge } from '../../../src/cluster/jobs/merges.js';
import type {
  ClusterMetadata,
  MergeRecord,
  ShardMember,
  ShardRecord,
  ShardReport,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { must } from '../../../src/common/assert.js';
import { logIndex, shardId, term } from '../../../src/shard/ids.js';

const toReport = ({
  preferredLeader: _,
  desired: __,
  pendingSplit: ___,
  ...fields
}: ShardRecord): ShardReport => fields;

export class ModelLeaders {
  /** The authoritative state, as committed in each shard's log. */
  readonly shards = new Map<number, ShardReport>();
  #nextReplica = 100;

  constructor(metadata: ClusterMetadata) {
    for (const shard of metadata.shards) this.shards.set(shard.id, toReport(shard));
  }

  /**
   * Takes one step for a shard, based on the given metadata. Returns false if there is nothing to
   * do.
   */
  step(id: number, metadata: ClusterMetadata): boolean {
    const shard = this.shards.get(id);
    const known = metadata.shards.find((candidate) => candidate.id === id);
    if (shard === undefined || known === undefined) return false;
    if (this.stepMerge(id, metadata)) return true;
    const { pendingSplit, desired } = known;
    // A merging shard does not split or change members.
    if (shard.mergeState.kind !== 'none') return false;
    const isStale = pendingSplit === null || shard.mergeState.attempt >= pendingSplit.attempt;
    if (!isStale && shard.range.first < pendingSplit.at && pendingSplit.at <= shard.range.last) {
      const rangeEpoch = shard.rangeEpoch + 1;
      const { first, last } = shard.range;
      this.shards.set(id, { ...shard, rangeEpoch, range: { first, last: pendingSplit.at - 1 } });
      const child = {
        ...shard,
        id: pendingSplit.child,
        rangeEpoch,
        range: { first: pendingSplit.at, last },
      };
      this.shards.set(pendingSplit.child, child);
      return true;
    }
    return desired !== null && this.#move(shard, desired);
  }

  #move(shard: ShardReport, desired: readonly { node: number; role: 'voter' | 'learner' }[]) {
    const has = (node: number) => shard.members.some((member) => member.node === node);
    const missing = desired.find((placement) => !has(placement.node));
    let members: readonly ShardMember[];
    let { nextReplica } = shard;
    if (missing !== undefined) {
      const replica = this.#nextReplica++;
      nextReplica = replica + 1;
      members = [...shard.members, { replica, node: missing.node, role: 'learner' }];
    } else {
      const desiredRole = (node: number) =>
        desired.find((placement) => placement.node === node)?.role;
      // Outgoing voters are demoted before they are removed.
      const swapped = shard.members.map((candidate) => ({
        ...candidate,
        role: desiredRole(candidate.node) ?? 'learner',
      }));
      const isSwapped = JSON.stringify(swapped) === JSON.stringify(shard.members);
      members = isSwapped ? swapped.filter(({ node }) => desiredRole(node) !== undefined) : swapped;
    }
    if (JSON.stringify(members) === JSON.stringify(shard.members)) return false;
    const membersEpoch = shard.membersEpoch + 1;
    this.shards.set(shard.id, { ...shard, members, membersEpoch, nextReplica });
    return true;
  }

  /** Takes one step of the merge attempt in the given, possibly stale, metadata. */
  stepMerge(id: number, metadata: ClusterMetadata): boolean {
    const shard = this.shards.get(id);
    const merge = findMerge(metadata, id);
    if (shard === undefined || merge === undefined) return false;
    const { attempt, phase } = merge;
    if (phase === 'abort') return this.#release(shard, attempt);
    if (phase === 'commit') return id === merge.target && this.#commitMerge(shard, merge);
    if (shard.mergeState.kind !== 'none' || shard.mergeState.attempt >= attempt) return false;
    if (id === merge.target) {
      const mergeState = { kind: 'held', attempt, partner: shardId(merge.source) } as const;
      this.shards.set(id, { ...shard, mergeState });
      return true;
    }
    const target = metadata.shards.find((candidate) => candidate.id === merge.target);
    if (target?.mergeState.kind !== 'held' || target.mergeState.attempt !== attempt) return false;
    const at = { index: logIndex(100), term: term(6) };
    const mergeState = { kind: 'frozen', attempt, partner: shardId(merge.target), at } as const;
    this.shards.set(id, { ...shard, mergeState, rangeEpoch: shard.rangeEpoch + 1 });
    return true;
  }

  #release(shard: ShardReport, attempt: number): boolean {
    const { kind, attempt: lastAttempt } = shard.mergeState;
    if (kind === 'none' ? lastAttempt >= attempt : lastAttempt !== attempt) return false;
    const rangeEpoch = shard.rangeEpoch + (kind === 'frozen' ? 1 : 0);
    this.shards.set(shard.id, { ...shard, rangeEpoch, mergeState: { kind: 'none', attempt } });
    return true;
  }

  #commitMerge(target: ShardReport, { attempt, source: id }: MergeRecord): boolean {
    if (target.mergeState.kind !== 'held' || target.mergeState.attempt !== attempt) return false;
    const source = must(this.shards.get(id), `source ${id} of a committed merge`);
    expect(source.mergeState).toMatchObject({ kind: 'frozen', attempt });
    const [low, high] =
      target.range.first < source.range.first ? [target, source] : [source, target];
    expect(low.range.last + 1).toBe(high.range.first);
    this.shards.delete(id);
    this.shards.set(target.id, {
      ...target,
      range: { first: low.range.first, last: high.range.last },
      rangeEpoch: Math.max(target.rangeEpoch, source.rangeEpoch) + 1,
      mergeState: { kind: 'none', attempt },
    });
    return true;
  }

  /** The commit request that a source's leader sends, or null if the shard is not frozen. */
  commitRequest(id: number): MetaCommand | null {
    const source = this.shards.get(id);
    if (source?.mergeState.kind !== 'frozen') return null;
    return { op: 'commit-merge', attempt: source.mergeState.attempt, source };
  }

  report(id: number): MetaCommand {
    const shard = must(this.shards.get(id), `shard ${id}`);
    return { op: 'report-shard', shard };
  }

  /** Steps and reports all shards until the metadata stops changing. */
  converge(metadata: ClusterMetadata, apply = applyMetaCommand): ClusterMetadata {
    let current = metadata;
    for (let before: ClusterMetadata | null = null; before !== current;) {
      before = current;
      current = this.round(current, apply);
    }
    return current;
  }

  /** Steps and reports every shard once. */
  round(metadata: ClusterMetadata, apply = applyMetaCommand): ClusterMetadata {
    let current = metadata;
    for (const id of [...this.shards.keys()]) {
      while (this.step(id, current));
      const commitRequest = this.commitRequest(id);
      if (commitRequest !== null) current = apply(current, commitRequest).metadata;
      if (this.shards.has(id)) current = apply(current, this.report(id)).metadata;
    }
    return current;
  }
}
