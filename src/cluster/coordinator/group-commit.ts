/**
 * Queues a node's transactions by key, and combines those that wait together into a group. At most
 * one transaction per node then competes for a lock, and a hot key costs one commit per group instead
 * of one per request. Correctness does not depend on the queue's order.
 *
 * @see docs/internals/transactions.md, "Group commit"
 */
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { NameMap, NameSet } from '../../common/map-key.js';
import { fromRecorded, isGroupResult, type Result } from '../../common/reply.js';
import { isSameRequest } from '../../common/request.js';
import type { KeyId } from '../../kv/locks/intent.js';
import { type GroupMember, groupRequest, namedKeys, type Request } from '../../kv/request.js';
import type { Routing } from '../router/types.js';
import { GROUP_LIMITS, MAX_QUEUED_KEYS } from './limits.js';
import type { BucketKey, Footprint } from './remote-source.js';
import type {
  MemberId,
  NotApplied,
  Outcome,
  Transaction,
  TransactionRequest,
} from './transaction.js';

/** From this many running transactions on, requests that arrive together also share a commit. */
const MIN_RUNNING_TO_COMBINE = 2;

/** A transaction's place at the head of the queues of its keys. */
export interface Turn {
  readonly kind: 'turn';
  /** Call exactly once. */
  end(): void;
}

/** Queued requests, combined into one. */
export interface Group {
  readonly request: TransactionRequest;
  readonly memberIds: readonly MemberId[];
  readonly footprint: Footprint;
  readonly prepareBy: MonoMs;
}

type RunGroup = (group: Group) => Promise<Result | RkvError>;

/** A group commits under its own ID, and would miss the stored reply of a request in doubt. */
type Groupable = Transaction & { readonly identity: NotApplied };

/**
 * A member has not run if the group committed only a prefix that ends before it (`not-reached`), or
 * if the group wrote nothing and the member must run alone (`dissolved`).
 */
type MemberOutcome = Outcome | 'not-reached' | 'dissolved';

function isGroupable(txn: Transaction): txn is Groupable {
  const { identity } = txn;
  if (identity.kind === 'in-doubt') return false;
  const { work } = txn.request;
  if (2 * work.bytes > GROUP_LIMITS.bytes || 2 * work.argumentCount > GROUP_LIMITS.argumentCount)
    return false;
  // A client's ID needs a single result to store, and a key that makes its bucket a participant.
  return !identity.clientId || (work.kind !== 'group' && !namedKeys(work).next().done);
}

/** A pipeline is a group already. Groups do not nest, so its members join one by one. */
const membersOf = (request: Request): readonly GroupMember[] =>
  request.kind === 'group' ? request.members : [request];

/** Collects the members of a group while its first member waits for its turn. */
class GroupBuilder {
  /** The queue keys under which other requests can find it. */
  readonly keys = new NameSet();
  readonly #first: Groupable;
  readonly #firstOutcome: Promise<MemberOutcome>;
  readonly #members: { txn: Groupable; resolve(outcome: MemberOutcome): void }[] = [];
  #bytes = 0;
  #argumentCount = 0;

  constructor(first: Groupable) {
    this.#first = first;
    this.#firstOutcome = this.add(first);
  }

