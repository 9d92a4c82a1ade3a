/**
 * Searches for a linearization of one key's operations, using Wing and Gong's algorithm ("Testing
 * and Verifying Concurrent Objects", 1993) with Lowe's memoization of failed configurations
 * ("Testing for linearizability", 2017). A configuration is the set of linearized operations and
 * the resulting value. Candidates are the operations called before any remaining one returned.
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
const NONE = -1;
/** Transitions examined beyond the candidates to guess which optional one took effect. */
const READS_AHEAD = 24;
/**
 * Maximum consecutive optional transitions in each round. One usually suffices; without a limit, a
 * dead branch could enumerate every subset of a dozen increments.
 */
const CHAIN_LIMITS = [1, 2, 4, Number.POSITIVE_INFINITY];

const encodeValue = (value: SearchState): string =>
  value === ANY ? '?' : value === null ? '-' : `=${value.length}=${value}`;

/** The search state, excluding the optional transitions used so far. */
interface Configuration {
  readonly state: SearchState;
  /** Required transitions that may be linearized next, by call time. */
  readonly candidates: readonly number[];
  /** The class of the previous transition if it was optional, and the value before it. */
  readonly last: number;
  readonly before: SearchState;
  /** Number of consecutive optional transitions so far. */
  readonly chain: number;
}

interface Frame extends Configuration {
  /** Trail length to restore when backtracking to this frame. */
  readonly trail: number;
  readonly frontier: number;
  /** Branches to try: a required transition's index, or −1 − class. */
  readonly choices: readonly number[];
  next: number;
}

