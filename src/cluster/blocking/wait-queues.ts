/**
 * The leader's side of blocking commands: first-come queues of the clients, on any node, that wait
 * for its keys. The queues are soft state. They decide only when a client runs its command, so losing
 * them or waking a client twice cannot lose or duplicate data.
 */

import { LEASE } from '../../api/request.js';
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
import { type Messenger, type RemoteCall, valueCodec } from '../peers/messenger.js';
import type { Routing } from '../router/routing-table.js';
import { executeAsync, type RoutedResponse, type Router } from '../router/types.js';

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

/** Replaces everything that a waiter has registered on a node. Without conditions, it unregisters. */
export type RegisterRequest = readonly [
  waiterId: string,
  node: NodeId,
  demand: number,
  conditions: readonly WaitCondition[] | Uint8Array,
];

const PACKED = valueCodec<[first: WaitCondition, keys: Uint8Array[]]>();

/**
 * Encodes the conditions of a pop that has not read its keys. A leader decodes equal lists only once.
 *
 * @param conditions - At least one. They differ only in their keys.
 */
export const packConditions = (conditions: readonly WaitCondition[]): Uint8Array =>
  PACKED.encode([conditions[0] as WaitCondition, conditions.map((condition) => condition[1])]);

export type WakeCall = RemoteCall<readonly string[], null>;

export interface BlockingDeps {
  readonly clock: Clock;
  readonly messenger: Messenger;
  readonly router: Router;
  readonly scheduler: StepRunner;
  readonly routing: Pick<Routing, 'route' | 'leader' | 'onChange' | 'newSession'>;
  /** Timeout of one request, as opposed to the whole wait. */
  readonly options: { readonly requestTimeoutMs: number };
}

interface Registration {
  readonly waiterId: string;
  readonly node: NodeId;
  /** See `WaitPlan.demand`. */
  readonly demand: number;
  queues: ReadonlySet<Queue>;
  /** The key of `queues` in `#packedLists`, if the conditions were packed. */
  listId: string | null;
  /** Forgets the waiter unless it renews its registration. */
  expiry: Timer | null;
  /** All queues skip a woken waiter. It keeps its positions, and registers again if it finds nothing. */
  isWoken: boolean;
}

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
   * The elements that the last check found, if it woke no waiter and the key has not changed since.
   * Otherwise, during a backlog, each new waiter would have all of its keys read again.
   */
  unclaimed: number;
  /** False only if the last check found nothing, and the key has not changed since. */
  mayBeReady: boolean;
  isServing: boolean;
  /** Checks again when a pending stream entry has been idle long enough to be claimed. */
  claimTimer: Timer | null;
}

/** The queues of a key that may have changed, or a list of queues that need a check for another reason. */
type CheckScope = Map<string, Queue> | readonly Queue[];

function setWoken(waiter: Registration, isWoken: boolean): void {
  if (waiter.isWoken === isWoken) return;
  waiter.isWoken = isWoken;
  for (const queue of waiter.queues) queue.sleeping += isWoken ? -1 : 1;
}

export class WaitQueues {
  readonly #deps: BlockingDeps;
  /** Has a node's waiters run their commands in order, and resolves once they have. */
  readonly #wakeWaiters: WakeCall;
  /** By key ID, then by condition ID. */
  readonly #queues = new Map<string, Map<string, Queue>>();
  readonly #registrations = new Map<string, Registration>();
  /** The queues of each packed list, which stay open because the list's waiters are in them. */
  readonly #packedLists = new Map<
    string,
    { readonly queues: ReadonlySet<Queue>; waiterCount: number }
  >();
  /** The scopes with a pass of checks pending or running, and whether they need another. */
  readonly #checking = new Map<CheckScope, boolean>();
  /** The queues whose key is known to be missing or of the right type. */
  #wellTyped = new WeakSet<Queue>();

  constructor(deps: BlockingDeps, wakeWaiters: WakeCall) {
    this.#deps = deps;
    this.#wakeWaiters = wakeWaiters;
  }

