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

import { must } from '../common/assert.js';
import type { MonoMs } from '../common/time.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';
import type { FollowerSpace } from './replica/types.js';

/** A follower may lag by this many windows of appends in flight, over all groups, before writes are refused. */
const MAX_LAG_WINDOWS = 1.5;
/** Enough for a restart. The shard does not wait for a follower that has been silent for longer. */
const MAX_SILENT_MS = 30_000;
/** While no peer is low, the space only limits long commands, so it need not be fresh. */
const IDLE_INTERVAL_MS = 1000;

const UNLIMITED: FollowerSpace = { isLow: false, spareBytes: Infinity };
/** A subtraction would give NaN for two infinite values. */
const descending = (a: number, b: number): number => Number(b > a) - Number(a > b);

export class ShardSpace {
  readonly #context: RaftStoreContext;
  #nextUpdateAt = 0;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  onTick(now: MonoMs): void {
    const { heartbeats, health, replicas, limits } = this.#context;
    if (!heartbeats.isAnyPeerLow && now < this.#nextUpdateAt) return;
    this.#nextUpdateAt = heartbeats.isAnyPeerLow ? now : now + IDLE_INTERVAL_MS;
    const led = [...replicas.values()].filter(({ isLeader, stopped }) => isLeader && !stopped);
    const lags = new Map(led.map((replica) => [replica, this.#lowFollowerLagBytes(replica)]));
    // The groups share the WAL, and with it the limit on retained log.
    const totalLagBytes = [...lags.values()].reduce((sum, bytes) => sum + bytes, 0);
    const isLagging = totalLagBytes > MAX_LAG_WINDOWS * limits.maxInflightBytes;
    for (const replica of replicas.values()) replica.followerSpace = null;
    for (const [replica, lagBytes] of lags) {
      const space = this.#quorumSpace(replica);
      const mustWait = isLagging && lagBytes > 0 && (space.isLow || health.diskSpaceLow);
      replica.followerSpace = mustWait ? { ...space, spareBytes: 0 } : space;
    }
  }

  /**
   * The space of the roomiest followers that make a quorum with the leader. A follower that is down does
   * not count. For example, if one of two followers is down, every write must fit on the other.
   */
  #quorumSpace({ descriptor }: Replica): FollowerSpace {
    const { heartbeats, node: self } = this.#context;
    const voters = descriptor.members.filter(({ role }) => role === 'voter');
    const quorumFollowers = Math.floor(voters.length / 2);
    const followers = voters
      .filter(({ node }) => node !== self && heartbeats.isAlive(node))
      .map(({ node }) => heartbeats.diskSpace(node));
    // A leader without a quorum commits nothing, whatever it accepts.
    if (quorumFollowers === 0 || followers.length < quorumFollowers) return UNLIMITED;
    const spareBytes = followers.map((each) => each.spareBytes).sort(descending);
    return {
      isLow: followers.filter(({ isLow }) => !isLow).length < quorumFollowers,
      spareBytes: must(spareBytes[quorumFollowers - 1], 'a follower'),
    };
  }

  /** The most log that a follower with low disk space lacks, among those that can still get it. */
  #lowFollowerLagBytes(replica: Replica): number {
    const { heartbeats } = this.#context;
    if (!heartbeats.isAnyPeerLow) return 0;
    const { progress, commit, lastCompacted } = replica.view();
    let lagBytes = 0;
    for (const { replica: follower, match } of progress) {
      const node = replica.nodeForReplica(follower);
      if (node === null || !heartbeats.diskSpace(node).isLow) continue;
      if (match < lastCompacted.index || heartbeats.silentMs(node) > MAX_SILENT_MS) continue;
      if (match < commit) lagBytes = Math.max(lagBytes, replica.raft.logBytes(match, commit));
    }
    return lagBytes;
  }
}
