/**
 * Serves `Kv/Wait`, which tells a gRPC client when to repeat a blocking command. The wait itself
 * changes no data, so a client can cancel it or move it to another node at any moment.
 *
 * @see docs/internals/connections.md#over-grpc
 */

import { MAX_USER_DATABASE } from '../api/limits.js';
import { type Reply, replyError, unwrapReply } from '../api/reply.js';
import type { Command } from '../api/request.js';
import { WATCH_PROGRESS_INTERVAL_MS } from '../api/watch.js';
import type { BlockingService } from '../cluster/blocking/blocking-service.js';
import { executeCommand, type Router } from '../cluster/router/types.js';
import { linkSignals } from '../common/abort.js';
import { must } from '../common/assert.js';
import { type Clock, sleepUntilAborted } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { MonoMs } from '../common/time.js';
import { planWait } from '../kv/commands/blocking.js';
import { resolveLastIds } from '../kv/commands/stream-reads.js';
import { normalizeCommand } from '../kv/commands/table.js';
import type { WaitMessage } from '../rpc/codec/client/wait.js';
import type { Caller } from './auth/caller.js';
import { parseRequest } from './validator.js';
import { isBlockingRequest } from './write-fence.js';

/** How long a client that does not end its call can hold up the waiters behind it. */
const TURN_MS = 1000;

export interface WaitDeps {
  readonly blocking: Pick<BlockingService, 'awaitTurn'>;
  readonly router: Router;
  readonly clock: Clock;
}

export class WaitApi {
  readonly #deps: WaitDeps;
  readonly #active = new Set<AbortController>();
  #isClosed = false;

  constructor(deps: WaitDeps) {
    this.#deps = deps;
  }

  /**
   * Yields the messages of one call: the plan, any number of heartbeats, and the client's turn.
   *
   * @param timeoutMs - The time allowed for looking up the last IDs of an XREAD.
   * @param ended - Aborts when the client has gone.
   * @throws {RkvError} `USAGE` if the command does not block, `NOT_ALLOWED`, `LIMIT`, or a retryable
   *   error if the client should wait on another node.
   */
  async *open(
    caller: Caller,
    request: Command,
    timeoutMs: number,
    ended: AbortSignal,
  ): AsyncGenerator<WaitMessage, void> {
    const { blocking, clock } = this.#deps;
    const command = await this.#prepare(caller, normalizeCommand(request), timeoutMs);
    const plan = must(planWait(command), 'wait plan');
    this.#checkRunning();
    if (ended.aborted) return;
    const stop = linkSignals(ended);
    const wake = linkSignals(stop.signal);
    const onTurn = (): Promise<void> => {
      wake.abort();
      return sleepUntilAborted(clock, TURN_MS, stop.signal);
    };
    // The client keeps the timeout, which must span its calls to different nodes.
    const waiter = blocking.awaitTurn(command, { ...plan, timeoutMs: 0 }, caller.user, onTurn);
    if (!('result' in waiter)) throw replyError(waiter);
    this.#active.add(stop);
    stop.signal.addEventListener('abort', () => waiter.cancel(null));
    let failure: RkvError | undefined;
    void waiter.result.then((result) => {
      if (result instanceof RkvError) failure = result;
      wake.abort();
    });
    try {
      yield { kind: 'plan', args: command.args, timeoutMs: plan.timeoutMs };
      for (;;) {
        await sleepUntilAborted(clock, WATCH_PROGRESS_INTERVAL_MS, wake.signal);
        if (wake.signal.aborted) break;
        if (!waiter.isRegistered)
          throw new RkvError('NO_LEADER', 'this node cannot reach the leaders of the keys');
        yield { kind: 'heartbeat' };
      }
      this.#checkRunning();
      if (stop.signal.aborted) return;
      if (failure !== undefined) throw failure;
      yield { kind: 'turn' };
      await waiter.result;
    } finally {
      this.#active.delete(stop);
      stop.abort();
    }
  }

  /** Ends every wait with a retryable error, so that its client moves to another node. */
  close(): void {
    this.#isClosed = true;
    for (const stop of this.#active) stop.abort();
  }

  /** Validates and authorizes the command, and replaces XREAD's `$` with the streams' last IDs. */
  async #prepare(caller: Caller, command: Command, timeoutMs: number): Promise<Command> {
    if (command.database > MAX_USER_DATABASE)
      throw new RkvError('USAGE', `databases are numbered 0 to ${MAX_USER_DATABASE}`);
    const work = parseRequest(command);
    if (work instanceof RkvError) throw work;
    const denial = caller.checkRequest(work);
    if (denial !== null) throw denial;
    if (!isBlockingRequest(work)) throw new RkvError('USAGE', `'${command.name}' does not block`);
    const lastIds = resolveLastIds(command);
    if (lastIds === null) return command;
    const { router, clock } = this.#deps;
    const deadline = (clock.monotonic() + timeoutMs) as MonoMs;
    const ids = await executeCommand(router, lastIds.lookup, deadline, caller.user);
    return lastIds.resolve(unwrapReply<readonly Reply[]>(ids));
  }

  #checkRunning(): void {
    if (this.#isClosed) throw new RkvError('NOT_READY', 'this node is stopping');
  }
}
