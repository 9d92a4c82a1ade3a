/**
 * Drives Raft ticks for the whole node, based on elapsed monotonic time rather than timer firings.
 * After a process stall it first lets pending I/O be delivered, then delivers at most one election
 * timeout of ticks.
 */
import type { Clock, Timer } from '../common/clock.js';
import type { MonoMs } from '../common/time.js';

/**
 * While all groups are quiesced the timer slows down, but keeps running for tasks such as expiry.
 */
const QUIESCED_TICKS_PER_TIMER = 5;

export class Ticker {
  readonly #clock: Clock;
  readonly #tickMs: number;
  readonly #maxTicks: number;
  readonly #onTicks: (count: number) => void;
  readonly #allQuiesced: () => boolean;
  #timer: Timer | null = null;
  /** Delay of the current timer. */
  #waitMs: number;
  #lastTickAt: MonoMs;
  #stopped = false;

  /** @param allQuiesced - Checked after every tick to choose the next delay. */
  constructor(
    clock: Clock,
    tickMs: number,
    maxTicks: number,
    onTicks: (count: number) => void,
    allQuiesced: () => boolean = () => false,
  ) {
    this.#clock = clock;
    this.#allQuiesced = allQuiesced;
    this.#waitMs = tickMs;
    this.#tickMs = tickMs;
    this.#maxTicks = maxTicks;
    this.#onTicks = onTicks;
    this.#lastTickAt = clock.monotonic();
  }

  start(): void {
    this.#lastTickAt = this.#clock.monotonic();
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Leaves the slow quiesced rate and counts ticks from now. */
  resumeFullRate(): void {
    if (this.#waitMs === this.#tickMs || this.#stopped) return;
    this.#timer?.cancel();
    this.#lastTickAt = this.#clock.monotonic();
    this.#wait(this.#tickMs);
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#wait(this.#allQuiesced() ? QUIESCED_TICKS_PER_TIMER * this.#tickMs : this.#tickMs);
  }

  #wait(ms: number): void {
    this.#waitMs = ms;
    this.#timer = this.#clock.after(ms, () => this.#onTimer());
  }

  #onTimer(): void {
    const late = this.#clock.monotonic() - this.#lastTickAt > this.#waitMs + this.#tickMs;
    if (late) this.#clock.defer(() => this.#tick());
    else this.#tick();
  }

  #tick(): void {
    if (this.#stopped) return;
    this.#deliverTicks();
    this.#arm();
  }

  #deliverTicks(): void {
    const elapsed = this.#clock.monotonic() - this.#lastTickAt;
    const ticks = Math.floor(elapsed / this.#tickMs);
    if (ticks === 0) return;
    this.#lastTickAt = (this.#lastTickAt + ticks * this.#tickMs) as MonoMs;
    this.#onTicks(Math.min(ticks, this.#maxTicks));
  }
}
