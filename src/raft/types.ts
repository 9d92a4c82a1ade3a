/**
 * Public types of the Raft library. Section numbers refer to Ongaro's dissertation (2014). The core
 * sees only entry metadata; the application stores and transmits the payloads.
 */
import type { LogIndex, ReplicaId, Term, Tick } from '../shard/ids.js';

/**
 * `normal` entries carry application data, `noop` starts a leader's term, and `config` carries a
 * {@link ConfChange}. A `config` entry of size 0 is an automatically appended `{ kind: 'leave' }`.
 */
export type EntryKind = 'noop' | 'normal' | 'config';

/**
 * Metadata of a log entry. `size` is the length in bytes of the payload, which the application
 * stores.
 */
export interface EntryMeta {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly size: number;
}

/** State that must be persisted before sending any message that depends on it (§3.8). */
export interface HardState {
  readonly term: Term;
  /** The candidate voted for in `term`, or null. */
  readonly vote: ReplicaId | null;
  readonly commit: LogIndex;
}

/** The membership of a Raft group. */
export interface ConfState {
  /** The voters; in a joint configuration, the incoming ones. */
  readonly voters: readonly ReplicaId[];
  /** The previous voters in a joint configuration (§4.3), otherwise empty. */
  readonly outgoing: readonly ReplicaId[];
  /** Replicas that receive the log but do not count toward a quorum. */
  readonly learners: readonly ReplicaId[];
  /** Outgoing voters that become learners on leaving the joint configuration. */
  readonly learnersNext: readonly ReplicaId[];
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
}

/** One operation of a configuration change. Adding an existing member promotes or demotes it. */
export type ConfChangeSingle =
  | { readonly op: 'add-voter'; readonly replica: ReplicaId }
  | { readonly op: 'add-learner'; readonly replica: ReplicaId }
  | { readonly op: 'remove'; readonly replica: ReplicaId };

/**
 * A membership change. A `change` that affects at most one voter takes effect directly; any other
 * enters a joint configuration. `leave` exits the joint configuration.
 */
export type ConfChange =
  | {
      readonly kind: 'change';
      readonly steps: readonly ConfChangeSingle[];
      readonly autoLeave: boolean;
    }
  | { readonly kind: 'leave' };

/**
 * Identifies a log entry. Fields named `lastCompacted` hold the last entry covered by a snapshot or
 * compaction.
 */
export interface EntryId {
  readonly index: LogIndex;
  readonly term: Term;
}

interface MessageHeader {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's term. Pre-votes and granted pre-vote replies carry the proposed term instead. */
  readonly term: Term;
}

/**
 * A message between two replicas of a group. Messages may be lost, duplicated or reordered. Appends
 * contain only entry metadata; the application sends the payloads alongside.
 */
export type Message =
  | (MessageHeader & {
      readonly kind: 'pre-vote';
      readonly lastIndex: LogIndex;
      readonly lastTerm: Term;
      /** Triggered by a lost leader connection, not an election timeout. */
      readonly early: boolean;
    })
  | (MessageHeader & { readonly kind: 'pre-vote-reply'; readonly granted: boolean })
  | (MessageHeader & {
      readonly kind: 'vote';
      readonly lastIndex: LogIndex;
      readonly lastTerm: Term;
      /** Set during a leadership transfer. Overrides leases and recent leader contact. */
      readonly forced: boolean;
    })
  | (MessageHeader & { readonly kind: 'vote-reply'; readonly granted: boolean })
  | (MessageHeader & {
      readonly kind: 'append';
      readonly prevIndex: LogIndex;
      readonly prevTerm: Term;
      readonly entries: readonly EntryMeta[];
      readonly commit: LogIndex;
      /**
       * The leader's latest heartbeat round. The reply echoes it to confirm leadership for reads.
       */
      readonly round: number;
      /**
       * No lease will rest on the reply, so the follower need not withhold its vote. An application may
       * ignore this, or drop it in transit.
       */
      readonly noPromise?: boolean;
    })
  | (MessageHeader & {
      readonly kind: 'append-reply';
      readonly result:
        | { readonly ok: true; readonly match: LogIndex }
        | {
            readonly ok: false;
            readonly rejected: LogIndex;
            readonly hintIndex: LogIndex;
            readonly hintTerm: Term;
          };
      readonly round: number;
    })
  | (MessageHeader & {
      readonly kind: 'heartbeat';
      readonly commit: LogIndex;
      readonly round: number;
      /** As in an append. */
      readonly noPromise?: boolean;
    })
  | (MessageHeader & { readonly kind: 'heartbeat-reply'; readonly round: number })
  | (MessageHeader & {
      readonly kind: 'read-index';
      /** Identifies the follower's batch of reads. Echoed in the reply. */
      readonly context: number;
    })
  | (MessageHeader & {
      readonly kind: 'read-index-reply';
      readonly context: number;
      readonly index: LogIndex;
    })
  | (MessageHeader & {
      readonly kind: 'snapshot';
      /**
       * The last entry included in the snapshot. The application sends the data separately, and it
       * must reflect exactly this index: the receiver cannot detect an older snapshot and would
       * diverge. To send a newer snapshot, update `lastCompacted` and `members` to match it.
       */
      readonly lastCompacted: EntryId;
      readonly members: ConfState;
    })
  | (MessageHeader & { readonly kind: 'timeout-now' })
  /** The leader is quiescing. Followers whose log ends at `commit` may do the same. */
  | (MessageHeader & { readonly kind: 'quiesce'; readonly commit: LogIndex });

