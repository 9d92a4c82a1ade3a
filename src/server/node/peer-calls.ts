/**
 * RPCs between nodes: forwarded client commands, metadata proposals, status, and RaftStore control
 * messages. Defines the method numbers, their encodings, the dispatcher and the client.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { decodeMetadata, encodeMetadata } from '../../cluster/metadata/codec.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { ForwardRequest, RouteResult } from '../../common/forward.js';
import {
  type GroupId,
  groupId,
  logIndex,
  type MonoMs,
  type NodeId,
  replicaId,
  term as termOf,
} from '../../common/ids.js';
import { MAX_FORWARDED_REPLY_BYTES } from '../../common/limits.js';
import { ITEM_OVERHEAD_BYTES, replyBytes } from '../../common/reply.js';
import type { AppliedGroup, DigestReport, PeerRpc, ReplicaRef } from '../../raftstore/types.js';
import { UnknownEntryError } from '../../rpc/codec/entry/unknown.js';
import {
  decodeForward,
  decodeForwardResponse,
  encodeForward,
  encodeForwardResponse,
} from '../../rpc/codec/forward-codec.js';
import type { Respond, Transport } from '../../rpc/transport/transport.js';

export const METHOD = {
  forward: 1,
  digest: 2,
  fence: 3,
  snapshot: 4,
  status: 5,
  meta: 6,
  transfer: 7,
  gone: 8,
  askGone: 9,
  metadata: 10,
  askApplied: 11,
} as const;

const ERRAND_TIMEOUT_MS = 5_000;

const toJson = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const fromJson = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString('utf8'));
const NOTHING = new Uint8Array(0);

const toNames = (replicas: readonly ReplicaRef[]): Uint8Array =>
  toJson(replicas.map(({ group, replica }) => [group, replica]));
const nameOf = ([group, replica]: readonly [number, number]): ReplicaRef => ({
  group: groupId(group),
  replica: replicaId(replica),
});
const namesOf = (bytes: Uint8Array): ReplicaRef[] =>
  (fromJson(bytes) as (readonly [number, number])[]).map(nameOf);

/** Handlers for incoming peer RPCs. */
export interface PeerServices {
  forward(forward: ForwardRequest, deadline: MonoMs, done: (answer: RouteResult) => void): void;
  digest(report: DigestReport): void;
  fence(group: number, replica: number, reason: string): void;
  snapshot(group: number, replica: number): void;
  /** Notifies this node that one of its replicas has been removed from its group. */
  gone(replica: ReplicaRef): void;
  /** Returns those of the replicas that have been removed from their groups. */
  whoIsGone(replicas: readonly ReplicaRef[]): readonly ReplicaRef[];
  /** Returns the applied position of each of the groups that this node hosts. */
  applied(groups: readonly GroupId[]): readonly AppliedGroup[];
  /** Transfers leadership of a group led by this node, if the target is ready. */
  transfer(group: number, to: number): void;
  status(): unknown;
  /** This node's copy, which may be stale. */
  metadata(): ClusterMetadata;
  /** Proposes a metadata command. The reply is null if this node is not the leader. */
  meta(command: Uint8Array, timeoutMs: number, done: (reply: Uint8Array | null) => void): void;
}

/** Fallback responses for when the real one is too large or the send queue is full. */
const APPLIED = encodeForwardResponse({ kind: 'reply', reply: { kind: 'applied' } });
const TOO_LARGE = encodeForwardResponse({ kind: 'refused', code: 'REPLY_TOO_LARGE' });
const NO_ROOM = encodeForwardResponse({ kind: 'refused', code: 'OVERLOADED' });

/** Responses up to this size are always sent, since the number of calls in flight is bounded. */
const SHORT_BYTES = 256;

/** Checks the reply's size before encoding it: a small command can request gigabytes. */
function answerForward(kind: ForwardRequest['kind'], result: RouteResult, answer: Respond): void {
  const isWrite = kind === 'write';
  if (result.kind !== 'reply') answer(encodeForwardResponse(result));
  else if (replyBytes(result.reply, ITEM_OVERHEAD_BYTES) > MAX_FORWARDED_REPLY_BYTES) {
    answer(isWrite ? APPLIED : TOO_LARGE);
  } else {
    const body = encodeForwardResponse(result);
    if (body.length <= SHORT_BYTES) answer(body, body);
    else answer(body, isWrite ? APPLIED : NO_ROOM);
  }
}

/**
 * Fully decodes a call and returns the function that executes it, or null for an unknown method.
 */
function taskOf(
  services: PeerServices,
  clock: Clock,
  method: number,
  body: Uint8Array,
): ((answer: Respond) => void) | null {
  const errand = (run: () => void) => (answer: Respond) => {
    run();
    answer(NOTHING);
  };
  switch (method) {
    case METHOD.forward: {
      const { forward, timeoutMs } = decodeForward(body);
      const deadline = (clock.monotonic() + timeoutMs) as MonoMs;
      return (answer) =>
        services.forward(forward, deadline, (result) =>
          answerForward(forward.kind, result, answer),
        );
    }
    case METHOD.digest: {
      const [group, replica, index, digest] = fromJson(body) as [number, number, number, string];
      const report = { ...nameOf([group, replica]), index: logIndex(index), digest };
      return errand(() => services.digest(report));
    }
    case METHOD.fence: {
      const [group, replica, reason] = fromJson(body) as [number, number, string];
      return errand(() => services.fence(group, replica, reason));
    }
    case METHOD.snapshot: {
      const [group, replica] = fromJson(body) as [number, number];
      return errand(() => services.snapshot(group, replica));
    }
    case METHOD.gone: {
      const names = namesOf(body);
      return errand(() => {
        for (const name of names) services.gone(name);
      });
    }
    case METHOD.askGone: {
      const names = namesOf(body);
      return (answer) => answer(toNames(services.whoIsGone(names)));
    }
    case METHOD.askApplied: {
      const groups = (fromJson(body) as number[]).map(groupId);
      return (answer) => answer(toJson(services.applied(groups)));
    }
    case METHOD.transfer: {
      const [group, to] = fromJson(body) as [number, number];
      return errand(() => services.transfer(group, to));
    }
    case METHOD.status:
      return (answer) => answer(toJson(services.status()));
    case METHOD.metadata:
      return (answer) => answer(encodeMetadata(services.metadata()));
    case METHOD.meta:
      return (answer) =>
        services.meta(body, ERRAND_TIMEOUT_MS, (reply) => answer(reply ?? NOTHING));
    default:
      return null;
  }
}

