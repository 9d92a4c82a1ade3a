/**
 * Calls between nodes: forwards of callers' commands, meta commands on their way to the meta
 * leader, status, and the hosts' own errands. One table of methods, one codec each.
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

/** What a node does for its peers. */
export interface PeerServices {
  forward(forward: ForwardRequest, deadline: MonoMs, done: (answer: RouteResult) => void): void;
  digest(report: DigestReport): void;
  fence(group: number, replica: number, reason: string): void;
  snapshot(group: number, replica: number): void;
  /** A replica of this node is no member any more. */
  gone(replica: ReplicaRef): void;
  /** Which of these are no members any more. */
  whoIsGone(replicas: readonly ReplicaRef[]): readonly ReplicaRef[];
  /** Up to where this node has applied those of the groups that it has. */
  applied(groups: readonly GroupId[]): readonly AppliedGroup[];
  /** Leadership of a group led here to that node, if it can take it. */
  transfer(group: number, to: number): void;
  status(): unknown;
  /** As this node knows it. */
  metadata(): ClusterMetadata;
  /** Null: this node does not lead the meta group. */
  meta(command: Uint8Array, timeoutMs: number, done: (reply: Uint8Array | null) => void): void;
}

/** What a forward is answered with when its own answer is too large, or waits behind too many. */
const APPLIED = encodeForwardResponse({ kind: 'reply', reply: { kind: 'applied' } });
const TOO_LARGE = encodeForwardResponse({ kind: 'refused', code: 'REPLY_TOO_LARGE' });
const NO_ROOM = encodeForwardResponse({ kind: 'refused', code: 'OVERLOADED' });

/** An answer of at most so much finds room always: calls are counted. */
const SHORT_BYTES = 256;

/** Measured before it is encoded: a few small commands can ask for gigabytes. */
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

/** Reads the body of a call, all of it, and gives what there is to do. Null: an unknown method. */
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
 * Answers one call. A newer build beside this one may ask what this one cannot read, or does not
 * know: that stays without an answer, and the caller runs into its time limit.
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

/** What becomes of a forward that was sent and is not answered. */
export const lost = ({ kind }: ForwardRequest): RouteResult =>
  kind === 'read' ? UNREACHABLE : DROPPED;

/** Null: the answer cannot be read, so nobody knows what became of the request. */
function answerOf(body: Uint8Array): RouteResult | null {
  try {
    return decodeForwardResponse(body);
  } catch (error) {
    if (error instanceof RkvError || error instanceof UnknownEntryError) return null;
    throw error;
  }
}

/** The calling side. */
export class PeerCalls implements PeerRpc {
  readonly #transport: Transport;
  /** Callers' commands this node sent on to another one, since its start. */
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

  /** The meta leader's reply, or null: ask again, it may lead no more or be out of reach. */
  async meta(to: NodeId, command: Uint8Array): Promise<Uint8Array | null> {
    const reply = await this.#transport
      .call(to, METHOD.meta, command, ERRAND_TIMEOUT_MS)
      .catch(() => NOTHING);
    return reply.length === 0 ? null : reply;
  }

  /** Null: no answer, or one of a newer build. */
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

  /** Lost errands are repeated by those who need them, on their own clock. */
  #ask(to: NodeId, method: number, body: Uint8Array, onAnswer: (body: Uint8Array) => void): void {
    this.#transport.call(to, method, body, ERRAND_TIMEOUT_MS).then(onAnswer, () => undefined);
  }
}
