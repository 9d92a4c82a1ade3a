/**
 * Keeps an abandoned write from overwriting a later one that arrives at the same node.
 *
 * A write is abandoned if its client has disconnected or canceled the call before the reply. The race:
 *
 * 1. A client sends `SET k 1`, which gets stuck, for example in a retry loop during an election.
 * 2. The client times out, reconnects and sends `SET k 2`, which commits.
 * 3. `SET k 1` is retried and commits, so `k` ends up as 1. On Redis it would be 2.
 *
 * The queues and retry loops behind the router keep no order, so the write fence is in front of them all.
 * It has nothing to do with fencing tokens. Like a memory fence, it only orders writes:
 *
 * - When a client leaves, each of its unanswered writes gets a claim on the keys that it may touch
 *   (write-set.ts). A Redis connection gets one more for its `Backlog`: the writes that it has received
 *   but not yet routed.
 * - A new write waits here while an earlier claim overlaps it. Usually there are no claims, and it is
 *   routed at once without its keys being listed.
 * - A claim ends when its write is answered, or its backlog is finished.
 *
 * "Earlier" compares positions, which come from one counter. A write takes one when it arrives, and a claim
 * when its client leaves. A write waits only for claims at a lower position, and a claim lasts only for
 * writes at its own position or lower, so waits form no cycle.
 *
 * Linearizability does not need this order, since a write without a reply may take effect at any later
 * time. It is best effort: input that the node has not examined claims nothing.
 *
 * @see docs/internals/connections.md#abandoned-writes
 */

import { isArrayReply, type Reply } from '../api/reply.js';
import { deadlineAfter } from '../cluster/router/deadline.js';
import type {
  Backlog,
  Requester,
  Routed,
  RoutedResponse,
  Router,
} from '../cluster/router/types.js';
import type { Clock, Timer } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { MonoMs } from '../common/time.js';
import { planWait } from '../kv/commands/blocking.js';
import {
  commandsOf,
  groupRequest,
  isImportBatch,
  MAX_GROUPED_BYTES,
  MAX_GROUPED_REQUESTS,
  membersOf,
  type Request,
} from '../kv/request.js';
import { type AdmissionControl, type HeldWrite, ROUTED_ARGUMENT_BYTES, SHED } from './admission.js';
import { WriteSet } from './write-set.js';

/** How often the deadlines of waiting writes are checked. */
const CHECK_INTERVAL_MS = 50;
/** How long a write waits for a backlog before it calls `Backlog.onOverdue`. */
const BACKLOG_GRACE_MS = 1000;
/** A waiting write can outlive its connection, and then counts toward no client's memory. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  "a disconnected client's earlier write to the same keys has not finished",
);
const DROPPED = new RkvError('TIMEOUT', 'the client left before the write could start');

/** The router behind the fence. Admission control can also refuse the writes that wait here. */
type GuardedRouter = Router & Partial<Pick<AdmissionControl, 'hold'>>;

/** Keys that later writes must not touch yet. */
interface HeldKeys {
  /** Only writes at a higher position have to wait. */
  readonly position: number;
  readonly writeSet: WriteSet;
  readonly client: Client;
}

/** The claim of an abandoned write, which is either waiting or routed. */
interface WriteClaim extends HeldKeys {
  readonly kind: 'write';
  readonly write: Write;
}

/** The claim of the writes that a departed client's connection has yet to finish. */
interface BacklogClaim extends HeldKeys {
  readonly kind: 'backlog';
  readonly backlog: Backlog;
}

/** Holds up the overlapping writes of all clients. */
type Claim = WriteClaim | BacklogClaim;

/** A waiting write. It holds up its own client's overlapping writes, which must stay in order. */
interface Waiter extends HeldKeys {
  readonly kind: 'waiter';
  readonly write: Write;
  /** Whether the write may become part of a `WriteGroup`. */
  readonly mayJoinGroup: boolean;
  readonly queuedAt: MonoMs;
  /** When `#checkWaiters` last visited the write. */
  checkedAt: MonoMs;
  /** Set once the write has to wait. */
  held: HeldWrite | undefined;
}

/** What a write can wait for. */
type Blocker = Claim | Waiter;

/** Finds blockers by the labels of their write sets. A label names a key or a wider scope. */
class BlockerIndex<Item extends Blocker> {
  readonly #byLabel = new Map<string, Set<Item>>();

  get isEmpty(): boolean {
    return this.#byLabel.size === 0;
  }

  add(item: Item): void {
    for (const label of item.writeSet.labels)
      this.#byLabel.set(label, (this.#byLabel.get(label) ?? new Set<Item>()).add(item));
  }

  delete(item: Item): void {
    for (const label of item.writeSet.labels) {
      const items = this.#byLabel.get(label);
      if (items?.delete(item) && items.size === 0) this.#byLabel.delete(label);
    }
  }

