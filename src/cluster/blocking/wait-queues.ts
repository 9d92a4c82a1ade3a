/**
 * The leader's side of blocking commands such as BLPOP: first-come, first-served queues of the clients,
 * on any node, that wait for its keys.
 *
 * The leader never hands out an element. It only *wakes* a waiter, which then runs its command as an
 * ordinary request. So the queues are soft state: losing them, or waking a client twice, cannot lose or
 * duplicate data.
 *
 * Suppose that the clients A, B and C send `BLPOP jobs 0`, in this order:
 *
 * 1. Their nodes register them here. The queue of `jobs` is now A, B, C. Each has a *demand* of one
 *    element, and all are *sleeping*.
 * 2. Another client pushes two elements. `onApplied` sees the write, and schedules a *check*: a read
 *    that counts the key's elements.
 * 3. The check finds two, so the leader wakes A and B, and waits until they have run their commands.
 *    One check and its wake-ups are a *round*.
 * 4. A pops an element and unregisters. B finds nothing, because a plain LPOP was faster. B registers
 *    again, which puts it back to sleep in its old position, ahead of C.
 * 5. The next round finds no elements. The queue is then idle until the next write to `jobs`.
 *
 * @see docs/internals/connections.md#blocking-commands
 */

import { LEASE } from '../../api/request.js';
import { unreachable } from '../../common/assert.js';
import { copyBytes, toByteKey } from '../../common/bytes.js';
import { type Clock, sleep, type Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { mapKey } from '../../common/map-key.js';
import { forEachInSteps, type StepRunner } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { readinessCheck, type WaitCondition } from '../../kv/commands/blocking.js';
import type { WriteBatch } from '../../kv/entry/types.js';
import { LIST, NONE, ZSET } from '../../kv/handler/txn.js';
import { commandRequest } from '../../kv/request.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger } from '../peers/messenger.js';
import type { Routing } from '../router/routing-table.js';
import { executeAsync, type RoutedResponse, type Router } from '../router/types.js';
import {
  type OtherDemands,
  type PackedConditions,
  type UnverifiedIndexes,
  unpackConditions,
  type WakeCall,
} from './messages.js';

/** How often a waiter renews its registrations, which repairs the effects of lost messages. */
export const RENEW_MS = 3000;
/** Pause before repeating a request that a shard could not serve. */
export const RETRY_MS = 100;
const REGISTRATION_TTL_MS = 4 * RENEW_MS;
/** Keeps the attempts of one round short, so that they commit long before their deadline. */
const MAX_WAKE_UPS_PER_ROUND = 512;
/** The condition IDs of pops, with the type of key that each needs. */
const POP_TYPES = [
  ['LIST:', LIST],
  ['ZSET:', ZSET],
] as const;

export interface BlockingDeps {
  readonly clock: Clock;
  readonly messenger: Messenger;
  readonly router: Router;
  readonly scheduler: StepRunner;
  readonly routing: Pick<Routing, 'route' | 'leader' | 'onChange' | 'newSession'>;
  /** Timeout of one request, as opposed to the whole wait. */
  readonly options: { readonly requestTimeoutMs: number };
}

/** A blocked command, as its node describes it to the leader. */
interface WaiterInfo {
  readonly waiterId: string;
  /** The node that has the client's connection. */
  readonly node: NodeId;
  /** The most elements that the command takes from a key. 0 for XREAD, which consumes nothing. */
  readonly demand: number;
}

/** A waiter in this node's queues. A command with several keys is in several queues at once. */
interface Registration extends WaiterInfo {
  queues: ReadonlySet<Queue>;
  /** The key of `queues` in `#packedLists`, if the conditions were packed. */
  listId: string | null;
  /** Forgets the waiter unless it renews its registration. */
  expiry: Timer | null;
  /** All queues skip a woken waiter. It keeps its positions, and registers again if it finds nothing. */
  isWoken: boolean;
}

/**
 * The waiters for one condition on one key. A key can have several queues, for example one for each
 * consumer group of a stream. A queue exists only while it has waiters.
 */
interface Queue {
  readonly keyId: string;
  readonly conditionId: string;
  readonly condition: WaitCondition;
  /** In arrival order. */
  readonly waiters: Set<Registration>;
  /** The total demand of `waiters`. */
  demand: number;
  /** How many of `waiters` are not woken. */
  sleeping: number;
  /**
   * A cached result of the last check, or 0 if the next round must read the key.
   *
   * A check can find elements when no waiter is left to wake, because another key has woken them all
   * meanwhile. The count is then kept for the next waiter, until the key changes. Otherwise, while
   * many keys have a backlog, each new waiter would have all of them read again.
   */
  spareElements: number;
  /**
   * A dirty flag. A round clears it before its check, and a change of the key sets it. So if it is set
   * when the check returns, the result may be outdated, and another round follows.
   */
  mayBeReady: boolean;
  /** Whether `#serve` is running. A queue has one round at a time. */
  isServing: boolean;
  /** Starts a round after the delay of a `claimable-later` result. */
  claimTimer: Timer | null;
}

/** What a check has found. */
type Readiness =
  | { readonly kind: 'ready'; readonly elements: number }
  | { readonly kind: 'empty' }
  /**
   * Empty now, but ready after the delay even without a write. XREADGROUP with CLAIM also takes the
   * entries that another consumer has left unacknowledged for long enough.
   */
  | { readonly kind: 'claimable-later'; readonly delayMs: number }
  /** As in Redis, the waiters stay blocked if their key gets another type. */
  | { readonly kind: 'wrong-type' }
  /** The shard could not answer, for example during an election. */
  | { readonly kind: 'unavailable' };

/** Decodes the response to a `readinessCheck`, which has one integer for both a count and a delay. */
function toReadiness(response: RoutedResponse): Readiness {
  if (response instanceof RkvError) return { kind: 'unavailable' };
  if (typeof response !== 'number') return { kind: 'wrong-type' };
  if (response > 0) return { kind: 'ready', elements: response };
  return response < 0 ? { kind: 'claimable-later', delayMs: -response } : { kind: 'empty' };
}

/** All queues of one key, by condition ID. */
type KeyQueues = Map<string, Queue>;

/**
 * Queues that are scheduled for a check together: those of a key that may have changed, or a list of
 * queues that have a new waiter or whose `claimTimer` has fired.
 */
type CheckScope = KeyQueues | readonly Queue[];

function setWoken(waiter: Registration, isWoken: boolean): void {
  if (waiter.isWoken === isWoken) return;
  waiter.isWoken = isWoken;
  for (const queue of waiter.queues) queue.sleeping += isWoken ? -1 : 1;
}

export class WaitQueues {
  readonly #deps: BlockingDeps;
  readonly #wakeWaiters: WakeCall;
  /** By key ID. */
  readonly #queues = new Map<string, KeyQueues>();
  /** By waiter ID. */
  readonly #registrations = new Map<string, Registration>();
  /**
   * A cache from the bytes of `PackedConditions` to their queues. An entry is dropped with its last
   * waiter. Until then that waiter is in all of the queues, so none of them can have been deleted.
   */
  readonly #packedLists = new Map<
    string,
    { readonly queues: ReadonlySet<Queue>; waiterCount: number }
  >();
  /** The scopes that `#queuesToCheck` has yet to finish. True if a scope has changed since its pass began, and so needs another. */
  readonly #checking = new Map<CheckScope, boolean>();
  /** The queues whose key is known to be missing or of the right type. See `registerPacked`. */
  #wellTyped = new WeakSet<Queue>();

  constructor(deps: BlockingDeps, wakeWaiters: WakeCall) {
    this.#deps = deps;
    this.#wakeWaiters = wakeWaiters;
  }

  /**
   * Puts a waiter to sleep in the queues of these conditions, and removes it from all others. A waiter
   * that is already in a queue keeps its position. Without conditions, the waiter is forgotten.
   *
   * A new pop reads its keys while it registers, and uses the result to avoid jumping the queue. If A
   * and B already wait for one element each, the result for C is 2. C then pops at once only if it has
   * found at least three elements.
   *
   * @returns For each condition, the total demand of the other waiters in its queue.
   */
  register(waiter: WaiterInfo, conditions: readonly WaitCondition[]): OtherDemands {
    const queues = this.#openQueues(conditions);
    this.#join(waiter, queues, new Set(queues), null);
    return queues.map((queue) => queue.demand - waiter.demand);
  }

  /**
   * Like `register`, for a pop with so many keys that it does not read them all when it starts.
   *
   * Such a pop needs no demands, because it always waits to be woken. But it must fail with WRONGTYPE
   * if, say, one of its keys is a string, and no wake-up would tell it that. So it still reads the keys
   * whose type the leader does not know. For the first waiter on these keys, that is usually all of them.
   * For later waiters there are usually none, because the queues have been checked by then.
   *
   * @returns The indexes of the conditions whose keys the pop must read.
   */
  registerPacked(waiter: WaiterInfo, packed: PackedConditions): UnverifiedIndexes {
    const listId = mapKey(toByteKey(packed));
    const cached = this.#packedLists.get(listId)?.queues;
    const queues = cached ? [...cached] : this.#openQueues(unpackConditions(packed));
    const distinct = cached ?? new Set(queues);
    // A list that repeats a key is not cached, because its indexes differ from those of the set.
    this.#join(waiter, queues, distinct, distinct.size === queues.length ? listId : null);
    const indexes: number[] = [];
    for (const [i, queue] of queues.entries()) if (!this.#wellTyped.has(queue)) indexes.push(i);
    return indexes;
  }

  /** Schedules a check of the queues whose keys these applied batches have written. */
  onApplied(batches: readonly Pick<WriteBatch, 'writes' | 'clears'>[]): void {
    if (this.#queues.size === 0) return;
    if (batches.some(({ clears }) => clears.length > 0)) this.checkAll();
    const changed: CheckScope[] = [];
    for (const { writes } of batches) {
      for (const { database, key, type } of writes) {
        const queues = this.#queues.get(mapKey(`${database}:${key}`));
        if (queues === undefined) continue;
        changed.push(queues);
        for (const [conditionId, neededType] of POP_TYPES) {
          const queue = queues.get(conditionId);
          if (queue === undefined) continue;
          // A check in flight may have missed this write, and must not undo what is recorded here.
          queue.mayBeReady = true;
          queue.spareElements = 0;
          if (type === NONE || type === neededType) this.#wellTyped.add(queue);
          else this.#wellTyped.delete(queue);
        }
      }
    }
    this.#scheduleChecks(changed);
  }

  /** For changes that name no keys: FLUSHDB, or a snapshot received while this node did not lead. */
  checkAll(): void {
    this.#wellTyped = new WeakSet();
    this.#scheduleChecks(this.#queues.values());
  }

  /** Forgets all waiters, and cancels their timers. */
  clear(): void {
    for (const waiter of this.#registrations.values()) this.#setQueues(waiter, new Set());
  }

  // Joining and leaving queues.

  /**
   * Makes these the waiter's queues, and puts it to sleep.
   *
   * @param queues - One for each condition.
   * @param distinct - The same queues without repetitions. The waiters of a packed list share this set.
   */
  #join(
    { waiterId, node, demand }: WaiterInfo,
    queues: readonly Queue[],
    distinct: ReadonlySet<Queue>,
    listId: string | null,
  ): void {
    const waiter: Registration = this.#registrations.get(waiterId) ?? {
      waiterId,
      node,
      demand,
      listId: null,
      queues: new Set(),
      expiry: null,
      isWoken: false,
    };
    // `#serve` stops when it runs out of sleeping waiters, even if elements are left, so this waiter
    // must restart it. A queue that has a sleeping waiter is being served already, or is about to be.
    const stalled = queues.filter((queue) => queue.mayBeReady && queue.sleeping === 0);
    this.#setQueues(waiter, distinct, listId);
    setWoken(waiter, false);
    if (stalled.length > 0) this.#scheduleChecks([stalled]);
  }

  /** Returns the queue of each condition, and creates those that do not exist. */
  #openQueues(conditions: readonly WaitCondition[]): Queue[] {
    return conditions.map((condition) => this.#openQueue(condition));
  }

  #openQueue([database, key, kind, detail]: WaitCondition): Queue {
    const keyId = mapKey(`${database}:${toByteKey(key)}`);
    const conditionId = mapKey(`${kind}:${toByteKey(detail)}`);
    const queues = this.#queues.get(keyId) ?? new Map<string, Queue>();
    const queue: Queue = queues.get(conditionId) ?? {
      keyId,
      conditionId,
      // Copied, so that a long wait does not pin network buffers.
      condition: [database, copyBytes(key), kind, copyBytes(detail)],
      waiters: new Set(),
      demand: 0,
      sleeping: 0,
      spareElements: 0,
      // The key may have changed since the waiter's own check.
      mayBeReady: true,
      isServing: false,
      claimTimer: null,
    };
    this.#queues.set(keyId, queues.set(conditionId, queue));
    return queue;
  }

  /** Renews the waiter's registration, or forgets the waiter if it is left without queues. */
  #setQueues(waiter: Registration, queues: ReadonlySet<Queue>, listId: string | null = null): void {
    for (const queue of queues) {
      if (waiter.queues.has(queue)) continue;
      queue.demand += waiter.demand;
      if (!waiter.isWoken) queue.sleeping++;
      queue.waiters.add(waiter);
    }
    for (const queue of waiter.queues) if (!queues.has(queue)) this.#leave(queue, waiter);
    this.#countListWaiter(waiter, -1);
    waiter.queues = queues;
    waiter.listId = listId;
    this.#countListWaiter(waiter, 1);
    waiter.expiry?.cancel();
    if (queues.size === 0) this.#registrations.delete(waiter.waiterId);
    else {
      this.#registrations.set(waiter.waiterId, waiter);
      waiter.expiry = this.#deps.clock.after(REGISTRATION_TTL_MS, () =>
        this.#setQueues(waiter, new Set()),
      );
    }
  }

  /** Keeps the reference count of the waiter's entry in `#packedLists`. */
  #countListWaiter({ listId, queues }: Registration, change: 1 | -1): void {
    if (listId === null) return;
    const waiterCount = (this.#packedLists.get(listId)?.waiterCount ?? 0) + change;
    if (waiterCount === 0) this.#packedLists.delete(listId);
    else this.#packedLists.set(listId, { queues, waiterCount });
  }

  #leave(queue: Queue, waiter: Registration): void {
    queue.waiters.delete(waiter);
    queue.demand -= waiter.demand;
    if (!waiter.isWoken) queue.sleeping--;
    if (queue.waiters.size > 0) return;
    queue.claimTimer?.cancel();
    const queues = this.#queues.get(queue.keyId);
    queues?.delete(queue.conditionId);
    if (queues?.size === 0) this.#queues.delete(queue.keyId);
  }

  // Checking keys and waking waiters.

  /**
   * Starts `#serve` for the queues of these scopes, later and in time slices. A stream can have thousands
   * of queues, so further writes to its key do not start further passes over them. They only mark the
   * scope in `#checking`, and one more pass follows the one that is running.
   */
  #scheduleChecks(scopes: Iterable<CheckScope>): void {
    const { clock, scheduler } = this.#deps;
    const added: CheckScope[] = [];
    for (const scope of scopes) {
      if (!this.#checking.has(scope)) added.push(scope);
      this.#checking.set(scope, true);
    }
    if (added.length === 0) return;
    const steps = forEachInSteps(this.#queuesToCheck(added), (queue) => this.#serve(queue));
    clock.defer(() => void scheduler.runSteps(steps));
  }

  *#queuesToCheck(scopes: readonly CheckScope[]): Generator<Queue> {
    for (const scope of scopes) {
      this.#checking.set(scope, false);
      for (const queue of scope.values()) {
        // The scope is a key that may have changed, so its cached count no longer holds.
        if (scope instanceof Map) queue.spareElements = 0;
        yield queue;
      }
      const hasChanged = this.#checking.get(scope);
      this.#checking.delete(scope);
      if (hasChanged) this.#scheduleChecks([scope]);
    }
  }

  /**
   * Runs rounds until the key has nothing to offer, or no waiter is left to wake. The elements that
   * arrive during one round are all served by the next, so rounds get larger under load.
   */
  async #serve(queue: Queue): Promise<void> {
    queue.mayBeReady = true;
    if (queue.isServing) return;
    queue.isServing = true;
    while (queue.mayBeReady && queue.sleeping > 0) {
      queue.mayBeReady = false;
      queue.claimTimer?.cancel();
      // A check that began before `checkAll` must not add to the new set.
      const wellTyped = this.#wellTyped;
      const readiness: Readiness =
        queue.spareElements > 0
          ? { kind: 'ready', elements: queue.spareElements }
          : toReadiness(await this.#check(queue));
      const isCurrent = !queue.mayBeReady;
      const hasRightType = readiness.kind !== 'wrong-type' && readiness.kind !== 'unavailable';
      if (isCurrent && hasRightType) wellTyped.add(queue);
      queue.spareElements = 0;

      switch (readiness.kind) {
        case 'ready':
          if (isCurrent && queue.sleeping === 0) queue.spareElements = readiness.elements;
          await this.#wake(queue.waiters, readiness.elements);
          // The woken waiters may have left elements, or taken theirs from another key.
          queue.mayBeReady = true;
          break;
        case 'claimable-later':
          if (queue.waiters.size === 0) break;
          queue.claimTimer = this.#deps.clock.after(readiness.delayMs, () =>
            this.#scheduleChecks([[queue]]),
          );
          break;
        case 'unavailable':
          await sleep(this.#deps.clock, RETRY_MS);
          queue.mayBeReady = true;
          break;
        case 'empty':
        case 'wrong-type':
          break;
        default:
          unreachable(readiness);
      }
    }
    queue.isServing = false;
  }

  /** A lease read saves a round trip. A stale result is harmless: waiters register again with the next leader. */
  #check({ condition }: Queue): Promise<RoutedResponse> {
    const { clock, router, options } = this.#deps;
    return executeAsync(router, {
      work: commandRequest(readinessCheck(condition)),
      requestId: null,
      read: LEASE,
      deadline: (clock.monotonic() + options.requestTimeoutMs) as MonoMs,
    });
  }

  /**
   * Wakes the first waiters, as many as it takes to consume the available elements. Their nodes take
   * turns, so that the earliest waiter pops first and the nodes do not compete for locks.
   */
  async #wake(waiters: Iterable<Registration>, available: number): Promise<void> {
    const woken: Registration[] = [];
    let demand = 0;
    for (const waiter of waiters) {
      if (waiter.isWoken) continue;
      setWoken(waiter, true);
      demand += waiter.demand;
      if (woken.push(waiter) === MAX_WAKE_UPS_PER_ROUND || demand >= available) break;
    }
    for (const node of new Set(woken.map((waiter) => waiter.node))) {
      const ids = woken.filter((waiter) => waiter.node === node).map(({ waiterId }) => waiterId);
      if ((await this.#wakeWaiters(node, ids)) !== undefined) continue;
      // The node has not answered. Each later round would wait for the same timeout, so all its waiters
      // in this queue are skipped from now on. If the node is alive, their renewals put them back to sleep.
      for (const waiter of waiters) if (waiter.node === node) setWoken(waiter, true);
    }
  }
}
