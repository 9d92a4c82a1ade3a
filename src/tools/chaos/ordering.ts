/** The connection order workload; see verify/connection-order.ts. It always uses the Redis port. */
import { sleepUnlessAborted } from '../../common/abort.js';
import { findReordered } from '../verify/connection-order.js';
import type { RedisWorkloadClient } from './redis-client.js';
import type { OrderingFinding } from './types.js';

const KEYS = 4;
const PAUSE_MS = 20;
const MAX_REPORTED_ANOMALIES = 10;

export class OrderingWorkload {
  readonly keys: readonly string[];
  readonly #clients: readonly RedisWorkloadClient[];
  readonly #reordered = new Set<number>();
  readonly #stopped = new AbortController();
  #nextBit = 0;
  #pipelines = 0;
  #reads = 0;

  /** @param clients - Even ones write and odd ones read. Empty if the cluster has no Redis port. */
  constructor(clients: readonly RedisWorkloadClient[], prefix: string) {
    this.#clients = clients;
    this.keys = Array.from({ length: KEYS }, (_, i) => `${prefix}${i}`);
  }

  /** Resolves after `stop`, once every client has received its last reply. */
  async run(): Promise<void> {
    const { signal } = this.#stopped;
    const runClient = async (client: RedisWorkloadClient, index: number): Promise<void> => {
      for (let round = 0; !signal.aborted; round++) {
        const work = index % 2 === 0 ? this.#write(client) : this.#read(client, round % 2 === 0);
        // Failures are expected under faults, and the check holds whatever their outcome.
        await work.catch(() => undefined);
        await sleepUnlessAborted(PAUSE_MS, signal);
      }
    };
    await Promise.all(this.#clients.map(runClient));
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Returns null if the workload had no clients. */
  check(): OrderingFinding | null {
    if (this.#clients.length === 0) return null;
    const anomalies = [...this.#reordered]
      .slice(0, MAX_REPORTED_ANOMALIES)
      .map((bit) => `a write of pipeline ${bit} was visible without an earlier one`);
    return { pipelines: this.#pipelines, reads: this.#reads, anomalies };
  }

  async #write(client: RedisWorkloadClient): Promise<void> {
    const bit = this.#nextBit++;
    await client.pipeline(this.keys.map((key) => ['SETBIT', key, bit, 1]));
    this.#pipelines++;
  }

  async #read(client: RedisWorkloadClient, isPipelined: boolean): Promise<void> {
    const gets = this.keys.toReversed().map((key) => ['GET', key] as const);
    const values: string[] = [];
    for (const commands of isPipelined ? [gets] : gets.map((get) => [get]))
      values.push(...(await client.pipeline(commands)));
    for (const bit of findReordered(values.map((value) => Buffer.from(value, 'latin1'))))
      this.#reordered.add(bit);
    this.#reads++;
  }
}
