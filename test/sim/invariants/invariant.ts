/** Common types for invariant checkers. */
import type { Watcher } from '../node/observer.js';

export class Violation extends Error {
  override readonly name = 'Violation';
  readonly invariant: string;

  constructor(invariant: string, detail: string) {
    super(`${invariant}: ${detail}`);
    this.invariant = invariant;
  }
}

export interface Invariant extends Watcher {
  readonly name: string;
  /** Number of times it was evaluated. An invariant that never ran proves nothing. */
  readonly checks: number;
}

/** Throws a Violation of that invariant when the condition is false. */
export function assertInvariant(
  invariant: string,
  holds: boolean,
  detail: () => string,
): asserts holds {
  if (!holds) throw new Violation(invariant, detail());
}
