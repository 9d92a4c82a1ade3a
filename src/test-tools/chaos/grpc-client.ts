/** A workload client that uses the rkv gRPC client. */

import type { TxnOperation } from '../../api/conditional-txn.js';
import type { Client } from '../../client/client.js';
import type { CallOptions, CallResult } from '../../client/types.js';
import type { HistoryOut } from '../verify/history.js';
import { executeOnCollection, type WorkloadOperation } from './operations.js';
import type { TransactionStep, WorkloadClient } from './workload-client.js';

function scalars(result: CallResult): string[] {
  if (result === null) return [];
  return Array.isArray(result) ? result.flatMap(scalars) : [String(result)];
}

/** Low, so that a contended transaction does not delay the end of the run. */
const MAX_ATTEMPTS = 5;

export class GrpcWorkloadClient implements WorkloadClient {
  readonly #client: Client;
  readonly #timeoutMs: number;
  #transactionCount = 0;

  constructor(client: Client, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  async execute(next: WorkloadOperation): Promise<HistoryOut> {
    const { key, collection } = next;
    const client = this.#client;
    const timeoutMs = this.#timeoutMs;
    const options: CallOptions =
      next.op === 'get' && next.isFollowerRead
        ? { timeoutMs, read: { kind: 'follower' } }
        : { timeoutMs };
    if (collection !== undefined)
      return executeOnCollection(collection, next, (name, args) =>
        client.call(name, args, options).then(scalars),
      );
    switch (next.op) {
      case 'get': {
        const item = await client.get(key, options);
        return { value: item === null ? null : item.value.toString('latin1') };
      }
      case 'set':
        return { applied: (await client.set(key, next.args[0], options)).applied };
      case 'cas':
        return { applied: (await client.cas(key, next.args[0], next.args[1], options)).applied };
      case 'append':
        return { length: await client.append(key, next.args[0], options) };
      case 'incr':
        return { value: (await client.incr(key, BigInt(next.args[0]), options)).toString() };
      case 'del':
        return { applied: await client.del(key, options) };
    }
  }

  /** Alternates between conditional and interactive transactions. Only the latter can append. */
  async transact(steps: readonly TransactionStep[]): Promise<string[]> {
    if (this.#transactionCount++ % 2 === 0 || steps.some(([name]) => name === 'append'))
      return this.#transactInteractively(steps);
    const success = steps.map(
      ([name, key, by]): TxnOperation =>
        name === 'incrby' ? { op: 'increment', key, by } : { op: 'get', key },
    );
    const { results } = await this.#client.txn({ success }, { timeoutMs: this.#timeoutMs });
    return results.map((result) => (result.op === 'get' ? String(result.item?.value ?? '') : ''));
  }

  #transactInteractively(steps: readonly TransactionStep[]): Promise<string[]> {
    return this.#client.transaction(
      async (tx) => {
        const values: string[] = [];
        for (const [name, key, operand] of steps) {
          const value = String((await tx.get(key))?.value ?? '');
          if (name === 'append') tx.set(key, value + operand);
          if (name === 'incrby') tx.set(key, String(Number(value) + operand));
          values.push(value);
        }
        return values;
      },
      { timeoutMs: this.#timeoutMs, maxAttempts: MAX_ATTEMPTS },
    );
  }
}
