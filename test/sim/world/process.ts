/**
 * A simulated process: provides a node's clock and gates its events and side effects. A dead
 * process receives no events and has no effects, so a crash can occur between any two of them. A
 * paused process receives its events on resume.
 */
import type { Clock, Timer } from '../../../src/common/clock.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import type { Owner, SimEvent, Timeline } from './timeline.js';

/** A machine's clock, which persists across process restarts. */
export interface HardwareClock {
  /** Local milliseconds per simulated millisecond. */
  rate: number;
  /** The wall clock minus the simulation's time. */
  wallOffset: number;
}

/** Delay until the end of the current event-loop iteration. */
const DEFER_MS = 0.02;

export class Process implements Owner, Clock {
  readonly id: number;
  readonly boot: number;
  readonly hardwareClock: HardwareClock;
  readonly timeline: Timeline;
  alive = true;
  onDeath: (reason: string) => void = () => undefined;
  #paused = false;
  /** When the monotonic clock stopped, in simulated time. Null while it runs. */
  #stoppedAt: number | null = null;
  /** The total length of its earlier stops. */
  #stoppedMs = 0;
  #backlog: SimEvent[] = [];
  #deferred: (() => void)[] = [];
  #deferScheduled = false;
  #monotonic: number;
  #lastReadAt: number;
  /** Side effects left until a scheduled crash, or null. */
  #effectsUntilCrash: number | null = null;

  constructor(id: number, boot: number, timeline: Timeline, hardwareClock: HardwareClock) {
    this.id = id;
    this.boot = boot;
    this.timeline = timeline;
    this.hardwareClock = hardwareClock;
    this.#lastReadAt = timeline.now;
    // Give each node and boot a different monotonic clock origin.
    this.#monotonic = 10_000 * id + 100 * boot + 1;
  }

  admits(event: SimEvent): boolean {
    if (!this.alive) return false;
    if (!this.#paused) return true;
    this.#backlog.push(event);
    return false;
  }

  /** Schedules an external event in this process after `ms`. */
  schedule(ms: number, kind: string, run: () => void): SimEvent {
    return this.timeline.after(ms, this, kind, run);
  }

  /** Delivers an external event now, or on resume if paused. */
  receive(kind: string, run: () => void): void {
    if (this.#paused) this.schedule(0, kind, run);
    else if (this.alive) run();
  }

  monotonic(): MonoMs {
    const { now } = this.timeline;
    if (this.#stoppedAt === null)
      this.#monotonic += (now - this.#lastReadAt) * this.hardwareClock.rate;
    this.#lastReadAt = now;
    return this.#monotonic as MonoMs;
  }

  setRate(rate: number): void {
    this.monotonic();
    this.hardwareClock.rate = rate;
  }

  wall(): EpochMs {
    return Math.floor(this.timeline.now + this.hardwareClock.wallOffset) as EpochMs;
  }

  after(ms: number, run: () => void): Timer {
    if (!this.alive) return { cancel: () => undefined };
    const { timeline } = this;
    const delayMs = ms / this.hardwareClock.rate;
    const dueAt = timeline.now + delayMs - this.#stoppedMs;
    let stoppedMs = this.#stoppedMs;
    const fire = (): void => {
      if (stoppedMs === this.#stoppedMs) {
        run();
        return;
      }
      // The clock has stood still meanwhile, which postpones the timer.
      stoppedMs = this.#stoppedMs;
      event = timeline.after(Math.max(0, dueAt + stoppedMs - timeline.now), this, 'timer', fire);
    };
    let event = timeline.after(delayMs, this, 'timer', fire);
    return {
      cancel: () => {
        event.run = null;
      },
    };
  }

  defer(run: () => void): void {
    this.#deferred.push(run);
    if (this.#deferScheduled || !this.alive) return;
    this.#deferScheduled = true;
    this.timeline.after(DEFER_MS, this, 'deferred', () => this.#runDeferred());
  }

  #runDeferred(): void {
    this.#deferScheduled = false;
    const callbacks = this.#deferred;
    this.#deferred = [];
    for (const callback of callbacks) callback();
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** @param stopsClock - The monotonic clock and the timers do not count the pause. */
  pause(stopsClock = false): void {
    if (stopsClock) {
      this.monotonic();
      this.#stoppedAt ??= this.timeline.now;
    }
    this.#paused = true;
  }

  /** @param polling - The process was paused while polling sockets, so I/O runs before timers. */
  resume(polling = false): void {
    if (!this.#paused) return;
    this.#paused = false;
    if (this.#stoppedAt !== null) {
      this.monotonic();
      this.#stoppedMs += this.timeline.now - this.#stoppedAt;
      this.#stoppedAt = null;
    }
    const isTimer = ({ kind }: SimEvent): boolean => polling && kind === 'timer';
    const timers = this.#backlog.filter(isTimer);
    const backlog = [...this.#backlog.filter((event) => !isTimer(event)), ...timers];
    this.#backlog = [];
    // Read `run` lazily: a timer may still be canceled.
    for (const event of backlog) this.timeline.after(0, this, event.kind, () => event.run?.());
  }

  /** Schedules a crash at the `calls`-th side effect from now. Null cancels it. */
  crashAfter(calls: number | null): void {
    this.#effectsUntilCrash = calls;
  }

  /** Call before every side effect. Returns false if the process is dead or crashes now. */
  tryEffect(): boolean {
    if (!this.alive) return false;
    if (this.#effectsUntilCrash !== null && --this.#effectsUntilCrash <= 0) {
      this.die('scheduled crash');
      return false;
    }
    return true;
  }

  die(reason: string): void {
    if (!this.alive) return;
    this.alive = false;
    this.#backlog = [];
    this.#deferred = [];
    this.onDeath(reason);
  }
}
