/** Forwarding of client requests to the node that leads their shard: both ends of the RPC. */

import { MAX_FORWARDED_REPLY_BYTES } from '../../api/limits.js';
import { replyBytes, toRecorded } from '../../api/reply.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { StepRunner } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { Phase, type PhaseTimes, Trace } from '../../common/trace.js';
import { UnknownEntryError } from '../../kv/entry/errors.js';
import { valueBytes } from '../../kv/entry/value.js';
import type { Completed, ForwardRequest, Replied, RouteResult } from '../../kv/routing.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { LeaderCache } from '../../raftstore/leader-cache.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Respond, Transport } from '../../rpc/transport/transport.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import {
  type DecodedForward,
  decodeForward,
  decodeForwardInSteps,
  decodeForwardResponse,
  encodeForward,
  encodeForwardResponse,
  type ForwardResponse,
} from './forward-codec.js';
import {
  type DeliveredIds,
  newDeliveredIds,
  newSourceCache,
  OutgoingSources,
  UNKNOWN_SOURCE,
} from './forwarded-sources.js';
import { type Messenger, methodId } from './messenger.js';

const FORWARD = 'forward';
const FORWARD_ID = methodId(FORWARD);

/** A faster response omits its phases, and the sender counts all of its time as forwarding. */
const MIN_REPORTED_MS = 2;

/** Sends a request to a node. `done` runs exactly once. */
export type Forward = (
  to: NodeId,
  forward: ForwardRequest,
  timeoutMs: number,
  done: (response: RouteResult, remoteTimes?: PhaseTimes) => void,
) => void;

const UNREACHABLE: RouteResult = { kind: 'unreachable' };
const OUTCOME_UNKNOWN: RouteResult = { kind: 'outcome-unknown' };

/** The outcome of a forwarded request that was sent but got no response. */
const lostResponse = ({ kind }: ForwardRequest): RouteResult =>
  kind === 'read' ? UNREACHABLE : OUTCOME_UNKNOWN;

/** Returns null for an error response or an undecodable one. Both leave the outcome unknown. */
function tryDecodeResponse(body: Uint8Array): ForwardResponse | null {
  try {
    return decodeForwardResponse(body);
  } catch (error) {
    if (error instanceof RkvError || error instanceof UnknownEntryError) return null;
    throw error;
  }
}

export function forwardOver(transport: Pick<Transport, 'request'>): Forward {
  const deliveredByNode = new Map<NodeId, DeliveredIds>();
  return (to, forward, timeoutMs, done) => {
    const delivered = deliveredByNode.get(to) ?? newDeliveredIds();
    deliveredByNode.set(to, delivered);
    const sources = new OutgoingSources(delivered);
    const body = encodeForward(forward, timeoutMs, sources);
    transport.request(to, FORWARD_ID, body, timeoutMs, (failure, response) => {
      const decoded = failure === null ? tryDecodeResponse(response) : null;
      // The node may lack a source, so the retry must include it.
      if (decoded?.result.kind === 'unreachable') delivered.clear();
      else if (decoded !== null) sources.onDelivered();
      if (decoded !== null) done(decoded.result, decoded.times);
      else done(failure?.outcome === 'not-sent' ? UNREACHABLE : lostResponse(forward));
    });
  };
}

/** After a transfer, the old leader still responds to the requests that it had committed. */
const OLD_LEADER_GRACE_MS = 200;

interface PendingForward {
  readonly to: NodeId;
  readonly forward: ForwardRequest;
  readonly done: (response: RouteResult) => void;
}

/**
 * Tracks forwarded requests and abandons them when a different node becomes leader, so that the
 * router retries there. The connection to a partitioned leader would take seconds longer to time
 * out. The retry has the same request ID, so a write that did arrive is not applied twice.
 */
export function forwardToLeaders(clock: Clock, leaders: LeaderCache, send: Forward): Forward {
  const pendingByGroup = new Map<GroupId, Set<PendingForward>>();
  const abandonStale = (group: GroupId, pending: Set<PendingForward>): void => {
    const leader = leaders.get(group);
    for (const request of [...pending]) {
      if (leader === null || request.to === leader) continue;
      pending.delete(request);
      request.done(lostResponse(request.forward));
    }
  };
  leaders.onChange((group) => {
    const pending = pendingByGroup.get(group);
    if (leaders.get(group) !== null && pending?.size)
      clock.after(OLD_LEADER_GRACE_MS, () => abandonStale(group, pending));
  });
  return (to, forward, timeoutMs, done) => {
    const request = { to, forward, done };
    const pending = pendingByGroup.get(forward.group) ?? new Set();
    pendingByGroup.set(forward.group, pending.add(request));
    send(to, forward, timeoutMs, (response, remoteTimes) => {
      if (pending.delete(request)) done(response, remoteTimes);
    });
  };
}

