/**
 * Assigns one connection's data commands to lanes, so that each runs after those that its `Ordering` names.
 *
 * - The **sequential lane** has the `sequential` commands. It never overlaps the other lanes.
 * - A **bucket lane** has the single-slot commands of one bucket, so its groups stay within one shard.
 * - The **multi-slot lane** has commands on several slots, such as MGET, and the later commands on
 *   any of those slots.
 *
 * While the multi-slot lane has a command on a slot, the bucket's lane gets no new commands on that slot.
 * It therefore holds only earlier ones, and the multi-slot lane keeps the order by waiting for them.
 */

import type { Slot } from '../../shard/ids.js';
import { slotToBucket } from '../../shard/slot.js';
import { Lane, type PendingCommand } from './lane.js';
import { isPerSlot } from './ordering.js';

const NO_SLOTS: readonly Slot[] = [];

const slotsOf = ({ ordering }: PendingCommand): readonly Slot[] =>
  isPerSlot(ordering) ? ordering : NO_SLOTS;

/** The commands that the multi-slot lane has on one slot. */
interface Claim {
  commands: number;
  /** How many of them also use other slots. */
  multiSlotCommands: number;
}

export class LaneTable {
  readonly sequentialLane = new Lane(null);
  /** Only those that have commands. */
  readonly #bucketLanes = new Map<number, Lane>();
  /** Null while it has no commands. */
  #multiSlotLane: Lane | null = null;
  readonly #claims = new Map<Slot, Claim>();
  /** The number of commands that the bucket lanes have on each slot. */
  readonly #inBucketLanes = new Map<Slot, number>();
  /**
   * Until this `sequential` command completes, all later commands join its lane. Otherwise, alternating
   * between the two kinds would cost a round trip per command.
   */
  #lastSequential: PendingCommand | null = null;

  /** Appends a command to its lane. Returns null if it is a barrier, or must wait until the lanes are empty. */
  add(command: PendingCommand): Lane | null {
    const lane = this.#choose(command);
    if (lane === null) return null;
    lane.push(command);
    if (command.ordering === 'sequential') this.#lastSequential = command;
    if (lane === this.#multiSlotLane) this.#claim(command);
    else if (lane.bucket !== null) this.#countInBucketLane(command, 1);
    return lane;
  }

  #choose({ ordering }: PendingCommand): Lane | null {
    if (ordering === 'barrier') return null;
    if (ordering === 'sequential' || this.#lastSequential !== null) {
      const areOthersEmpty = this.#bucketLanes.size === 0 && this.#multiSlotLane === null;
      return areOthersEmpty ? this.sequentialLane : null;
    }
    if (this.sequentialLane.head !== null) return null;
    const slot = ordering[0] as Slot;
    const claim = this.#claims.get(slot);
    // Only single-slot commands still hold the claim. If each new one joined them, a busy slot
    // would stay in the multi-slot lane forever.
    if (ordering.length === 1 && claim?.multiSlotCommands === 0) return null;
    if (ordering.length > 1 || claim !== undefined) {
      this.#multiSlotLane ??= new Lane(null);
      return this.#multiSlotLane;
    }
    const bucket = slotToBucket(slot);
    const lane = this.#bucketLanes.get(bucket) ?? new Lane(bucket);
    this.#bucketLanes.set(bucket, lane);
    return lane;
  }

  /** Removes the first command of a lane, which must not be empty. */
  shift(lane: Lane): PendingCommand {
    const command = lane.shift();
    if (command === this.#lastSequential) this.#lastSequential = null;
    if (lane === this.#multiSlotLane) {
      this.#release(command);
      if (lane.head === null) this.#multiSlotLane = null;
    } else if (lane.bucket !== null) {
      this.#countInBucketLane(command, -1);
      if (lane.head === null) this.#bucketLanes.delete(lane.bucket);
    }
    return command;
  }

  #claim(command: PendingCommand): void {
    const slots = slotsOf(command);
    for (const slot of slots) {
      const claim = this.#claims.get(slot) ?? { commands: 0, multiSlotCommands: 0 };
      claim.commands++;
      if (slots.length > 1) claim.multiSlotCommands++;
      this.#claims.set(slot, claim);
    }
  }

  #release(command: PendingCommand): void {
    const slots = slotsOf(command);
    for (const slot of slots) {
      const claim = this.#claims.get(slot) as Claim;
      if (slots.length > 1) claim.multiSlotCommands--;
      if (--claim.commands === 0) this.#claims.delete(slot);
    }
  }

  #countInBucketLane(command: PendingCommand, change: 1 | -1): void {
    const slot = slotsOf(command)[0] as Slot;
    const count = (this.#inBucketLanes.get(slot) ?? 0) + change;
    if (count === 0) this.#inBucketLanes.delete(slot);
    else this.#inBucketLanes.set(slot, count);
  }

  /** Whether a command must wait for an earlier one in another lane. */
  readonly isBlocked = (command: PendingCommand): boolean =>
    command.lane === this.#multiSlotLane &&
    slotsOf(command).some((slot) => this.#inBucketLanes.has(slot));

  /**
   * Call when a lane has failed to run a command. Marks the commands that were waiting for that lane.
   *
   * @param group - The lane's last request. It and the commands behind it count as failed.
   */
  markDependents(lane: Lane, group: readonly PendingCommand[]): void {
    if (lane.bucket === null || this.#multiSlotLane === null) return;
    const failed = new Set<Slot | undefined>();
    for (const command of group) failed.add(slotsOf(command)[0]);
    for (let next = lane.head; next !== null; next = next.nextInLane) failed.add(slotsOf(next)[0]);
    let command = this.#multiSlotLane.head;
    while (command !== null && !slotsOf(command).some((slot) => failed.has(slot)))
      command = command.nextInLane;
    // Refusing the first one also refuses those behind it.
    if (command !== null) command.followsGap = true;
  }
}