/** The discriminant of {@link Message}. */
export type MessageKind = Message['kind'];
/** The variant of {@link Message} with kind `K`. */
export type MessageOf<K extends MessageKind> = Extract<Message, { kind: K }>;

/**
 * The result of `readIndex`. On `ok`, serve the read once `index` is applied. On `lost` (no leader,
 * or the leader changed), retry.
 */
export type ReadState =
  | { readonly context: number; readonly outcome: 'ok'; readonly index: LogIndex }
  | { readonly context: number; readonly outcome: 'lost' };

/** An inclusive range of log indexes. */
export interface Range {
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/**
 * A batch of work for the application, to be processed in this order:
 *
 * 1. Send `messages`. Appends may be sent in parallel with the local write (§10.2.1). For a
 *   snapshot message, capture the state machine before step 4.
 * 2. Atomically persist `snapshot`, `entries` and `hardState`, in that order, and fsync if
 *   `mustSync` is set.
 * 3. Send `messagesAfterPersist`, then call `advance({ kind: 'durable', number })`.
 * 4. Apply `committed` in order, then call `advance({ kind: 'applied', index })`.
 *
 * Several Readys may be in flight, but they must complete in order.
 */
export interface Ready {
  /** Sequence number to pass to `advance`. Starts at 1 for each `createRaft` call. */
  readonly number: number;
  /**
   * State to persist, or null. A change to only the commit index is piggybacked on entries, or
   * emitted after an idle tick with `mustSync` false, since it can be relearned.
   */
  readonly hardState: HardState | null;
  /** Entries to persist. They replace all stored entries from their first index onward. */
  readonly entries: readonly EntryMeta[];
  /** Messages that can be sent immediately. */
  readonly messages: readonly Message[];
  /** Messages to send only once this Ready is durable. */
  readonly messagesAfterPersist: readonly Message[];
  /** Entries to apply. They are always durable in the local log already. */
  readonly committed: Range | null;
  /** A received snapshot that `step` accepted. Install it before writing `entries`. */
  readonly snapshot: SnapshotToInstall | null;
  /** Results of earlier `readIndex` calls. */
  readonly reads: readonly ReadState[];
  /** Whether the write needs an fsync before it is reported as durable. */
  readonly mustSync: boolean;
  /** Set when role, leader or term changed since the last Ready. */
  readonly softState: SoftState | null;
}

/** A snapshot that replaces the state machine and the log up to `lastCompacted`. */
export interface SnapshotToInstall {
  /** The last entry included in the snapshot. */
  readonly lastCompacted: EntryId;
  readonly members: ConfState;
  /**
   * If true, stored entries after `lastCompacted` must be retained: they may be acknowledged and committed
   * without appearing in another Ready. If false, they must be durably discarded.
   */
  readonly keepsAbove: boolean;
}

/** Volatile state: this replica's role and the leader it knows of. Need not be persisted. */
export interface SoftState {
  readonly role: RoleName;
  readonly leader: ReplicaId | null;
  readonly term: Term;
}

/** A replica's Raft role. Learners are followers. */
export type RoleName = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** Progress reported to `advance`: a Ready was persisted, or entries were applied up to `index`. */
export type Completion =
  | { readonly kind: 'durable'; readonly number: number }
  | { readonly kind: 'applied'; readonly index: LogIndex };

/** Why a proposal was rejected. Nothing was appended, so it is safe to retry. */
export type ProposalRejection =
  | 'not-leader'
  | 'transferring'
  /** `maxUncommittedBytes` would be exceeded. Retry after some entries commit. */
  | 'overloaded'
  /** An earlier configuration change, or this term's no-op, has not been applied yet. */
  | 'config-pending'
  /** The change or transfer target is invalid for the current configuration. */
  | 'config-invalid'
  /**
   * The learner lags by over `promoteLag` entries or twice `maxInflightBytes`, or awaits a
   * snapshot.
   */
  | 'not-caught-up';

/**
 * The position of an accepted proposal, or why it was rejected. An accepted proposal can still be
 * overwritten: it succeeded only if the entry committed at `index` has this `term`.
 */
export type ProposalResult =
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term }
  | { readonly ok: false; readonly reason: ProposalRejection };

