/** The life of one blocked command, from its first attempt until it is served or times out. */

import {
  isArrayReply,
  isErrorReply,
  NULL_ARRAY,
  type Reply,
  type TaggedReply,
} from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { must } from '../../common/assert.js';
import { Backoff } from '../../common/backoff.js';
import { sleep, type Timer } from '../../common/clock.js';
import { ERRORS, RkvError } from '../../common/errors.js';
import { mapInSteps, runSliced } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import type { Trace } from '../../common/trace.js';
import { planWait, type WaitCondition, type WaitPlan } from '../../kv/commands/blocking.js';
import { resolveLastIds } from '../../kv/commands/stream-reads.js';
import { findSpec } from '../../kv/commands/table.js';
import type { NodeId } from '../../shard/ids.js';
import { keyBucket } from '../../shard/slot.js';
import {
  type Authority,
  executeCommand,
  type Requester,
  type RoutedResponse,
} from '../router/types.js';
import { packConditions, type RegisterCall } from './messages.js';
import type { CheckResult, SharedChecks } from './shared-checks.js';
import { type BlockingDeps, RENEW_MS, RETRY_MS } from './wait-queues.js';

const BACKOFF = new Backoff(RETRY_MS, 8 * RETRY_MS);
/** How long past its timeout a command keeps trying to read its keys from a busy shard. */
const BUSY_GRACE_MS = 15_000;
/**
 * An attempt gets this many request timeouts. If its deadline passed while it committed, the client
 * would receive `OUTCOME_UNKNOWN` and lose the element, which is worse than a late reply.
 */
const ATTEMPT_TIMEOUTS = 3;
/**
 * A new pop with more keys reads only those that their leaders do not know from other waiters, and
 * waits to be woken. With few keys, the reads are cheap and save the wait for a round.
 */
const MAX_CHECKED_KEYS = 16;
/**
 * A pop that has left its checks to the leaders reads its keys after one to two of these intervals, so
 * that it can time out without their shards. The pops of one interval share those reads.
 */
const CONFIRM_INTERVAL_MS = 250;

export interface WaiterDeps extends BlockingDeps {
  readonly registerAt: RegisterCall;
  readonly checks: SharedChecks;
}

export interface BlockingRequest {
  readonly id: string;
  readonly user: string;
  readonly command: Command;
  readonly plan: WaitPlan;
  readonly authority?: (() => Authority) | undefined;
  readonly requester?: Requester | undefined;
  readonly trace?: Trace | undefined;
  /** Replaces the attempt, for a client that runs the command itself. The wait ends when it resolves. */
  readonly onTurn?: () => Promise<void>;
}

/** A registration with one leader. */
interface Registered {
  readonly conditions: readonly WaitCondition[];
  /** See `RegisterCall`. Undefined if the leader is unknown or did not answer. */
  readonly answer: readonly number[] | undefined;
}

/** The elements of each key that a new pop must leave to other waiters. */
type Demands = Map<WaitCondition, number>;

/** Has an entry for each key that a new pop must read. */
function demandsByCondition(registered: readonly Registered[], isPacked: boolean): Demands {
  const demands: Demands = new Map();
  for (const { conditions, answer } of registered) {
    // Only the type of these keys matters: their leader wakes the waiters in order.
    if (isPacked && answer)
      for (const i of answer) demands.set(conditions[i] as WaitCondition, Infinity);
    else
      for (const [i, condition] of conditions.entries()) demands.set(condition, answer?.[i] ?? 0);
  }
  return demands;
}

/** As in Redis, a key that gets another type after the command has blocked counts as empty. */
const hasNoElements = ({ available }: CheckResult): boolean =>
  available === 0 || (!(available instanceof RkvError) && isErrorReply(available));

export const isEmpty = (response: RoutedResponse): boolean =>
  response === null || (response as TaggedReply).kind === 'null-array';

/** The request had no effect, and may succeed once the shard is available again. */
const isTransient = (response: RoutedResponse): boolean =>
  response instanceof RkvError &&
  response.kind === 'refused' &&
  response.code !== 'FULL' &&
  ERRORS[response.code].retryable;

/**
 * One blocking command, on the node that holds the client's connection. It registers with the
 * leaders of its keys and runs the command whenever one of them wakes it.
 *
 * A timeout or cancellation never interrupts a running attempt, which may already have removed an
 * element. It takes effect only if that attempt finds nothing.
 */
export class Waiter {
  /** The command's reply, a null array after the timeout, or the reply passed to `cancel`. */
  readonly result: Promise<RoutedResponse>;
  /** Whether the command has found no data and has joined the queues. */
  isBlocked = false;
  /** Whether the leaders of all keys have answered the latest registration. */
  isRegistered = false;
  readonly #deps: WaiterDeps;
  readonly #request: BlockingRequest;
  readonly #isStreamRead: boolean;
  /** See `MAX_CHECKED_KEYS`. */
  readonly #leavesChecksToLeaders: boolean;
  #command: Command;
  #conditions: readonly WaitCondition[];
  /** The keys that have not been seen empty. A null reply is correct only once there are none. */
  #unconfirmed: readonly WaitCondition[];
  /** The node at which each condition was last registered. */
  #leaders: readonly (NodeId | null)[] = [];
  #renewal: Timer | null = null;
  #timedOutAt: MonoMs | null = null;
  /** The first failure since the timeout, or since a later read of the keys found data. */
  #failingSince: MonoMs | null = null;
  #cancelReply: Reply | undefined;
  /** Answers the pending wake-up. */
  #endWakeUp: (() => void) | null = null;
  #resume: (() => void) | null = null;
  #isFinished = false;

