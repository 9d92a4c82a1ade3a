/**
 * Keeps an abandoned write from overwriting a later one.
 *
 * A client that gives up on a write and reconnects expects its next write to win, as on Redis. But the
 * first may still be in one of many queues and retry loops that keep no order. The fence is in front of them all:
 *
 * 1. When a client leaves, each of its unanswered writes claims the keys that it may touch (write-set.ts).
 *    A Redis connection makes one more claim for its `Backlog`, the writes that it has yet to route.
 * 2. A write waits here while an earlier claim overlaps it.
 * 3. A claim ends when its write is answered, or its backlog is finished.
 *
 * Writes and claims are numbered in one sequence. A write waits only for claims at a lower position, and
 * a claim lasts only for writes at its own position or lower, so waits form no cycle.
 *
 * This order is a courtesy, since a write without a reply may take effect at any later time. Input that
 * the node has not examined therefore claims nothing.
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
import { ROUTED_ARGUMENT_BYTES, SHED } from './admission.js';
import { WriteSet } from './write-set.js';

/** How often the deadlines of waiting writes are checked. */
const CHECK_INTERVAL_MS = 50;
/**
 * The least time that a write gets after its wait, unless its client has set the deadline. A write that
 * timed out in flight would have an unknown outcome, and could still be applied after later ones.
 */
const MIN_RUN_MS = 1000;
/** How long a write waits for a backlog before it calls `Backlog.onOverdue`. */
const BACKLOG_GRACE_MS = 1000;
/** A waiting write can outlive its connection, and then counts toward no client's memory. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  "a disconnected client's earlier write to the same keys has not finished",
);
const DROPPED = new RkvError('TIMEOUT', 'the client left before the write could start');

interface Claim {
  readonly position: number;
  readonly writeSet: WriteSet;
  readonly client: Client;
  /** The write that holds the claim, or else the backlog that does. */
  readonly write?: Write;
  readonly backlog?: Backlog;
}

/** Claims, indexed by the labels of their write sets. */
class ClaimTable {
  readonly #byLabel = new Map<string, Set<Claim>>();

  get isEmpty(): boolean {
    return this.#byLabel.size === 0;
  }

  add(claim: Claim): Claim {
    for (const label of claim.writeSet.labels)
      this.#byLabel.set(label, (this.#byLabel.get(label) ?? new Set<Claim>()).add(claim));
    return claim;
  }

  delete(claim: Claim): void {
    for (const label of claim.writeSet.labels) {
      const claims = this.#byLabel.get(label);
      if (claims?.delete(claim) && claims.size === 0) this.#byLabel.delete(label);
    }
  }

  find(labels: Iterable<string>, matches: (claim: Claim) => boolean): Claim | null {
    for (const label of labels)
      for (const claim of this.#byLabel.get(label) ?? []) if (matches(claim)) return claim;
    return null;
  }
}

class Client {
  /** The unanswered writes, both waiting and routed. */
  readonly writes = new Set<Write>();
  /** The waiting writes. They hold up only this client, whose writes to a key must stay in order. */
  readonly waiters = new ClaimTable();
  backlogClaim: Claim | null = null;
}

interface Write {
  readonly client: Client;
  readonly position: number;
  readonly router: Router;
  readonly routed: Routed;
  readonly done: (response: RoutedResponse) => void;
  /** Null until the write is abandoned. */
  claim: Claim | null;
  /** Whether the write is a long command, or waits for one. */
  isLong: boolean;
}

/** A waiting write, which is also a claim in `Client.waiters`. */
interface Waiter extends Claim {
  readonly write: Write;
  readonly mayJoinGroup: boolean;
  readonly queuedAt: MonoMs;
  checkedAt: MonoMs;
}

const writeSetOf = ({ claim, routed }: Write): WriteSet =>
  claim?.writeSet ?? new WriteSet(routed.user).add(routed.work);

const waitsForLongCommand = ({ write, client }: Claim): boolean =>
  write?.isLong ?? [...client.writes].some(({ isLong }) => isLong);

const isBlockingPop = (work: Request): boolean =>
  work.kind === 'command' && work.spec.flags.includes('blocking') && planWait(work) !== null;

const heapBytes = ({ routed: { work } }: Write): number =>
  work.bytes + work.argumentCount * ROUTED_ARGUMENT_BYTES;

/** A group is one `Routed`, so its members cannot have their own request IDs or key reports. */
function isGroupable({ work, requestId, onKeyReport }: Routed): boolean {
  if (requestId !== null || onKeyReport !== undefined) return false;
  if (work.bytes > MAX_GROUP_BYTES || isImportBatch(work)) return false;
  return [...commandsOf(work)].every(({ spec }) => spec.plan === undefined);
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
    if (client.backlogClaim?.backlog?.isRouted ?? true) this.coveredClients.add(client);
  }
}

export class WriteFence {
  readonly #clock: Clock;
  readonly #clients = new WeakMap<Requester, Client>();
  readonly #claims = new ClaimTable();
  readonly #waiters = new Set<Waiter>();
  #waitingBytes = 0;
  #position = 0;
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
      abandon: (requester, backlog) => this.#abandon(this.#clientOf(requester), backlog),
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

