/** The latest samples of a measurement that is taken about once a second. */

/** The median of five samples ignores a stall that affects only one or two of them. */
const WINDOW_SAMPLES = 5;

export class SlidingWindow<Sample> {
  readonly #samples: Sample[] = [];

  /** At most `WINDOW_SAMPLES`, oldest first. */
  get samples(): readonly Sample[] {
    return this.#samples;
  }

  /** Drops the oldest sample if the window is full. */
  add(sample: Sample): void {
    if (this.#samples.push(sample) > WINDOW_SAMPLES) this.#samples.shift();
  }
}