  /** The group has its first member's deadline, and its reply counts against that user's quota. */
  accepts({ request, deadline, identity: { clientId } }: Groupable): boolean {
    return (
      request.user === this.#first.request.user &&
      request.authority === this.#first.request.authority &&
      deadline >= this.#first.deadline &&
      this.#bytes + request.work.bytes <= GROUP_LIMITS.bytes &&
      this.#argumentCount + request.work.argumentCount <= GROUP_LIMITS.argumentCount &&
      // A client's retry can arrive while its first try is still queued.
      !(clientId && this.#members.some(({ txn }) => isSameRequest(clientId, txn.identity.clientId)))
    );
  }

  add(txn: Groupable): Promise<MemberOutcome> {
    this.#bytes += txn.request.work.bytes;
    this.#argumentCount += txn.request.work.argumentCount;
    return new Promise((resolve) => this.#members.push({ txn, resolve }));
  }

  /** Runs the group if any request has joined it. Returns the first member's outcome. */
  async run(runGroup: RunGroup): Promise<MemberOutcome> {
    if (this.#members.length === 1) return 'dissolved';
    const response = await runGroup(this.#build());
    let offset = 0;
    for (const { txn, resolve } of this.#members) {
      resolve(memberOutcome(response, txn.request.work, offset));
      offset += membersOf(txn.request.work).length;
    }
    return this.#firstOutcome;
  }

  #build(): Group {
    const members: GroupMember[] = [];
    const memberIds: MemberId[] = [];
    const keys: BucketKey[] = [];
    for (const { txn } of this.#members) {
      const { work } = txn.request;
      const requestId = txn.identity.clientId;
      if (requestId)
        memberIds.push({ index: members.length, requestId, bucket: work.primaryBucket });
      members.push(...membersOf(work));
      for (const key of txn.footprint.keys) keys.push(key);
    }
    const { deadline, prepareBy } = this.#first;
    const request = { ...this.#first.request, work: groupRequest(members), deadline };
    return { request, memberIds, footprint: { keys, queries: [] }, prepareBy };
  }
}

/** Extracts the outcome of the request whose results start at `offset` in the group's response. */
function memberOutcome(response: Result | RkvError, work: Request, offset: number): MemberOutcome {
  if (response instanceof RkvError)
    return response.kind === 'refused' ? 'dissolved' : { kind: 'failed', error: response };
  if (!isGroupResult(response)) return 'dissolved';
  const memberResults = response.memberResults.slice(offset, offset + membersOf(work).length);
  if (memberResults[0] === undefined) return 'not-reached';
  const result = work.kind === 'group' ? { memberResults } : fromRecorded(memberResults[0]);
  return { kind: 'committed', result };
}

export class TransactionQueue {
  readonly #routing: Pick<Routing, 'clock' | 'route'>;
  readonly #runGroup: RunGroup;
  /** By key. Resolves when the last transaction that is queued for the key ends its turn. */
  readonly #tails = new NameMap<Promise<void>>();
  /** The groups that can still be joined, by key and by `#shardSetKey`. */
  readonly #builders = new NameMap<GroupBuilder>();
  #running = 0;

  /** @param runGroup - Must not reject. */
  constructor(routing: Pick<Routing, 'clock' | 'route'>, runGroup: RunGroup) {
    this.#routing = routing;
    this.#runGroup = runGroup;
  }

  /** Returns the transaction's turn, at its deadline at the latest, or its outcome in a group. */
  async wait(txn: Transaction): Promise<Turn | Outcome> {
    const keys = txn.footprint.keys.slice(0, MAX_QUEUED_KEYS).map(({ id }) => id);
    const isLoaded = this.#running >= MIN_RUNNING_TO_COMBINE;
    const joinKeys = isLoaded ? [...keys, this.#shardSetKey(txn)] : keys;
    for (let joined = this.#join(txn, joinKeys); joined !== null; ) {
      const outcome = await joined;
      if (typeof outcome === 'object') return outcome;
      joined = outcome === 'not-reached' ? this.#join(txn, joinKeys) : null;
    }

    const { ahead, turn } = this.#enqueue(keys);
    let builder: GroupBuilder | null = null;
    if (ahead.size > 0) builder = await this.#collect(txn, keys, Promise.all(ahead));
    else if (isLoaded)
      builder = await this.#collect(txn, joinKeys, yieldToEventLoop(this.#routing.clock));
    this.#running++;
    const outcome = builder === null ? 'dissolved' : await builder.run(this.#runGroup);
    if (typeof outcome !== 'object') return turn;
    turn.end();
    return outcome;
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
    const builder = keys.map((key) => this.#builders.get(key)).find((each) => each !== undefined);
    if (builder === undefined || !isGroupable(txn) || !builder.accepts(txn)) return null;
    this.#register(builder, keys);
    return builder.add(txn);
  }

  #enqueue(keys: readonly KeyId[]): { ahead: Set<Promise<void>>; turn: Turn } {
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
      this.#running--;
      for (const key of keys) if (this.#tails.get(key) === ended) this.#tails.delete(key);
      onEnded();
    };
    return { ahead, turn: { kind: 'turn', end } };
  }

  /** Waits for `ready` or the deadline. Other requests can join the transaction meanwhile. */
  async #collect(txn: Transaction, keys: readonly KeyId[], ready: Promise<unknown>) {
    const { clock } = this.#routing;
    const builder = isGroupable(txn) ? new GroupBuilder(txn) : null;
    if (builder !== null) this.#register(builder, keys);
    await new Promise<unknown>((resolve) => {
      const timer = clock.after(txn.deadline - clock.monotonic(), () => resolve(null));
      void ready.then(resolve).then(() => timer.cancel());
    });
    for (const key of builder?.keys ?? [])
      if (this.#builders.get(key) === builder) this.#builders.delete(key);
    return builder;
  }

  #register(builder: GroupBuilder, keys: readonly KeyId[]): void {
    for (const key of keys) {
      builder.keys.add(key);
      this.#builders.set(key, builder);
    }
  }
}
