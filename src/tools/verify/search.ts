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
import { parseCounter } from './history.js';
import {
  ANY,
  applyEffect,
  type Effect,
  expectedValue,
  type SearchState,
  type State,
  type Transition,
} from './model.js';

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

/** Optional transitions with the same effect, which are interchangeable once called. `calls` is sorted. */
interface OptionalClass {
  readonly transition: Transition;
  readonly calls: readonly number[];
}

function groupIntoClasses(optional: readonly Transition[]): OptionalClass[] {
  const byKey = new Map<string, { transition: Transition; calls: number[] }>();
  for (const transition of optional) {
    const key = JSON.stringify(transition.effect, (_, v) => (typeof v === 'bigint' ? `${v}` : v));
    const found = byKey.get(key) ?? { transition, calls: [] };
    found.calls.push(transition.source.call);
    byKey.set(key, found);
  }
  return [...byKey.values()];
}

const abs = (value: bigint): bigint => (value < 0n ? -value : value);

/**
 * Whether both are increments that commute in this state, because neither order overflows. Trying only
 * one order cuts the search steps for a recorded chaos run to less than a third.
 */
function commute(a: Transition, b: Transition, state: SearchState): boolean {
  if (a.effect.kind !== 'incr' || b.effect.kind !== 'incr' || state === ANY) return false;
  const value = parseCounter(state);
  return value !== null && abs(value) + abs(a.effect.by) + abs(b.effect.by) < 2n ** 63n;
}

/** Whether appending to `value` could produce a state that this transition needs. */
function acceptsLonger(transition: Transition, value: string): boolean {
  const { effect } = transition;
  switch (effect.kind) {
    case 'get':
    case 'swap': {
      if (effect.kind === 'swap' && effect.applied === false) return true;
      const target = expectedValue(transition);
      return typeof target === 'string' && target.length > value.length && target.startsWith(value);
    }
    case 'append':
      return effect.length === undefined || value.length + effect.tail.length < effect.length;
    case 'set':
      return effect.previous !== undefined;
    case 'exists':
    case 'del':
      // These only observe presence, which appending to an existing value does not change.
      return false;
    case 'incr':
    case 'incr-fails':
      return true;
  }
}

/** Whether positive increments could produce a state that this transition needs. */
function acceptsLarger({ effect }: Transition, current: bigint): boolean {
  if (effect.kind === 'get') {
    if (typeof effect.value !== 'string') return effect.value === undefined;
    const seen = parseCounter(effect.value);
    return seen !== null && seen > current;
  }
  if (effect.kind === 'exists' || effect.kind === 'del') return false;
  if (effect.kind !== 'incr' || typeof effect.value !== 'string') return true;
  const result = parseCounter(effect.value);
  return result === null || result - effect.by > current;
}

/** Whether further optional transitions could turn `value` into one that an observer needs. */
function canLeadToObserved(
  value: SearchState,
  observers: readonly Transition[],
  chainable: readonly Transition[],
): boolean {
  if (chainable.length === 0) return false;
  if (value === ANY) return true;
  const increments = chainable.filter(({ effect }) => effect.kind === 'incr');
  const appends = chainable.filter(({ effect }) => effect.kind === 'append');
  const swaps = chainable.filter(({ effect }) => effect.kind === 'swap');
  const current = parseCounter(value);
  if (increments.length > 0 && current !== null) {
    const adding = increments.every(({ effect }) => effect.kind === 'incr' && effect.by > 0n);
    if (!adding || increments.length < chainable.length) return true;
    if (observers.some((transition) => acceptsLarger(transition, current))) return true;
  }
  if (appends.length > 0) {
    // Any append creates an absent key, even an empty one.
    if (value === null) return true;
    if (observers.some((transition) => acceptsLonger(transition, value))) return true;
    if (swaps.some((transition) => acceptsLonger(transition, value))) return true;
  }
  if (swaps.some((transition) => expectedValue(transition) === value)) return true;
  // Conditional writes are rare, so assume that any value may suit them.
  return increments.length + appends.length + swaps.length < chainable.length;
}

