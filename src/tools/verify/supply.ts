/**
 * Decides whether a value can still be produced. Most values are written once, so after that write
 * has been linearized and overwritten, a branch that still needs the value can be pruned.
 */
import type { Effect, Move, State } from './model.js';

/** Beyond these limits a value is assumed to be reachable. */
const MAX_WRITERS = 16;
const MAX_STEPS_BACK = 64;

/** The transitions not yet linearized that were called by time `calledBy`. */
export interface Left {
  readonly required: (at: number, by: number) => boolean;
  readonly optional: (at: number, by: number) => boolean;
  readonly by: number;
  /** Total bytes of the remaining appends. */
  readonly tails: (by: number) => number;
}

/** Indexes into the required and optional transition lists. */
class Writers {
  readonly required: number[] = [];
  readonly optional: number[] = [];

  get many(): boolean {
    return this.required.length + this.optional.length > MAX_WRITERS;
  }

  anyLeft({ required, optional, by }: Left): boolean {
    return (
      this.required.some((at) => required(at, by)) || this.optional.some((at) => optional(at, by))
    );
  }
}

function writersOf<Key>(map: Map<Key, Writers>, key: Key): Writers {
  let writers = map.get(key);
  if (writers === undefined) {
    writers = new Writers();
    map.set(key, writers);
  }
  return writers;
}

export class Supply {
  /** Transitions known to produce each exact value. */
  readonly #whole = new Map<State, Writers>();
  readonly #byTail = new Map<string, Writers>();
  readonly #tailLengths: readonly number[];
  /** Increments with an unknown result, which may produce any number. */
  readonly #anyNumber = new Writers();
  /** Whether only appends can lengthen the value in this history. */
  #onlyAppends = true;

  constructor(required: readonly Move[], optional: readonly Move[]) {
    for (const [at, { effect }] of required.entries()) this.#note(effect, at, 'required');
    for (const [at, { effect }] of optional.entries()) this.#note(effect, at, 'optional');
    this.#tailLengths = [...new Set([...this.#byTail.keys()].map(({ length }) => length))];
  }

  #note(effect: Effect, at: number, kind: 'required' | 'optional'): void {
    switch (effect.kind) {
      case 'set':
      case 'swap':
        this.#onlyAppends = false;
        writersOf(this.#whole, effect.value)[kind].push(at);
        return;
      case 'del':
        writersOf(this.#whole, null)[kind].push(at);
        return;
      case 'incr':
        this.#onlyAppends = false;
        if (effect.value === undefined) this.#anyNumber[kind].push(at);
        else writersOf(this.#whole, effect.value)[kind].push(at);
        return;
      case 'append':
        writersOf(this.#byTail, effect.tail)[kind].push(at);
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
  canMeet(effect: Effect, state: State, left: Left): boolean {
    if (effect.kind === 'get' && effect.value !== undefined) {
      return this.#canBecome(effect.value, state, left);
    }
    if (effect.kind === 'swap' && effect.applied === true) {
      return this.#canBecome(effect.old, state, left);
    }
    if (effect.kind === 'append' && effect.length !== undefined) {
      return this.#canGrow(effect.length - effect.tail.length, state, left);
    }
    return true;
  }

  /**
   * Strips remaining appends off `target` until it equals the current value or one that can still
   * be written.
   */
  #canBecome(wanted: State, state: State, left: Left): boolean {
    let value = wanted;
    for (let steps = 0; steps < MAX_STEPS_BACK; steps += 1) {
      if (value === state) return true;
      const whole = this.#whole.get(value);
      if (whole !== undefined && (whole.many || whole.anyLeft(left))) return true;
      if (value === null) return false;
      if (this.#anyNumber.many || this.#anyNumber.anyLeft(left)) return true;
      const before = this.#beforeTail(value, left);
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
  #beforeTail(value: string, left: Left): string | 'several' | null {
    let found: string | null = null;
    for (const length of this.#tailLengths) {
      if (length > value.length) continue;
      const writers = this.#byTail.get(value.slice(value.length - length));
      if (writers === undefined) continue;
      if (!writers.many && !writers.anyLeft(left)) continue;
      if (found !== null || length === 0) return 'several';
      found = value.slice(0, value.length - length);
    }
    return found;
  }

  /** Whether the remaining appends can reach this length. */
  #canGrow(length: number, state: State, left: Left): boolean {
    if (!this.#onlyAppends) return true;
    const now = state?.length ?? 0;
    return now >= length || now + left.tails(left.by) >= length;
  }
}