  /** Returns the first item that has one of the labels and matches. */
  find(labels: Iterable<string>, matches: (item: Item) => boolean): Item | null {
    for (const label of labels)
      for (const item of this.#byLabel.get(label) ?? []) if (matches(item)) return item;
    return null;
  }
}

/** The state of one `Requester`: a connection or a call. */
class Client {
  /** The unanswered writes, both waiting and routed. */
  readonly writes = new Set<Write>();
  readonly waiters = new BlockerIndex<Waiter>();
  backlogClaim: BacklogClaim | null = null;
}

/** A write from its arrival until its response. */
interface Write {
  readonly client: Client;
  readonly position: number;
  readonly router: GuardedRouter;
  readonly routed: Routed;
  readonly done: (response: RoutedResponse) => void;
  /** Null until the write is abandoned. */
  claim: WriteClaim | null;
  /**
   * Whether the response must wait for a long command, which runs in a worker thread. That command is
   * the write itself once it is routed, and one of its blockers before.
   */
  dependsOnLongCommand: boolean;
}

const writeSetOf = ({ claim, routed }: Write): WriteSet =>
  claim?.writeSet ?? new WriteSet(routed.user).add(routed.work);

/** Whether waiting for this blocker means waiting for a long command. */
const blockerDependsOnLongCommand = (blocker: Blocker): boolean =>
  blocker.kind === 'backlog'
    ? [...blocker.client.writes].some((write) => write.dependsOnLongCommand)
    : blocker.write.dependsOnLongCommand;

/** A backlog can be stuck behind replies that its half-closed client does not read. This frees it. */
function reportOverdue(blocker: Blocker | null): void {
  if (blocker?.kind === 'backlog') blocker.backlog.onOverdue();
}

/** Whether the request is a blocking command that waits if it finds no data. */
export const isBlockingRequest = (work: Request): boolean =>
  work.kind === 'command' && work.spec.flags.includes('blocking') && planWait(work) !== null;

const heapBytes = ({ routed: { work } }: Write): number =>
  work.bytes + work.argumentCount * ROUTED_ARGUMENT_BYTES;

/**
 * A `GroupRequest` is one `Routed`, so its members cannot have their own request IDs or key reports.
 * Nor can they be keyspace-wide commands, which are those with a `plan`, or commands on indexes.
 */
function isGroupable({ work, requestId, onKeyReport }: Routed): boolean {
  if (requestId !== null || onKeyReport !== undefined) return false;
  if (work.bytes > MAX_GROUPED_BYTES || isImportBatch(work)) return false;
  return [...commandsOf(work)].every(({ spec }) => spec.plan === undefined && !spec.usesCatalog);
}

/** Whether a group's writes must not be tried again: they may have run, or the node cannot take them. */
const isFinalForAllMembers = (response: RoutedResponse): boolean =>
  response instanceof RkvError &&
  (response === SHED || response.kind === 'unknown' || response.kind === 'fatal');

/**
 * Abandoned writes to one key that are routed as one `GroupRequest`, which keeps their order. Each would
 * otherwise wait for the claim of the previous one, so clients that send a write and close would be
 * limited to one write per commit.
 */
class WriteGroup {
  /** The label that the writes compete for. */
  readonly label: string;
  readonly waiters: Waiter[] = [];
  /** The clients that have no write outside the group. A later member need not wait for their claims. */
  readonly coveredClients = new Set<Client>();
  #memberCount = 0;
  #bytes = 0;

  constructor(label: string) {
    this.label = label;
  }

  /** Whether a further write fits, and has the same permissions as the first. */
  accepts({ work, authority }: Routed): boolean {
    return (
      authority === this.waiters[0]?.write.routed.authority &&
      this.#memberCount + membersOf(work).length <= MAX_GROUPED_REQUESTS &&
      this.#bytes + work.bytes <= MAX_GROUPED_BYTES
    );
  }