export class KeySearch {
  steps = 0;
  /** Required transitions, by call time. */
  readonly #transitions: readonly Transition[];
  readonly #classes: readonly OptionalClass[];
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
  readonly #used: Uint32Array;
  /** The linearization so far, encoded like `Frame.choices`. */
  readonly #trail: number[] = [];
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
    this.#transitions = required;
    this.#classes = groupIntoClasses(optional);
    this.#stop = stop;
    this.#priorities = searchPriorities(required);
    for (const [index, { effect }] of required.entries()) this.#reachability.add(index, effect);
    for (const [at, { transition }] of this.#classes.entries())
      this.#reachability.add(-1 - at, transition.effect);
    const returnTime = (index: number): number => (required[index] as Transition).source.return;
    const indexes = required.map((_, index) => index);
    this.#byReturn = indexes.sort((a, b) => returnTime(a) - returnTime(b));
    const count = required.length;
    this.#linearized = new Uint8Array(count);
    this.#used = new Uint32Array(this.#classes.length);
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
    const first = this.#enter({ state: initial, last: NONE, before: initial, chain: 0 });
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
        choice < 0
          ? { state, last: -1 - choice, before: frame.state, chain: frame.chain + 1 }
          : { state, last: NONE, before: state, chain: 0 },
      );
      if (entered === 'done') return { kind: 'linearizable' };
      if (entered !== 'failed') stack.push(entered);
    }
    const blocking = this.#transitions[this.#byReturn[this.#furthest] as number] as Transition;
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
      const last = trail.pop() as number;
      if (last < 0) {
        (this.#used[-1 - last] as number)--;
        continue;
      }
      this.#linearized[last] = 0;
      this.#next[this.#prev[last] as number] = last;
      this.#prev[this.#next[last] as number] = last;
    }
    this.#frontier = frame.frontier;
  }

  #unlink(index: number): void {
    this.#linearized[index] = 1;
    const next = this.#next[index] as number;
    const prev = this.#prev[index] as number;
    this.#next[prev] = next;
    this.#prev[next] = prev;
    this.#trail.push(index);
  }

  /** Linearizes a choice, and returns the resulting value. */
  #take(choice: number, state: SearchState): SearchState {
    if (choice >= 0) this.#unlink(choice);
    else {
      (this.#used[-1 - choice] as number)++;
      this.#trail.push(choice);
    }
    return applyEffect(this.#transitionOf(choice).effect, state) as SearchState;
  }

  #transitionOf(choice: number): Transition {
    return (choice >= 0 ? this.#transitions[choice] : this.#classes[-1 - choice]?.transition)!;
  }

  /** No operation called after this time may come next. */
  #firstReturn(): number {
    const byReturn = this.#byReturn;
    while (this.#linearized[byReturn[this.#frontier] as number] === 1) this.#frontier += 1;
    if (this.#frontier > this.#furthest) this.#furthest = this.#frontier;
    return (this.#transitions[byReturn[this.#frontier] as number] as Transition).source.return;
  }

  /** Linearizes the matching reads, then builds the frame of remaining choices. */
  #enter(arrival: Omit<Configuration, 'candidates'>): Frame | 'done' | 'failed' {
    const end = this.#transitions.length;
    const { state, before } = arrival;
    let { last, chain } = arrival;
    let candidates: number[] = [];
    let bound = 0;
    for (let progressed = true; progressed; ) {
      progressed = false;
      if (this.#next[end] === end) return 'done';
      bound = this.#firstReturn();
      candidates = [];
      for (let at = this.#next[end] as number; at !== end; at = this.#next[at] as number) {
        const transition = this.#transitions[at] as Transition;
        if (transition.source.call > bound) break;
        if (transition.readOnly && applyEffect(transition.effect, state) === state) {
          this.#unlink(at);
          progressed = true;
          last = NONE;
          chain = 0;
        } else candidates.push(at);
      }
    }
    const at: Configuration = { state, candidates, last, before, chain };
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
      const isRemaining = (choice: number) => this.#nextCall(choice) <= end;
      if (target === undefined || this.#reachability.canBecome(target, state, isRemaining))
        continue;
      this.#latestPrunedReturn = Math.max(this.#latestPrunedReturn, end);
      return true;
    }
    return false;
  }

  /** The time from which a choice is available. Infinite if it has been used up. */
  #nextCall(choice: number): number {
    if (choice >= 0)
      return this.#linearized[choice] ? Infinity : this.#transitionOf(choice).source.call;
    return this.#classes[-1 - choice]?.calls[this.#used[-1 - choice] as number] ?? Infinity;
  }

  #choices(
    { state, candidates, last, before, chain }: Configuration,
    bound: number,
  ): readonly number[] {
    const choices = candidates.filter((index) => {
      const { effect } = this.#transitions[index] as Transition;
      const value = applyEffect(effect, state);
      if (value === undefined) return false;
      // Skip it if the preceding optional transition makes no difference (optimization 2).
      return last === NONE || applyEffect(effect, before) !== value;
    });
    const priorities = this.#priorities;
    choices.sort((a, b) => (priorities[a] as number) - (priorities[b] as number));
    if (this.#classes.length === 0) return choices;
    const optional = [...this.#classes.keys()].filter((at) => this.#nextCall(-1 - at) <= bound);
    this.steps += optional.length >> 4;
    const useful = this.#usefulOptional(optional, candidates, { state, last, before });
    if (chain < this.#chainLimit) return [...choices, ...useful];
    this.#hitChainLimit ||= useful.length > 0;
    return choices;
  }

  /** Returns the optional transitions worth trying, most likely first. */
  #usefulOptional(
    available: readonly number[],
    candidates: readonly number[],
    { state, last, before }: Pick<Configuration, 'state' | 'last' | 'before'>,
  ): number[] {
    const classTransition = (at: number): Transition => this.#transitionOf(-1 - at);
    const observers = candidates.map((at) => this.#transitionOf(at)).filter(({ blind }) => !blind);
    const chainable = available.map(classTransition).filter(({ blind }) => !blind);
    const upcomingReads = this.#readsAhead(candidates);
    const ranked: (readonly [choice: number, rank: number])[] = [];
    for (const at of available) {
      const transition = classTransition(at);
      if (last !== NONE && at < last && commute(transition, classTransition(last), before))
        continue;
      const value = applyEffect(transition.effect, state);
      if (value === undefined || value === state) continue;
      if (last !== NONE && applyEffect(transition.effect, before) === value) continue;
      const rank = rankOptional(transition, [state, value], observers, chainable, upcomingReads);
      if (rank !== null) ranked.push([-1 - at, rank]);
    }
    ranked.sort(([, a], [, b]) => a - b);
    return ranked.map(([choice]) => choice);
  }

  /** Values returned by the next reads that are not yet candidates. */
  #readsAhead(candidates: readonly number[]): State[] {
    const values: State[] = [];
    const end = this.#transitions.length;
    let at = candidates.length === 0 ? end : (this.#next[candidates.at(-1) as number] as number);
    for (let examined = 0; at !== end && examined < READS_AHEAD; examined += 1) {
      const { effect } = this.#transitions[at] as Transition;
      if (effect.kind === 'get' && effect.value !== undefined) values.push(effect.value);
      at = this.#next[at] as number;
    }
    return values;
  }

  #memoKey({ candidates, state, last, before, chain }: Configuration): string {
    const key = `${this.#frontier}:${candidates.join()}${encodeValue(state)}`;
    return last === NONE ? key : `${key}!${last}!${chain}${encodeValue(before)}`;
  }

  #hasFailed(config: Configuration): boolean {
    if (this.#failed.size === 0) return false;
    const used = this.#used;
    const failures = this.#failed.get(this.#memoKey(config)) ?? [];
    return failures.some((counts) => counts.every((count, at) => count <= (used[at] as number)));
  }

  #memoizeFailure(config: Configuration): void {
    const key = this.#memoKey(config);
    const failures = this.#failed.get(key);
    if (failures === undefined) this.#failed.set(key, [this.#used.slice()]);
    else failures.push(this.#used.slice());
  }
}
