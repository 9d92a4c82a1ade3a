/** A clock whose hands the test turns: timers run in order of their time, turns end when asked. */
import type { Clock, Timer } from '../../src/common/clock.js';
import type { EpochMs, MonoMs } from '../../src/common/ids.js';

export interface ManualClock extends Clock {
  /** Moves monotonic and wall time on and runs what came due. */
  advance(ms: number): void;
  /** As for a program that was busy for so long: all that is due runs late, at the end. */
  stall(ms: number): void;
  /** Sets the wall clock alone, as an operator or a bad battery would. */
  setWall(ms: number): void;
  /** Runs everything that waits for the end of the turn, and what that makes wait again. */
  endTurns(): void;
  /** Timers that are still to run. */
  readonly waiting: number;
}

/** With another `endOfTurn`, such as `setImmediate`, turns need no `endTurns`. */
export function manualClock(
  wallStart = 1_000_000,
  endOfTurn: Clock['defer'] | null = null,
): ManualClock {
  let now = 0;
  let wall = wallStart;
  let turns: (() => void)[] = [];
  const timers = new Set<{ at: number; run: () => void }>();
  return {
    monotonic: () => now as MonoMs,
    wall: () => wall as EpochMs,
    after(ms, run): Timer {
      const timer = { at: now + ms, run };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
    defer: endOfTurn ?? ((run) => void turns.push(run)),
    advance(ms) {
      const end = now + ms;
      for (;;) {
        const due = [...timers].filter((timer) => timer.at <= end).sort((a, b) => a.at - b.at)[0];
        if (due === undefined) break;
        timers.delete(due);
        wall += due.at - now;
        now = due.at;
        due.run();
      }
      wall += end - now;
      now = end;
    },
    stall(ms) {
      wall += ms;
      now += ms;
      const due = [...timers].filter((timer) => timer.at <= now).sort((a, b) => a.at - b.at);
      for (const timer of due) if (timers.delete(timer)) timer.run();
    },
    setWall(ms) {
      wall = ms;
    },
    endTurns() {
      while (turns.length > 0) {
        const run = turns;
        turns = [];
        for (const turn of run) turn();
      }
    },
    get waiting() {
      return timers.size;
    },
  };
}
