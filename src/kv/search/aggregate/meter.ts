import { ITEM_UNITS, UNITS_PER_STEP } from '../work.js';

/** Counts the work and the memory of an aggregation on one node. */
export class Meter {
  /** Counts memory, or frees it if `bytes` is negative. It throws once there is too little. */
  readonly charge: (bytes: number) => void;
  #units = 0;

  constructor(charge: (bytes: number) => void) {
    this.charge = charge;
  }

  /** Counts work in a place that cannot yield. */
  work(units: number): void {
    this.#units += units;
  }

  /** Counts work, and returns true if the caller should yield now. */
  isDue(units = ITEM_UNITS): boolean {
    this.#units += units;
    if (this.#units < UNITS_PER_STEP) return false;
    this.#units = 0;
    return true;
  }
}
