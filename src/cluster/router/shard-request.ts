/**
 * Sends a request or an operation to one shard and retries until the deadline, like CockroachDB's
 * `DistSender` for a single range.
 *
 * Each call of `run` makes at most one try:
 *
 * 1. It fails the request if its permissions have changed, its deadline has passed, or this node has
 *    lost contact with the majority.
 * 2. A large write first waits for flow control (write-window.ts).
 * 3. The try looks up the shard again, since it may have split or moved. A write goes to the leader
 *    (`#write`), and a read to the replica that replica-selector.ts picks (`#read`). If this node knows
 *    no leader, it asks another node to pass the work on (`#relay`).
 * 4. `#onResponse` finishes the request, schedules another try, or returns a `Handover` because one
 *    shard cannot do the work.
 *
 * Four kinds of delay can extend the deadline: a large transfer, flow control, a rebalance and a long
 * command. Each is reported to `#onDelay`, and deadline.ts decides by how much.
 *
 * Once a try of a write has gone unanswered, it may still be applied (`#mayBeApplied`). From then on:
 *
 * - Every try has the same request ID, by which the shard deduplicates it.
 * - No error may say that the write was not applied. It can only fail with `OUTCOME_UNKNOWN`, unless it
 *   is an idempotent operation (`#access`).
 * - The leader must log its reply even if it changes nothing (`#asRead`).
 */

