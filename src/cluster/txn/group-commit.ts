/**
 * Queues a node's transactions by key, and combines those that wait together into a group. At most
 * one transaction per node then competes for an exclusive lock, and a hot key costs one commit per group
 * instead of one per request. Transactions that only read a key do not wait for each other. Correctness does
 * not depend on the queue's order.
 *
 * A transaction takes the first of these steps that applies:
 *
 * 1. It joins an open group, and gets its outcome from the group's commit.
 * 2. If others are queued for its keys, it waits for them. Meanwhile it keeps a group open for the
 *    requests that contend with a member for a key.
 * 3. If the node is under load, it waits for one iteration of the event loop. Meanwhile it keeps a
 *    group open for the requests that span the same shards.
 * 4. It runs at once.
 *
 * Three types implement this. A `Ticket` is a place in the queues of some keys. Its holder gets a
 * `QueuePermit` when the tickets ahead have been released. While it waits, its `OpenGroup` collects other
 * requests, which take no ticket of their own and run under that permit as one transaction.
 *
 * A group in this file is always a request group (`GroupRequest`), and never a Raft group.
 *
 * @see docs/internals/transactions.md, "Group commit"
 */

import { fromRecorded, isGroupResult, type Result } from '../../api/reply.js';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { NameMap } from '../../common/map-key.js';
import type { KeyLock } from '../../kv/locks/declared-locks.js';
import {
  groupRequest,
  isImportBatch,
  membersOf,
  namedKeys,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import type { Routing } from '../router/routing-table.js';
import type { Requester, Shedder } from '../router/types.js';
import { MAX_QUEUED_KEYS, REQUEST_GROUP_LIMITS } from './limits.js';
import {
  type Environment,
  type MemberId,
  NO_ID,
  type NotApplied,
  type Outcome,
  Transaction,
} from './transaction.js';

/** From this many running transactions on, requests that arrive together also share a commit. */
const MIN_RUNNING_TO_COMBINE = 2;

/** The right to run. Transactions that queued later for the same keys wait until it ends. */
export interface QueuePermit {
  readonly kind: 'permit';
  /** Idempotent. */
  end(): void;
}

type RunGroup = (group: Transaction, permit: QueuePermit) => Promise<Result | RkvError>;

/**
 * A transaction of which no try on this node can have committed. Any other must retry under its own
 * request ID to find its stored reply, whereas a group commits under a new ID.
 */
type Groupable = Transaction & { readonly identity: NotApplied };

/**
 * What a group's commit means for one member. In two cases, the member has not run:
 *
 * - `not-reached`: the group committed only the members before it. It may join another group.
 * - `group-refused`: the group wrote nothing, possibly because of this member. It queues with a
 *   ticket of its own.
 */
type MemberOutcome = Outcome | 'not-reached' | 'group-refused';

/** A request's size against `REQUEST_GROUP_LIMITS.items`, including the undeclared keys found so far. */
const itemCount = ({ request, footprint }: Transaction): number =>
  Math.max(request.work.argumentCount, footprint.keys.length);

function isGroupable(txn: Transaction): txn is Groupable {
  const { identity } = txn;
  if (identity.kind === 'in-doubt') return false;
  const { work } = txn.request;
  if (isImportBatch(work)) return false;
  // A request that fills over half of a group could not share it with another of its size.
  if (
    2 * work.bytes > REQUEST_GROUP_LIMITS.bytes ||
    2 * itemCount(txn) > REQUEST_GROUP_LIMITS.items
  )
    return false;
  if (!identity.clientId) return true;
  // A member with a client's ID stores one reply in its primary bucket. A pipeline has several
  // replies, and without a key, that bucket would not take part in the commit.
  return work.kind !== 'group' && !namedKeys(work).next().done;
}

/** The clients' IDs that a transaction brings into a group. It may be a group that has queued again. */
function clientIdsOf({
  identity: { clientId },
  memberIds,
  request,
}: Groupable): readonly MemberId[] {
  if (clientId === null) return memberIds ?? [];
  return [{ index: 0, requestId: clientId, bucket: request.work.primaryBucket }];
}

/** The keys for which a transaction queues, in the modes in which it will lock them. */
function queuedKeysOf({ footprint, sharesLocks }: Transaction): KeyLock[] {
  const keys = footprint.keys.slice(0, MAX_QUEUED_KEYS);
  return sharesLocks ? keys : keys.map(({ id, bucket }) => ({ id, bucket, isShared: false }));
}

/** The end of one key's queue. Earlier tickets need no record, since these already wait for them. */
interface QueueTail {
  /** The last ticket that wants the key exclusively, until it is released. */
  writer: Ticket | null;
  /** The later tickets, which share the key. */
  readonly readers: Ticket[];
}

/**
 * A place in the FIFO queues of some keys. A reader waits for the last writer before it, and a writer
 * also for the readers in between, so neither can starve.
 */
class Ticket {
  /** Resolve when the tickets directly ahead of this one are released. */
  readonly ahead = new Set<Promise<void>>();
  readonly #tails: NameMap<QueueTail>;
  readonly #keys: KeyLock[] = [];
  #onReleased!: () => void;
  readonly #released = new Promise<void>((resolve) => {
    this.#onReleased = resolve;
  });

  /** @param tails - By key, shared by all tickets. */
  constructor(tails: NameMap<QueueTail>, keys: readonly KeyLock[]) {
    this.#tails = tails;
    for (const key of keys) {
      for (const other of this.#conflicts(key)) this.ahead.add(other.#released);
      this.#append(key);
    }
  }

  /** Whether the ticket could take all the keys without waiting. */
  canClaim(keys: readonly KeyLock[]): boolean {
    return keys.every((key) => this.#conflicts(key).length === 0);
  }

  /** Extends the ticket to those of the keys for which it need not wait. */
  claim(keys: readonly KeyLock[]): void {
    for (const key of keys) if (this.#conflicts(key).length === 0) this.#append(key);
  }

  /** Idempotent. */
  release(): void {
    for (const { id } of this.#keys.splice(0)) {
      const tail = this.#tails.get(id);
      if (tail === undefined) continue;
      const position = tail.readers.indexOf(this);
      if (position >= 0) tail.readers.splice(position, 1);
      if (tail.writer === this) tail.writer = null;
      if (tail.writer === null && tail.readers.length === 0) this.#tails.delete(id);
    }
    this.#onReleased();
  }

  /** The tickets to wait for. That excludes this one, since a request may name a key twice. */
  #conflicts({ id, isShared }: KeyLock): Ticket[] {
    const tail = this.#tails.get(id);
    if (tail === undefined) return [];
    const tickets = isShared ? [tail.writer] : [tail.writer, ...tail.readers];
    return tickets.filter((each): each is Ticket => each !== null && each !== this);
  }

  #append(key: KeyLock): void {
    const { id, isShared } = key;
    const tail = isShared ? this.#tails.get(id) : undefined;
    if (tail?.readers.includes(this)) return;
    if (tail !== undefined) tail.readers.push(this);
    else if (isShared) this.#tails.set(id, { writer: null, readers: [this] });
    else this.#tails.set(id, { writer: this, readers: [] });
    this.#keys.push(key);
  }
}

