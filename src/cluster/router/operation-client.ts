/** Sends operations to the shards that currently own their buckets. */

import { LINEARIZABLE, type ReadMode, type RequestId } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import { Semaphore } from '../../common/semaphore.js';
import { forEachInSteps, runSliced, type StepRunner, type Steps } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import type { Trace } from '../../common/trace.js';
import { OVER_BUDGET } from '../../kv/handler/budget.js';
import type { Operation, OperationResults } from '../../kv/operation.js';
import type { Completed } from '../../kv/routing.js';
import { META_GROUP } from '../../shard/ids.js';
import type { RoutingContext } from './routing-context.js';
import { SCAN_CONCURRENCY, scatterGather } from './scatter-gather.js';
import { ShardRequest, type ShardResponse } from './shard-request.js';
import type { Routed } from './types.js';

/** Larger operations are divided into parts, so that a shard can do other work in between. */
const MAX_PART_KEYS = 2048;
/** A part with more keys is encoded, and its result processed, within the shared time slice. */
const MAX_UNSCHEDULED_KEYS = 256;
/** This many bytes of values are about as much work as a key. */
export const BYTES_PER_KEY = 128;

export type ItemOperation = Extract<Operation, { items: unknown }>;
export type RangeOperation = Extract<Operation, { buckets: unknown }>;
type Item = ItemOperation['items'][number];

export interface SendOptions<Op extends ItemOperation> {
  readonly deadline: MonoMs;
  readonly read?: ReadMode;
  /** The trace of the request that waits for the operation. */
  readonly trace?: Trace | undefined;
  /** See `Routed.prefersLeader`. */
  readonly prefersLeader?: boolean;
  /** Visits the shards one at a time, in bucket order, and stops at the first error. */
  readonly isSequential?: boolean;
  /** Checked between the shards of a sequential operation. */
  readonly isCanceled?: () => boolean;
  /** Tried before a shard's items are sent. Returns their result, or null to send them. */
  readonly tryLocally?: ((operation: Op) => OperationResults[Op['kind']] | null) | undefined;
  /** Receives each shard's result and the items that it covers. May throw. */
  readonly onResult?: (result: OperationResults[Op['kind']], items: Op['items']) => void;
  /** Called before `onResult` or an error, if a try got no answer and may still take effect. */
  readonly onLostResponse?: () => void;
}

/** Estimates the work for an item, in keys. */
function weight(item: Item): number {
  if ('key' in item) return 1 + item.key.length / BYTES_PER_KEY;
  if ('chunk' in item) return 1 + item.chunk.length / BYTES_PER_KEY;
  return ('weight' in item && item.weight) || 1;
}

const isCostly = (items: readonly Item[]): boolean =>
  items.reduce((keys, item) => keys + weight(item), 0) > MAX_UNSCHEDULED_KEYS;

export class OperationClient {
  readonly #context: RoutingContext;
  readonly #scheduler: StepRunner;
  /** Separate from the router's: clients' scans hold their permits while they wait for locks. */
  readonly #scans: Semaphore;

  constructor(context: RoutingContext, scheduler: StepRunner) {
    this.#context = context;
    this.#scheduler = scheduler;
    this.#scans = new Semaphore(() => context.routing.clock.monotonic(), SCAN_CONCURRENCY);
  }

  /**
   * Sends an operation to every shard in its range of buckets, linearizably.
   *
   * @returns One result per shard, in any order.
   * @throws {RkvError} The first error.
   */
  broadcast<Op extends RangeOperation>(
    work: Op,
    deadline: MonoMs,
  ): Promise<OperationResults[Op['kind']][]> {
    const routed = { work, requestId: null, read: LINEARIZABLE, deadline };
    return new Promise((resolve, reject) =>
      scatterGather(this.#context, routed, work.kind === 'scan-keys' ? this.#scans : null, (all) =>
        all instanceof RkvError
          ? reject(all)
          : resolve(all.map((each) => (each as Completed).result as never)),
      ),
    );
  }

