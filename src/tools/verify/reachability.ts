/**
 * Decides whether a value can still be produced. Most values are written once, so after that write
 * has been linearized and overwritten, a branch that still needs the value can be pruned.
 */
import type { Effect, State, Transition } from './model.js';

/** Beyond these limits a value is assumed to be reachable. */
const MAX_WRITERS = 16;
const MAX_STEPS_BACK = 64;

/** The transitions not yet linearized that were called by time `calledBy`. */
export interface Remaining {
  readonly required: (index: number, calledBy: number) => boolean;
  readonly optional: (index: number, calledBy: number) => boolean;
  readonly calledBy: number;
  /** Total bytes of the remaining appends. */
  readonly appendBytes: (calledBy: number) => number;
}

/** Indexes into the required and optional transition lists. */
class Writers {
  readonly required: number[] = [];
  readonly optional: number[] = [];

  get exceedsLimit(): boolean {
    return this.required.length + this.optional.length > MAX_WRITERS;
  }

  anyRemaining({ required, optional, calledBy }: Remaining): boolean {
    return (
      this.required.some((index) => required(index, calledBy)) ||
      this.optional.some((index) => optional(index, calledBy))
    );
  }
}

function getOrCreateWriters<Key>(map: Map<Key, Writers>, key: Key): Writers {
  let writers = map.get(key);
  if (writers === undefined) {
    writers = new Writers();
    map.set(key, writers);
  }
  return writers;
}

export class Reachability {
  /** Transitions known to produce each exact value. */
  readonly #byValue = new Map<State, Writers>();
  readonly #byTail = new Map<string, Writers>();
  readonly #tailLengths: readonly number[];
  /** Increments with an unknown result, which may produce any number. */
  readonly #anyNumber = new Writers();
  /** Whether only appends can lengthen the value in this history. */
  #onlyAppends = true;

  constructor(required: readonly Transition[], optional: readonly Transition[]) {
    for (const [index, { effect }] of required.entries()) this.#register(effect, index, 'required');
    for (const [index, { effect }] of optional.entries()) this.#register(effect, index, 'optional');
    this.#tailLengths = [...new Set([...this.#byTail.keys()].map(({ length }) => length))];
  }

  #register(effect: Effect, index: number, kind: 'required' | 'optional'): void {
    switch (effect.kind) {
      case 'set':
      case 'swap':
        this.#onlyAppends = false;
        getOrCreateWriters(this.#byValue, effect.value)[kind].push(index);
        return;
      case 'del':
        getOrCreateWriters(this.#byValue, null)[kind].push(index);
        return;
      case 'incr':
        this.#onlyAppends = false;
        if (effect.value === undefined) this.#anyNumber[kind].push(index);
        else getOrCreateWriters(this.#byValue, effect.value)[kind].push(index);
        return;
      case 'append':
        getOrCreateWriters(this.#byTail, effect.tail)[kind].push(index);
        return;
      case 'get':
      case 'exists':
      case 'incr-fails':
        return;
    }
  }

  /**
   * Returns false only if no order of the remaining transitions produces the value that `effect`
   * needs.
   */
  canSatisfy(effect: Effect, state: State, remaining: Remaining): boolean {
    if (effect.kind === 'get' && effect.value !== undefined) {
      return this.#canBecome(effect.value, state, remaining);
    }
    if (effect.kind === 'swap' && effect.applied === true) {
      return this.#canBecome(effect.old, state, remaining);
    }
    if (effect.kind === 'append' && effect.length !== undefined) {
      return this.#canGrow(effect.length - effect.tail.length, state, remaining);
    }
    return true;
  }

  /**
   * Strips remaining appends off `target` until it equals the current value or one that can still
   * be written.
   */
  #canBecome(target: State, state: State, remaining: Remaining): boolean {
    let value = target;
    for (let steps = 0; steps < MAX_STEPS_BACK; steps += 1) {
      if (value === state) return true;
      const writers = this.#byValue.get(value);
      if (writers !== undefined && (writers.exceedsLimit || writers.anyRemaining(remaining)))
        return true;
      if (value === null) return false;
      if (this.#anyNumber.exceedsLimit || this.#anyNumber.anyRemaining(remaining)) return true;
      const before = this.#stripTail(value, remaining);
      if (before === 'several') return true;
      if (before === null) return false;
      // Appends treat empty and absent alike. Assume it is reachable without checking for a delete.
      if (before === '') return true;
      value = before;
    }
    return true;
  }

  /**
   * Strips the only remaining append that matches the end of `value`. Returns null if none does.
   */
  #stripTail(value: string, remaining: Remaining): string | 'several' | null {
    let found: string | null = null;
    for (const length of this.#tailLengths) {
      if (length > value.length) continue;
      const writers = this.#byTail.get(value.slice(value.length - length));
      if (writers === undefined) continue;
      if (!writers.exceedsLimit && !writers.anyRemaining(remaining)) continue;
      if (found !== null || length === 0) return 'several';
      found = value.slice(0, value.length - length);
    }
    return found;
  }

  /** Whether the remaining appends can reach this length. */
  #canGrow(length: number, state: State, remaining: Remaining): boolean {
    if (!this.#onlyAppends) return true;
    const currentLength = state?.length ?? 0;
    return (
      currentLength >= length || currentLength + remaining.appendBytes(remaining.calledBy) >= length
    );
  }
}