  constructor(deps: WaiterDeps, request: BlockingRequest) {
    const { command, plan } = request;
    this.#deps = deps;
    this.#request = request;
    this.#isStreamRead = findSpec(command.name)?.group === 'stream';
    this.#leavesChecksToLeaders = !this.#isStreamRead && plan.conditions.length > MAX_CHECKED_KEYS;
    this.#command = command;
    this.#conditions = plan.conditions;
    this.#unconfirmed = plan.conditions;
    this.result = this.#run(plan.timeoutMs);
  }

  /**
   * Runs the command again, and resolves after the attempt. Resolves at once if a wake-up is pending,
   * so that the leader of another key moves on to its next waiter.
   */
  async wake(): Promise<void> {
    if (this.#isFinished || this.#endWakeUp !== null) return;
    this.#resume?.();
    return new Promise((resolve) => {
      this.#endWakeUp = resolve;
    });
  }

  /** Ends the wait with `reply`, unless an attempt that is already running succeeds. */
  cancel(reply: Reply): void {
    this.#cancelReply ??= reply;
    this.#resume?.();
  }

  /** Follows the keys to their new leaders after a failover, split, merge or move. */
  onRoutingChanged(): void {
    if (this.#leaders.length === 0) return;
    if (this.#conditions.some(([, key], i) => this.#leaderOf(key) !== this.#leaders[i]))
      void this.#register();
  }

  get #shouldStop(): boolean {
    return this.#timedOutAt !== null || this.#cancelReply !== undefined;
  }

  async #run(timeoutMs: number): Promise<RoutedResponse> {
    const { clock, scheduler } = this.#deps;
    const onTimeout = (): void => {
      this.#timedOutAt = clock.monotonic();
      this.#resume?.();
    };
    const timeout = timeoutMs > 0 ? clock.after(timeoutMs, onTimeout) : null;
    let confirmation: Timer | undefined;
    try {
      const start = (): Promise<RoutedResponse> =>
        this.#isStreamRead ? this.#startStreamRead() : this.#startPop();
      // Scheduled, because starting costs far more than the input quota assumes of a short command.
      let response = await this.#withRetries(async () => scheduler.runTimed(start));
      if (this.#leavesChecksToLeaders && timeout !== null) {
        const delayMs = 2 * CONFIRM_INTERVAL_MS - (clock.monotonic() % CONFIRM_INTERVAL_MS);
        confirmation = clock.after(delayMs, () => void scheduler.runTimed(() => this.#confirm()));
      }
      while (isEmpty(response) && !this.#shouldStop) response = await this.#attemptWhenWoken();
      // The earlier waiters may have gone, and a null reply must mean that the keys were empty.
      while (isEmpty(response) && this.#unconfirmed.length > 0 && this.#cancelReply === undefined)
        response = await this.#withRetries(() => this.#popIfAvailable(this.#unconfirmed, null));
      if (isEmpty(response)) return this.#cancelReply ?? NULL_ARRAY;
      return isTransient(response) ? (this.#cancelReply ?? response) : response;
    } finally {
      timeout?.cancel();
      confirmation?.cancel();
      this.#isFinished = true;
      this.#conditions = [];
      void this.#register();
      this.#endWakeUp?.();
    }
  }

  async #startPop(): Promise<RoutedResponse> {
    const isPacked = this.#leavesChecksToLeaders;
    const queued = this.#register().then((registered) => demandsByCondition(registered, isPacked));
    return this.#popIfAvailable(isPacked ? [...(await queued).keys()] : this.#conditions, queued);
  }

  /** See `CONFIRM_INTERVAL_MS`. A woken pop is about to read all of its keys anyway. */
  async #confirm(): Promise<void> {
    if (this.#endWakeUp === null && !this.#shouldStop) await this.#check(this.#unconfirmed);
  }

  /** Reads the keys, and removes the empty ones from `#unconfirmed`. */
  async #check(conditions: readonly WaitCondition[]): Promise<CheckResult[]> {
    const { scheduler, checks } = this.#deps;
    const steps = mapInSteps(conditions, (condition) => checks.check(condition));
    const results = await Promise.all(await runSliced(scheduler, conditions.length, steps));
    const empty = new Set(conditions.filter((_, i) => hasNoElements(results[i] as CheckResult)));
    this.#unconfirmed = this.#unconfirmed.filter((condition) => !empty.has(condition));
    return results;
  }

  /**
   * Pops only if a key has more elements than other clients are about to take.
   *
   * @param queued - The demand of the keys' other waiters. Null after the timeout, when the command
   *   defers only to the earlier clients that share its check.
   */
  async #popIfAvailable(
    conditions: readonly WaitCondition[],
    queued: Promise<Demands> | null,
  ): Promise<RoutedResponse> {
    const results = await this.#check(conditions);
    const demands = await queued;
    for (const [i, { available, position }] of results.entries()) {
      if (available instanceof RkvError) return available;
      const condition = conditions[i] as WaitCondition;
      const claimed = demands?.get(condition) ?? position;
      if (isErrorReply(available) ? !this.isBlocked : Number(available) > claimed) {
        this.#failingSince = null;
        return this.#attempt();
      }
    }
    return null;
  }

  /** Always runs the command once, since it may create a consumer or return pending entries. */
  async #startStreamRead(): Promise<RoutedResponse> {
    const lastIds = resolveLastIds(this.#command);
    if (lastIds !== null) {
      const ids = await this.#execute(lastIds.lookup);
      if (ids instanceof RkvError || !isArrayReply(ids)) return ids;
      this.#command = lastIds.resolve(ids);
      this.#conditions = must(planWait(this.#command), 'wait plan').conditions;
    }
    // A client that runs the command itself has just done so.
    const response = this.#request.onTurn ? null : await this.#attempt();
    if (isEmpty(response)) await this.#register();
    return response;
  }

  async #attemptWhenWoken(): Promise<RoutedResponse> {
    this.isBlocked = true;
    if (this.#endWakeUp === null) {
      await new Promise<void>((resolve) => {
        this.#resume = resolve;
      });
    }
    if (this.#shouldStop) return null;
    const response = await this.#withRetries(() => this.#attempt());
    if (isTransient(response)) return null;
    if (!isEmpty(response)) return response;
    // The leaders then check again, so a wake-up that arrived during the attempt is not lost.
    void this.#register();
    this.#endWakeUp?.();
    this.#endWakeUp = null;
    return null;
  }

  /** Runs the command through the scheduler, because one write can wake many waiters. */
  async #attempt(): Promise<RoutedResponse> {
    const { onTurn } = this.#request;
    if (onTurn !== undefined) return onTurn().then(() => 'OK');
    const response = await this.#deps.scheduler.runTimed(() =>
      this.#cancelReply === undefined ? this.#execute(this.#command) : null,
    );
    if (isEmpty(response)) this.#unconfirmed = [];
    return response;
  }

  #execute(command: Command): Promise<RoutedResponse> {
    const { clock, router, options } = this.#deps;
    const deadline = (clock.monotonic() + ATTEMPT_TIMEOUTS * options.requestTimeoutMs) as MonoMs;
    const { user, authority, requester, trace } = this.#request;
    return executeCommand(router, command, deadline, user, authority?.(), requester, trace);
  }

