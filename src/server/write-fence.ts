/**
 * Keeps an abandoned write from overwriting a later one.
 *
 * A client that gives up on a write and reconnects expects its next write to win, as on Redis. But the
 * first may still be waiting, in any of many queues and retry loops that keep no order. So when a client
 * leaves, it claims the keys of its unfinished writes, and later writes to those keys wait here until it
 * has none left. The fence is in front of all those queues, and needs to know none of them.
 *
 * Writes and disconnects are numbered in one sequence. A write waits only for clients that left at a
 * lower position, and no write of a client has a higher position than its disconnect, so waits form no cycle.
 *
 * Claims are made on labels, which name a key or a wider scope (see write-set.ts). A write must
 * wait if one of its `WriteSet.conflicts` is among the `WriteSet.labels` that such a client has
 * claimed. A client also claims the keys of its `Backlog`: the pipelined requests that its
 * connection has received but not finished, some of which have yet to reach the fence.
 *
 * @see docs/adr/0046-abandoned-writes.md
 */

import { RkvError } from '../api/errors.js';
import { isArrayReply, type Reply } from '../api/reply.js';
import type {
  Backlog,
  Requester,
  Routed,
  RoutedResponse,
  Router,
} from '../cluster/router/types.js';
import type { Clock, Timer } from '../common/clock.js';
import type { MonoMs } from '../common/time.js';
import { planWait } from '../kv/commands/blocking.js';
import {
  commandsOf,
  groupRequest,
  isImportBatch,
  MAX_GROUP_BYTES,
  MAX_GROUP_MEMBERS,
  membersOf,
  type Request,
} from '../kv/request.js';
import { BUCKETS } from '../shard/slot.js';
import { ROUTED_ARGUMENT_BYTES, SHED } from './admission.js';
import { WriteSet } from './write-set.js';

/** How often the deadlines of waiting writes are checked. */
const CHECK_INTERVAL_MS = 50;
/**
 * The least time that a write gets after its wait, unless its client has set the deadline. A write that
 * timed out in flight would have an unknown outcome, and could still be applied after later ones.
 */
const MIN_RUN_MS = 1000;
/** A waiting write can outlive its connection, and then counts toward no client's memory. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  "a disconnected client's earlier write to the same keys has not finished",
);
const DROPPED = new RkvError('TIMEOUT', 'the client left before the write could start');

class Client {
  /** The unanswered writes, both waiting and routed. */
  readonly writes = new Set<Write>();
  /** Those of `writes` that are long commands or wait for one. */
  readonly longWrites = new Set<Write>();
  waitingCount = 0;
  /** The position of the disconnect. Infinity while the client is connected. */
  leftAtPosition = Infinity;
  backlog: Backlog | undefined;
  readonly claimedLabels: string[] = [];

  get hasLeft(): boolean {
    return this.leftAtPosition !== Infinity;
  }
}

interface Write {
  readonly client: Client;
  readonly position: number;
  readonly router: Router;
  readonly routed: Routed;
  readonly done: (response: RoutedResponse) => void;
}

interface Waiter {
  readonly write: Write;
  readonly writeSet: WriteSet;
  mayJoinGroup: boolean;
  checkedAt: MonoMs;
}

const hasOneKey = (work: Request): boolean =>
  work.kind === 'command' && work.keyIndexes.length === 1 && !work.spec.hasUndeclaredKeys;

const isBlockingPop = (work: Request): boolean =>
  work.kind === 'command' && work.spec.flags.includes('blocking') && planWait(work) !== null;

const heapBytes = ({ routed: { work } }: Write): number =>
  work.bytes + work.argumentCount * ROUTED_ARGUMENT_BYTES;

/** A group is one `Routed`, so its members cannot have their own request IDs or callbacks. */
function isGroupable({ work, requestId, onKeyReport, onAudit }: Routed): boolean {
  if (requestId !== null || onKeyReport !== undefined) return false;
  if (work.bytes > MAX_GROUP_BYTES || isImportBatch(work)) return false;
  return [...commandsOf(work)].every(
    ({ spec }) => spec.plan === undefined && (spec.group !== 'scripting' || onAudit === undefined),
  );
}

