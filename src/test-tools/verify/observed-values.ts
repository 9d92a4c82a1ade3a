/** Simplifies and orders the linearizability search by which written values were observed. */

import { type Effect, expectedValue, type State, type Transition } from './model.js';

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
export function maskUnobserved(transitions: readonly Transition[]): readonly Transition[] {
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
export function wasSeen(effect: Effect): boolean {
  const bytes = writtenBy(effect);
  return bytes !== null && !bytes.startsWith(UNSEEN);
}

/**
 * Returns a sort key per transition: the last time its value was read. Trying writes in this order
 * usually finds the linearization on the first attempt.
 */
export function searchPriorities(transitions: readonly Transition[]): number[] {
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
