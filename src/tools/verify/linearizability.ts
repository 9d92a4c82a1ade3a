/**
 * Checks linearizability key by key, which suffices by locality (Herlihy and Wing 1990). Keys start
 * out absent.
 *
 * An `ok` operation took effect between its call and return, a `refused` one never did, and an
 * `unknown` one may take effect at any time after its call, or never. Events with equal timestamps
 * are concurrent.
 */
import type { HistoryOp } from './history.js';
import { minimise, minimiseBudget } from './minimise.js';
import { type Move, moveOf } from './model.js';
import { KeySearch } from './search.js';

/**
 * Called with 0 steps when a key's check starts, then about every 256 steps. Returning true leaves
 * the key undecided.
 */
export type ShouldStop = (key: string, steps: number) => boolean;

export interface CheckOptions {
  readonly shouldStop?: ShouldStop;
  readonly maxParts?: number;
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

interface Counted {
  readonly operations: number;
  readonly keys: number;
}

export type Verdict =
  | (Counted & { readonly kind: 'linearizable' })
  | (Counted & {
      readonly kind: 'violation';
      readonly violations: readonly Violation[];
      readonly undecided: readonly string[];
    })
  | (Counted & { readonly kind: 'undecided'; readonly undecided: readonly string[] });

const DEFAULT_MAX_PARTS = 3;

/** Accumulates a streamed history, keeping only what the check needs. */
export class HistoryChecker {
  readonly #moves = new Map<string, Move[]>();
  #operations = 0;

  add(op: HistoryOp): void {
    this.#operations += 1;
    let moves = this.#moves.get(op.key);
    if (moves === undefined) {
      moves = [];
      this.#moves.set(op.key, moves);
    }
    const move = moveOf(op);
    if (move !== null) moves.push(move);
  }

  check(options: CheckOptions = {}): Verdict {
    const shouldStop = options.shouldStop ?? (() => false);
    const violations: Violation[] = [];
    const undecided: string[] = [];
    for (const [key, moves] of this.#moves) {
      shouldStop(key, 0);
      const result = new KeySearch(moves, (steps) => shouldStop(key, steps)).run();
      if (result.kind === 'undecided') undecided.push(key);
      if (result.kind !== 'violation') continue;
      const small = violations.length < (options.maxParts ?? DEFAULT_MAX_PARTS);
      const part = small ? minimise(moves, result.at, minimiseBudget()) : [];
      violations.push({ key, part: part.map(({ source }) => source), at: result.at });
    }
    const counted = { operations: this.#operations, keys: this.#moves.size };
    if (violations.length > 0) return { kind: 'violation', ...counted, violations, undecided };
    if (undecided.length > 0) return { kind: 'undecided', ...counted, undecided };
    return { kind: 'linearizable', ...counted };
  }
}

export function checkHistory(ops: Iterable<HistoryOp>, options: CheckOptions = {}): Verdict {
  const checker = new HistoryChecker();
  for (const op of ops) checker.add(op);
  return checker.check(options);
}