/** Fallback responses for when the real one is too large or the send queue is full. */
// A write is retried with the same request ID, and then gets its recorded reply.
const RETRY_WRITE = encodeForwardResponse({ kind: 'outcome-unknown' });
const TOO_LARGE = encodeForwardResponse({ kind: 'refused', code: 'REPLY_TOO_LARGE' });
const OVERLOADED = encodeForwardResponse({ kind: 'refused', code: 'OVERLOADED' });

/** Responses up to this size are always sent, since the number of calls in flight is bounded. */
const SMALL_RESPONSE_BYTES = 256;

const dataBytes = (result: Replied | Completed): number =>
  result.kind === 'reply' ? replyBytes(toRecorded(result)) : valueBytes(result.result);

/** Checks the reply's size before encoding it: a small command can request gigabytes. */
function respondToForward(
  kind: ForwardRequest['kind'],
  result: RouteResult,
  times: PhaseTimes | undefined,
  respond: Respond,
): void {
  const isWrite = kind === 'write';
  const hasData = result.kind === 'reply' || result.kind === 'completed';
  if (!hasData) respond(encodeForwardResponse(result, times));
  else if (dataBytes(result) > MAX_FORWARDED_REPLY_BYTES) {
    respond(isWrite ? RETRY_WRITE : TOO_LARGE);
  } else {
    const body = encodeForwardResponse(result, times);
    if (body.length <= SMALL_RESPONSE_BYTES) respond(body, body);
    else respond(body, isWrite ? RETRY_WRITE : OVERLOADED);
  }
}

/** Larger messages are decoded in time slices, since they can hold one argument per byte. */
const MAX_UNSLICED_FORWARD_BYTES = 32 * 1024;

const NOT_LEADER = encodeForwardResponse({ kind: 'not-leader' });

/**
 * Runs forwarded requests on this node's replicas.
 *
 * @param relay - Passes on a write whose sender cannot reach the leader.
 */
export function serveForwards(
  messenger: Messenger,
  raftStore: RaftStore,
  clock: Clock,
  scheduler: StepRunner,
  relay: Forward,
  memory: MemoryBudget,
): void {
  const sources = newSourceCache(memory);

  function onUndecodable(error: unknown, respond: Respond): void {
    // During an upgrade, the next leader may know a command that this node does not.
    if (error instanceof RkvError && error.code === 'UNKNOWN_COMMAND') respond(NOT_LEADER);
    else if (error === UNKNOWN_SOURCE) respond(encodeForwardResponse(UNREACHABLE));
    else messenger.rejectMalformed(FORWARD, error, respond);
  }

  function execute(
    { forward, timeoutMs }: DecodedForward,
    receivedAt: MonoMs,
    respond: Respond,
  ): void {
    const deadline = (receivedAt + timeoutMs) as MonoMs;
    const trace = new Trace(clock, Phase.queue, receivedAt);
    const done = (result: RouteResult, relayedTimes?: PhaseTimes): void => {
      if (relayedTimes !== undefined) trace.attribute(relayedTimes);
      const now = clock.monotonic();
      trace.stop(now);
      const reportsTimes = now - receivedAt >= MIN_REPORTED_MS;
      respondToForward(forward.kind, result, reportsTimes ? trace.times : undefined, respond);
    };
    const replica = raftStore.replicas.get(forward.group);
    const leader = raftStore.leaders.get(forward.group);
    if (forward.kind === 'write' && forward.relay && leader !== null && leader !== raftStore.node) {
      const { relay: _relay, ...write } = forward;
      trace.enter(Phase.forwarding);
      relay(leader, write, deadline - clock.monotonic(), done);
    } else if (replica === undefined) {
      done({ kind: 'not-leader' });
    } else if (forward.kind === 'write') {
      const { work, requestId, waitingSince, asRead } = forward;
      replica.write({ work, requestId, waitingSince, asRead, deadline, trace, done });
    } else {
      const { work, mode, rangeEpoch } = forward;
      replica.read({ work, mode, rangeEpoch, deadline, trace, done });
    }
  }

  messenger.handle(FORWARD, (body, respond) => {
    const receivedAt = clock.monotonic();
    if (body.length > MAX_UNSLICED_FORWARD_BYTES) {
      scheduler.runSteps(decodeForwardInSteps(body, sources)).then(
        (decoded) => execute(decoded, receivedAt, respond),
        (error: unknown) => onUndecodable(error, respond),
      );
      return;
    }
    let decoded: DecodedForward;
    try {
      decoded = decodeForward(body, sources);
    } catch (error) {
      onUndecodable(error, respond);
      return;
    }
    execute(decoded, receivedAt, respond);
  });
}
