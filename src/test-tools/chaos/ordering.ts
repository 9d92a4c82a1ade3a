/** The connection order workload; see verify/connection-order.ts. It always uses the Redis port. */
import { sleepUnlessAborted } from '../../common/abort.js';
import { findReordered } from '../verify/connection-order.js';
import type { RedisWorkloadClient } from './redis-client.js';
import { MAX_REPORTED_ANOMALIES } from './workload-client.js';

const PAUSE_MS = 20;

/** The numbers of successful pipelines and of reads that checked their order. */
export interface OrderingFinding {
  readonly pipelines: number;
  readonly reads: number;
  readonly anomalies: readonly string[];
}

/**
 * Resolves after `signal` has aborted, once every client has received its last reply.
 *
 * @param clients - Even ones write and odd ones read.
 */
export async function runOrdering(
  clients: readonly RedisWorkloadClient[],
  keys: readonly string[],
  signal: AbortSignal,
): Promise<OrderingFinding> {
  const counts = { pipelines: 0, reads: 0 };
  const reordered = new Set<number>();
  let nextBit = 0;
  const write = async (client: RedisWorkloadClient): Promise<void> => {
    const bit = nextBit++;
    await client.pipeline(keys.map((key) => ['SETBIT', key, bit, 1]));
    counts.pipelines++;
  };
  const read = async (client: RedisWorkloadClient, isPipelined: boolean): Promise<void> => {
    const gets = keys.toReversed().map((key) => ['GET', key] as const);
    const values: string[] = [];
    for (const commands of isPipelined ? [gets] : gets.map((get) => [get]))
      values.push(...(await client.pipeline(commands)));
    for (const bit of findReordered(values.map((value) => Buffer.from(value, 'latin1'))))
      reordered.add(bit);
    counts.reads++;
  };
  const runClient = async (client: RedisWorkloadClient, index: number): Promise<void> => {
    for (let round = 0; !signal.aborted; round++) {
      // Failures are expected under faults, and the check holds whatever their outcome.
      await (index % 2 === 0 ? write(client) : read(client, round % 2 === 0)).catch(
        () => undefined,
      );
      await sleepUnlessAborted(PAUSE_MS, signal);
    }
  };
  await Promise.all(clients.map(runClient));
  const anomalies = [...reordered]
    .slice(0, MAX_REPORTED_ANOMALIES)
    .map((bit) => `a write of pipeline ${bit} was visible without an earlier one`);
  return { ...counts, anomalies };
}
