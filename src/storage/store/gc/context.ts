/** What the garbage collectors share. */
import { RkvError } from '../../../api/errors.js';
import type { Clock } from '../../../common/clock.js';
import { isStoreCorruption, type OrderedStore } from '../../engine/ordered-store.js';
import type { BatchWriter } from '../batch-writer.js';
import type { Flusher } from '../overlay/flusher.js';
import type { Pacer } from '../pacer.js';
import type { ReplicaRegistry } from '../replica-registry.js';

export interface GcContext {
  readonly store: OrderedStore;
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

  constructor(onFatal: (error: unknown) => void) {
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

  /** Resolves when the tasks that are running now have ended. */
  async wait(): Promise<void> {
    await Promise.all(this.#running);
  }
}