  /**
   * Adds a waiter to the queues of its conditions. A renewal keeps its positions.
   *
   * @returns The other waiters' demand for each condition. For packed conditions, the indexes of
   *   those whose key may have the wrong type.
   */
  register([waiterId, node, demand, conditions]: RegisterRequest): number[] {
    const isPacked = conditions instanceof Uint8Array;
    const waiter: Registration = this.#registrations.get(waiterId) ?? {
      waiterId,
      node,
      demand,
      listId: null,
      queues: new Set(),
      expiry: null,
      isWoken: false,
    };
    const listId = isPacked ? mapKey(toByteKey(conditions)) : null;
    const known = listId === null ? undefined : this.#packedLists.get(listId)?.queues;
    const queues = known ? [...known] : this.#openQueues(conditions);
    // A queue that has a sleeping waiter is being served already, or is about to be.
    const unchecked = queues.filter((queue) => queue.mayBeReady && queue.sleeping === 0);
    const distinct = known ?? new Set(queues);
    // A list that repeats a key is not shared, because its indexes differ from those of the set.
    this.#setQueues(waiter, distinct, distinct.size === queues.length ? listId : null);
    setWoken(waiter, false);
    if (unchecked.length > 0) this.#scheduleChecks([unchecked]);
    if (!isPacked) return queues.map((queue) => queue.demand - demand);
    const indexes: number[] = [];
    for (const [i, queue] of queues.entries()) if (!this.#wellTyped.has(queue)) indexes.push(i);
    return indexes;
  }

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
          // Outdates a check in flight, and a remembered count.
          queue.mayBeReady = true;
          queue.unclaimed = 0;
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

  clear(): void {
    for (const waiter of this.#registrations.values()) this.#setQueues(waiter, new Set());
  }

  #openQueues(conditions: RegisterRequest[3]): Queue[] {
    if (!(conditions instanceof Uint8Array)) return conditions.map((each) => this.#openQueue(each));
    const [[database, , kind, detail], keys] = PACKED.decode(conditions);
    return keys.map((key) => this.#openQueue([database, key, kind, detail]));
  }

  #countListWaiter({ listId, queues }: Registration, change: 1 | -1): void {
    if (listId === null) return;
    const waiterCount = (this.#packedLists.get(listId)?.waiterCount ?? 0) + change;
    if (waiterCount === 0) this.#packedLists.delete(listId);
    else this.#packedLists.set(listId, { queues, waiterCount });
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
      unclaimed: 0,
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
        if (scope instanceof Map) queue.unclaimed = 0;
        yield queue;
      }
      const hasChanged = this.#checking.get(scope);
      this.#checking.delete(scope);
      if (hasChanged) this.#scheduleChecks([scope]);
    }
  }

  /** Works in rounds of one check and its wake-ups. The slower a round, the more the next one serves. */
  async #serve(queue: Queue): Promise<void> {
    queue.mayBeReady = true;
    if (queue.isServing) return;
    queue.isServing = true;
    while (queue.mayBeReady && queue.sleeping > 0) {
      queue.mayBeReady = false;
      queue.claimTimer?.cancel();
      // A check that began before `checkAll` must not add to the new set.
      const wellTyped = this.#wellTyped;
      const available = queue.unclaimed || (await this.#check(queue));
      const isUnclaimed =
        typeof available === 'number' && queue.sleeping === 0 && !queue.mayBeReady;
      queue.unclaimed = isUnclaimed ? Math.max(available, 0) : 0;
      if (typeof available === 'number' && !queue.mayBeReady) wellTyped.add(queue);
      if (typeof available === 'number' && available < 0 && queue.waiters.size > 0)
        queue.claimTimer = this.#deps.clock.after(-available, () =>
          this.#scheduleChecks([[queue]]),
        );
      if (available instanceof RkvError) await sleep(this.#deps.clock, RETRY_MS);
      else if (typeof available === 'number' && available > 0)
        await this.#wake(queue.waiters, available);
      else continue;
      queue.mayBeReady = true;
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
      // Avoid one timeout per round for an unresponsive node. Its waiters return with their renewals.
      for (const waiter of waiters) if (waiter.node === node) setWoken(waiter, true);
    }
  }
}
