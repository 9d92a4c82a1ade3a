/**
 * What a node answers by itself (COMMAND, INFO, PING, errors) costs its client a few bytes and runs
 * where it arrives, so one write could keep the event loop from everybody else for seconds. All
 * connections together have some milliseconds of a turn for it. When these are spent, who wants
 * more waits in line and gets one command each time it comes to the front. Requests to the shards
 * are bounded by what may be in flight, and pass.
 *
 * The clock is hardly read for this: whoever reads it anyway, when a chunk arrives or a command is
 * answered, says so.
 */
import type { Clock } from '../../common/clock.js';

/** A leader whose turns are much longer is late with its heartbeats. */
const TURN_MS = 5;

export class Turns {
  readonly #clock: Clock;
  readonly #atTurnEnd: (run: () => void) => void;
  readonly #onEnd = (): void => this.#onTurnEnd();
  #line: (() => void)[] = [];
  #since = 0;
  #spentMs = 0;
  #counting = false;

  constructor(clock: Clock, atTurnEnd: (run: () => void) => void) {
    this.#clock = clock;
    this.#atTurnEnd = atTurnEnd;
  }

  /** What comes now has to wait. */
  get full(): boolean {
    return this.#spentMs >= TURN_MS || this.#line.length > 0;
  }

  /** It is `now`: what took the time until here is not counted. */
  begin(now: number): void {
    this.#since = now;
  }

  /** It is `now`: the time since the last look went into answers of this node. */
  charge(now: number): void {
    this.#spentMs += now - this.#since;
    this.#since = now;
    this.#count();
  }

  /** Runs it now, or when those before it have had their turn. */
  run(one: () => void): void {
    if (this.full) {
      this.#line.push(one);
      this.#count();
    } else one();
  }

  /** As `run`, for work that takes long enough to be timed by itself. */
  share<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.run(() => {
        this.begin(this.#clock.monotonic());
        try {
          resolve(work());
        } catch (thrown) {
          reject(thrown);
        }
        this.charge(this.#clock.monotonic());
      });
    });
  }

  /** Resolves in a later turn, when its whole share is for who called this. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#line.push(() => {
        this.#spentMs = TURN_MS;
        this.#count();
        resolve();
      });
      this.#count();
    });
  }

  #count(): void {
    if (this.#counting) return;
    this.#counting = true;
    this.#atTurnEnd(this.#onEnd);
  }

  #onTurnEnd(): void {
    this.#counting = false;
    this.#spentMs = 0;
    const line = this.#line;
    let served = 0;
    // what one of them wants next goes to the end of the line, and may still be served here
    while (served < line.length && this.#spentMs < TURN_MS) {
      this.begin(this.#clock.monotonic());
      line[served++]?.();
    }
    this.#line = line.slice(served);
    if (this.#line.length > 0) this.#count();
  }
}
