/**
 * Prunes and ranks optional transitions (operations with an unknown outcome). One matters only if a
 * required transition observes its result, directly or through further non-blind optional
 * transitions. The others can be skipped safely.
 */
import { ANY, after, integerOf, type Known, type Move, nameOf, type State } from './model.js';
import { wasSeen } from './values.js';

/** Optional transitions with the same effect. `calls` is sorted. */
export interface OptionalClass {
  readonly move: Move;
  readonly calls: readonly number[];
}

export function classesOf(optional: readonly Move[]): OptionalClass[] {
  const byName = new Map<string, { move: Move; calls: number[] }>();
  for (const move of optional) {
    const name = nameOf(move);
    const found = byName.get(name);
    if (found === undefined) byName.set(name, { move, calls: [move.source.call] });
    else found.calls.push(move.source.call);
  }
  return [...byName.values()];
}

const sizeOf = (value: bigint): bigint => (value < 0n ? -value : value);

/** Whether both are increments that commute in this state, because neither order overflows. */
export function commute(a: Move, b: Move, state: Known): boolean {
  if (a.effect.kind !== 'incr' || b.effect.kind !== 'incr' || state === ANY) return false;
  const value = integerOf(state);
  return value !== null && sizeOf(value) + sizeOf(a.effect.by) + sizeOf(b.effect.by) < 2n ** 63n;
}

/** The exact value the transition must observe, if there is one. */
function targetOf({ effect, optional }: Move): State | undefined {
  if (effect.kind === 'get') return effect.value;
  if (effect.kind === 'swap' && (optional || effect.applied === true)) return effect.old;
  return undefined;
}

/** Whether appending to `value` could produce a state that this transition needs. */
function meetsLonger(move: Move, value: string): boolean {
  const { effect } = move;
  switch (effect.kind) {
    case 'get':
    case 'swap': {
      if (effect.kind === 'swap' && effect.applied === false) return true;
      const target = targetOf(move);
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
function meetsLarger({ effect }: Move, now: bigint): boolean {
  if (effect.kind === 'get') {
    if (typeof effect.value !== 'string') return effect.value === undefined;
    const seen = integerOf(effect.value);
    return seen !== null && seen > now;
  }
  if (effect.kind === 'exists' || effect.kind === 'del') return false;
  if (effect.kind !== 'incr' || typeof effect.value !== 'string') return true;
  const counted = integerOf(effect.value);
  return counted === null || counted - effect.by > now;
}

/** Whether further optional transitions could turn `value` into one that an observer needs. */
function leadsOn(value: Known, seers: readonly Move[], onward: readonly Move[]): boolean {
  if (onward.length === 0) return false;
  if (value === ANY) return true;
  const increments = onward.filter(({ effect }) => effect.kind === 'incr');
  const appends = onward.filter(({ effect }) => effect.kind === 'append');
  const swaps = onward.filter(({ effect }) => effect.kind === 'swap');
  const now = integerOf(value);
  if (increments.length > 0 && now !== null) {
    const adding = increments.every(({ effect }) => effect.kind === 'incr' && effect.by > 0n);
    if (!adding || increments.length < onward.length) return true;
    if (seers.some((move) => meetsLarger(move, now))) return true;
  }
  if (appends.length > 0) {
    // Any append creates an absent key, even an empty one.
    if (value === null) return true;
    if (seers.some((move) => meetsLonger(move, value))) return true;
    if (swaps.some((move) => meetsLonger(move, value))) return true;
  }
  if (swaps.some((move) => targetOf(move) === value)) return true;
  // Conditional writes are rare, so assume that any value may suit them.
  return increments.length + appends.length + swaps.length < onward.length;
}

/** An optional transition with its resulting and previous values. */
export interface OptionalStep {
  readonly move: Move;
  readonly value: Known;
  readonly before: Known;
}

/**
 * Ranks how likely an optional transition is to have taken effect here.
 *
 * @param observers - Required, non-blind candidates.
 * @param chainable - Available optional, non-blind transitions.
 * @param upcomingReads - Values returned by later reads.
 * @returns 0 for the most likely, or null if the transition makes no difference.
 */
export function rankOf(
  { move: { effect }, value, before }: OptionalStep,
  seers: readonly Move[],
  onward: readonly Move[],
  ahead: readonly State[],
): number | null {
  let seen = false;
  for (const move of seers) {
    const result = after(move.effect, value);
    if (result === undefined || result === after(move.effect, before)) continue;
    if (targetOf(move) === value || move.effect.kind === 'incr') return 0;
    seen = true;
  }
  if (!seen && !leadsOn(value, seers, onward)) return null;
  const text = typeof value === 'string' ? value : null;
  const soon = ahead.some((next) => next === value || (text !== null && next?.startsWith(text)));
  if (soon) return seen ? 1 : 3;
  // A value that is read elsewhere is probably needed there, so try it last here.
  return (seen ? 2 : 4) + (wasSeen(effect) ? 3 : 0);
}
