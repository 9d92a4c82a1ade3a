/**
 * The disk and clock faults currently injected into this node. Exists only with `--inject-faults`.
 * The wrappers in environment.ts consult it on every operation, and the launcher updates it over
 * IPC.
 */
import type { DiskFault, FaultHits, NodeFaults } from '../../../config/launcher-ipc.js';
import { NO_FAULTS } from '../../../config/launcher-ipc.js';

/** Whether a write or sync proceeds or fails. */
export type DiskOutcome = 'proceed' | 'fail';

export class FaultInjector {
  #faults = NO_FAULTS;
  #diskHits = 0;
  #clockHits = 0;
  /** Operations that hang until the disk fault changes. */
  #blocked: (() => void)[] = [];

  get faults(): NodeFaults {
    return this.#faults;
  }

  /** Number of operations affected by any fault so far. */
  get hits(): FaultHits {
    return { disk: this.#diskHits, clock: this.#clockHits };
  }

  set(faults: NodeFaults): void {
    this.#faults = faults;
    const blocked = this.#blocked;
    this.#blocked = [];
    for (const resume of blocked) resume();
  }

  /** Milliseconds to add to the wall clock. */
  clockOffset(): number {
    const { clockOffsetMs } = this.#faults;
    if (clockOffsetMs !== 0) this.#clockHits += 1;
    return clockOffsetMs;
  }

  /**
   * Calls `run` once, when the write or sync may proceed or must fail. Synchronous if there is no
   * fault.
   */
  beforeDiskWrite(run: (outcome: DiskOutcome) => void): void {
    const { disk } = this.#faults;
    if (disk.kind === 'none') run('proceed');
    else this.#inject(disk, run);
  }

  #inject(disk: Exclude<DiskFault, { kind: 'none' }>, run: (outcome: DiskOutcome) => void): void {
    this.#diskHits += 1;
    switch (disk.kind) {
      case 'slow':
        setTimeout(run, disk.delayMs, 'proceed');
        break;
      case 'hang':
        this.#blocked.push(() => this.beforeDiskWrite(run));
        break;
      case 'error':
        run('fail');
        break;
    }
  }
}
