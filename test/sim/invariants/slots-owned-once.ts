/** Every slot has at most one owner per range epoch, and has an owner at the end of the run. */

import type { StateMachine } from '../../../src/kv/state-machine.js';
import { type GroupId, META_GROUP, type NodeId } from '../../../src/shard/ids.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import type { Applied } from '../node/observer.js';
import { assertInvariant, type Invariant } from './invariant.js';

export class SlotsOwnedOnce implements Invariant {
  readonly name = 'slots are owned once';
  checks = 0;
  readonly #owners = new Map<string, GroupId>();
  readonly #seen = new Set<string>();

  onOpened(_node: NodeId, group: GroupId, { state }: Pick<StateMachine, 'state'>): void {
    this.#check(group, state);
  }

  onApplied(_node: NodeId, group: GroupId, { machine }: Pick<Applied, 'machine'>): void {
    this.#check(group, machine.state);
  }

  #check(group: GroupId, { descriptor }: StateMachine['state']): void {
    if (group === META_GROUP) return;
    const { range, rangeEpoch } = descriptor;
    const seen = `${group}/${rangeEpoch}/${range.first}-${range.last}`;
    if (this.#seen.has(seen)) return;
    this.#seen.add(seen);
    for (let bucket = range.first; bucket <= range.last; bucket++) {
      this.checks++;
      const key = `${bucket} in range epoch ${rangeEpoch}`;
      const owner = this.#owners.get(key) ?? group;
      assertInvariant(this.name, owner === group, () => {
        return `bucket ${key} is owned by group ${owner} and by group ${group}`;
      });
      this.#owners.set(key, group);
    }
  }

  /** Asserts that the ranges cover every bucket. */
  assertCovers(ranges: readonly { readonly first: number; readonly last: number }[]): void {
    const covered = new Set<number>();
    for (const { first, last } of ranges) for (let at = first; at <= last; at++) covered.add(at);
    this.checks++;
    assertInvariant(this.name, covered.size === BUCKETS, () => {
      return `${BUCKETS - covered.size} buckets have no owner`;
    });
  }
}
