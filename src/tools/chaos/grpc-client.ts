/** A workload client that uses the rkv gRPC client. */
import type { Client } from '../../client/client.js';
import type { CallOptions, CallResult } from '../../client/types.js';
import type { HistoryOut } from '../verify/history.js';
import { executeOnCollection } from './collections.js';
import type { WorkloadOperation } from './operations.js';
import type { WorkloadClient } from './workload-client.js';

function scalars(result: CallResult): string[] {
  if (result === null) return [];
  return Array.isArray(result) ? result.flatMap(scalars) : [String(result)];
}

export class GrpcWorkloadClient implements WorkloadClient {
  readonly #client: Client;
  readonly #timeoutMs: number;

  constructor(client: Client, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  async execute(next: WorkloadOperation): Promise<HistoryOut> {
    const { key, collection } = next;
    const client = this.#client;
    const timeoutMs = this.#timeoutMs;
    const options: CallOptions =
      next.op === 'get' && next.follower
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

  /** No-op: the connection is shared and owned by the run. */
  close(): void {}
}