/**
 * Handles one call. An unknown or undecodable call, perhaps from a newer build, gets no response,
 * so the sender times out.
 */
export function serveCall(
  services: PeerServices,
  clock: Clock,
  method: number,
  body: Uint8Array,
  answer: Respond,
): void {
  let task: ReturnType<typeof taskOf>;
  try {
    task = taskOf(services, clock, method, body);
  } catch {
    return;
  }
  task?.(answer);
}

const UNREACHABLE: RouteResult = { kind: 'unreachable' };
const DROPPED: RouteResult = { kind: 'dropped' };

/** The outcome of a forwarded request that was sent but got no response. */
export const lost = ({ kind }: ForwardRequest): RouteResult =>
  kind === 'read' ? UNREACHABLE : DROPPED;

/** Returns null if the response is undecodable, which leaves the request's outcome unknown. */
function answerOf(body: Uint8Array): RouteResult | null {
  try {
    return decodeForwardResponse(body);
  } catch (error) {
    if (error instanceof RkvError || error instanceof UnknownEntryError) return null;
    throw error;
  }
}

/** Sends RPCs to peers. */
export class PeerCalls implements PeerRpc {
  readonly #transport: Transport;
  /** Number of client commands forwarded since this node started. */
  forwarded = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  forward(
    to: NodeId,
    forward: ForwardRequest,
    timeoutMs: number,
    done: (answer: RouteResult) => void,
  ): void {
    this.forwarded++;
    const body = encodeForward(forward, timeoutMs);
    this.#transport.request(to, METHOD.forward, body, timeoutMs, (failure, answer) => {
      const given = failure === null ? answerOf(answer) : null;
      done(given ?? (failure?.outcome === 'not-sent' ? UNREACHABLE : lost(forward)));
    });
  }

  /** Proposes a metadata command. Null means retry: the node is unreachable or not the leader. */
  async meta(to: NodeId, command: Uint8Array): Promise<Uint8Array | null> {
    const reply = await this.#transport
      .call(to, METHOD.meta, command, ERRAND_TIMEOUT_MS)
      .catch(() => NOTHING);
    return reply.length === 0 ? null : reply;
  }

  /** Returns null if there is no response or its format is unsupported. */
  metadata(to: NodeId, timeoutMs: number): Promise<ClusterMetadata | null> {
    return this.#transport
      .call(to, METHOD.metadata, NOTHING, timeoutMs)
      .then(decodeMetadata)
      .catch(() => null);
  }

  async status(to: NodeId, timeoutMs: number): Promise<unknown> {
    return fromJson(await this.#transport.call(to, METHOD.status, NOTHING, timeoutMs));
  }

  reportDigest: PeerRpc['reportDigest'] = (to, { group, replica, index, digest }) =>
    this.#errand(to, METHOD.digest, [group, replica, index, digest]);

  quarantine: PeerRpc['quarantine'] = (to, group, replica, reason) =>
    this.#errand(to, METHOD.fence, [group, replica, reason]);

  requestSnapshot: PeerRpc['requestSnapshot'] = (to, group, replica) =>
    this.#errand(to, METHOD.snapshot, [group, replica]);

  notifyRemoved: PeerRpc['notifyRemoved'] = (to, replica) =>
    this.#send(to, METHOD.gone, toNames([replica]));

  queryRemoved: PeerRpc['queryRemoved'] = (to, replicas, onGone) =>
    this.#ask(to, METHOD.askGone, toNames(replicas), (answer) => {
      for (const name of namesOf(answer)) onGone(name);
    });

  queryApplied: PeerRpc['queryApplied'] = (to, groups, onApplied) =>
    this.#ask(to, METHOD.askApplied, toJson(groups), (answer) => {
      for (const { group, index, term } of fromJson(answer) as AppliedGroup[]) {
        onApplied({ group: groupId(group), index: logIndex(index), term: termOf(term) });
      }
    });

  transfer(leader: NodeId, group: GroupId, to: NodeId): void {
    this.#errand(leader, METHOD.transfer, [group, to]);
  }

  #errand(to: NodeId, method: number, body: readonly unknown[]): void {
    this.#send(to, method, toJson(body));
  }

  #send(to: NodeId, method: number, body: Uint8Array): void {
    this.#ask(to, method, body, () => undefined);
  }

  /** Best effort: the senders of control messages retry on their own timers. */
  #ask(to: NodeId, method: number, body: Uint8Array, onAnswer: (body: Uint8Array) => void): void {
    this.#transport.call(to, method, body, ERRAND_TIMEOUT_MS).then(onAnswer, () => undefined);
  }
}