/** A group that requests can join, while its first member waits for its permit. */
class OpenGroup {
  readonly ticket: Ticket;
  /**
   * What the members have in common. For a group of step 3, it is their shards, and this is its key
   * in `#groupsByShardSet`. Null for a group of step 2, which is in `#groupsByKey` instead.
   */
  readonly shardSet: string | null;
  readonly members: { readonly txn: Groupable; resolve(outcome: MemberOutcome): void }[] = [];
  readonly #clientIds: RequestId[] = [];
  #bytes = 0;
  #items = 0;

  constructor(ticket: Ticket, shardSet: string | null) {
    this.ticket = ticket;
    this.shardSet = shardSet;
  }

  /**
   * The group runs with its first member's permissions, quotas and deadline. A joiner must
   * therefore have the same user, and must be able to wait as long.
   */
  accepts(joiner: Groupable): boolean {
    const { request, deadline } = joiner;
    const first = this.members[0]?.txn;
    return (
      request.user === first?.request.user &&
      request.authority === first?.request.authority &&
      deadline >= (first?.deadline ?? 0) &&
      this.#bytes + request.work.bytes <= REQUEST_GROUP_LIMITS.bytes &&
      this.#items + itemCount(joiner) <= REQUEST_GROUP_LIMITS.items &&
      // A client's retry can arrive while its first try is still queued. One group would run both.
      !clientIdsOf(joiner).some(({ requestId }) => this.#hasClientId(requestId))
    );
  }

  add(txn: Groupable): Promise<MemberOutcome> {
    this.#bytes += txn.request.work.bytes;
    this.#items += itemCount(txn);
    for (const { requestId } of clientIdsOf(txn)) this.#clientIds.push(requestId);
    return new Promise((resolve) => this.members.push({ txn, resolve }));
  }

  #hasClientId(id: RequestId): boolean {
    return this.#clientIds.some((own) => isSameRequest(id, own));
  }
}

