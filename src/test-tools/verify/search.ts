/**
 * Searches for a linearization of one key's operations, using Wing and Gong's algorithm ("Testing
 * and Verifying Concurrent Objects", 1993) with Lowe's memoization of failed configurations
 * ("Testing for linearizability", 2017). A configuration is the set of linearized operations and
 * the resulting value. Candidates are the operations called before any remaining one returned.
 *
 * Each operation is a transition of the value (see model.ts). It is required if it is known to have taken
 * effect, and optional if its outcome is unknown. The search is depth-first, with an explicit stack of
 * frames, and succeeds when all required transitions are linearized.
 *
 * Optimizations, all of which preserve completeness:
 * 1. A read-only candidate that matches the value is linearized immediately, since any valid order
 *   can move it here.
 * 2. An optional transition (unknown outcome) is never followed by one that would give the same
 *   result without it.
 * 3. Equivalent optional transitions form a counted class. A configuration that failed with fewer
 *   of them used also fails with more.
 * 4. A branch is pruned when a candidate needs a value that can no longer be written
 *   (see `Reachability`).
 * 5. Chains of optional transitions use iterative deepening. Only a round that never hit its limit
 *   reports a violation.
 */
import { AssertionError } from '../../common/assert.js';
import {
  ANY,
  applyEffect,
  expectedValue,
  type SearchState,
  type State,
  type Transition,
} from './model.js';
import { maskUnobserved, searchPriorities } from './observed-values.js';
import { commute, groupIntoClasses, type OptionalClass, rankOptional } from './optional.js';
import { Reachability } from './reachability.js';

export type SearchResult =
  | { readonly kind: 'linearizable' }
  /** The operations called up to time `at` are not linearizable, regardless of later ones. */
  | { readonly kind: 'violation'; readonly at: number }
  | { readonly kind: 'undecided' };

/** Called periodically with the step count. Returning true ends the search undecided. */
export type StopSearch = (steps: number) => boolean;

const STOP_CHECK_STEPS = 256;
/** The previous transition was not optional. */
const NO_CLASS = -1;
/** Transitions examined beyond the candidates to guess which optional one took effect. */
const READS_AHEAD = 24;
/**
 * Maximum consecutive optional transitions in each round. One usually suffices; without a limit, a
 * dead branch could enumerate every subset of a dozen increments.
 */
const CHAIN_LIMITS = [1, 2, 4, Number.POSITIVE_INFINITY];

/**
 * A branch of the search: the index of a required transition or, if negative, a class of optional ones.
 * It is a plain number so that the search allocates no object per branch.
 */
type Choice = number;

const isRequired = (choice: Choice): boolean => choice >= 0;
const choiceOfClass = (classIndex: number): Choice => -1 - classIndex;
const classOfChoice = (choice: Choice): number => -1 - choice;

const encodeValue = (value: SearchState): string =>
  value === ANY ? '?' : value === null ? '-' : `=${value.length}=${value}`;

/** The search state, excluding the optional transitions used so far. */
interface Configuration {
  readonly state: SearchState;
  /** Required transitions that may be linearized next, by call time. */
  readonly candidates: readonly number[];
  /** The class of the previous transition if it was optional, and the value before it. */
  readonly lastClass: number;
  readonly before: SearchState;
  /** Number of consecutive optional transitions so far. */
  readonly chainLength: number;
}

interface Frame extends Configuration {
  /** Trail length to restore when backtracking to this frame. */
  readonly trail: number;
  readonly frontier: number;
  /** The branches to try, and the index of the next one. */
  readonly choices: readonly Choice[];
  next: number;
}

