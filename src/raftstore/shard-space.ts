/**
 * Tells each leader how much disk space its followers have, so that it accepts no write that they
 * cannot take. Its own disk is not enough to go by, for two reasons.
 *
 * 1. If the leader has a larger disk than a majority of the voters, it would fill theirs until they
 *    drop its appends. Then not even a delete could commit.
 * 2. A follower with a nearly full disk has no room for a snapshot. If it falls so far behind that the
 *    leader discards the log that it needs, it never catches up. So while it lags, the leader retains
 *    some log (see `CatchUp`), and refuses the writes that need space. Deletes continue.
 */

import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';
import type { FollowerSpace } from './replica/types.js';

/** A follower may lag by this many windows of appends in flight, over all groups, before writes are refused. */
const MAX_LAG_WINDOWS = 1.5;
/** Enough for a restart. The shard does not wait for a follower that has been silent for longer. */
const MAX_SILENT_MS = 30_000;

export class ShardSpace {
  readonly #context: RaftStoreContext;
  #wasAnyPeerLow = false;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  onTick(): void {
    const { heartbeats, replicas, limits } = this.#context;
    if (!heartbeats.isAnyPeerLow && !this.#wasAnyPeerLow) return;
    this.#wasAnyPeerLow = heartbeats.isAnyPeerLow;
    const led = [...replicas.values()].filter(({ isLeader, stopped }) => isLeader && !stopped);
    const lags = new Map(led.map((replica) => [replica, this.#lowFollowerLagBytes(replica)]));
    // The groups share the WAL, and with it the limit on retained log.
    const totalLagBytes = [...lags.values()].reduce((sum, bytes) => sum + bytes, 0);
    const isLagging = totalLagBytes > MAX_LAG_WINDOWS * limits.maxInflightBytes;
    for (const replica of replicas.values()) replica.followerSpace = null;
    for (const [replica, lagBytes] of lags) {
      const space = this.#majoritySpace(replica);
      const mustWait = isLagging && lagBytes > 0 && (space !== null || this.#isLow);
      replica.followerSpace = mustWait ? { isLow: space !== null, spareBytes: 0 } : space;
    }
  }

  get #isLow(): boolean {
    return this.#context.health.diskSpaceLow;
  }

  /** Returns null if the leader and the followers that have enough space are a majority. */
  #majoritySpace({ descriptor }: Replica): FollowerSpace | null {
    const { heartbeats } = this.#context;
    const spareBytes = descriptor.members
      .filter(({ role }) => role === 'voter')
      .map(({ node }) => heartbeats.spareDiskBytes(node))
      .sort((a, b) => (a === b ? 0 : b - a));
    const ofMajority = spareBytes[Math.floor(spareBytes.length / 2)] ?? Infinity;
    return ofMajority === Infinity ? null : { isLow: true, spareBytes: ofMajority };
  }

  /** The most log that a follower with low disk space lacks, among those that can still get it. */
  #lowFollowerLagBytes(replica: Replica): number {
    const { heartbeats } = this.#context;
    const { progress, commit, lastCompacted } = replica.view();
    let lagBytes = 0;
    for (const { replica: follower, match } of progress) {
      const node = replica.nodeForReplica(follower);
      if (node === null || heartbeats.spareDiskBytes(node) === Infinity) continue;
      if (match < lastCompacted.index || heartbeats.silentMs(node) > MAX_SILENT_MS) continue;
      if (match < commit) lagBytes = Math.max(lagBytes, replica.raft.logBytes(match, commit));
    }
    return lagBytes;
  }
}
