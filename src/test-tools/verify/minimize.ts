/** Shrinks a history that is not linearizable to a small counterexample. */

import { ANY, type Transition, withUnknownOutcome } from './model.js';
import { KeySearch } from './search.js';

/** Search step limits, per trial and in total. */
const STEPS_PER_TRIAL = 4_000;
const TOTAL_STEPS = 200_000;

/** Relaxes operations in flight at time `at` and drops later ones. */
const truncateAt = (transitions: readonly Transition[], at: number): Transition[] =>
  transitions
    .filter(({ source }) => source.call <= at)
    .flatMap((kept) => (kept.source.return > at ? (withUnknownOutcome(kept) ?? []) : kept));

/**
 * Truncates the history at the violation. If the violation depends on the replies of operations in
 * flight then, extends it until they return.
 */
function failingPrefix(transitions: readonly Transition[], at: number): Transition[] {
  const short = truncateAt(transitions, at);
  const search = new KeySearch(short, (steps) => steps > STEPS_PER_TRIAL);
  if (search.run().kind === 'violation') return short;
  let end = at;
  for (const { source, optional } of transitions) {
    if (!optional && source.call <= at) end = Math.max(end, source.return);
  }
  return truncateAt(transitions, end);
}

/**
 * Returns the subset plus relaxed versions of the operations that could affect it. With
 * `dropPrefix`, earlier operations are dropped, and `startsAbsent` is false if any of them wrote.
 */
function withRelaxedContext(
  subset: readonly Transition[],
  all: readonly Transition[],
  dropPrefix: boolean,
): { transitions: Transition[]; startsAbsent: boolean } {
  const included = new Set(subset);
  const begin = dropPrefix ? Math.min(...subset.map(({ source }) => source.call)) : -Infinity;
  const end = Math.max(...subset.map(({ source }) => source.return));
  const transitions: Transition[] = [];
  let startsAbsent = true;
  for (const transition of all) {
    if (included.has(transition)) transitions.push(transition);
    else if (!transition.optional && transition.source.return < begin)
      startsAbsent &&= transition.readOnly;
    else if (transition.source.call <= end) {
      const relaxed = withUnknownOutcome(transition);
      if (relaxed !== null) transitions.push(relaxed);
    }
  }
  return { transitions, startsAbsent };
}

/**
 * Shrinks a key's non-linearizable history to a small counterexample.
 *
 * Dropping a write would make valid reads of it look wrong, so excluded operations are relaxed
 * instead: a write becomes optional, a read is unconstrained, and operations that returned before
 * the counterexample leave an arbitrary value. Any linearization of the full history is also one of
 * the relaxed history, so the counterexample is a violation on its own.
 *
 * Runs delta debugging (Zeller and Hildebrandt, 2002) on the required operations of a history that
 * fails at time `at`. The result is sorted by call time.
 */
export function minimize(history: readonly Transition[], at: number): Transition[] {
  const all = failingPrefix(history, at);
  let stepsLeft = TOTAL_STEPS;
  /** Whether the subset is non-linearizable regardless of the other operations. */
  const isCounterexample = (subset: readonly Transition[], dropPrefix = true): boolean => {
    const maxSteps = Math.min(STEPS_PER_TRIAL, stepsLeft);
    if (maxSteps <= 0) return false;
    const { transitions, startsAbsent } = withRelaxedContext(subset, all, dropPrefix);
    const search = new KeySearch(transitions, (steps) => steps >= maxSteps);
    const { kind } = search.run(startsAbsent ? null : ANY);
    stepsLeft -= Math.max(search.steps, transitions.length >> 2, 1);
    return kind === 'violation';
  };
  let subset = all
    .filter(({ optional }) => !optional)
    .sort((a, b) => a.source.return - b.source.return);
  // The last operations to return are usually the conflicting ones, so try doubling suffixes first.
  for (let count = 1; count < subset.length; count *= 2)
    if (isCounterexample(subset.slice(-count))) subset = subset.slice(-count);
  let size = Math.max(1, Math.floor(subset.length / 2));
  for (;;) {
    let hasShrunk = false;
    for (let begin = 0; begin < subset.length;) {
      const without = [...subset.slice(0, begin), ...subset.slice(begin + size)];
      if (without.length > 0 && isCounterexample(without)) {
        subset = without;
        hasShrunk = true;
      } else begin += size;
    }
    if (stepsLeft <= 0 || (size === 1 && !hasShrunk)) break;
    if (!hasShrunk) size = Math.max(1, Math.floor(size / 2));
    else size = Math.max(1, Math.min(size, Math.floor(subset.length / 2)));
  }
  // A read of a value that was never written is a counterexample by itself.
  const single = subset.find((transition) => isCounterexample([transition], false));
  if (single !== undefined) return [single];
  return subset.sort((a, b) => a.source.call - b.source.call);
}