/**
 * Abandoned writes that are routed as one request, which keeps their order. Otherwise clients that each
 * send a write to one key and close would be limited to one per commit.
 */
class Group {
  readonly waiters: Waiter[] = [];
  /** The clients that have no write outside the group. A later member need not wait for them. */
  readonly coveredClients = new Set<Client>();
  #members = 0;
  #bytes = 0;

  accepts({ work, authority }: Routed): boolean {
    return (
      authority === this.waiters[0]?.write.routed.authority &&
      this.#members + membersOf(work).length <= MAX_GROUP_MEMBERS &&
      this.#bytes + work.bytes <= MAX_GROUP_BYTES
    );
  }

  add(waiter: Waiter): void {
    const { client, routed } = waiter.write;
    this.waiters.push(waiter);
    this.#members += membersOf(routed.work).length;
    this.#bytes += routed.work.bytes;
    if (client.writes.size === 1 && (client.backlog?.isRouted ?? true))
      this.coveredClients.add(client);
  }
}

export class WriteFence {
  readonly #clock: Clock;
  readonly #clients = new WeakMap<Requester, Client>();
  /** The clients that have left with unfinished writes, by the labels of their `WriteSet`s. */
  readonly #claims = new Map<string, Set<Client>>();
  readonly #waiters = new Set<Waiter>();
  #waitingBytes = 0;
  #position = 0;
  /** For `#mayBeOvertaken`: the position of the latest write, multi-key write, and single-key write per bucket. */
  readonly #latest = { any: 0, multiKey: 0, byBucket: new Float64Array(BUCKETS) };
  #timer: Timer | null = null;
  #isCheckDeferred = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Puts the fence in front of a router. Reads, and requests without a `requester`, pass freely. */
  guard(router: Router): Required<Router> {
    return {
      execute: (routed, done) => {
        if (!routed.work.isWrite || routed.requester === undefined) router.execute(routed, done);
        else this.#submit(this.#clientOf(routed.requester), router, routed, done);
      },
      abandon: (requester, backlog) => this.#abandon(requester, backlog),
    };
  }

