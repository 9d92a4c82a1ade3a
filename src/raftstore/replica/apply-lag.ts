/**
 * Detects a replica that is behind in applying its log. As a leader, it could serve nothing until it had
 * caught up. The lag is measured in time, since the cost of an entry depends on the node's disk and load.
 */

import type { LogIndex } from '../../shard/ids.js';

export class ApplyLag {
  readonly #maxTicks: number;
  /** An earlier commit index, and the ticks for which it has waited to be applied. */
  #goal = 0;
  #ticks = 0;
  #isBehind = false;

  constructor(maxTicks: number) {
    this.#maxTicks = maxTicks;
  }

  /** Set once a committed entry has waited for over `maxTicks`, until a later one is applied in time. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  onTick(applied: LogIndex, committed: LogIndex): void {
    if (applied < this.#goal) {
      if (++this.#ticks > this.#maxTicks) this.#isBehind = true;
      return;
    }
    if (this.#ticks <= this.#maxTicks) this.#isBehind = false;
    this.#goal = committed;
    this.#ticks = 0;
  }
}
