/**
 * Assigns one connection's data commands to lanes, so that each runs after those that its `Ordering` names.
 *
 * - The **sequential lane** has the `sequential` commands. It never overlaps the other lanes.
 * - A **bucket lane** has commands on one bucket, so its groups stay within one shard.
 * - The **multi-bucket lane** has commands on several buckets, such as MGET, and the later commands on
 *   any of those buckets.
 *
 * While the multi-bucket lane has a command on a bucket, that bucket's own lane gets no new commands. It
 * therefore holds only earlier ones, and the multi-bucket lane keeps the order by waiting until it is empty.
 */

import { Lane, type PendingCommand } from './lane.js';
import { isPerBucket } from './ordering.js';

const NO_BUCKETS: readonly number[] = [];

const bucketsOf = ({ ordering }: PendingCommand): readonly number[] =>
  isPerBucket(ordering) ? ordering : NO_BUCKETS;

/** The commands that the multi-bucket lane has on one bucket. */
interface Claim {
  commands: number;
  /** How many of them also use other buckets. */
  multiBucketCommands: number;
}

export class LaneTable {
  readonly sequentialLane = new Lane(null);
  /** Only those that have commands. */
  readonly #bucketLanes = new Map<number, Lane>();
  /** Null while it has no commands. */
  #multiBucketLane: Lane | null = null;
  /** By bucket. */
  readonly #claims = new Map<number, Claim>();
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
    if (lane === this.#multiBucketLane) this.#claim(command);
    return lane;
  }

  #choose({ ordering }: PendingCommand): Lane | null {
    if (ordering === 'barrier') return null;
    if (ordering === 'sequential' || this.#lastSequential !== null) {
      const areOthersEmpty = this.#bucketLanes.size === 0 && this.#multiBucketLane === null;
      return areOthersEmpty ? this.sequentialLane : null;
    }
    if (this.sequentialLane.head !== null) return null;
    const bucket = ordering[0] as number;
    const claim = this.#claims.get(bucket);
    // Only single-bucket commands still hold the claim. If each new one joined them, a busy bucket
    // would stay in the multi-bucket lane forever.
    if (ordering.length === 1 && claim?.multiBucketCommands === 0) return null;
    if (ordering.length > 1 || claim !== undefined) {
      this.#multiBucketLane ??= new Lane(null);
      return this.#multiBucketLane;
    }
    const lane = this.#bucketLanes.get(bucket) ?? new Lane(bucket);
    this.#bucketLanes.set(bucket, lane);
    return lane;
  }

  /** Removes the first command of a lane, which must not be empty. */
  shift(lane: Lane): PendingCommand {
    const command = lane.shift();
    if (command === this.#lastSequential) this.#lastSequential = null;
    if (lane === this.#multiBucketLane) {
      this.#release(command);
      if (lane.head === null) this.#multiBucketLane = null;
    } else if (lane.head === null && lane.bucket !== null) this.#bucketLanes.delete(lane.bucket);
    return command;
  }

  #claim(command: PendingCommand): void {
    const buckets = bucketsOf(command);
    for (const bucket of buckets) {
      const claim = this.#claims.get(bucket) ?? { commands: 0, multiBucketCommands: 0 };
      claim.commands++;
      if (buckets.length > 1) claim.multiBucketCommands++;
      this.#claims.set(bucket, claim);
    }
  }

  #release(command: PendingCommand): void {
    const buckets = bucketsOf(command);
    for (const bucket of buckets) {
      const claim = this.#claims.get(bucket) as Claim;
      if (buckets.length > 1) claim.multiBucketCommands--;
      if (--claim.commands === 0) this.#claims.delete(bucket);
    }
  }

  /** Whether a command must wait for an earlier one in another lane. */
  readonly isBlocked = (command: PendingCommand): boolean =>
    command.lane === this.#multiBucketLane &&
    bucketsOf(command).some((bucket) => this.#bucketLanes.has(bucket));

  /** Call when a lane has failed to run a command. Marks the commands that were waiting for that lane. */
  markDependents({ bucket }: Lane): void {
    if (bucket === null || !this.#claims.has(bucket)) return;
    let command = this.#multiBucketLane?.head ?? null;
    while (command !== null && !bucketsOf(command).includes(bucket)) command = command.nextInLane;
    // Refusing the first one also refuses those behind it.
    if (command !== null) command.followsGap = true;
  }
}