/**
 * Prunes and ranks optional transitions (operations with an unknown outcome). One matters only if a
 * required transition observes its result, directly or through further non-blind optional
 * transitions. The others can be skipped safely.
 *
 * Ranks how likely an optional transition is to have taken effect here. If 15 % of the outcomes are
 * unknown, trying them in this order halves the search steps.
 *
 * @param observers - Required, non-blind candidates.
 * @param chainable - Available optional, non-blind transitions.
 * @param upcomingReads - Values returned by later reads.
 * @returns 0 for the most likely, or null if the transition makes no difference.
 */
function rankOptional(
  { effect }: Transition,
  [before, value]: readonly [SearchState, SearchState],
  observers: readonly Transition[],
  chainable: readonly Transition[],
  upcomingReads: readonly State[],
): number | null {
  let seen = false;
  for (const transition of observers) {
    const result = applyEffect(transition.effect, value);
    if (result === undefined || result === applyEffect(transition.effect, before)) continue;
    if (expectedValue(transition) === value || transition.effect.kind === 'incr') return 0;
    seen = true;
  }
  if (!seen && !canLeadToObserved(value, observers, chainable)) return null;
  const text = typeof value === 'string' ? value : null;
  const readSoon = upcomingReads.some(
    (next) => next === value || (text !== null && next?.startsWith(text)),
  );
  if (readSoon) return seen ? 1 : 3;
  // A value that is read elsewhere is probably needed there, so try it last here.
  return (seen ? 2 : 4) + (wasSeen(effect) ? 3 : 0);
}

/**
 * Placeholder for a byte that was never observed. Outside latin1, so it cannot occur in a history.
 */
const UNSEEN = '\uffff';
/** Separates observed values. Also outside latin1. */
const SEPARATOR = '\u0100';
/** Masking is skipped if it would scan more characters than this. */
const MAX_SCANNED_CHARS = 2_000_000_000;

/** The value an operation writes or appends. */
function writtenBy(effect: Effect): string | null {
  if (effect.kind === 'append') return effect.tail;
  return effect.kind === 'set' || effect.kind === 'swap' ? effect.value : null;
}

function withWritten(transition: Transition, bytes: string): Transition {
  const { effect } = transition;
  if (effect.kind === 'append') return { ...transition, effect: { ...effect, tail: bytes } };
  return { ...transition, effect: { ...effect, value: bytes } as Effect };
}

function seenBy(effect: Effect): (State | undefined)[] {
  if (effect.kind === 'get') return [effect.value];
  if (effect.kind === 'swap') return [effect.old];
  return effect.kind === 'set' ? [effect.previous] : [];
}

/**
 * Replaces written bytes that appear in no reply or condition with placeholders of the same length.
 * Indistinguishable states, and the optional transitions that write them, then collapse into one.
 * Numbers are preserved if the key is ever incremented.
 */
function maskUnobserved(transitions: readonly Transition[]): readonly Transition[] {
  const seen = new Set<string>();
  let hasAppends = false;
  let hasIncrements = false;
  let writes = 0;
  for (const { effect } of transitions) {
    hasAppends ||= effect.kind === 'append';
    hasIncrements ||= effect.kind === 'incr' || effect.kind === 'incr-fails';
    if (writtenBy(effect) !== null) writes += 1;
    for (const value of seenBy(effect)) if (typeof value === 'string') seen.add(value);
  }
  let joinedSeen = '';
  if (hasAppends) {
    let length = 0;
    for (const value of seen) length += value.length + 1;
    if (length * writes > MAX_SCANNED_CHARS) return transitions;
    joinedSeen = [...seen].join(SEPARATOR);
  }
  const isSeen = (bytes: string): boolean =>
    hasAppends ? joinedSeen.includes(bytes) : seen.has(bytes);
  return transitions.map((transition) => {
    const bytes = writtenBy(transition.effect);
    if (bytes === null || bytes === '' || (hasIncrements && !/[^\d-]/.test(bytes)))
      return transition;
    return isSeen(bytes) ? transition : withWritten(transition, UNSEEN.repeat(bytes.length));
  });
}

