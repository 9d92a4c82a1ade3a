/** The router's interface. */

import type { NameRange } from '../../api/key-range.js';
import type { ErrorReply, KeyReport, Reply, ReplySink } from '../../api/reply.js';
import { type Command, LINEARIZABLE, type ReadMode, type RequestId } from '../../api/request.js';
import type { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import type { Trace } from '../../common/trace.js';
import type { ShardWork } from '../../kv/operation.js';
import { commandRequest, type Request } from '../../kv/request.js';
import type { Access } from '../../kv/spec/access.js';
import type { NodeId } from '../../shard/ids.js';
import type { LocalShard } from './routing-table.js';
import type { WrittenBuckets } from './written-buckets.js';

/** The permissions with which a request was admitted. */
export interface Authority {
  /**
   * Call after a wait. Once the permissions have changed, always returns a retryable error, with which
   * the request must end unless it may have been applied.
   */
  recheck(): RkvError | null;
  /** Returns null if all accesses are allowed. It serves those that the request's arguments do not show. */
  check(accesses: readonly Access[]): RkvError | null;
  /** Returns a range that contains this one, and adds only keys that the user may read. */
  widen(range: NameRange): NameRange;
}

/** The current state of the connection or call that a request came from. */
export interface Requester {
  /** If set, the router records where it sends this client's writes. */
  readonly written?: WrittenBuckets;
  /** Whether the client has closed the connection or canceled the call. */
  readonly hasLeft: boolean;
  /** Whether earlier commands of the same pipeline have run. */
  readonly isMidPipeline?: boolean;
  /** The client has set no deadline, so time spent under back-pressure extends the node's default. */
  readonly isPatient?: boolean;
}

/** Whether the client is connected and set no deadline, so that queueing must not time it out. */
export const isPatient = (requester: Requester | undefined): boolean =>
  requester?.isPatient === true && !requester.hasLeft;

/** Lets admission control take back a request that it has admitted. */
export interface Shedder {
  /**
   * Returns an error if the client has left and the node is shedding load. The request should then end with
   * that error, unless it may have been applied.
   */
  refusalFor(requester: Requester): RkvError | null;
}

/** The writes that a client sent before it left, and that its connection has yet to finish. */
export interface Backlog {
  /** As in `Routed.user`. */
  readonly user: string | undefined;
  /** Whether all of the listed writes have been passed to the router. */
  readonly isRouted: boolean;
  /** Lists the first several thousand, in order. Null stands for a write with too many keys to list. */
  listWrites(): Iterable<Request | null>;
  /** Called, repeatedly, once another client's write has waited too long for the backlog. */
  onOverdue(): void;
}

/** A request or an operation, with the settings for routing it. */
export interface Routed<Work extends ShardWork = Request> {
  readonly work: Work;
  /** If null, the node allocates an ID so that its own retries are still deduplicated. */
  readonly requestId: RequestId | null;
  readonly read: ReadMode;
  /** Sends a lease read to the leader even if this node has a follower, which would need a quorum. */
  readonly prefersLeader?: boolean | undefined;
  /** The node for the first try of a read, instead of the one that `read` selects. */
  readonly firstReplica?: NodeId | undefined;
  /** A try of a read on this very replica may rely on the lease, whatever `read` is. See `Client.pinnedReplica`. */
  readonly pinnedReplica?: LocalShard | null | undefined;
  /** Called before the response, if one replica on this node has answered the whole read. */
  readonly onLocalRead?: ((replica: LocalShard) => void) | undefined;
  /** On the node's monotonic clock. See `deadlineAfter` for the delays that extend it. */
  deadline: MonoMs;
  /** The user whose quotas the request counts against. Absent for the default user and the node. */
  readonly user?: string | undefined;
  /** The encoded permissions that the request's scripts run with. Absent means all. */
  readonly scriptPermissions?: Uint8Array | undefined;
  /** Absent for the node's own requests. */
  readonly authority?: Authority | undefined;
  /** If absent, the request is exempt from admission control and the write fence. */
  readonly requester?: Requester | undefined;
  /** Records where the time goes, for the slow log. Absent for the node's own requests. */
  readonly trace?: Trace | undefined;
  /** Set if the request has waited in the write fence: whether its client was connected before that. */
  wasConnected?: boolean;
  /** Set on admission, for a transaction without a client's request ID. */
  shedder?: Shedder | undefined;
  /** Called after the commit, for each admin command that a script has called or was denied. See `onKeyReport` for `member`. */
  readonly onAudit?: ((payload: string, wasDenied: boolean, member: number) => void) | undefined;
  /** Called whenever the request becomes or waits for a long command, which suspends `deadline`. */
  onLong?: (() => void) | undefined;
  /** Called with each long command that runs this very request. `stop` ends it with that reply, if it can. */
  readonly onLongCommand?: ((command: { stop(reply: ErrorReply): boolean }) => void) | undefined;
  /**
   * Called by each attempt that streams its reply. If absent, the reply must fit in memory, and is
   * never a `PackedReply`.
   */
  readonly openSink?: (() => ReplySink) | undefined;
  /** Called before the response, for a write or script that used keys. `member` is its index in a group. */
  readonly onKeyReport?: (report: KeyReport, member: number) => void;
}

export type RoutedResponse = Reply | RkvError;

export interface Router {
  /** Routes the request and calls `done` exactly once. */
  execute(routed: Routed, done: (response: RoutedResponse) => void): void;
  /**
   * Call when a client stops waiting for its replies. Its unfinished writes then run before later writes
   * to their keys, or not at all. That order needs a `WriteFence` in front of the router.
   *
   * @param backlog - Holds up later writes until the next call without one.
   */
  abandon?(requester: Requester, backlog?: Backlog): void;
}

/** The promise form of `Router.execute`. Never rejects. */
export const executeAsync = (router: Router, routed: Routed): Promise<RoutedResponse> =>
  new Promise((done) => router.execute(routed, done));

/** Runs a command that the node has built itself, linearizably. It is neither validated nor authorized. */
export const executeCommand = (
  router: Router,
  command: Command,
  deadline: MonoMs,
  user?: string,
  authority?: Authority,
  requester?: Requester,
  trace?: Trace,
): Promise<RoutedResponse> =>
  executeAsync(router, {
    work: commandRequest(command),
    requestId: null,
    read: LINEARIZABLE,
    deadline,
    user,
    authority,
    requester,
    trace,
  });
