/**
 * Periodic work driven by the ticker: disk stall detection, consistency checks and transferring
 * leadership back to the preferred leader.
 */
import type { GroupId, LogIndex, MonoMs, NodeId, ReplicaId } from '../common/ids.js';
import { DigestTracker } from './consistency-checker.js';
import { LeaderTransferPolicy } from './preferred-leaders.js';
import type { RaftStore } from './raft-store.js';
import type { Replica } from './replica/replica.js';
import type { DigestReport, DiskSpaceLevel, RaftStoreDeps } from './types.js';

const LEADERSHIP_INTERVAL_MS = 500;

export class PeriodicTasks {
  readonly digests = new DigestTracker();
  readonly #host: RaftStore;
  readonly #deps: RaftStoreDeps;
  readonly #leadership = new LeaderTransferPolicy();
  readonly #digestAt = new Map<GroupId, LogIndex>();
  #nextDigestAt: MonoMs;
  #leadershipDue: MonoMs;
  #diskHangs = false;
  /** The node is stopping: it takes nothing back. */
  handingOver = false;
  #space: DiskSpaceLevel = 'ok';

  constructor(host: RaftStore, deps: RaftStoreDeps) {
    this.#host = host;
    this.#deps = deps;
    const now = deps.clock.monotonic();
    this.#nextDigestAt = (now + deps.limits.digestEveryMs) as MonoMs;
    this.#leadershipDue = now;
  }

  /** Below the reserve of free space this node leads nothing it can hand over. */
  setSpace(level: DiskSpaceLevel): void {
    this.#space = level;
    const low = this.spaceLow;
    this.#deps.store.setDiskLow(low);
    this.#deps.wal.setDiskLow(low);
  }

  /** Whether this node may be given leadership. */
  get fit(): boolean {
    return this.mayLead && !this.spaceLow;
  }

  /** Whether a sound replica here may lead, if only until another takes over. */
  get mayLead(): boolean {
    return !this.#diskHangs && !this.handingOver;
  }

  get diskHangs(): boolean {
    return this.#diskHangs;
  }

  get spaceLow(): boolean {
    return this.#space !== 'ok';
  }

  get takesAppends(): boolean {
    return this.#space !== 'critical';
  }

  onTick(): void {
    const now = this.#deps.clock.monotonic();
    this.#watchDisk();
    this.#host.expiry.onTick();
    if (now >= this.#nextDigestAt) {
      this.#nextDigestAt = (now + this.#deps.limits.digestEveryMs) as MonoMs;
      this.#proposeDigests();
    }
    if (now >= this.#leadershipDue) {
      this.#leadershipDue = (now + LEADERSHIP_INTERVAL_MS) as MonoMs;
      this.#returnLeaders(now);
    }
    this.#host.quarantine.onTick();
  }

  /**
   * A frame that takes longer than an election timeout: heartbeats would flow, writes would not.
   */
  #watchDisk(): void {
    const stalled = this.#deps.wal.frameAgeMs() > this.#deps.limits.electionMs;
    if (stalled === this.#diskHangs) return;
    this.#diskHangs = stalled;
    this.#deps.logEvent(
      stalled ? 'disk write stalled; transferring leadership' : 'the disk answers again',
    );
    this.#judgeFitness();
  }

  #judgeFitness(): void {
    for (const [group, replica] of this.#host.replicas) {
      if (replica.stopped || replica.quarantined) continue;
      replica.raft.setMayLead(this.mayLead);
      this.#host.wake(group);
    }
  }

  #proposeDigests(): void {
    for (const [group, replica] of this.#host.replicas) {
      if (!replica.isLeader) continue;
      const { applied } = replica;
      if (applied <= (this.#digestAt.get(group) ?? 0)) continue;
      // The entry itself moves the index by one: nothing new after it means nothing to compare.
      this.#digestAt.set(group, (applied + 1) as LogIndex);
      replica.proposeInternal({ kind: 'digest', timestamp: this.#host.clusterClock.now() });
    }
  }

  /**
   * Records a local replica's digest and reports it to the leader.
   *
   * @param index - Log index at which the digest was computed.
   */
  onOwnDigest(group: GroupId, index: LogIndex, digest: string): void {
    const replica = this.#host.replicas.get(group);
    if (replica === undefined) return;
    const report: DigestReport = { group, replica: replica.self, index, digest };
    this.onDigestReport(report);
    const leader = this.#host.leaders.get(group);
    if (leader !== null && leader !== this.#host.node)
      this.#deps.peers.reportDigest(leader, report);
  }

  onDigestReport(report: DigestReport): void {
    const replica = this.#host.replicas.get(report.group);
    if (replica === undefined || replica.machine === null) return;
    const voters = replica.descriptor.members.filter((member) => member.role === 'voter');
    const differing = this.digests.onReport(
      report,
      voters.map((member) => member.replica),
    );
    if (!replica.isLeader) return;
    for (const other of differing) this.#onDiffers(replica, other, report.index);
  }

  #onDiffers(leader: Replica, replica: ReplicaId, index: LogIndex): void {
    const reason = `its digest at index ${index} differs from the majority's`;
    const node = leader.locations.nodeForReplica(replica);
    if (replica === leader.self) this.#host.quarantine.add(leader.group, reason);
    else if (node !== null) this.#deps.peers.quarantine(node, leader.group, replica, reason);
  }

  #returnLeaders(now: MonoMs): void {
    for (const [group, replica] of this.#host.replicas) {
      if (!replica.isLeader || replica.machine === null) continue;
      const to = this.#leadership.pickTransferee(
        replica.descriptor,
        replica.view(),
        this.#host.node,
        this.spaceLow ? this.#otherThanMe(replica) : this.#host.desired.leader(group),
        (node) => this.#host.heartbeats.acceptsLeadership(node),
        now,
      );
      if (to === null) continue;
      replica.raft.transferLeader(to);
      this.#host.wake(group);
    }
  }

  /** A node short of space would rather have any other lead. */
  #otherThanMe(replica: Replica): NodeId | null {
    const others = replica.descriptor.members.filter(
      ({ role, node }) =>
        role === 'voter' &&
        node !== this.#host.node &&
        this.#host.heartbeats.acceptsLeadership(node),
    );
    return others[0]?.node ?? this.#host.desired.leader(replica.group);
  }
}