/** Whether the effect writes bytes that `maskUnobserved` left intact. */
function wasSeen(effect: Effect): boolean {
  const bytes = writtenBy(effect);
  return bytes !== null && !bytes.startsWith(UNSEEN);
}

/**
 * Returns a sort key per transition: the last time its value was read. Trying writes in this order
 * usually finds the linearization on the first attempt.
 */
function searchPriorities(transitions: readonly Transition[]): number[] {
  const readAt = new Map<State, number>();
  for (const transition of transitions) {
    const { source } = transition;
    const value = expectedValue(transition);
    if (value === undefined) continue;
    readAt.set(value, Math.max(readAt.get(value) ?? source.call, source.call));
  }
  return transitions.map(({ effect, source }) => {
    const value = effect.kind === 'set' || effect.kind === 'swap' ? effect.value : undefined;
    return Math.max(source.call, (value === undefined ? undefined : readAt.get(value)) ?? 0);
  });
}

/** Beyond these limits a value is assumed to be reachable. */
const MAX_WRITERS = 16;
const MAX_STEPS_BACK = 64;

/** Whether a transition is not yet linearized, and was called in time to produce the value. */
type IsRemaining = (id: number) => boolean;

const anyRemaining = (writers: readonly number[] | undefined, isRemaining: IsRemaining): boolean =>
  writers !== undefined && (writers.length > MAX_WRITERS || writers.some(isRemaining));

function addTo<Key>(map: Map<Key, number[]>, key: Key, id: number): void {
  const ids = map.get(key) ?? [];
  ids.push(id);
  map.set(key, ids);
}

/**
 * Decides whether a value can still be produced. Most values are written once, so after that write
 * has been linearized and overwritten, a branch that still needs the value can be pruned. With 64
 * clients on four keys, this cuts the search steps to 0.15.
 */
class Reachability {
  /** Transitions known to produce each exact value. */
  readonly #byValue = new Map<State, number[]>();
  readonly #byTail = new Map<string, number[]>();
  readonly #tailLengths = new Set<number>();
  /** Increments with an unknown result, which may produce any number. */
  readonly #anyNumber: number[] = [];

  add(id: number, effect: Effect): void {
    if (effect.kind === 'append') {
      addTo(this.#byTail, effect.tail, id);
      this.#tailLengths.add(effect.tail.length);
    } else if (effect.kind === 'del') addTo(this.#byValue, null, id);
    else if (effect.kind === 'set' || effect.kind === 'swap' || effect.kind === 'incr') {
      if (effect.value === undefined) this.#anyNumber.push(id);
      else addTo(this.#byValue, effect.value, id);
    }
  }

  /**
   * Returns false only if no order of the remaining transitions produces `target`. Strips remaining
   * appends off it until it equals the current value or one that can still be written.
   */
  canBecome(target: State, state: State, isRemaining: IsRemaining): boolean {
    let value = target;
    for (let steps = 0; steps < MAX_STEPS_BACK; steps += 1) {
      if (value === state || anyRemaining(this.#byValue.get(value), isRemaining)) return true;
      if (value === null) return false;
      if (anyRemaining(this.#anyNumber, isRemaining)) return true;
      const text = value;
      const [length, ...others] = [...this.#tailLengths].filter(
        (n) =>
          n <= text.length &&
          anyRemaining(this.#byTail.get(text.slice(text.length - n)), isRemaining),
      );
      if (length === undefined) return false;
      // Gives up on an ambiguous tail. Appends treat empty and absent alike, so assume both reachable.
      if (others.length > 0 || length === 0 || length === text.length) return true;
      value = text.slice(0, -length);
    }
    return true;
  }
}