  #nextPosition(client: Client): number {
    // The writes of a backlog must not wait for the later writes that are waiting for them.
    return client.backlogClaim?.position ?? ++this.#position;
  }

  #submit(client: Client, router: Router, routed: Routed, done: Write['done']): void {
    const position = this.#nextPosition(client);
    const write: Write = { client, position, router, routed, done, claim: null, isLong: false };
    client.writes.add(write);
    const { onLong } = routed;
    // V8 allocates a function literal that is assigned directly to a property in the old generation,
    // from where it would keep each finished request alive until the next full collection.
    const markLong = () => {
      write.isLong = true;
      onLong?.();
    };
    routed.onLong = markLong;
    if (routed.requester?.hasLeft) this.#claim(write, position);
    if (this.#claims.isEmpty && client.waiters.isEmpty) return void this.#route(write);
    const waiter = this.#toWaiter(write, isGroupable(routed));
    if (this.#findBlocker(waiter) === null) this.#route(write);
    else if (this.#waitingBytes >= MAX_WAITING_BYTES) this.#finish(write, SHED);
    else this.#enqueue(waiter);
  }

  #abandon(client: Client, backlog: Backlog | undefined): void {
    const position = this.#nextPosition(client);
    for (const write of client.writes) this.#claim(write, position);
    this.#endClaim(client.backlogClaim);
    client.backlogClaim = null;
    if (backlog === undefined) return;
    const writeSet = new WriteSet(backlog.user);
    for (const request of backlog.listWrites()) if (writeSet.add(request).isFull) break;
    client.backlogClaim = this.#claims.add({ position, writeSet, client, backlog });
  }

  #claim(write: Write, position: number): void {
    const { client } = write;
    write.claim ??= this.#claims.add({ position, writeSet: writeSetOf(write), client, write });
  }

  #endClaim(claim: Claim | null): void {
    if (claim === null) return;
    this.#claims.delete(claim);
    this.#checkSoon();
  }

  /** Returns a claim that the write must wait for, even as the next member of `group`. */
  #findBlocker({ position, client, writeSet: { conflicts } }: Waiter, group?: Group): Claim | null {
    const blocks = (claim: Claim): boolean =>
      claim.position < position && !group?.coveredClients.has(claim.client);
    return this.#claims.find(conflicts, blocks) ?? client.waiters.find(conflicts, blocks);
  }

  #toWaiter(write: Write, mayJoinGroup: boolean): Waiter {
    const { position, client } = write;
    const writeSet = writeSetOf(write);
    const now = this.#clock.monotonic();
    return { position, writeSet, client, write, mayJoinGroup, queuedAt: now, checkedAt: now };
  }

  #enqueue(waiter: Waiter): void {
    const { write, client } = waiter;
    // Admission control detects overload by the clients that give up, including those that do so here.
    write.routed.wasConnected ??= write.claim === null;
    this.#waiters.add(waiter);
    client.waiters.add(waiter);
    this.#waitingBytes += heapBytes(write);
    this.#checkLater();
  }

  #dequeue(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    waiter.client.waiters.delete(waiter);
    this.#waitingBytes -= heapBytes(waiter.write);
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
    for (const waiter of [...this.#waiters].sort((a, b) => a.position - b.position)) {
      const { write } = waiter;
      const { routed, isLong: wasLong } = write;
      // Waiting for a long command does not count against the timeout.
      if (wasLong) routed.deadline = (routed.deadline + now - waiter.checkedAt) as MonoMs;
      waiter.checkedAt = now;
      write.isLong = false;
      // An abandoned pop would remove an element that no client receives.
      if (write.claim !== null && isBlockingPop(routed.work)) this.#fail(waiter, DROPPED);
      else if (now >= routed.deadline) {
        this.#findBlocker(waiter)?.backlog?.onOverdue();
        this.#fail(waiter, TIMED_OUT);
      } else {
        const blocker = this.#tryRelease(waiter, groups);
        if (blocker === null) continue;
        if (now - waiter.queuedAt >= BACKLOG_GRACE_MS) blocker.backlog?.onOverdue();
        write.isLong = waitsForLongCommand(blocker);
        if (write.isLong && !wasLong) routed.onLong?.();
      }
    }
    for (const { waiters } of groups.values()) this.#routeGroup(waiters);
    if (this.#waiters.size > 0) this.#checkLater();
  }

  #fail(waiter: Waiter, error: RkvError): void {
    this.#dequeue(waiter);
    this.#finish(waiter.write, error);
  }

  /** Routes the write or adds it to one of `groups`, or else returns the claim that it waits for. */
  #tryRelease(waiter: Waiter, groups: Map<string, Group>): Claim | null {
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
  #groupLabel({ write, client, writeSet, mayJoinGroup }: Waiter): string | null {
    if (!mayJoinGroup || write.claim === null || client.writes.size > 1) return null;
    for (const label of writeSet.conflicts)
      if (this.#claims.find([label], (claim) => claim.client !== client)) return label;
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
    const origins = writes.flatMap(({ routed }) =>
      membersOf(routed.work).map((_, index) => ({ routed, index })),
    );
    const onAudit: Routed['onAudit'] = (payload, wasDenied, member) => {
      const { routed, index } = origins[member]!;
      routed.onAudit?.(payload, wasDenied, index);
    };
    const grouped = { ...first.routed, work, onLong, onAudit, openSink: undefined };
    first.router.execute(grouped, (response) => {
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
        this.#enqueue(this.#toWaiter(waiter.write, mayJoinGroup));
      }
    }
    this.#checkSoon();
  }

  #finish(write: Write, response: RoutedResponse): void {
    write.client.writes.delete(write);
    this.#endClaim(write.claim);
    write.done(response);
  }
}