export class KeySearch {
  steps = 0;
  /** Required transitions, by call time. */
  readonly #required: readonly Transition[];
  readonly #classes: readonly OptionalClass[];
  /** The indexes of `#required`, by return time. */
  readonly #byReturn: readonly number[];
  readonly #priorities: readonly number[];
  readonly #reachability = new Reachability();
  readonly #stop: StopSearch;
  /**
   * Remaining transitions, as a doubly linked list by call time. The last index is the sentinel.
   */
  readonly #next: Int32Array;
  readonly #prev: Int32Array;
  readonly #linearized: Uint8Array;
  /** How many transitions of each optional class have been linearized. */
  readonly #usedPerClass: Uint32Array;
  /** The linearization so far. */
  readonly #trail: Choice[] = [];
  /** By `#memoKey`: the values of `#usedPerClass` with which a configuration has failed. */
  readonly #failed = new Map<string, Uint32Array[]>();
  /** Length of the linearized prefix of `#byReturn`, and its maximum so far. */
  #frontier = 0;
  #furthest = 0;
  /** Latest return time of a transition that caused a branch to be pruned. */
  #latestPrunedReturn = Number.NEGATIVE_INFINITY;
  #chainLimit = 0;
  /** Whether the chain limit excluded a branch in this round. */
  #hitChainLimit = false;
  #nextStopCheck = STOP_CHECK_STEPS;

  constructor(history: readonly Transition[], stop: StopSearch) {
    const transitions = maskUnobserved(history);
    const required = transitions.filter((transition) => !transition.optional);
    required.sort((a, b) => a.source.call - b.source.call);
    const optional = transitions.filter((transition) => transition.optional);
    optional.sort((a, b) => a.source.call - b.source.call);
    this.#required = required;
    this.#classes = groupIntoClasses(optional);
    this.#stop = stop;
    this.#priorities = searchPriorities(required);
    for (const [index, { effect }] of required.entries()) this.#reachability.add(index, effect);
    for (const [at, { transition }] of this.#classes.entries())
      this.#reachability.add(choiceOfClass(at), transition.effect);
    const returnTime = (index: number): number => (required[index] as Transition).source.return;
    const indexes = required.map((_, index) => index);
    this.#byReturn = indexes.sort((a, b) => returnTime(a) - returnTime(b));
    const count = required.length;
    this.#linearized = new Uint8Array(count);
    this.#usedPerClass = new Uint32Array(this.#classes.length);
    this.#next = Int32Array.from({ length: count + 1 }, (_, i) => (i === count ? 0 : i + 1));
    this.#prev = Int32Array.from({ length: count + 1 }, (_, i) => (i === 0 ? count : i - 1));
  }

  /** @param initial - The key's initial value; absent by default. */
  run(initial: SearchState = null): SearchResult {
    for (const limit of CHAIN_LIMITS) {
      this.#chainLimit = limit;
      this.#hitChainLimit = false;
      const result = this.#round(initial);
      // Only an exhaustive round proves a violation.
      if (result.kind !== 'violation' || !this.#hitChainLimit) return result;
      this.#rewind();
    }
    throw new AssertionError('the last round has no limit');
  }

  #round(initial: SearchState): SearchResult {
    const first = this.#enter({
      state: initial,
      lastClass: NO_CLASS,
      before: initial,
      chainLength: 0,
    });
    if (first === 'done') return { kind: 'linearizable' };
    const stack: Frame[] = first === 'failed' ? [] : [first];
    while (stack.length > 0) {
      const frame = stack[stack.length - 1] as Frame;
      this.#undo(frame);
      this.steps += 1;
      if (this.steps >= this.#nextStopCheck) {
        this.#nextStopCheck = this.steps + STOP_CHECK_STEPS;
        if (this.#stop(this.steps)) return { kind: 'undecided' };
      }
      const choice = frame.choices[frame.next];
      if (choice === undefined) {
        this.#memoizeFailure(frame);
        stack.pop();
        continue;
      }
      frame.next += 1;
      const state = this.#take(choice, frame.state);
      const entered = this.#enter(
        !isRequired(choice)
          ? {
              state,
              lastClass: classOfChoice(choice),
              before: frame.state,
              chainLength: frame.chainLength + 1,
            }
          : { state, lastClass: NO_CLASS, before: state, chainLength: 0 },
      );
      if (entered === 'done') return { kind: 'linearizable' };
      if (entered !== 'failed') stack.push(entered);
    }
    const blocking = this.#required[this.#byReturn[this.#furthest] as number] as Transition;
    return { kind: 'violation', at: Math.max(blocking.source.return, this.#latestPrunedReturn) };
  }

  #rewind(): void {
    this.#undo({ trail: 0, frontier: 0 });
    this.#failed.clear();
    this.#furthest = 0;
    this.#latestPrunedReturn = Number.NEGATIVE_INFINITY;
  }