/** Configuration of one Raft replica. Durations are in ticks (calls to `Raft.tick`). */
export interface RaftConfig {
  /** ID of this replica. Must never be reused within the group. */
  readonly self: ReplicaId;
  /**
   * Minimum election timeout. The actual timeout is randomized in [electionTicks, 2 ×
   * electionTicks).
   */
  readonly electionTicks: number;
  /** Heartbeat interval. At least 1 and less than `electionTicks`. */
  readonly heartbeatTicks: number;
  /** Enables pre-vote, so that a rejoining replica does not disrupt the group (§9.6). */
  readonly preVote: boolean;
  /** Makes the leader step down after an election timeout without quorum contact (§6.2). */
  readonly checkQuorum: boolean;
  /**
   * For an application that keeps leases on its own clock; see `Raft.leaseIndex`. While this returns
   * true, the replica neither votes nor campaigns, except in a leadership transfer or as the sole voter.
   * An election that becomes due meanwhile starts at the first tick afterward.
   */
  readonly isVoteWithheld?: () => boolean;
  /** Maximum payload bytes per append message. A larger entry is sent on its own. */
  readonly maxAppendBytes: number;
  /**
   * Maximum entries per append message. In the in-flight window, this many entries count as at least
   * `maxAppendBytes`, which bounds the window's entries too. Default: no limit.
   */
  readonly maxAppendEntries?: number;
  /** Maximum unacknowledged append messages per follower. */
  readonly maxInflightMessages: number;
  /** Maximum unacknowledged payload bytes per follower. One message may overshoot. */
  readonly maxInflightBytes: number;
  /** Uncommitted payload bytes above which proposals are rejected as `overloaded`. */
  readonly maxUncommittedBytes: number;
  /**
   * Idle ticks before a fully replicated group quiesces (stops heartbeating). 0 disables
   * quiescence.
   */
  readonly quiesceTicks: number;
  /**
   * How followers learn a new commit index when there are no entries to send. `immediate` (the
   * default) sends an empty append. `heartbeat` piggybacks it on the next append or heartbeat,
   * which saves about a third of the messages under load but lets followers lag by up to a
   * heartbeat interval. Reads are unaffected, because a ReadIndex reply carries the commit index.
   */
  readonly commitBroadcast?: 'immediate' | 'heartbeat';
  /** Maximum number of entries by which a learner may lag and still be promoted to voter. */
  readonly promoteLag: number;
}

/** The state a replica starts from. All of it must be durable. */
export interface InitialState {
  readonly hardState: HardState;
  /** The last compacted entry; index 0 and term 0 for a new log. */
  readonly lastCompacted: EntryId;
  /** The contiguous entries after `lastCompacted`. */
  readonly entries: Iterable<EntryMeta>;
  /** The state machine's applied index. The commit index starts no lower than this. */
  readonly applied: LogIndex;
  /**
   * The configuration as of `applied`. To bootstrap a group, give all replicas the same one.
   *
   * A replica that joins later starts with an unused ID, an empty log and no voters. It grants
   * votes but does not campaign or accept entries until the leader sends it a snapshot. Add it as a
   * learner, so that it does not delay commits while catching up. Alternatively, give it the
   * bootstrap configuration, and it can replay the log from the first entry.
   */
  readonly members: ConfState;
}

/** The leader's view of one member's replication progress. */
export interface ProgressStatus {
  readonly replica: ReplicaId;
  readonly role: 'voter' | 'learner';
  readonly state: 'probe' | 'replicate' | 'snapshot';
  /** Highest index known to be durable on the member. */
  readonly match: LogIndex;
  /** Whether the member has responded since the last quorum check. */
  readonly active: boolean;
}