import { LEASE, LINEARIZABLE, type RequestId } from '../../api/request.js';
import { unreachable } from '../../common/assert.js';
import { ERRORS, RkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { Phase, type PhaseTimes } from '../../common/trace.js';
import {
  type Access,
  accessOf,
  bucketRange,
  failsWhenBusy,
  isRequest,
  needsWholeShard,
  type ShardWork,
} from '../../kv/operation.js';
import {
  BUSY_AFTER_MS,
  type Completed,
  type CurrentRead,
  type ForwardRequest,
  type Replied,
  type RouteResult,
} from '../../kv/routing.js';
import { SLOT_MS } from '../../kv/sessions/table.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import { type Delay, deadlineAfter } from './deadline.js';
import type { NodeSession } from './node-session.js';
import { ReplicaSelector, UNCONFIRMED } from './replica-selector.js';
import type { RoutingContext } from './routing-context.js';
import type { LocalShard, Routing, ShardRoute } from './routing-table.js';
import { isPatient, type Routed } from './types.js';

/**
 * How long a read waits for the local replica to catch up, and how long any request waits on an
 * isolated node. It is short because another node may be able to serve the request.
 */
const LOCAL_WAIT_MS = 1_000;

/**
 * A long command holds the keys. A client gets this error once it has waited too long. A transaction's
 * lock or read operation gets it at the first `busy`, so that the transaction releases its other locks
 * before it tries again.
 */
export const BUSY = new RkvError(
  'TIMEOUT',
  'a long command held the keys for too long (--long-command-timeout-ms)',
);

/** One shard cannot do the work alone. Its successor, such as the coordinator, inherits this state. */
export interface Handover {
  readonly kind: 'handover';
  /**
   * - `spans-shards`: by the routing table, the buckets are in several shards, or a search's are
   *   only a part of one.
   * - `shard-declined`: the shard answered `needs-coordinator`.
   * - `over-budget`: the request must run as a long command.
   */
  readonly reason: 'spans-shards' | 'shard-declined' | 'over-budget';
  /** The ID of earlier tries. Deduplication is per bucket, so it still works after a split. */
  readonly requestId: RequestId | null;
  readonly mayBeApplied: boolean;
  /** Later than the request's, if it has waited for a long command or a rebalance. */
  readonly deadline: MonoMs;
  /** See `ForwardRequest.waitingSince`. */
  readonly waitingSince?: EpochMs | undefined;
  /** Frees the request ID and the place in the write window. The successor must call it when it ends. */
  readonly end: () => void;
}

export type ShardResponse = Replied | Completed | Handover | RkvError;

const isLeading = (local: LocalShard): boolean =>
  local.isLeader && !local.quarantined && !local.stopped;

export class ShardRequest {
  readonly #context: RoutingContext;
  readonly #original: Routed<ShardWork>;
  /** `#original`, with any extension of its deadline. */
  #routed: Routed<ShardWork>;
  readonly #bucket: number;
  readonly #otherBuckets: readonly number[];
  readonly #parent: Handover | null;
  readonly #done: (response: ShardResponse) => void;
  readonly #access: Access;
  readonly #replicas: ReplicaSelector;
  /** The ID that this node has allocated for a write that arrived without one. */
  #nodeRequestId: { readonly session: NodeSession; readonly requestId: RequestId } | null = null;
  /** Whether a try has gone unanswered. Never reset, since that try can take effect at any later time. */
  #mayBeApplied = false;
  /** The number of the current or latest try, from 1. */
  #tries = 0;
  /** The total time that the request has waited for long commands. */
  #busyMs = 0;
  /** When the shard last answered `busy`. */
  #busyAt: MonoMs | null = null;
  /** See `ForwardRequest.waitingSince`. */
  #waitingSince: EpochMs | undefined;
  /** See `RoutingContext.retry`. */
  #changeCountAtLastTry = 0;
  /** Whether `#allowForTransfer` has extended the deadline. */
  #hasTransferTime = false;
  /** End of the `LOCAL_WAIT_MS` that start with a read on a local follower or the first retry. 0 before. */
  #localWaitEnd = 0 as MonoMs;
  /** Set once a `WriteWindow` has let this try start. A successor keeps the place until it ends. */
  #releaseWindow: (() => void) | null = null;

  /**
   * @param otherBuckets - Must be in the same shard as `bucket`, or the work is handed over.
   * @param parent - Set if this is part of work that a shard split has divided.
   * @param done - Called exactly once.
   */
  constructor(
    context: RoutingContext,
    routed: Routed<ShardWork>,
    bucket: number,
    otherBuckets: readonly number[],
    parent: Handover | null,
    done: (response: ShardResponse) => void,
  ) {
    this.#context = context;
    this.#original = routed;
    this.#routed = routed;
    this.#bucket = bucket;
    this.#otherBuckets = otherBuckets;
    this.#parent = parent;
    this.#done = done;
    this.#replicas = new ReplicaSelector(context.routing, routed);
    this.#mayBeApplied = parent?.mayBeApplied === true;
    this.#access = accessOf(routed.work);
  }

  /** Whether a try of the write got no answer. */
  get mayBeApplied(): boolean {
    return this.#mayBeApplied;
  }

  /** Makes the first or the next try, unless the request must fail or wait. */
  run(): void {
    const { routing } = this.#context;
    if (this.#tries > 0) this.#recordFailedTry();
    const error = this.#reasonToGiveUp();
    if (error !== null) {
      this.#finish(error);
      return;
    }
    const route = routing.route(this.#bucket);
    if (route !== null && this.#queueInWindow(route)) return;
    this.#tries++;
    this.#changeCountAtLastTry = this.#context.changeCount;
    if (route === null) this.#retry();
    else if (this.#spansShards(route)) this.#handOver('spans-shards');
    else {
      if (routing.leader(route.group) !== null) {
        this.#context.relays.onLeader(route.group);
        this.#allowForTransfer();
      }
      if (this.#access === 'read') this.#read(route);
      else this.#write(route);
    }
  }

  /** Returns null if the request may make another try. Only a revocation prevents the first one. */
  #reasonToGiveUp(): RkvError | null {
    const { routing } = this.#context;
    const { deadline, authority } = this.#routed;
    const revoked = authority?.recheck();
    if (revoked) return this.#isOutcomeUnknown ? this.#deadlineError() : revoked;
    if (this.#tries === 0) return null;
    const now = routing.clock.monotonic();
    // Busy peers can look unreachable for a moment, so the isolation itself must have lasted.
    const isCutOff =
      now >= this.#localWaitEnd && routing.isolatedMs() >= LOCAL_WAIT_MS && !this.#isOutcomeUnknown;
    return now >= deadline || isCutOff ? this.#deadlineError() : null;
  }

  /**
   * Extends the deadline once for this node's large writes, which may include this request. It does so in
   * advance, because a try that timed out would be sent over the same narrow link again.
   */
  #allowForTransfer(): void {
    const bytes = this.#context.writeWindows.unansweredBytes;
    if (bytes === 0 || this.#hasTransferTime) return;
    this.#hasTransferTime = true;
    this.#onDelay({ reason: 'transfer', bytes });
  }

  /** Tells `RebalanceGrace` of a failed try. Returns whether that has extended the deadline. */
  #recordFailedTry(): boolean {
    const { grace } = this.#context.routing;
    grace.onFailedTry(this.#bucket);
    const originalDeadline = this.#original.deadline;
    const targets = [{ bucket: this.#bucket }];
    return this.#onDelay({ reason: 'rebalance', grace, originalDeadline, targets });
  }

  /** Returns whether the delay has extended the deadline. */
  #onDelay(delay: Delay): boolean {
    const deadline = deadlineAfter(this.#routed, delay);
    if (deadline <= this.#routed.deadline) return false;
    this.#routed = { ...this.#routed, deadline };
    return true;
  }

  /**
   * Applies flow control. Returns true if the write has been queued, and `run` will be called again:
   * either it follows a queued write of its client session, or it is large and needs room in a window.
   */
  #queueInWindow({ group }: ShardRoute): boolean {
    const { work, deadline, requestId, requester } = this.#routed;
    if (this.#access !== 'write' || this.#releaseWindow !== null || !isRequest(work)) return false;
    const { heldWrites, writeWindows, routing } = this.#context;
    const held = heldWrites.size > 0 && requestId !== null && heldWrites.get(requestId.session);
    if (held) {
      this.#waitBehindEarlierWrite(held);
      return true;
    }
    // The average command decides, so that a pipeline of small writes does not count as a large one.
    const window = writeWindows.pick(
      work.bytes / (work.kind === 'group' ? work.members.length : 1),
    );
    if (window === null || routing.leader(group) === null) return false;
    const laterWrites = new Set<() => void>();
    if (requestId !== null) heldWrites.set(requestId.session, laterWrites);
    const queuedAt = routing.clock.monotonic();
    this.#routed.trace?.enter(Phase.admission, queuedAt);
    window.acquire(
      work.bytes,
      this.#bucket,
      deadline,
      (release) => {
        this.#onDelay({ reason: 'back-pressure', waitedMs: routing.clock.monotonic() - queuedAt });
        this.#releaseWindow = release;
        if (requestId !== null) heldWrites.delete(requestId.session);
        if (release === null) this.#finish(this.#deadlineError());
        else this.run();
        for (const resume of laterWrites) resume();
      },
      () => isPatient(requester),
    );
    return true;
  }

  /** @param held - The session's entry in `RoutingContext.heldWrites`. */
  #waitBehindEarlierWrite(held: Set<() => void>): void {
    const { clock } = this.#context.routing;
    const { deadline, trace } = this.#routed;
    trace?.enter(Phase.admission);
    const timeout = clock.after(Math.max(0, deadline - clock.monotonic()), () => {
      held.delete(resume);
      this.#finish(this.#deadlineError());
    });
    const resume = (): void => {
      timeout.cancel();
      if (clock.monotonic() >= deadline) this.#finish(this.#deadlineError());
      else this.run();
    };
    held.add(resume);
  }

  #handOver(reason: Handover['reason']): void {
    const mayBeApplied = this.#mayBeApplied;
    if (!mayBeApplied) this.#releaseRequestId();
    const requestId = this.#nodeRequestId?.requestId ?? this.#givenRequestId;
    const { deadline } = this.#routed;
    const waitingSince = this.#waitingSince;
    const end = () => this.#releaseResources();
    this.#done({ kind: 'handover', reason, requestId, mayBeApplied, deadline, waitingSince, end });
  }

  /** Checked on every try, because the shard may have split. */
  #spansShards({ group, range: owned }: ShardRoute): boolean {
    const { routing } = this.#context;
    const { work } = this.#routed;
    if (needsWholeShard(work))
      return work.buckets.first !== owned.first || work.buckets.last !== owned.last;
    const range = bucketRange(work);
    if (range !== undefined)
      return routing.firstBuckets().some((start) => start > range.first && start <= range.last);
    const others = this.#otherBuckets;
    return others.length > 0 && others.some((bucket) => routing.route(bucket)?.group !== group);
  }

  /** The ID from before a handover, or else the client's. */
  get #givenRequestId(): RequestId | null {
    return this.#parent?.requestId ?? this.#routed.requestId;
  }

  /** Whether an error must not say that the work was not applied. */
  get #isOutcomeUnknown(): boolean {
    return this.#mayBeApplied && this.#access === 'write';
  }

  /**
   * See `ForwardRequest.asRead`. This must be decided anew for each try:
   *
   * 1. Try 1 of an RPOP to the leader is delayed, and this node sends try 2.
   * 2. Try 2 finds the list empty. Suppose that it leaves no record. The client gets nil.
   * 3. Another client pushes a job. Try 1 arrives and pops it, and no client receives it.
   *
   * A client with its own request ID may have sent an earlier try through another node.
   */
  get #asRead(): CurrentRead | undefined {
    if (this.#mayBeApplied || this.#givenRequestId !== null) return undefined;
    return this.#routed.read.kind === 'lease' ? LEASE : LINEARIZABLE;
  }

  #write(route: ShardRoute): void {
    const { routing } = this.#context;
    const { work, deadline, trace, requester } = this.#routed;
    requester?.written?.add(route.range);
    const requestId = this.#requestId(route.group);
    const waitingSince = this.#waitingSince;
    const asRead = this.#asRead;
    const local = routing.local(route.group);
    if (local !== null && isLeading(local)) {
      this.#traceTry(Phase.queue, route.group, routing.node);
      const done = this.#onResponse;
      local.write({ work, requestId, waitingSince, asRead, deadline, trace, done });
      return;
    }
    const node = routing.leader(route.group);
    const { group } = route;
    const forward = { kind: 'write', group, work, requestId, waitingSince, asRead } as const;
    if (node === null) this.#relay(route, { ...forward, relay: true });
    // The routing table names this node, but its replica cannot act as the leader at the moment.
    else if (node === routing.node) this.#retry();
    else this.#forward(node, forward);
  }

  #forward(node: NodeId, forward: ForwardRequest, done = this.#onResponse): void {
    const { routing } = this.#context;
    const now = routing.clock.monotonic();
    this.#traceTry(Phase.forwarding, forward.group, node, now);
    routing.forward(node, forward, this.#routed.deadline - now, done);
  }

  #traceTry(phase: Phase, group: GroupId, node: NodeId, now?: MonoMs): void {
    const { trace } = this.#routed;
    if (trace === undefined) return;
    trace.enter(phase, now);
    trace.shard = group;
    trace.servedBy = node;
  }

  /** Sends the request through another node, which may know the leader. */
  #relay(route: ShardRoute, forward: ForwardRequest): void {
    const { relays } = this.#context;
    const node = relays.next(route);
    if (node === null) {
      this.#retry();
      return;
    }
    this.#forward(node, forward, (response, remoteTimes) => {
      const reachedLeader = ['reply', 'completed', 'refused'].includes(response.kind);
      relays.onResponse(route.group, node, reachedLeader);
      this.#onResponse(response, remoteTimes);
    });
  }

  /** The client's request ID, or one allocated by this node that stays the same across retries. */
  #requestId(group: GroupId): RequestId | null {
    if (this.#givenRequestId !== null) return this.#givenRequestId;
    if (!isRequest(this.#routed.work)) return null;
    // Sessions are per shard, but a write that may be applied keeps its ID after a split or merge.
    if (this.#nodeRequestId !== null && this.#mayBeApplied) return this.#nodeRequestId.requestId;
    const session = this.#context.session(group, this.#routed.user);
    if (this.#nodeRequestId?.session !== session) {
      this.#releaseRequestId();
      const requestId = session.begin(this.#context.routing.clusterNow());
      this.#nodeRequestId = { session, requestId };
    }
    return this.#nodeRequestId.requestId;
  }

  /**
   * Whether the ID that this node has allocated is old enough for the shard's session table to have
   * evicted its time slot. If not, `EXPIRED` means a wrong clock, and a new ID would not help.
   */
  get #mayRequestIdBeEvicted(): boolean {
    const firstAttemptAt = this.#nodeRequestId?.requestId.firstAttemptAt ?? Infinity;
    return firstAttemptAt + SLOT_MS <= this.#context.routing.clusterNow();
  }

  #read(route: ShardRoute): void {
    const { routing } = this.#context;
    const { deadline, read, work, trace, openSink } = this.#routed;
    const mode = read.kind === 'follower' ? LINEARIZABLE : read;
    const local = routing.local(route.group);
    const node = this.#replicas.pick(route, this.#tries);
    // A scan takes several steps, and must not span a split or merge.
    const rangeEpoch = bucketRange(work) && route.rangeEpoch;
    const forward = { kind: 'read', group: route.group, work, mode, rangeEpoch } as const;
    if (node === null) {
      this.#relay(route, forward);
    } else if (node === routing.node && local !== null) {
      // A follower may lag for a long time, so limit the wait and then try the leader.
      const waitsUntilDeadline = isLeading(local) || this.#replicas.isPastLocalTry(this.#tries);
      if (!waitsUntilDeadline)
        this.#localWaitEnd = (routing.clock.monotonic() + LOCAL_WAIT_MS) as MonoMs;
      const waitUntil = waitsUntilDeadline ? deadline : this.#localWaitEnd;
      this.#traceTry(Phase.queue, route.group, node);
      const localMode = local === this.#routed.pinnedReplica ? LEASE : mode;
      const done = this.#localReadCallback(local);
      local.read({ work, mode: localMode, rangeEpoch, deadline, waitUntil, trace, openSink, done });
    } else {
      this.#forward(node, forward);
    }
  }

  /** Returns the callback for one try on a local replica. See `Routed.onLocalRead`. */
  #localReadCallback(local: LocalShard): (response: RouteResult) => void {
    const { onLocalRead } = this.#routed;
    if (onLocalRead === undefined) return this.#onResponse;
    return (response) => {
      if (response.kind === 'reply') onLocalRead(local);
      this.#onResponse(response);
    };
  }

  /** Handles the outcome of a try. `RouteResult` says what each kind means. */
  readonly #onResponse = (response: RouteResult, remoteTimes?: PhaseTimes): void => {
    if (remoteTimes !== undefined) this.#routed.trace?.attribute(remoteTimes);
    switch (response.kind) {
      case 'reply':
        this.#recordProgress();
        if (this.#access === 'write') this.#context.routing.metrics.commits.singleShard++;
        // A read that waited in the shard may have seen values written after a revocation.
        this.#finish((this.#access === 'read' && this.#routed.authority?.recheck()) || response);
        return;
      case 'completed':
        this.#recordProgress();
        this.#finish(response);
        return;
      case 'needs-coordinator': {
        const { work } = this.#routed;
        // A key listing that kept finding locks has no handler that the coordinator could run.
        if (work.kind === 'command' && work.spec.handler === undefined) this.#retry();
        else this.#handOver('shard-declined');
        return;
      }
      case 'over-budget':
        this.#handOver('over-budget');
        return;
      case 'busy':
        this.#onBusy();
        return;
      case 'locked':
        this.#onLocked();
        return;
      case 'refused':
        this.#onRefused(response.code, response.message);
        return;
      case 'outcome-unknown':
        this.#mayBeApplied = true;
        this.#retry();
        return;
      case 'late':
        this.#mayBeApplied = true;
        if (this.#recordFailedTry()) this.#retry();
        else this.#finish(this.#deadlineError());
        return;
      case 'not-leader':
      case 'moved':
      case 'unreachable':
        this.#retry();
        return;
      default:
        unreachable(response);
    }
  };

  /** Reports that the shard is serving. A stale read does not show that, since it needs no leader. */
  #recordProgress(): void {
    if (this.#access !== 'read' || this.#routed.read.kind !== 'stale')
      this.#context.routing.grace.onReply(this.#bucket);
  }

  /** Waiting for a long command does not count against a request's timeout. */
  #onBusy(): void {
    const { work, onLong } = this.#routed;
    const { clock, maxBusyMs } = this.#context.routing;
    if (failsWhenBusy(work) || this.#busyMs >= maxBusyMs()) {
      this.#finish(this.#isOutcomeUnknown ? this.#deadlineError() : BUSY);
      return;
    }
    if (isRequest(work)) {
      const now = clock.monotonic();
      const waitedMs = now - (this.#busyAt ?? now - BUSY_AFTER_MS);
      if (this.#busyAt === null) onLong?.();
      this.#busyAt = now;
      const requestId = this.#nodeRequestId?.requestId ?? this.#givenRequestId;
      this.#waitingSince ??= requestId?.firstAttemptAt;
      this.#busyMs += waitedMs;
      this.#onDelay({ reason: 'long-command', waitedMs });
      if (!this.#mayBeApplied) this.#releaseRequestId();
    }
    this.run();
  }

  /** Retries on the leader at once. A second `locked` means an outdated routing table, so it backs off. */
  #onLocked(): void {
    if (this.#replicas.switchToLeader()) this.run();
    else this.#retry();
  }

  #onRefused(code: keyof typeof ERRORS, message: string | undefined): void {
    // The rejection covers only this try. An earlier try whose response was lost may still apply.
    if (this.#isOutcomeUnknown) {
      if (ERRORS[code].retryable) this.#retry();
      else this.#finish(this.#deadlineError());
    } else if (code === 'EXPIRED' && this.#mayRequestIdBeEvicted) {
      // The write waited while later ones filled the session table. It never ran, so renew its ID.
      this.#releaseRequestId();
      this.#retry();
    } else if (code === 'QUARANTINED' || (code === 'TIMEOUT' && this.#access === 'read')) {
      // Only this replica is damaged or behind. Another may serve the request.
      this.#retry();
    } else if ((code === 'TIMEOUT' || code === 'NOT_READY') && this.#recordFailedTry()) {
      // A rebalance has caused the failure, and has extended the deadline.
      this.#retry();
    } else if (
      code === 'RESTORING' &&
      this.#routed.read === UNCONFIRMED &&
      this.#replicas.switchToLeader()
    ) {
      // A follower may not have applied the end of the restore. The coordinator validates only the
      // data of an unconfirmed read, so it would pass this stale refusal on to the client.
      this.run();
    } else if (code === 'OVERLOADED' && this.#fallBackToLocalReplica()) {
      this.#retry();
    } else
      this.#finish(
        code === 'FULL' && message === undefined
          ? diskFullError(this.#context.routing, this.#bucket)
          : new RkvError(code, message ?? ERRORS[code].help),
      );
  }

  /** After `OVERLOADED` from another node. Returns whether the next try of a read can run on this one. */
  #fallBackToLocalReplica(): boolean {
    if (this.#access !== 'read') return false;
    const route = this.#context.routing.route(this.#bucket);
    return route !== null && this.#replicas.fallBackToLocal(route, this.#tries);
  }

  /** The error for a request that gives up. It names the most likely cause. */
  #deadlineError(): RkvError {
    const route = this.#context.routing.route(this.#bucket);
    const details = route === null ? {} : { shard: route.group, hint: 'rkv status' };
    if (this.#isOutcomeUnknown) {
      return new RkvError('OUTCOME_UNKNOWN', ERRORS.OUTCOME_UNKNOWN.help, details);
    }
    if (route === null && this.#context.routing.missingClocks() > 0) {
      const message =
        'this node waits for more clocks to learn the time: start at least half of the voting nodes';
      return new RkvError('NO_LEADER', message, { hint: 'rkv status' });
    }
    const leader = route === null ? null : this.#context.routing.leader(route.group);
    const isIsolated = route === null || this.#context.routing.isIsolated();
    if (isIsolated || leader === null) {
      const message = isIsolated
        ? 'this node cannot reach a majority of the cluster'
        : `shard ${route.group} has no leader`;
      return new RkvError('NO_LEADER', message, details);
    }
    return new RkvError('TIMEOUT', 'the request did not finish before its deadline', details);
  }

  /** Schedules the next try. A write gives up its place in the window meanwhile. */
  #retry(): void {
    this.#routed.trace?.enter(Phase.routing);
    this.#releaseWindow?.();
    this.#releaseWindow = null;
    if (this.#localWaitEnd === 0) {
      this.#localWaitEnd = (this.#context.routing.clock.monotonic() + LOCAL_WAIT_MS) as MonoMs;
    }
    this.#context.retry(this, this.#changeCountAtLastTry);
  }

  #releaseRequestId(): void {
    this.#nodeRequestId?.session.end(this.#nodeRequestId.requestId);
    this.#nodeRequestId = null;
  }

  #releaseResources(): void {
    this.#releaseWindow?.();
    this.#releaseRequestId();
    this.#parent?.end();
  }

  #finish(response: ShardResponse): void {
    this.#releaseResources();
    this.#done(response);
  }
}

/** Names the node whose disk is full, since the others may have plenty of space. */
export function diskFullError(routing: Routing, bucket: number): RkvError {
  const route = routing.route(bucket);
  const leader = route === null ? null : routing.leader(route.group);
  if (route === null || leader === null) return new RkvError('FULL', ERRORS.FULL.help);
  const message = `free disk space of node ${leader} is below the reserve`;
  return new RkvError('FULL', message, { shard: route.group, hint: 'rkv status' });
}
