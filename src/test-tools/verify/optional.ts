/**
 * Groups and ranks the optional transitions of the linearizability search: the operations whose
 * outcome is unknown.
 */

import { parseCounter } from './history.js';
import {
  ANY,
  applyEffect,
  expectedValue,
  type SearchState,
  type State,
  type Transition,
} from './model.js';
import { wasSeen } from './observed-values.js';

/** Optional transitions with the same effect, which are interchangeable once called. `calls` is sorted. */
export interface OptionalClass {
  readonly transition: Transition;
  readonly calls: readonly number[];
}

export function groupIntoClasses(optional: readonly Transition[]): OptionalClass[] {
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
export function commute(a: Transition, b: Transition, state: SearchState): boolean {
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
export function rankOptional(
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