  #clientOf(requester: Requester): Client {
    let client = this.#clients.get(requester);
    if (client === undefined) {
      client = new Client();
      this.#clients.set(requester, client);
    }
    return client;
  }

  #submit(client: Client, router: Router, routed: Routed, done: Write['done']): void {
    const { work, user, onLong } = routed;
    const position = Math.min(++this.#position, client.leftAtPosition);
    // The write was still being decoded or authorized when its client left, so it has no claim yet.
    if (client.hasLeft && client.backlog === undefined) {
      if (this.#mayBeOvertaken(work, position)) {
        done(DROPPED);
        return;
      }
      this.#claim(client, new WriteSet(user).add(work));
    }
    this.#recordPosition(work, position);
    const write: Write = { client, position, router, routed, done };
    client.writes.add(write);
    routed.onLong = () => {
      if (client.writes.has(write)) client.longWrites.add(write);
      onLong?.();
    };
    if (this.#claims.size === 0 && client.waitingCount === 0) this.#route(write);
    else this.#routeOrWait(write);
  }

  #recordPosition(work: Request, position: number): void {
    const latest = this.#latest;
    const bucket = work.primaryBucket;
    latest.any = Math.max(latest.any, position);
    if (hasOneKey(work)) latest.byBucket[bucket] = Math.max(latest.byBucket[bucket]!, position);
    else latest.multiKey = Math.max(latest.multiKey, position);
  }

  /** Whether a write with a later position may already have been submitted for one of the keys. */
  #mayBeOvertaken(work: Request, position: number): boolean {
    const { any, multiKey, byBucket } = this.#latest;
    return position < (hasOneKey(work) ? Math.max(multiKey, byBucket[work.primaryBucket]!) : any);
  }

  #routeOrWait(write: Write): void {
    const { routed, client } = write;
    const writeSet = new WriteSet(routed.user).add(routed.work);
    const waiter = {
      write,
      writeSet,
      mayJoinGroup: isGroupable(routed),
      checkedAt: this.#clock.monotonic(),
    };
    if (client.waitingCount === 0 && this.#findBlocker(waiter) === null) this.#route(write);
    else if (this.#waitingBytes >= MAX_WAITING_BYTES) this.#finish(write, SHED);
    else this.#enqueue(waiter);
  }

  #abandon(requester: Requester, backlog: Backlog | undefined): void {
    const client = this.#clientOf(requester);
    // A request has timed out, but its connection stays open. Its next writes count as a new client's.
    if (!requester.hasLeft) this.#clients.delete(requester);
    if (!client.hasLeft) {
      client.leftAtPosition = ++this.#position;
      for (const { routed } of client.writes)
        this.#claim(client, new WriteSet(routed.user).add(routed.work));
    }
    client.backlog = backlog;
    if (backlog !== undefined) {
      const writeSet = new WriteSet(backlog.user);
      for (const request of backlog.requests()) writeSet.add(request);
      this.#claim(client, writeSet);
    }
    this.#releaseIfFinished(client);
  }

  #claim(client: Client, { labels }: WriteSet): void {
    for (const label of labels) {
      this.#claims.set(label, (this.#claims.get(label) ?? new Set<Client>()).add(client));
      client.claimedLabels.push(label);
    }
  }

  #releaseIfFinished(client: Client): void {
    if (client.claimedLabels.length === 0 || client.writes.size > 0 || client.backlog) return;
    for (const label of client.claimedLabels.splice(0)) {
      const claimants = this.#claims.get(label);
      if (claimants?.delete(client) && claimants.size === 0) this.#claims.delete(label);
    }
    this.#checkSoon();
  }

  /** Returns a client that the write must wait for, even as the next member of `group`. */
  #findBlocker({ write, writeSet }: Waiter, group?: Group): Client | null {
    for (const label of writeSet.conflicts)
      for (const client of this.#claims.get(label) ?? [])
        if (client.leftAtPosition < write.position && !group?.coveredClients.has(client))
          return client;
    return null;
  }

  #enqueue(waiter: Waiter): void {
    const { routed, client } = waiter.write;
    // Admission control detects overload by the clients that give up, including those that do so here.
    routed.wasConnected ??= !client.hasLeft;
    this.#waiters.add(waiter);
    this.#waitingBytes += heapBytes(waiter.write);
    // Only `#checkWaiters` can tell whether the write must stay behind the client's other waiting writes.
    if (client.waitingCount++ > 0) this.#checkSoon();
    else this.#checkLater();
  }

  #dequeue(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#waitingBytes -= heapBytes(waiter.write);
    waiter.write.client.waitingCount--;
  }

  #checkSoon(): void {
    if (this.#isCheckDeferred || this.#waiters.size === 0) return;
    this.#isCheckDeferred = true;
    this.#clock.defer(() => {
      this.#isCheckDeferred = false;
      this.#checkWaiters();
    });
  }

  #checkLater(): void {
    this.#timer ??= this.#clock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = null;
      this.#checkWaiters();
    });
  }

  /** Routes the waiting writes whose turn has come, and fails those that have waited too long. */
  #checkWaiters(): void {
    const now = this.#clock.monotonic();
    const groups = new Map<string, Group>();
    /** The labels of each client's writes that keep waiting. A session's writes to a key stay in order. */
    const held = new Map<Client, Set<string>>();
    for (const waiter of [...this.#waiters].sort((a, b) => a.write.position - b.write.position)) {
      const { write, writeSet } = waiter;
      const { client, routed } = write;
      // A waiting write counts as long while its blocker has a long write. The mark is removed
      // first, because a write that waits for its own client would otherwise find itself and stay
      // marked.
      const wasLong = client.longWrites.delete(write);
      // As everywhere, waiting for a long command does not count against the timeout.
      if (wasLong) routed.deadline = (routed.deadline + now - waiter.checkedAt) as MonoMs;
      waiter.checkedAt = now;
      if (this.#failIfOverdueOrUnsafe(waiter, now)) continue;
      const own = held.get(client);
      const followsOwnWrite =
        own !== undefined && [...writeSet.conflicts].some((label) => own.has(label));
      const blocker = followsOwnWrite ? client : this.#tryRelease(waiter, groups);
      if (blocker === null) continue;
      if (blocker.longWrites.size > 0) {
        client.longWrites.add(write);
        if (!wasLong) routed.onLong?.();
      }
      // The labels matter only to other waiting writes of the same client.
      if (client.waitingCount === 1) continue;
      const labels = own ?? new Set<string>();
      for (const label of writeSet.labels) labels.add(label);
      held.set(client, labels);
    }
    for (const { waiters } of groups.values()) this.#routeGroup(waiters);
    if (this.#waiters.size > 0) this.#checkLater();
  }

  #failIfOverdueOrUnsafe(waiter: Waiter, now: MonoMs): boolean {
    const { client, routed } = waiter.write;
    // A pop for a client that has left would remove an element that no client receives.
    const wouldLoseElement = client.hasLeft && isBlockingPop(routed.work);
    if (!wouldLoseElement && now < routed.deadline) return false;
    if (!wouldLoseElement) this.#findBlocker(waiter)?.backlog?.onOverdue();
    this.#dequeue(waiter);
    this.#finish(waiter.write, wouldLoseElement ? DROPPED : TIMED_OUT);
    return true;
  }

  /** Routes the write or adds it to one of `groups`, or else returns the client that it waits for. */
  #tryRelease(waiter: Waiter, groups: Map<string, Group>): Client | null {
    const label = this.#groupLabel(waiter);
    let group = label === null ? undefined : (groups.get(label) ?? new Group());
    if (group?.waiters.length && !group.accepts(waiter.write.routed)) group = undefined;
    const blocker = this.#findBlocker(waiter, group);
    if (blocker !== null) return blocker;
    this.#dequeue(waiter);
    const { routed } = waiter.write;
    if (routed.requester?.isPatient)
      routed.deadline = Math.max(routed.deadline, waiter.checkedAt + MIN_RUN_MS) as MonoMs;
    if (label === null || group === undefined) this.#route(waiter.write);
    else {
      group.add(waiter);
      groups.set(label, group);
    }
    return null;
  }

  /** Only writes that compete for a key share a group. Others must not depend on each other's shards. */
  #groupLabel({ write, writeSet, mayJoinGroup }: Waiter): string | null {
    if (!mayJoinGroup || !write.client.hasLeft || write.client.writes.size > 1) return null;
    for (const label of writeSet.conflicts)
      if ((this.#claims.get(label)?.size ?? 0) > 1) return label;
    return null;
  }

  #route(write: Write): void {
    write.router.execute(write.routed, (response) => this.#finish(write, response));
  }

  #routeGroup(waiters: readonly Waiter[]): void {
    const writes = waiters.map(({ write }) => write);
    const first = writes[0] as Write;
    if (writes.length === 1) {
      this.#route(first);
      return;
    }
    const work = groupRequest(writes.flatMap(({ routed }) => membersOf(routed.work)));
    const onLong = (): void => {
      for (const { routed } of writes) routed.onLong?.();
    };
    first.router.execute({ ...first.routed, work, onLong, openSink: undefined }, (response) => {
      const isError = response instanceof RkvError;
      if (
        isError &&
        (response === SHED || response.kind === 'unknown' || response.kind === 'fatal')
      )
        for (const write of writes) this.#finish(write, response);
      else this.#onGroupReplies(waiters, !isError && isArrayReply(response) ? [...response] : []);
    });
  }

  /** @param replies - Those of the members that have run. If none has, each write is tried alone. */
  #onGroupReplies(waiters: readonly Waiter[], replies: Reply[]): void {
    const mayJoinGroup = replies.length > 0;
    const now = this.#clock.monotonic();
    for (const waiter of waiters) {
      const { routed } = waiter.write;
      const own = replies.splice(0, membersOf(routed.work).length);
      if (own.length > 0)
        this.#finish(waiter.write, routed.work.kind === 'group' ? own : (own[0] as Reply));
      else {
        // Gives back the time spent in the group, which may have waited for another member's shard.
        routed.deadline = (routed.deadline + now - waiter.checkedAt) as MonoMs;
        this.#enqueue({ ...waiter, mayJoinGroup, checkedAt: now });
      }
    }
    this.#checkSoon();
  }

  #finish(write: Write, response: RoutedResponse): void {
    write.client.writes.delete(write);
    write.client.longWrites.delete(write);
    write.done(response);
    this.#releaseIfFinished(write.client);
  }
}
