/**
 * Shrinks a key's non-linearizable history to a small counterexample.
 *
 * Dropping a write would make valid reads of it look wrong, so excluded operations are relaxed
 * instead: a write becomes optional, a read is unconstrained, and operations that returned before
 * the counterexample leave an arbitrary value. Any linearization of the full history is also one of
 * the relaxed history, so the counterexample is a violation on its own.
 */
import { ANY, type Transition, withUnknownOutcome } from './model.js';
import { KeySearch } from './search.js';

/** Search step limits, per trial and in total. */
const STEPS_PER_TRIAL = 4_000;
const TOTAL_STEPS = 200_000;

export interface MinimizeBudget {
  /** Remaining search steps. Shrinking stops when they run out. */
  steps: number;
}

export const minimizeBudget = (): MinimizeBudget => ({ steps: TOTAL_STEPS });

/** Relaxes operations in flight at time `at` and drops later ones. */
function truncateAt(transitions: readonly Transition[], at: number): Transition[] {
  const subset: Transition[] = [];
  for (const transition of transitions) {
    if (transition.source.call > at) continue;
    const cut = transition.source.return > at ? withUnknownOutcome(transition) : transition;
    if (cut !== null) subset.push(cut);
  }
  return subset;
}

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

/** Whether the subset is non-linearizable regardless of the other operations. */
function isCounterexample(
  subset: readonly Transition[],
  all: readonly Transition[],
  budget: MinimizeBudget,
  dropPrefix = true,
): boolean {
  const steps = Math.min(STEPS_PER_TRIAL, budget.steps);
  if (steps <= 0) return false;
  const { transitions, startsAbsent } = withRelaxedContext(subset, all, dropPrefix);
  let taken = 0;
  const search = new KeySearch(transitions, (count) => {
    taken = count;
    return count >= steps;
  });
  const result = search.run(startsAbsent ? null : ANY);
  budget.steps -= Math.max(taken, transitions.length >> 2, 1);
  return result.kind === 'violation';
}

/**
 * Finds a short failing suffix by doubling, since the last operations to return are usually the
 * conflicting ones.
 */
function failingSuffix(
  transitions: readonly Transition[],
  all: readonly Transition[],
  budget: MinimizeBudget,
): Transition[] {
  for (let count = 1; count < transitions.length; count *= 2) {
    const tail = transitions.slice(-count);
    if (isCounterexample(tail, all, budget)) return tail;
  }
  return [...transitions];
}

/**
 * Runs delta debugging (Zeller and Hildebrandt, 2002) on the required operations of a history that
 * fails at time `at`. The result is sorted by call time.
 */
export function minimize(
  history: readonly Transition[],
  at: number,
  budget: MinimizeBudget,
): Transition[] {
  const transitions = failingPrefix(history, at);
  const required = transitions.filter((transition) => !transition.optional);
  required.sort((a, b) => a.source.return - b.source.return);
  let subset = failingSuffix(required, transitions, budget);
  let size = Math.max(1, Math.floor(subset.length / 2));
  for (;;) {
    let hasShrunk = false;
    for (let begin = 0; begin < subset.length; ) {
      const without = [...subset.slice(0, begin), ...subset.slice(begin + size)];
      if (without.length > 0 && isCounterexample(without, transitions, budget)) {
        subset = without;
        hasShrunk = true;
      } else begin += size;
    }
    if (budget.steps <= 0 || (size === 1 && !hasShrunk)) break;
    if (!hasShrunk) size = Math.max(1, Math.floor(size / 2));
    else size = Math.max(1, Math.min(size, Math.floor(subset.length / 2)));
  }
  // A read of a value that was never written is a counterexample by itself.
  const single = subset.find((transition) =>
    isCounterexample([transition], transitions, budget, false),
  );
  if (single !== undefined) return [single];
  return subset.sort((a, b) => a.source.call - b.source.call);
}
