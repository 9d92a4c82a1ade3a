/**
 * Queues a node's transactions by key, and combines those that wait together into a group. At most
 * one transaction per node then competes for a lock, and a hot key costs one commit per group instead
 * of one per request. Correctness does not depend on the queue's order.
 *
 * @see docs/internals/transactions.md, "Group commit"
 */

import { RkvError } from '../../api/errors.js';
import { fromRecorded, isGroupResult, type Result } from '../../api/reply.js';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { NameMap } from '../../common/map-key.js';
import type { KeyId } from '../../kv/participant/intent.js';
import {
  type GroupMember,
  groupRequest,
  isImportBatch,
  membersOf,
  namedKeys,
  type Request,
} from '../../kv/request.js';
import type { Routing } from '../router/routing-table.js';
import { GROUP_LIMITS, MAX_QUEUED_KEYS } from './limits.js';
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

/** A transaction's place at the head of the queues of its keys. */
export interface Turn {
  readonly kind: 'turn';
  /** Idempotent. */
  end(): void;
}

type RunGroup = (group: Transaction, turn: Turn) => Promise<Result | RkvError>;

/** A group commits under its own ID, and would miss the stored reply of a request in doubt. */
type Groupable = Transaction & { readonly identity: NotApplied };

/**
 * A member has not run if the group committed only a prefix that ends before it (`not-reached`), or
 * if the group wrote nothing (`run-alone`).
 */
type MemberOutcome = Outcome | 'not-reached' | 'run-alone';

/** A request's size against `GROUP_LIMITS.items`, including the undeclared keys found so far. */
const itemCount = ({ request, footprint }: Transaction): number =>
  Math.max(request.work.argumentCount, footprint.keys.length);