/**
 * A group gets extra time only while every member would. Once a member's client has left, later writes
 * to its keys wait at the write fence until the group ends.
 */
function groupRequester(members: readonly (Requester | undefined)[]): Requester {
  return {
    isPatient: members.every((member) => member?.isPatient),
    get hasLeft() {
      return members.some((member) => member?.hasLeft);
    },
  };
}

/** A group is shed only if every member would be. */
function groupShedder(members: readonly Transaction[]): Shedder {
  return {
    refusalFor() {
      let refusal: RkvError | null = null;
      for (const { shedding } of members) {
        if (shedding === null) return null;
        refusal = shedding.error;
      }
      return refusal;
    },
  };
}

/** Extracts the outcome of the request whose results start at `offset` in the group's response. */
function memberOutcome(response: Result | RkvError, work: Request, offset: number): MemberOutcome {
  if (response instanceof RkvError)
    return response.kind === 'refused' ? 'group-refused' : { kind: 'failed', error: response };
  if (!isGroupResult(response)) return 'group-refused';
  const memberResults = response.memberResults.slice(offset, offset + membersOf(work).length);
  if (memberResults[0] === undefined) return 'not-reached';
  const result = work.kind === 'group' ? { memberResults } : fromRecorded(memberResults[0]);
  return { kind: 'committed', result };
}

export class TransactionQueue {
  readonly #routing: Environment & Pick<Routing, 'route'>;
  readonly #runGroup: RunGroup;
  readonly #tails = new NameMap<QueueTail>();
  /** The open groups that wait for other transactions, under each contended key of each member. */
  readonly #groupsByKey = new NameMap<OpenGroup>();
  /** The open groups that start in the next iteration of the event loop. */
  readonly #groupsByShardSet = new Map<string, OpenGroup>();
  /** The tickets that hold a permit. Their number measures the node's load. */
  readonly #running = new Set<Ticket>();

  /** @param runGroup - Must end the permit, and must not reject. */
  constructor(routing: Environment & Pick<Routing, 'route'>, runGroup: RunGroup) {
    this.#routing = routing;
    this.#runGroup = runGroup;
  }

  /**
   * Queues a transaction.
   *
   * @returns Its outcome if it has run in a group or is shed. Otherwise a permit to run it, which the caller
   *   must end. The permit is issued at the transaction's deadline at the latest.
   */
  async wait(txn: Transaction): Promise<QueuePermit | Outcome> {
    for (let joined = this.#join(txn); joined !== null; joined = this.#join(txn)) {
      const outcome = await joined;
      if (outcome === 'group-refused') break;
      if (outcome !== 'not-reached') return outcome;
    }
    const { shedding } = txn;
    if (shedding !== null) return shedding;
    // Readers share their locks, so queueing only pays off if it lets them form a group.
    const keys = txn.request.work.isWrite || isGroupable(txn) ? queuedKeysOf(txn) : [];
    const ticket = new Ticket(this.#tails, keys);
    if (ticket.ahead.size > 0 || this.#running.size >= MIN_RUNNING_TO_COMBINE) {
      if (isGroupable(txn)) return this.#leadGroup(txn, ticket);
      await this.#waitForPermit(txn, ticket);
    }
    return this.#issuePermit(ticket);
  }

  /** Returns null if no open group can take the transaction. */
  #join(txn: Transaction): Promise<MemberOutcome> | null {
    if (!isGroupable(txn)) return null;
    const group = this.#findGroup(txn);
    return group?.accepts(txn) ? this.#add(group, txn) : null;
  }