  /** @param waiter - Must be the only write that its client has in `Client.writes`. */
  add(waiter: Waiter): void {
    const { client, routed } = waiter.write;
    this.waiters.push(waiter);
    this.#memberCount += membersOf(routed.work).length;
    this.#bytes += routed.work.bytes;
    const { backlogClaim } = client;
    if (backlogClaim === null || backlogClaim.backlog.isRouted) this.coveredClients.add(client);
  }
}

/** The groups that one run of `#checkWaiters` is forming, by label. */
type OpenGroups = Map<string, WriteGroup>;

export class WriteFence {
  readonly #clock: Clock;
  readonly #clients = new WeakMap<Requester, Client>();
  readonly #claims = new BlockerIndex<Claim>();
  readonly #waiters = new Set<Waiter>();
  #waitingBytes = 0;
  #lastPosition = 0;
  #timer: Timer | null = null;
  #isCheckDeferred = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Puts the fence in front of a router. Reads, and requests without a `requester`, pass freely. */
  guard(router: GuardedRouter): Required<Router> {
    return {
      execute: (routed, done) => {
        if (!routed.work.isWrite || routed.requester === undefined) router.execute(routed, done);
        else this.#submit(this.#clientOf(routed.requester), router, routed, done);
      },
      abandon: (requester, backlog) => {
        this.#abandon(this.#clientOf(requester), backlog);
        router.abandon?.(requester);
      },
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
    // A backlog's writes arrive late, but take the position of its claim. Otherwise they could wait
    // for an abandoned write that is itself waiting for the backlog.
    return client.backlogClaim?.position ?? ++this.#lastPosition;
  }

  #submit(client: Client, router: GuardedRouter, routed: Routed, done: Write['done']): void {
    const position = this.#nextPosition(client);
    const write: Write = {
      client,
      position,
      router,
      routed,
      done,
      claim: null,
      dependsOnLongCommand: false,
    };
    client.writes.add(write);
    const { onLong } = routed;
    // V8 allocates a function literal that is assigned directly to a property in the old generation,
    // from where it would keep each finished request alive until the next full collection.
    const markLong = () => {
      write.dependsOnLongCommand = true;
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

  /** See `Router.abandon`. Each call replaces the client's backlog claim. */
  #abandon(client: Client, backlog: Backlog | undefined): void {
    const position = this.#nextPosition(client);
    for (const write of client.writes) this.#claim(write, position);
    this.#endClaim(client.backlogClaim);
    client.backlogClaim = null;
    if (backlog === undefined) return;
    const writeSet = new WriteSet(backlog.user);
    for (const request of backlog.listWrites()) if (writeSet.add(request).isFull) break;
    client.backlogClaim = { kind: 'backlog', position, writeSet, client, backlog };
    this.#claims.add(client.backlogClaim);
  }

  #claim(write: Write, position: number): void {
    if (write.claim !== null) return;
    const { client } = write;
    write.claim = { kind: 'write', position, writeSet: writeSetOf(write), client, write };
    this.#claims.add(write.claim);
  }

  #endClaim(claim: Claim | null): void {
    if (claim === null) return;
    this.#claims.delete(claim);
    this.#deferCheck();
  }

