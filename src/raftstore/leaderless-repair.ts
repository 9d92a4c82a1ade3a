/**
 * Repairs a group that cannot elect a leader because of damaged replicas. An intact replica copies
 * their logs, which lets it win an ordinary election. If it is not a voter, it sends them snapshots.
 *
 * @see docs/internals/repair.md#damaged-stores
 */

import { isVoter } from '../raft/state.js';
import type { GroupId, LogIndex, NodeId } from '../shard/ids.js';
import type { RaftStoreContext } from './context.js';
import { payloadsOf } from './replica/message-sender.js';
import type { Replica } from './replica/replica.js';
import type { SnapshotManager } from './snapshot-manager.js';
import type { FetchedLog, LogRequest } from './types.js';

const CHECK_INTERVAL_MS = 500;
/** Enough for the largest entry on a slow link. */
const FETCH_TIMEOUT_MS = 30_000;

export class LeaderlessRepair {
  readonly #context: RaftStoreContext;
  readonly #snapshots: SnapshotManager;
  /** One call per peer bounds the memory, and lets a silent peer delay no other. */
  readonly #busyPeers = new Set<NodeId>();
  #nextCheckAt = 0;

  constructor(context: RaftStoreContext, snapshots: SnapshotManager) {
    this.#context = context;
    this.#snapshots = snapshots;
  }

  onTick(): void {
    const { clock, heartbeats, onFatal } = this.#context;
    if (clock.monotonic() < this.#nextCheckAt) return;
    this.#nextCheckAt = clock.monotonic() + CHECK_INTERVAL_MS;
    for (const [peer, groups] of heartbeats.behindGroups) {
      if (!groups?.length || this.#busyPeers.has(peer) || !heartbeats.isAlive(peer)) continue;
      this.#busyPeers.add(peer);
      this.#repairWith(peer, groups).then(() => this.#busyPeers.delete(peer), onFatal);
    }
  }

  /** Answers a peer's `fetchLog`. Null unless the local replica has no leader and may not lead. */
  async serve({ group, after }: LogRequest): Promise<FetchedLog | null> {
    const { replicas, wal } = this.#context;
    const replica = replicas.get(group);
    if (replica === undefined || replica.stopped) return null;
    const offer = replica.raft.offerLog(after);
    if (offer === null) return null;
    const [first, last] = [offer.entries[0], offer.entries.at(-1)];
    const found =
      first && last
        ? await wal.entries(group, first.index, last.index, Infinity).catch(() => null)
        : [];
    const payloads = payloadsOf(offer, found);
    const needsSnapshot =
      replica.quarantined && replica.applyFailure === null && !this.#context.isLogOnly;
    return payloads && { replica: replica.self, offer, payloads, needsSnapshot };
  }

  async #repairWith(peer: NodeId, groups: readonly GroupId[]): Promise<void> {
    for (const group of groups) {
      const replica = this.#context.replicas.get(group);
      if (replica === undefined) continue;
      let after: LogIndex | null = replica.view().commit;
      while (after !== null && this.#canRepair(replica))
        after = await this.#copyBatch(peer, replica, after);
    }
  }

  #canRepair(replica: Replica): boolean {
    const { acceptsAppends } = this.#context.health;
    return !replica.unavailable && replica.view().leader === null && acceptsAppends;
  }

  /** Returns the index after which to continue, or null if the peer has nothing more. */
  async #copyBatch(peer: NodeId, replica: Replica, after: LogIndex): Promise<LogIndex | null> {
    const { peers, scheduler, logEvent } = this.#context;
    const { group } = replica;
    const fetched = await peers.fetchLog(peer, { group, after }, FETCH_TIMEOUT_MS);
    if (!fetched || !this.#canRepair(replica)) return null;
    const { offer, payloads } = fetched;
    const matched = replica.adoptLog(offer, payloads);
    if (matched === offer.last.index)
      logEvent('copied the log of a replica that cannot lead', { group, peer, index: matched });
    if (matched !== null) {
      // Back-pressure: the adopted entries share this write's frame.
      await new Promise<void>((resolve) => scheduler.write([], true, resolve));
      return matched;
    }
    const { members, applied } = replica.view();
    const isInstallable = offer.commit.index <= applied && applied <= offer.last.index;
    if (fetched.needsSnapshot && !isVoter(members, replica.self) && isInstallable)
      this.#snapshots.send(group, fetched.replica, 'learner');
    return null;
  }
}