  /** Sends an operation to the shard with its buckets. If they are no longer one shard's, returns a `Handover`. */
  sendToShard(routed: Routed<RangeOperation>): Promise<ShardResponse> {
    return new Promise((done) =>
      new ShardRequest(this.#context, routed, routed.work.buckets.first, [], null, done).run(),
    );
  }

  /**
   * Sends each shard its own items.
   *
   * @throws {RkvError} The first error, but only after every shard has responded or timed out.
   * @throws `OVER_BUDGET` if so much data is cold that the transaction must become a long command.
   */
  async send<Op extends ItemOperation>(operation: Op, options: SendOptions<Op>): Promise<void> {
    const items: readonly Item[] = operation.items;
    if (!options.isSequential && !isCostly(items)) {
      const byShard = new Map<unknown, Item[]>();
      for (const item of items) {
        const shard = this.#context.routing.route(item.bucket)?.group;
        byShard.get(shard)?.push(item) ?? byShard.set(shard, [item]);
      }
      const sent: Promise<void>[] = [];
      for (const part of byShard.values())
        sent.push(this.#sendPart({ ...operation, items: part }, options));
      return settleAll(sent);
    }
    const dividing = runSliced(this.#scheduler, items.length, this.#divideByShard(items));
    const sent: Promise<void>[] = [];
    for (const part of dividing instanceof Promise ? await dividing : dividing) {
      const send = () => this.#sendPart({ ...operation, items: part }, options);
      if (options.isSequential && options.isCanceled?.()) return;
      if (options.isSequential) await send();
      else if (isCostly(part)) await this.#scheduler.runTimed(() => sent.push(handled(send())));
      else sent.push(handled(send()));
    }
    return settleAll(sent);
  }

  /** Allocates an ID for a request whose primary is `bucket`. Call `end` once it has completed. */
  beginRequest(bucket: number, user?: string): { requestId: RequestId; end(): void } {
    const { routing } = this.#context;
    const session = this.#context.session(routing.route(bucket)?.group ?? META_GROUP, user);
    const requestId = session.begin(routing.clusterNow());
    return { requestId, end: () => session.end(requestId) };
  }

  *#divideByShard<T extends Item>(items: readonly T[]): Steps<T[][]> {
    const byBucket = new Map<number, T[]>();
    yield* forEachInSteps(
      items,
      (item) => byBucket.get(item.bucket)?.push(item) ?? byBucket.set(item.bucket, [item]),
    );
    const parts: T[][] = [];
    let shard: number | undefined;
    let keys = Infinity;
    // The routes may change between steps. A part that then spans shards is divided again when sent.
    for (const [bucket, own] of [...byBucket].sort(([a], [b]) => a - b)) {
      const owner = this.#context.routing.route(bucket)?.group;
      for (const item of own) {
        keys += weight(item);
        if (owner === shard && keys <= MAX_PART_KEYS) parts.at(-1)?.push(item);
        else {
          parts.push([item]);
          shard = owner;
          keys = weight(item);
        }
      }
      yield;
    }
    return parts;
  }

  #sendPart<Op extends ItemOperation>(work: Op, options: SendOptions<Op>): Promise<void> {
    return new Promise((resolve, reject) => {
      const onResult = (result: unknown): void => {
        try {
          options.onResult?.(result as OperationResults[Op['kind']], work.items);
          resolve();
        } catch (thrown) {
          reject(thrown);
        }
      };
      const local = options.tryLocally?.(work) ?? null;
      if (local !== null) return onResult(local);
      const { deadline, read = LINEARIZABLE, prefersLeader } = options;
      const trace = options.trace?.fork();
      const routed = { work, requestId: null, read, prefersLeader, deadline, trace };
      const buckets = work.items.map(({ bucket }) => bucket);
      const onResponse = (response: ShardResponse): void => {
        options.trace?.join(trace);
        if (request.mayBeApplied) options.onLostResponse?.();
        if (response instanceof RkvError) reject(response);
        else if (response.kind === 'handover') {
          // Any other reason means that a read kept finding its keys locked.
          if (response.reason === 'spans-shards') resolve(this.send(work, options));
          else if (response.reason === 'over-budget') reject(OVER_BUDGET);
          else onResult(null);
        } else if (!isCostly(work.items)) onResult((response as Completed).result);
        else void this.#scheduler.runTimed(() => onResult((response as Completed).result));
      };
      const first = buckets[0] ?? 0;
      const request = new ShardRequest(this.#context, routed, first, buckets, null, onResponse);
      request.run();
    });
  }
}

/** Keeps a rejection from being reported as unhandled before `settleAll` sees it. */
function handled(promise: Promise<void>): Promise<void> {
  promise.catch(() => undefined);
  return promise;
}

async function settleAll(promises: readonly Promise<void>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(promises))
    if (outcome.status === 'rejected') throw outcome.reason;
}
