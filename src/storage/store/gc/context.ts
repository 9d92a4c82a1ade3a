/** What the garbage collectors share. */

import { type Clock, sleep } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import type { DiskSpace } from '../../disk-space.js';
import { isStoreCorruption, type OrderedStore } from '../../engine/ordered-store.js';
import { isReadFailure, READ_BACKOFF } from '../../engine/read-errors.js';
import type { BatchWriter } from '../batch-writer.js';
import type { Flusher } from '../overlay/flusher.js';
import type { Pacer } from '../pacer.js';
import type { ReplicaRegistry } from '../replica-registry.js';

export interface GcContext {
  readonly store: OrderedStore;
  readonly disk: DiskSpace;
  readonly clock: Clock;
  readonly pacer: Pacer;
  readonly writer: BatchWriter;
  readonly flusher: Flusher;
  readonly replicas: ReplicaRegistry;
  readonly tasks: BackgroundTasks;
  /** Overrides the number of records per slice. */
  readonly sliceRecords: number | undefined;
}

/** Work that the store must wait for before it closes. */
export class BackgroundTasks {
  /** True during shutdown. Tasks end early, and GC resumes after the next start. */
  stopped = false;
  readonly #running = new Set<Promise<void>>();
  readonly #onFatal: (error: unknown) => void;
  readonly #clock: Clock;

  constructor(clock: Clock, onFatal: (error: unknown) => void) {
    this.#clock = clock;
    this.#onFatal = onFatal;
  }

  /**
   * An `RkvError`, such as corruption that quarantines one replica, is not fatal to the node. Nor is
   * reading a damaged table, which the node learns of from `StoreTables.damage`.
   */
  run(work: () => Promise<void>): void {
    const running = work()
      .catch((error: unknown) => {
        if (!(error instanceof RkvError || isStoreCorruption(error))) this.#onFatal(error);
      })
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /**
   * Repeats an idempotent step, with backoff, for as long as its reads fail. Do not call it inside
   * `BatchWriter.write`, where it would block flushes.
   *
   * @throws {RkvError} `NOT_READY` if the store closes first.
   */
  async retryReads<T>(step: () => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await step();
      } catch (error) {
        if (!isReadFailure(error)) throw error;
      }
      if (!this.stopped) await sleep(this.#clock, READ_BACKOFF.delayMs(failures));
      if (this.stopped) throw new RkvError('NOT_READY', 'the node is stopping');
    }
  }

  /** Resolves when the tasks that are running now have ended. */
  async wait(): Promise<void> {
    await Promise.all(this.#running);
  }
}