function isGroupable(txn: Transaction): txn is Groupable {
  const { identity } = txn;
  if (identity.kind === 'in-doubt') return false;
  const { work } = txn.request;
  if (isImportBatch(work)) return false;
  if (2 * work.bytes > GROUP_LIMITS.bytes || 2 * itemCount(txn) > GROUP_LIMITS.items) return false;
  // A client's ID needs a single result to store, and a key that makes its bucket a participant.
  return !identity.clientId || (work.kind !== 'group' && !namedKeys(work).next().done);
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

/** A group that requests can join, while its first member waits for its turn. */
class OpenGroup {
  /** The queue keys under which other requests can find it. */
  readonly keys: KeyId[] = [];
  readonly members: { readonly txn: Groupable; resolve(outcome: MemberOutcome): void }[] = [];
  readonly #clientIds: RequestId[] = [];
  #bytes = 0;
  #items = 0;

  /** The group has its first member's deadline, permissions and quotas. */
  accepts(joiner: Groupable): boolean {
    const { request, deadline } = joiner;
    const first = this.members[0]?.txn;
    return (
      request.user === first?.request.user &&
      request.authority === first?.request.authority &&
      deadline >= (first?.deadline ?? 0) &&
      this.#bytes + request.work.bytes <= GROUP_LIMITS.bytes &&
      this.#items + itemCount(joiner) <= GROUP_LIMITS.items &&
      // A client's retry can arrive while its first try is still queued.
      !clientIdsOf(joiner).some(({ requestId }) => this.#includes(requestId))
    );
  }

  add(txn: Groupable): Promise<MemberOutcome> {
    this.#bytes += txn.request.work.bytes;
    this.#items += itemCount(txn);
    for (const { requestId } of clientIdsOf(txn)) this.#clientIds.push(requestId);
    return new Promise((resolve) => this.members.push({ txn, resolve }));
  }

  #includes(id: RequestId): boolean {
    return this.#clientIds.some((own) => isSameRequest(id, own));
  }
}

/** Extracts the outcome of the request whose results start at `offset` in the group's response. */
function memberOutcome(response: Result | RkvError, work: Request, offset: number): MemberOutcome {
  if (response instanceof RkvError)
    return response.kind === 'refused' ? 'run-alone' : { kind: 'failed', error: response };
  if (!isGroupResult(response)) return 'run-alone';
  const memberResults = response.memberResults.slice(offset, offset + membersOf(work).length);
  if (memberResults[0] === undefined) return 'not-reached';
  const result = work.kind === 'group' ? { memberResults } : fromRecorded(memberResults[0]);
  return { kind: 'committed', result };
}

export class TransactionQueue {
  readonly #routing: Environment & Pick<Routing, 'route'>;
  readonly #runGroup: RunGroup;
  /** By key. Resolves when the last transaction that is queued for the key ends its turn. */
  readonly #tails = new NameMap<Promise<void>>();
  /** The groups that can still be joined, by key and by `#shardSetKey`. */
  readonly #openGroups = new NameMap<OpenGroup>();
  readonly #running = new Set<Turn>();

  /** @param runGroup - Must end the turn, and must not reject. */
  constructor(routing: Environment & Pick<Routing, 'route'>, runGroup: RunGroup) {
    this.#routing = routing;
    this.#runGroup = runGroup;
  }

  /** Returns the transaction's turn, at its deadline at the latest, or its outcome in a group. */
  async wait(txn: Transaction): Promise<Turn | Outcome> {
    // Readers share their locks, so queueing only pays off if it lets them join a group.
    const maxKeys = txn.request.work.isWrite || isGroupable(txn) ? MAX_QUEUED_KEYS : 0;
    const keys = txn.footprint.keys.slice(0, maxKeys).map(({ id }) => id);
    const isUnderLoad = this.#running.size >= MIN_RUNNING_TO_COMBINE;
    const joinKeys = isUnderLoad ? [...keys, this.#shardSetKey(txn)] : keys;
    for (let joined = this.#join(txn, joinKeys); joined !== null; ) {
      const outcome = await joined;
      if (typeof outcome === 'object') return outcome;
      joined = outcome === 'not-reached' ? this.#join(txn, joinKeys) : null;
    }

    const { ahead, turn, claim } = this.#enqueue(keys);
    if (ahead.size === 0 && !isUnderLoad) return this.#start(turn);
    const { clock } = this.#routing;
    const group = new OpenGroup();
    const own = isGroupable(txn) ? this.#add(group, txn, ahead.size > 0 ? keys : joinKeys) : null;
    await new Promise<unknown>((resolve) => {
      const timer = clock.after(txn.deadline - clock.monotonic(), () => resolve(null));
      const ready = ahead.size > 0 ? Promise.all(ahead) : yieldToEventLoop(clock);
      void ready.then(resolve).then(() => timer.cancel());
    });
    for (const key of group.keys)
      if (this.#openGroups.get(key) === group) this.#openGroups.delete(key);
    this.#start(turn);
    if (own === null || group.members.length === 1) return turn;
    // Otherwise each later request for another member's key would compete with the group by itself.
    for (const member of group.members) claim(member.txn);
    await this.#commit(group, txn, turn);
    const outcome = await own;
    // The turn has ended. The first member does not queue again, so that no group forms twice.
    return typeof outcome === 'object' ? outcome : turn;
  }

  #start(turn: Turn): Turn {
    this.#running.add(turn);
    return turn;
  }

  /** Runs the members as one transaction, and gives each its outcome. */
  async #commit({ members }: OpenGroup, first: Transaction, turn: Turn): Promise<void> {
    const requests: GroupMember[] = [];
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
    const request = { ...first.request, work, deadline: first.deadline, onLong };
    const group = new Transaction(this.#routing, request, NO_ID, first.seed, memberIds);
    group.footprint = { keys: members.flatMap(({ txn }) => txn.footprint.keys), queries: [] };
    group.prepareBy = first.prepareBy;
    // Only a group that is not contended queues again after a conflict, so none does so forever.
    group.isContended = members.some(({ txn }) => txn.isContended);
    const response = await this.#runGroup(group, turn);
    for (const [i, { txn, resolve }] of members.entries())
      resolve(memberOutcome(response, txn.request.work, offsets[i] as number));
  }

  /**
   * Lets requests without a common key find each other if they span the same shards. No member then
   * depends on the availability of a shard that it does not use. No `KeyId` starts with this character.
   */
  #shardSetKey({ footprint }: Transaction): string {
    const shards = new Set<number>();
    for (const { bucket } of footprint.keys) shards.add(this.#routing.route(bucket)?.group ?? 0);
    return `\u0100${[...shards].sort().join()}`;
  }

  /** Returns null if no group can take the transaction. */
  #join(txn: Transaction, keys: readonly KeyId[]): Promise<MemberOutcome> | null {
    const group = keys.map((key) => this.#openGroups.get(key)).find((each) => each !== undefined);
    return group && isGroupable(txn) && group.accepts(txn) ? this.#add(group, txn, keys) : null;
  }

  #add(group: OpenGroup, txn: Groupable, keys: readonly KeyId[]): Promise<MemberOutcome> {
    for (const key of keys) {
      group.keys.push(key);
      this.#openGroups.set(key, group);
    }
    return group.add(txn);
  }

  /** `claim` extends the turn to those keys of a transaction for which no other is queued. */
  #enqueue(firstKeys: readonly KeyId[]) {
    const keys = [...firstKeys];
    let onEnded: () => void;
    const ended = new Promise<void>((resolve) => {
      onEnded = resolve;
    });
    const ahead = new Set<Promise<void>>();
    for (const key of keys) {
      const tail = this.#tails.get(key);
      // A request may name a key twice.
      if (tail !== undefined && tail !== ended) ahead.add(tail);
      this.#tails.set(key, ended);
    }
    const end = (): void => {
      this.#running.delete(turn);
      for (const key of keys) if (this.#tails.get(key) === ended) this.#tails.delete(key);
      onEnded();
    };
    const turn: Turn = { kind: 'turn', end };
    const claim = ({ footprint }: Transaction): void => {
      for (const { id } of footprint.keys) {
        if (this.#tails.get(id) !== undefined) continue;
        this.#tails.set(id, ended);
        keys.push(id);
      }
    };
    return { ahead, turn, claim };
  }
}