  #findGroup(txn: Groupable): OpenGroup | null {
    const keys = queuedKeysOf(txn);
    for (const { id } of keys) {
      const group = this.#groupsByKey.get(id);
      if (group !== undefined) return group;
    }
    // Requests without a common key must not stall each other while a shard is down. So they combine
    // only if they need the same shards, and need not wait for any of their keys.
    const group = this.#groupsByShardSet.get(this.#shardSetOf(txn));
    return group?.ticket.canClaim(keys) ? group : null;
  }

  /** Adds a member, and lets later requests find the group by that member's keys or shards. */
  #add(group: OpenGroup, txn: Groupable): Promise<MemberOutcome> {
    if (group.shardSet === null) {
      // A key that is only being read is no reason for its other readers to wait with this group.
      for (const { id, isShared } of queuedKeysOf(txn))
        if (!isShared || this.#tails.get(id)?.writer) this.#groupsByKey.set(id, group);
    } else {
      this.#groupsByShardSet.set(group.shardSet, group);
      group.ticket.claim(queuedKeysOf(txn));
    }
    return group.add(txn);
  }

  /** Keeps a group open until the transaction gets its permit, and commits it if others have joined. */
  async #leadGroup(txn: Groupable, ticket: Ticket): Promise<QueuePermit | Outcome> {
    const group = new OpenGroup(ticket, ticket.ahead.size > 0 ? null : this.#shardSetOf(txn));
    const ownOutcome = this.#add(group, txn);
    await this.#waitForPermit(txn, ticket);
    this.#close(group);
    const permit = this.#issuePermit(ticket);
    if (group.members.length === 1) return permit;
    await this.#commit(group, txn, permit);
    const outcome = await ownOutcome;
    // If the first member has not run, it now runs alone, although the group has ended the permit. If
    // it queued again, the same group could form and fail again.
    return outcome === 'group-refused' || outcome === 'not-reached' ? permit : outcome;
  }

  /** Stops requests from joining. A newer group may already have replaced this one in the maps. */
  #close(group: OpenGroup): void {
    const { shardSet, members, ticket } = group;
    if (shardSet === null) {
      const keys = members.flatMap(({ txn }) => queuedKeysOf(txn));
      for (const { id } of keys)
        if (this.#groupsByKey.get(id) === group) this.#groupsByKey.delete(id);
      // So far, the ticket has only the first member's keys. Later requests for the other members'
      // keys should queue behind the group too, and not compete with it for the locks.
      ticket.claim(keys);
    } else if (this.#groupsByShardSet.get(shardSet) === group)
      this.#groupsByShardSet.delete(shardSet);
  }

  /** Waits for the tickets ahead or the deadline. With none ahead, only yields to the event loop. */
  #waitForPermit({ deadline }: Transaction, { ahead }: Ticket): Promise<unknown> {
    const { clock } = this.#routing;
    if (ahead.size === 0) return yieldToEventLoop(clock);
    return new Promise((resolve) => {
      const timer = clock.after(deadline - clock.monotonic(), () => resolve(null));
      void Promise.all(ahead)
        .then(resolve)
        .then(() => timer.cancel());
    });
  }

  #issuePermit(ticket: Ticket): QueuePermit {
    this.#running.add(ticket);
    const end = (): void => {
      this.#running.delete(ticket);
      ticket.release();
    };
    return { kind: 'permit', end };
  }

  /** Runs the members as one transaction, and gives each its outcome. */
  async #commit({ members }: OpenGroup, first: Transaction, permit: QueuePermit): Promise<void> {
    const requests: SingleRequest[] = [];
    const memberIds: MemberId[] = [];
    const offsets = members.map(({ txn }) => {
      const offset = requests.length;
      for (const id of clientIdsOf(txn)) memberIds.push({ ...id, index: offset + id.index });
      requests.push(...membersOf(txn.request.work));
      return offset;
    });
    const onLong = (): void => {
      for (const { txn } of members) txn.request.onLong?.();
    };
    const work = groupRequest(requests);
    const requester = groupRequester(members.map(({ txn }) => txn.request.requester));
    const trace = first.request.trace?.fork();
    const shedder = groupShedder(members.map(({ txn }) => txn));
    const { deadline } = first;
    const request = { ...first.request, work, deadline, requester, shedder, onLong, trace };
    const group = new Transaction(this.#routing, request, NO_ID, first.seed, memberIds);
    group.footprint = { keys: members.flatMap(({ txn }) => txn.footprint.keys), queries: [] };
    group.sharesLocks = members.every(({ txn }) => txn.sharesLocks);
    group.originalDeadline = first.originalDeadline;
    group.prepareBy = first.prepareBy;
    // A group queues again after its first conflict, which marks it as contended. If it then joins
    // another group, that inherits the mark, or its members could be queued again forever.
    group.isContended = members.some(({ txn }) => txn.isContended);
    const response = await this.#runGroup(group, permit);
    for (const { txn } of members) txn.request.trace?.join(trace);
    for (const [i, { txn, resolve }] of members.entries())
      resolve(memberOutcome(response, txn.request.work, offsets[i] as number));
  }

  /**
   * The IDs of the shards that own the transaction's keys, as a map key. It includes `sharesLocks`, so that
   * a script does not make the keys of unrelated requests exclusive.
   */
  #shardSetOf({ footprint, sharesLocks }: Transaction): string {
    const shards = new Set<number>();
    for (const { bucket } of footprint.keys) shards.add(this.#routing.route(bucket)?.group ?? 0);
    return `${[...shards].sort()} ${sharesLocks}`;
  }
}