  #leaderOf(key: Uint8Array): NodeId | null {
    const { routing } = this.#deps;
    const route = routing.route(keyBucket(key));
    return route && routing.leader(route.group);
  }

  async #withRetries(request: () => Promise<RoutedResponse>): Promise<RoutedResponse> {
    for (let failures = 0; ; failures++) {
      const response = await request();
      if (!isTransient(response) || !this.#mayRetry(response)) return response;
      await sleep(this.#deps.clock, BACKOFF.delayMs(failures));
    }
  }

  /** A busy server replies late, as Redis does, instead of failing the command. */
  #mayRetry(error: RoutedResponse): boolean {
    if (this.#cancelReply !== undefined) return false;
    if (this.#timedOutAt === null) return true;
    const now = this.#deps.clock.monotonic();
    this.#failingSince ??= now;
    // A pop that has put off reading its keys needs their shards now, and outlasts an election too.
    const isBusy = this.#leavesChecksToLeaders || (error as RkvError).code !== 'NO_LEADER';
    const isInGrace = now < this.#failingSince + BUSY_GRACE_MS;
    return isBusy && isInGrace && this.#unconfirmed.length > 0;
  }

  /** Registers with the current leaders and leaves the former ones. */
  async #register(): Promise<Registered[]> {
    const { clock, messenger, scheduler, registerAt } = this.#deps;
    const { id, plan } = this.#request;
    const byLeader = new Map(this.#leaders.map((leader) => [leader, [] as WaitCondition[]]));
    this.#leaders = this.#conditions.map((condition) => {
      const leader = this.#leaderOf(condition[1]);
      if (!byLeader.has(leader)) byLeader.set(leader, []);
      byLeader.get(leader)?.push(condition);
      return leader;
    });
    this.#renewal?.cancel();
    if (!this.#isFinished)
      this.#renewal = clock.after(RENEW_MS, () => void scheduler.runTimed(() => this.#register()));
    const registered = await Promise.all(
      Array.from(byLeader, async ([leader, conditions]) => {
        if (leader === null) return { conditions, answer: undefined };
        const isPacked = this.#leavesChecksToLeaders && conditions.length > 0;
        const sent = isPacked ? packConditions(conditions) : conditions;
        const answer = await registerAt(leader, [id, messenger.node, plan.demand, sent]);
        return { conditions, answer };
      }),
    );
    this.isRegistered = registered.every(
      ({ conditions, answer }) => answer !== undefined || conditions.length === 0,
    );
    return registered;
  }
}
