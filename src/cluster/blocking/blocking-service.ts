/** A node's blocked commands, and their connection to the wait queues of the keys' leaders. */

import { type ErrorReply, errorReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { DEFAULT_USER } from '../../api/users.js';
import type { Steps } from '../../common/steps.js';
import type { Trace } from '../../common/trace.js';
import { MAX_WAIT_KEYS, type WaitPlan } from '../../kv/commands/blocking.js';
import { type MemoryBudget, UserQuota } from '../../memory/budget.js';
import type { Authority, Requester } from '../router/types.js';
import type { RegisterRequest } from './messages.js';
import { SharedChecks } from './shared-checks.js';
import { type BlockingDeps, WaitQueues } from './wait-queues.js';
import { type BlockingRequest, Waiter, type WaiterDeps } from './waiter.js';

/** The memory of one user's blocked commands on a node: about 250,000 short keys. */
const MAX_WAIT_BYTES = 64 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 256;
/** How long slow attempts can hold up a queue. Below the timeout of the leader's call. */
const MAX_WAKE_MS = 2000;
const TOO_MANY_KEYS = errorReply(
  'LIMIT',
  `ERR a command can block on at most ${MAX_WAIT_KEYS} keys`,
);

export class BlockingService {
  readonly queues: WaitQueues;
  readonly #deps: WaiterDeps;
  readonly #waiters = new Map<string, Waiter>();
  readonly #quota: UserQuota;
  #isStopped = false;

  constructor(deps: BlockingDeps & { readonly memory: MemoryBudget }) {
    this.#quota = new UserQuota(deps.memory, 'clients', MAX_WAIT_BYTES);
    const { messenger, routing, scheduler } = deps;
    const wake = messenger.define('wakeWaiters', 'binary', (ids: readonly string[]) =>
      this.#wake(ids),
    );
    this.queues = new WaitQueues(deps, wake);
    const registerAt = messenger.define('registerWaiter', 'binary', (request: RegisterRequest) =>
      this.#register(request),
    );
    this.#deps = { ...deps, registerAt, checks: new SharedChecks(deps) };
    routing.onChange(() => {
      if (this.#waiters.size > 0) void scheduler.runSteps(this.#followLeaders());
      this.queues.checkAll();
    });
  }

  /**
   * Starts a validated blocking command. The caller must cancel it if the client disconnects or
   * loses the permission.
   *
   * @param authority - Returns the client's current permissions, for each attempt.
   * @returns An error reply if the command has too many keys or exceeds the user's quota.
   */
  start(
    command: Command,
    plan: WaitPlan,
    user = DEFAULT_USER,
    authority?: () => Authority,
    requester?: Requester,
    trace?: Trace,
  ): Waiter | ErrorReply {
    return this.#start({ command, plan, user, authority, requester, trace });
  }

  /** Like `start`, but calls `onTurn` instead of running the command. */
  awaitTurn(
    command: Command,
    plan: WaitPlan,
    user: string,
    onTurn: () => Promise<void>,
  ): Pick<Waiter, 'result' | 'isRegistered' | 'cancel'> | ErrorReply {
    return this.#start({ command, plan, user, onTurn });
  }

  #start(request: Omit<BlockingRequest, 'id'>): Waiter | ErrorReply {
    const { plan, user } = request;
    if (plan.conditions.length > MAX_WAIT_KEYS) return TOO_MANY_KEYS;
    let bytes = 0;
    for (const [, key, , detail] of plan.conditions)
      bytes += KEY_OVERHEAD_BYTES + key.length + detail.length;
    if (!this.#quota.take(user, bytes)) {
      const limit = `${this.#quota.describeLimit()}, counting ${KEY_OVERHEAD_BYTES} extra bytes per key`;
      return errorReply(
        'LIMIT',
        `ERR a user's blocked commands on one node can take at most ${limit}`,
      );
    }
    const waiterId = this.#deps.routing.newSession();
    const waiter = new Waiter(this.#deps, { ...request, id: waiterId });
    this.#waiters.set(waiterId, waiter);
    void waiter.result.finally(() => {
      this.#waiters.delete(waiterId);
      this.#quota.release(user, bytes);
    });
    return waiter;
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    this.queues.clear();
  }

  #register([waiterId, node, demand, conditions]: RegisterRequest): number[] {
    if (this.#isStopped) return [];
    const waiter = { waiterId, node, demand };
    return conditions instanceof Uint8Array
      ? this.queues.registerPacked(waiter, conditions)
      : this.queues.register(waiter, conditions);
  }

  #wake(waiterIds: readonly string[]): Promise<null> {
    const attempts = waiterIds.map((id) => this.#waiters.get(id)?.wake());
    return new Promise((resolve) => {
      const timer = this.#deps.clock.after(MAX_WAKE_MS, () => resolve(null));
      void Promise.all(attempts).then(() => {
        timer.cancel();
        resolve(null);
      });
    });
  }

  *#followLeaders(): Steps {
    for (const waiter of [...this.#waiters.values()]) {
      waiter.onRoutingChanged();
      yield;
    }
  }
}
