/**
 * Shrinks a key's non-linearizable history to a small counterexample.
 *
 * Dropping a write would make valid reads of it look wrong, so excluded operations are relaxed
 * instead: a write becomes optional, a read is unconstrained, and operations that returned before
 * the counterexample leave an arbitrary value. Any linearization of the full history is also one of
 * the relaxed history, so the counterexample is a violation on its own.
 */
import { ANY, type Move, relaxed } from './model.js';
import { KeySearch } from './search.js';

/** Search step limits, per trial and in total. */
const STEPS_PER_TRIAL = 4_000;
const STEPS_IN_ALL = 200_000;

export interface MinimiseBudget {
  /** Remaining search steps. Shrinking stops when they run out. */
  steps: number;
}

export const minimiseBudget = (): MinimiseBudget => ({ steps: STEPS_IN_ALL });

/** Relaxes operations in flight at time `at` and drops later ones. */
function cutAt(moves: readonly Move[], at: number): Move[] {
  const kept: Move[] = [];
  for (const move of moves) {
    if (move.source.call > at) continue;
    const cut = move.source.return > at ? relaxed(move) : move;
    if (cut !== null) kept.push(cut);
  }
  return kept;
}

/**
 * Truncates the history at the violation. If the violation depends on the replies of operations in
 * flight then, extends it until they return.
 */
function shortened(moves: readonly Move[], at: number): Move[] {
  const short = cutAt(moves, at);
  const search = new KeySearch(short, (steps) => steps > STEPS_PER_TRIAL);
  if (search.run().kind === 'violation') return short;
  let end = at;
  for (const { source, optional } of moves) {
    if (!optional && source.call <= at) end = Math.max(end, source.return);
  }
  return cutAt(moves, end);
}

/**
 * Returns the subset plus relaxed versions of the operations that could affect it. With
 * `dropPrefix`, earlier operations are dropped, and `startsAbsent` is false if any of them wrote.
 */
function around(
  kept: readonly Move[],
  all: readonly Move[],
  forget: boolean,
): { moves: Move[]; fresh: boolean } {
  const keeps = new Set(kept);
  const begin = forget ? Math.min(...kept.map(({ source }) => source.call)) : -Infinity;
  const end = Math.max(...kept.map(({ source }) => source.return));
  const moves: Move[] = [];
  let fresh = true;
  for (const move of all) {
    if (keeps.has(move)) moves.push(move);
    else if (!move.optional && move.source.return < begin) fresh &&= move.readOnly;
    else if (move.source.call <= end) {
      const loose = relaxed(move);
      if (loose !== null) moves.push(loose);
    }
  }
  return { moves, fresh };
}

/** Whether the subset is non-linearizable regardless of the other operations. */
function isProof(
  kept: readonly Move[],
  all: readonly Move[],
  budget: MinimiseBudget,
  forget = true,
): boolean {
  const steps = Math.min(STEPS_PER_TRIAL, budget.steps);
  if (steps <= 0) return false;
  const { moves, fresh } = around(kept, all, forget);
  let taken = 0;
  const search = new KeySearch(moves, (count) => {
    taken = count;
    return count >= steps;
  });
  const result = search.run(fresh ? null : ANY);
  budget.steps -= Math.max(taken, moves.length >> 2, 1);
  return result.kind === 'violation';
}

/**
 * Finds a short failing suffix by doubling, since the last operations to return are usually the
 * conflicting ones.
 */
function latest(moves: readonly Move[], all: readonly Move[], budget: MinimiseBudget): Move[] {
  for (let count = 1; count < moves.length; count *= 2) {
    const tail = moves.slice(-count);
    if (isProof(tail, all, budget)) return tail;
  }
  return [...moves];
}

/**
 * Runs delta debugging (Zeller and Hildebrandt, 2002) on the required operations of a history that
 * fails at time `at`. The result is sorted by call time.
 */
export function minimise(history: readonly Move[], at: number, budget: MinimiseBudget): Move[] {
  const moves = shortened(history, at);
  const required = moves.filter((move) => !move.optional);
  required.sort((a, b) => a.source.return - b.source.return);
  let part = latest(required, moves, budget);
  let size = Math.max(1, Math.floor(part.length / 2));
  for (;;) {
    let smaller = false;
    for (let begin = 0; begin < part.length; ) {
      const without = [...part.slice(0, begin), ...part.slice(begin + size)];
      if (without.length > 0 && isProof(without, moves, budget)) {
        part = without;
        smaller = true;
      } else begin += size;
    }
    if (budget.steps <= 0 || (size === 1 && !smaller)) break;
    if (!smaller) size = Math.max(1, Math.floor(size / 2));
    else size = Math.max(1, Math.min(size, Math.floor(part.length / 2)));
  }
  // A read of a value that was never written is a counterexample by itself.
  const alone = part.find((move) => isProof([move], moves, budget, false));
  if (alone !== undefined) return [alone];
  return part.sort((a, b) => a.source.call - b.source.call);
}