  #undo(frame: Pick<Frame, 'trail' | 'frontier'>): void {
    const trail = this.#trail;
    while (trail.length > frame.trail) {
      const choice = trail.pop() as Choice;
      if (!isRequired(choice)) {
        (this.#usedPerClass[classOfChoice(choice)] as number)--;
        continue;
      }
      // An unlinked node keeps its own links, so undoing in reverse order restores the list.
      this.#linearized[choice] = 0;
      this.#next[this.#prev[choice] as number] = choice;
      this.#prev[this.#next[choice] as number] = choice;
    }
    this.#frontier = frame.frontier;
  }

  #linearizeRequired(index: number): void {
    this.#linearized[index] = 1;
    const next = this.#next[index] as number;
    const prev = this.#prev[index] as number;
    this.#next[prev] = next;
    this.#prev[next] = prev;
    this.#trail.push(index);
  }

  /** Linearizes a choice, and returns the resulting value. */
  #take(choice: Choice, state: SearchState): SearchState {
    if (isRequired(choice)) this.#linearizeRequired(choice);
    else {
      (this.#usedPerClass[classOfChoice(choice)] as number)++;
      this.#trail.push(choice);
    }
    return applyEffect(this.#transitionOf(choice).effect, state) as SearchState;
  }

  #transitionOf(choice: Choice): Transition {
    return (
      isRequired(choice) ? this.#required[choice] : this.#classes[classOfChoice(choice)]?.transition
    )!;
  }

  /**
   * Advances `#frontier`, and returns the earliest return time of the remaining required
   * transitions. No operation that was called after it may come next.
   */
  #firstReturn(): number {
    const byReturn = this.#byReturn;
    while (this.#linearized[byReturn[this.#frontier] as number] === 1) this.#frontier += 1;
    if (this.#frontier > this.#furthest) this.#furthest = this.#frontier;
    return (this.#required[byReturn[this.#frontier] as number] as Transition).source.return;
  }

  /** Linearizes the matching reads, then builds the frame of remaining choices. */
  #enter(arrival: Omit<Configuration, 'candidates'>): Frame | 'done' | 'failed' {
    const end = this.#required.length;
    const { state, before } = arrival;
    let { lastClass, chainLength } = arrival;
    let candidates: number[] = [];
    let bound = 0;
    for (let progressed = true; progressed;) {
      progressed = false;
      if (this.#next[end] === end) return 'done';
      bound = this.#firstReturn();
      candidates = [];
      for (let at = this.#next[end] as number; at !== end; at = this.#next[at] as number) {
        const transition = this.#required[at] as Transition;
        if (transition.source.call > bound) break;
        if (transition.readOnly && applyEffect(transition.effect, state) === state) {
          this.#linearizeRequired(at);
          progressed = true;
          lastClass = NO_CLASS;
          chainLength = 0;
        } else candidates.push(at);
      }
    }
    const at: Configuration = { state, candidates, lastClass, before, chainLength };
    if (this.#isDeadEnd(at) || this.#hasFailed(at)) return 'failed';
    const choices = this.#choices(at, bound);
    const trail = this.#trail.length;
    return { ...at, trail, frontier: this.#frontier, choices, next: 0 };
  }

  /** Whether some candidate needs a value that is no longer reachable. */
  #isDeadEnd({ state, candidates }: Configuration): boolean {
    if (state === ANY) return false;
    for (const index of candidates) {
      const transition = this.#transitionOf(index);
      const target = expectedValue(transition);
      const end = transition.source.return;
      const isRemaining = (choice: Choice) => this.#nextCall(choice) <= end;
      if (target === undefined || this.#reachability.canBecome(target, state, isRemaining))
        continue;
      this.#latestPrunedReturn = Math.max(this.#latestPrunedReturn, end);
      return true;
    }
    return false;
  }

  /** The time from which a choice is available. Infinite if it has been used up. */
  #nextCall(choice: Choice): number {
    if (isRequired(choice))
      return this.#linearized[choice] ? Infinity : this.#transitionOf(choice).source.call;
    return (
      this.#classes[classOfChoice(choice)]?.calls[
        this.#usedPerClass[classOfChoice(choice)] as number
      ] ?? Infinity
    );
  }

  #choices(
    { state, candidates, lastClass, before, chainLength }: Configuration,
    bound: number,
  ): readonly number[] {
    const choices = candidates.filter((index) => {
      const { effect } = this.#required[index] as Transition;
      const value = applyEffect(effect, state);
      if (value === undefined) return false;
      // Skip it if the preceding optional transition makes no difference (optimization 2).
      return lastClass === NO_CLASS || applyEffect(effect, before) !== value;
    });
    const priorities = this.#priorities;
    choices.sort((a, b) => (priorities[a] as number) - (priorities[b] as number));
    if (this.#classes.length === 0) return choices;
    const optional = [...this.#classes.keys()].filter(
      (at) => this.#nextCall(choiceOfClass(at)) <= bound,
    );
    // Ranking many classes takes time too, so every 16 count as a step.
    this.steps += optional.length >> 4;
    const useful = this.#usefulOptional(optional, candidates, { state, lastClass, before });
    if (chainLength < this.#chainLimit) return [...choices, ...useful];
    this.#hitChainLimit ||= useful.length > 0;
    return choices;
  }

  /** Returns the optional transitions worth trying, most likely first. */
  #usefulOptional(
    available: readonly number[],
    candidates: readonly number[],
    { state, lastClass, before }: Pick<Configuration, 'state' | 'lastClass' | 'before'>,
  ): number[] {
    const classTransition = (at: number): Transition => this.#transitionOf(choiceOfClass(at));
    const observers = candidates.map((at) => this.#transitionOf(at)).filter(({ blind }) => !blind);
    const chainable = available.map(classTransition).filter(({ blind }) => !blind);
    const upcomingReads = this.#readsAhead(candidates);
    const ranked: (readonly [choice: Choice, rank: number])[] = [];
    for (const at of available) {
      const transition = classTransition(at);
      if (
        lastClass !== NO_CLASS &&
        at < lastClass &&
        commute(transition, classTransition(lastClass), before)
      )
        continue;
      const value = applyEffect(transition.effect, state);
      if (value === undefined || value === state) continue;
      if (lastClass !== NO_CLASS && applyEffect(transition.effect, before) === value) continue;
      const rank = rankOptional(transition, [state, value], observers, chainable, upcomingReads);
      if (rank !== null) ranked.push([choiceOfClass(at), rank]);
    }
    ranked.sort(([, a], [, b]) => a - b);
    return ranked.map(([choice]) => choice);
  }

  /** Values returned by the next reads that are not yet candidates. */
  #readsAhead(candidates: readonly number[]): State[] {
    const values: State[] = [];
    const end = this.#required.length;
    let at = candidates.length === 0 ? end : (this.#next[candidates.at(-1) as number] as number);
    for (let examined = 0; at !== end && examined < READS_AHEAD; examined += 1) {
      const { effect } = this.#required[at] as Transition;
      if (effect.kind === 'get' && effect.value !== undefined) values.push(effect.value);
      at = this.#next[at] as number;
    }
    return values;
  }

  #memoKey({ candidates, state, lastClass, before, chainLength }: Configuration): string {
    const key = `${this.#frontier}:${candidates.join()}${encodeValue(state)}`;
    return lastClass === NO_CLASS
      ? key
      : `${key}!${lastClass}!${chainLength}${encodeValue(before)}`;
  }

  #hasFailed(config: Configuration): boolean {
    if (this.#failed.size === 0) return false;
    const used = this.#usedPerClass;
    const failures = this.#failed.get(this.#memoKey(config)) ?? [];
    return failures.some((counts) => counts.every((count, at) => count <= (used[at] as number)));
  }

  #memoizeFailure(config: Configuration): void {
    const key = this.#memoKey(config);
    const failures = this.#failed.get(key);
    if (failures === undefined) this.#failed.set(key, [this.#usedPerClass.slice()]);
    else failures.push(this.#usedPerClass.slice());
  }
}