/** A point-in-time copy of a replica's state. */
export interface RaftStatus {
  readonly role: RoleName;
  readonly term: Term;
  readonly leader: ReplicaId | null;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly lastIndex: LogIndex;
  /** The last compacted entry. */
  readonly lastCompacted: EntryId;
  readonly members: ConfState;
  readonly quiesced: boolean;
  /** Target of the leadership transfer in progress, or null. */
  readonly transferTo: ReplicaId | null;
  /** Progress of all members, including the leader. Empty unless this replica is the leader. */
  readonly progress: readonly ProgressStatus[];
}

/** A diagnostic event. Format it with `describeTrace`. */
export type TraceEvent =
  | { readonly kind: 'role'; readonly role: RoleName; readonly term: Term; readonly at: Tick }
  | {
      readonly kind: 'vote';
      readonly term: Term;
      readonly candidate: ReplicaId;
      readonly granted: boolean;
      readonly isPreVote: boolean;
    }
  | {
      readonly kind: 'conflict';
      readonly index: LogIndex;
      readonly oldTerm: Term;
      readonly newTerm: Term;
    }
  | { readonly kind: 'commit'; readonly index: LogIndex; readonly term: Term }
  | { readonly kind: 'config'; readonly members: ConfState; readonly index: LogIndex }
  | {
      readonly kind: 'snapshot';
      readonly step: 'sent' | 'restored' | 'refused';
      readonly replica: ReplicaId;
      readonly index: LogIndex;
    }
  | {
      readonly kind: 'transfer';
      readonly step: 'started' | 'timeout-now-sent' | 'aborted';
      readonly to: ReplicaId;
      readonly reason: string;
    }
  | { readonly kind: 'quiesce'; readonly quiesced: boolean; readonly role: RoleName }
  | { readonly kind: 'step-down'; readonly reason: string }
  | { readonly kind: 'campaign-refused'; readonly reason: string }
  | {
      readonly kind: 'ignored';
      readonly message: MessageKind;
      readonly role: RoleName;
      readonly reason: string;
    };

/** Receives trace events synchronously. Must not call back into the replica. */
export type Trace = (event: TraceEvent) => void;

/**
 * One Raft replica, like etcd's `RawNode`. All methods are synchronous and do no I/O. After calling
 * any of them, check `hasReady()`. A thrown error means an invariant was violated and the replica
 * must be stopped.
 */
