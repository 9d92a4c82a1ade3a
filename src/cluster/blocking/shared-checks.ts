/** Lets blocked commands share the reads that check their keys. */

import { toByteKey } from '../../common/bytes.js';
import { mapKey } from '../../common/map-key.js';
import type { MonoMs } from '../../common/time.js';
import { readinessCheck, type WaitCondition } from '../../kv/commands/blocking.js';
import { executeCommand, type RoutedResponse } from '../router/types.js';
import type { BlockingDeps } from './wait-queues.js';

export interface CheckResult {
  /** The number of elements, or an error. */
  readonly available: RoutedResponse;
  /** How many earlier callers received the same result. */
  readonly position: number;
}

type CheckCaller = (result: CheckResult) => void;

/** Lets a node's waiters share readiness checks: at most one read per key is in flight. */
export class SharedChecks {
  readonly #deps: BlockingDeps;
  /** For each read in flight, the callers that wait for the next one. */
  readonly #callers = new Map<string, CheckCaller[]>();

  constructor(deps: BlockingDeps) {
    this.#deps = deps;
  }

  /** Checks a list or sorted set. Linearizable, because a caller never joins a read in flight. */
  check(condition: WaitCondition): Promise<CheckResult> {
    const [database, key, kind] = condition;
    const id = mapKey(`${database}:${kind}:${toByteKey(key)}`);
    return new Promise((resolve) => {
      const callers = this.#callers.get(id);
      if (callers !== undefined) callers.push(resolve);
      else void this.#serve(id, condition, [resolve]);
    });
  }

  async #serve(id: string, condition: WaitCondition, callers: CheckCaller[]): Promise<void> {
    const { clock, router, options } = this.#deps;
    this.#callers.set(id, callers);
    while (callers.length > 0) {
      const served = callers.splice(0);
      const deadline = (clock.monotonic() + options.requestTimeoutMs) as MonoMs;
      const available = await executeCommand(router, readinessCheck(condition), deadline);
      for (const [position, resolve] of served.entries()) resolve({ available, position });
    }
    this.#callers.delete(id);
  }
}
