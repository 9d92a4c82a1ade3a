/**
 * Checks linearizability key by key, which suffices by locality (Herlihy and Wing 1990). Keys start
 * out absent.
 *
 * An `ok` operation took effect between its call and return, a `refused` one never did, and an
 * `unknown` one may take effect at any time after its call, or never. Events with equal timestamps
 * are concurrent.
 */
import type { Clock } from '../../common/clock.js';
import { TimeSlice } from '../../common/steps.js';
import type { HistoryOp } from './history.js';
import { minimize } from './minimize.js';
import { type Transition, toTransition } from './model.js';
import { KeySearch } from './search.js';

/**
 * Called with 0 steps when a key's check starts, then about every 256 steps. Returning true leaves
 * the key undecided.
 */
export type ShouldStop = (key: string, steps: number) => boolean;

/** Leaves a key undecided if its check takes longer than `budgetMs` milliseconds. */
export function perKeyBudget(clock: Clock, budgetMs = 10_000): ShouldStop {
  const slice = new TimeSlice(clock, budgetMs);
  return (_key, steps) => {
    if (steps === 0) slice.restart();
    return slice.isSpent;
  };
}

export interface CheckOptions {
  readonly shouldStop?: ShouldStop;
  readonly maxCounterexamples?: number;
}

export interface Violation {
  readonly key: string;
  /**
   * The smallest counterexample found, sorted by call time. It is non-linearizable regardless of
   * the other operations. Empty after `maxCounterexamples` violations.
   */
  readonly part: readonly HistoryOp[];
  /** The history is already non-linearizable at this time. */
  readonly at: number;
}

export type Verdict = { readonly operations: number; readonly keys: number } & (
  | { readonly kind: 'linearizable' }
  | {
      readonly kind: 'violation';
      readonly violations: readonly Violation[];
      readonly undecided: readonly string[];
    }
  | { readonly kind: 'undecided'; readonly undecided: readonly string[] }
);

const DEFAULT_MAX_COUNTEREXAMPLES = 3;

/** Accumulates a streamed history, keeping only what the check needs. */
export class HistoryChecker {
  readonly #transitions = new Map<string, Transition[]>();
  #operations = 0;

  add(op: HistoryOp): void {
    this.#operations += 1;
    const transitions = this.#transitions.get(op.key) ?? [];
    this.#transitions.set(op.key, transitions);
    const transition = toTransition(op);
    if (transition !== null) transitions.push(transition);
  }

  check(options: CheckOptions = {}): Verdict {
    const { shouldStop = () => false, maxCounterexamples = DEFAULT_MAX_COUNTEREXAMPLES } = options;
    const violations: Violation[] = [];
    const undecided: string[] = [];
    for (const [key, transitions] of this.#transitions) {
      shouldStop(key, 0);
      const result = new KeySearch(transitions, (steps) => shouldStop(key, steps)).run();
      if (result.kind === 'undecided') undecided.push(key);
      if (result.kind !== 'violation') continue;
      const part = violations.length < maxCounterexamples ? minimize(transitions, result.at) : [];
      violations.push({ key, part: part.map(({ source }) => source), at: result.at });
    }
    const counts = { operations: this.#operations, keys: this.#transitions.size };
    if (violations.length > 0) return { kind: 'violation', ...counts, violations, undecided };
    if (undecided.length > 0) return { kind: 'undecided', ...counts, undecided };
    return { kind: 'linearizable', ...counts };
  }
}