  /** Returns something that the write must wait for, even as the next member of `group`, or null. */
  #findBlocker({ position, client, writeSet }: Waiter, group?: WriteGroup): Blocker | null {
    const { conflicts } = writeSet;
    const blocks = (blocker: Blocker): boolean =>
      blocker.position < position && !group?.coveredClients.has(blocker.client);
    return this.#claims.find(conflicts, blocks) ?? client.waiters.find(conflicts, blocks);
  }

  #toWaiter(write: Write, mayJoinGroup: boolean): Waiter {
    const { position, client } = write;
    const writeSet = writeSetOf(write);
    const now = this.#clock.monotonic();
    return {
      kind: 'waiter',
      position,
      writeSet,
      client,
      write,
      mayJoinGroup,
      queuedAt: now,
      checkedAt: now,
      held: undefined,
    };
  }

  #enqueue(waiter: Waiter): void {
    const { write, client } = waiter;
    // Admission control detects overload by the clients that give up, including those that do so here.
    write.routed.wasConnected ??= write.claim === null;
    waiter.held = write.router.hold?.(write.routed, (refusal) => this.#finish(write, refusal));
    if (waiter.held?.refuseIfShedding(waiter.queuedAt)) return;
    this.#waiters.add(waiter);
    client.waiters.add(waiter);
    this.#waitingBytes += heapBytes(write);
    this.#startCheckTimer();
  }

  #dequeue(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    waiter.client.waiters.delete(waiter);
    this.#waitingBytes -= heapBytes(waiter.write);
  }

  /** Deferred, so that one check covers all the claims that end together. */
  #deferCheck(): void {
    if (this.#isCheckDeferred || this.#waiters.size === 0) return;
    this.#isCheckDeferred = true;
    this.#clock.defer(() => {
      this.#isCheckDeferred = false;
      this.#checkWaiters();
    });
  }

  #startCheckTimer(): void {
    this.#timer ??= this.#clock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = null;
      this.#checkWaiters();
    });
  }

  /** Routes the waiting writes that are no longer blocked, and fails those that have waited too long. */
  #checkWaiters(): void {
    const now = this.#clock.monotonic();
    const groups: OpenGroups = new Map();
    for (const waiter of [...this.#waiters].sort((a, b) => a.position - b.position)) {
      const { write } = waiter;
      const { routed, dependsOnLongCommand: waitedForLongCommand } = write;
      const waitedMs = now - waiter.checkedAt;
      if (waitedForLongCommand)
        routed.deadline = deadlineAfter(routed, { reason: 'long-command', waitedMs });
      waiter.checkedAt = now;
      write.dependsOnLongCommand = false;
      // An abandoned pop would remove an element that no client receives.
      if (write.claim !== null && isBlockingRequest(routed.work)) this.#fail(waiter, DROPPED);
      else if (waiter.held?.refuseIfShedding(now)) this.#dequeue(waiter);
      else if (now >= routed.deadline) {
        reportOverdue(this.#findBlocker(waiter));
        this.#fail(waiter, TIMED_OUT);
      } else {
        const group = this.#groupFor(waiter, groups);
        const blocker = this.#findBlocker(waiter, group);
        if (blocker === null) {
          this.#release(waiter, group, groups);
          continue;
        }
        if (now - waiter.queuedAt >= BACKLOG_GRACE_MS) reportOverdue(blocker);
        write.dependsOnLongCommand = blockerDependsOnLongCommand(blocker);
        if (write.dependsOnLongCommand && !waitedForLongCommand) routed.onLong?.();
      }
    }
    for (const { waiters } of groups.values()) this.#routeGroup(waiters);
    if (this.#waiters.size > 0) this.#startCheckTimer();
  }

  #fail(waiter: Waiter, error: RkvError): void {
    this.#dequeue(waiter);
    this.#finish(waiter.write, error);
  }

  /** Ends a write's wait. It is routed now, or with its group at the end of the check. */
  #release(waiter: Waiter, group: WriteGroup | undefined, groups: OpenGroups): void {
    this.#dequeue(waiter);
    const { routed } = waiter.write;
    routed.deadline = deadlineAfter(routed, { reason: 'write-fence', now: waiter.checkedAt });
    if (group === undefined) this.#route(waiter.write);
    else {
      group.add(waiter);
      groups.set(group.label, group);
    }
  }

  /** Returns the open or new group that the write would join, or undefined if it must run alone. */
  #groupFor(waiter: Waiter, groups: OpenGroups): WriteGroup | undefined {
    const { write, client, mayJoinGroup } = waiter;
    if (!mayJoinGroup || write.claim === null || client.writes.size > 1) return undefined;
    // Only writes that compete for a key share a group. Others must not depend on each other's shards.
    const label = this.#contendedLabel(waiter);
    if (label === null) return undefined;
    const open = groups.get(label);
    if (open === undefined) return new WriteGroup(label);
    return open.accepts(write.routed) ? open : undefined;
  }

  /** Returns a label through which the write overlaps another client's claim, or null. */
  #contendedLabel({ client, writeSet }: Waiter): string | null {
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
    // By member of the combined request: the write that it came from, and its index there.
    const origins = writes.flatMap(({ routed }) =>
      membersOf(routed.work).map((_, index) => ({ routed, index })),
    );
    const onAudit: Routed['onAudit'] = (payload, wasDenied, member) => {
      const { routed, index } = origins[member]!;
      routed.onAudit?.(payload, wasDenied, index);
    };
    // Any member can become the group's long command, so the first one's client must not stop that.
    const onLongCommand = undefined;
    const grouped = { ...first.routed, work, onLong, onLongCommand, onAudit, openSink: undefined };
    first.router.execute(grouped, (response) => {
      if (isFinalForAllMembers(response)) for (const write of writes) this.#finish(write, response);
      else {
        const hasRun = !(response instanceof RkvError) && isArrayReply(response);
        this.#onGroupReplies(waiters, hasRun ? [...response] : []);
      }
    });
  }

  /**
   * Answers the writes of a group that have run, and makes the others wait again.
   *
   * @param replies - Those of the members that have run, which are a prefix of the group. If none has,
   *   one member may have caused the refusal, so each write is then tried alone.
   */
  #onGroupReplies(waiters: readonly Waiter[], replies: Reply[]): void {
    const mayJoinGroup = replies.length > 0;
    const now = this.#clock.monotonic();
    for (const waiter of waiters) {
      const { routed } = waiter.write;
      const own = replies.splice(0, membersOf(routed.work).length);
      if (own.length > 0)
        this.#finish(waiter.write, routed.work.kind === 'group' ? own : (own[0] as Reply));
      else {
        const waitedMs = now - waiter.checkedAt;
        routed.deadline = deadlineAfter(routed, { reason: 'write-group', waitedMs });
        this.#enqueue(this.#toWaiter(waiter.write, mayJoinGroup));
      }
    }
    this.#deferCheck();
  }

  #finish(write: Write, response: RoutedResponse): void {
    write.client.writes.delete(write);
    this.#endClaim(write.claim);
    write.done(response);
  }
}