export interface Raft {
  /**
   * Advances the logical clock by one tick. Call it at a fixed interval.
   *
   * @param isMissed - The process was stalled during this tick. The last contact with the leader
   *   ages, but no timeout advances.
   */
  tick(isMissed?: boolean): void;
  /**
   * Processes a message from another replica. Step a snapshot only after all its data has arrived.
   *
   * @throws {LogRollbackError | CommitConflictError} If a replica has lost durable state.
   */
  step(message: Message): void;
  /** Throws `CommitConflictError` as `step` would. For a snapshot that bypasses `step`. */
  checkSnapshot(lastCompacted: EntryId): void;
  /**
   * Proposes a batch of entries. Followers reject proposals rather than forwarding them.
   *
   * @param sizes - Payload size of each entry, in bytes. Must not be empty.
   * @returns The index and term of the first entry, or the reason for rejection.
   */
  propose(sizes: readonly number[]): ProposalResult;
  /**
   * Proposes a membership change. The application stores it as the entry's payload and passes it to
   * `applyConfChange` once committed.
   *
   * @param size - Size of the encoded change, in bytes. Must be positive; 0 is reserved for
   *   auto-leave.
   * @returns The index and term of the entry, or the reason for rejection.
   */
  proposeConfChange(change: ConfChange, size: number): ProposalResult;
  /**
   * Requests a read index for all reads that arrived before this call. The result appears in
   * `Ready.reads`.
   *
   * @param context - A unique number that identifies the result.
   * @param isForLease - Whether the application may take a lease from the result. If not, the leader
   *   can mark its messages with `noPromise`. Default: true.
   * @see Raft dissertation, section 6.4
   */
  readIndex(context: number, isForLease?: boolean): void;
  /**
   * For an application that keeps leases on its own clock; see `RaftConfig.isVoteWithheld`.
   *
   * @returns The commit index and the current term. The index is a read index if the application holds
   *   a lease of that term. Null unless this replica leads and has applied an entry of its term, and
   *   leases are neither revoked nor suspended.
   */
  leaseIndex(): EntryId | null;
  /**
   * Starts transferring leadership to voter `to` (§3.10). Proposals are rejected until the transfer
   * completes or is aborted after `electionTicks`.
   *
   * @returns The leader's last index and term if the transfer started, or the reason for rejection.
   */
  transferLeader(to: ReplicaId): ProposalResult;
  /** Starts an election (with pre-vote, if enabled) without waiting for the election timeout. */
  campaign(): void;
  /**
   * Reports that the connection to the leader broke. With pre-vote enabled,
   * this triggers a pre-vote within a few ticks.
   */
  connectionLost(): void;
  /**
   * Suspends or resumes use of the leader lease, for example around a shard split or merge.
   * Leadership transfer and leader removal revoke the lease automatically.
   */
  setLeaseAllowed(allowed: boolean): void;
  /**
   * Reports the state of the connection to the leader. While it is down,
   * recent leader contact does not block votes.
   */
  setLeaderConnected(up: boolean): void;
  /**
   * Enables or disables leadership, for example while the disk is stalled. When disabled, the
   * replica does not campaign, and a leader transfers leadership or steps down.
   */
  setMayLead(allowed: boolean): void;
  /**
   * Wakes a quiesced replica. The application must call this when it suspects that the leader's
   * node has failed.
   */
  wake(): void;
  /**
   * Reports that messages to `replica` may have been dropped, so the leader falls back to probing.
   */
  reportUnreachable(replica: ReplicaId): void;
  /**
   * Reports the outcome of sending a snapshot. Required for every snapshot message: the follower
   * receives no entries until this call or its own acknowledgment.
   */
  reportSnapshot(replica: ReplicaId, outcome: 'installed' | 'failed'): void;
  /** Pauses appends to `replica`, for example while payloads are being loaded from disk. */
  pauseAppends(replica: ReplicaId): void;
  /** Resumes appends after `pauseAppends`. */
  resumeAppends(replica: ReplicaId): void;
  /**
   * Applies the committed config entry at `index`. An invalid change is a no-op.
   *
   * @returns The configuration now in effect.
   */
  applyConfChange(change: ConfChange, index: LogIndex): ConfState;
  /**
   * Commits up to an entry known out of band to be committed, if the log contains it. This lets the
   * frozen source of a shard merge catch up without its leader.
   */
  learnCommit(entry: EntryId): void;
  /**
   * Returns up to `maxAppendBytes` of the retained entries after an index, for another replica's
   * `adoptLog`. Null unless no leader is known, and either leadership is disabled or a committed
   * configuration change is unapplied.
   */
  offerLog(after: LogIndex): LogOffer | null;
  /**
   * Takes over the offered entries if no leader is known and their log is more up to date, so that
   * this replica can win an election. Start with an offer of the entries after the commit index.
   * Offers may be late or repeated.
   *
   * @returns The index for the next `offerLog`, or null if that log has nothing to adopt.
   */
  adoptLog(offer: LogOffer): LogIndex | null;
  /**
   * Sets the configuration as of `index`, after the application skipped ahead within the log by
   * installing a snapshot instead of applying the config entries.
   */
  restoreConfState(members: ConfState, index: LogIndex): void;
  /**
   * Discards the log up to and including `index`, which must be applied and durable in the state
   * machine.
   *
   * @throws If `index` is beyond the applied index.
   */
  compact(index: LogIndex): void;
  /** Narrows `maxInflightBytes` for followers that are being sent entries that are already committed. */
  setCatchUpWindow(bytes: number): void;
  /** Names the replicas that a leader picks last as its successor, when it is removed or may not lead. */
  setAvoidedSuccessors(replicas: readonly ReplicaId[]): void;
  /** Payload bytes of the entries in (`after`, `to`] that are in the log. */
  logBytes(after: LogIndex, to: LogIndex): number;
  /** Whether `ready()` may have work to return. */
  hasReady(): boolean;
  /** Returns the pending work. Each item is returned only once and must be processed. */
  ready(): Ready;
  /**
   * Reports that a Ready was persisted or that entries were applied.
   *
   * @throws If completions are repeated, out of order, or refer to work that was never issued.
   */
  advance(completion: Completion): void;
  /** Returns a copy of the replica's current state. */
  status(): RaftStatus;
}

/** A part of the log of a replica that may not lead. See {@link Raft.adoptLog}. */
export interface LogOffer {
  /** The offering replica's current term. */
  readonly term: Term;
  /** The entry before `entries`. */
  readonly prev: EntryId;
  /** The application transfers their payloads, as for an append. */
  readonly entries: readonly EntryMeta[];
  /** The last entry that is known to be committed. */
  readonly commit: EntryId;
  /** The end of the whole log. */
  readonly last: EntryId;
}
