/** Preprocesses one key's values to reduce and order the search. */
import { type Effect, isExact, type Move, type State } from './model.js';

/**
 * Placeholder for a byte that was never observed. Outside latin1, so it cannot occur in a history.
 */
const UNSEEN = '\uffff';
/** Separates observed values. Also outside latin1. */
const BORDER = '\u0100';
/** Masking is skipped if it would scan more characters than this. */
const MAX_LOOKED_THROUGH = 2_000_000_000;

/** The value an operation writes or appends. */
function writtenBy(effect: Effect): string | null {
  if (effect.kind === 'append') return effect.tail;
  return effect.kind === 'set' || effect.kind === 'swap' ? effect.value : null;
}

function withWritten(move: Move, bytes: string): Move {
  const { effect } = move;
  if (effect.kind === 'append') return { ...move, effect: { ...effect, tail: bytes } };
  return { ...move, effect: { ...effect, value: bytes } as Effect };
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
export function hideUnseen(moves: readonly Move[]): readonly Move[] {
  const seen = new Set<string>();
  let appends = false;
  let counted = false;
  let writes = 0;
  for (const { effect } of moves) {
    appends ||= effect.kind === 'append';
    counted ||= effect.kind === 'incr' || effect.kind === 'incr-fails';
    if (writtenBy(effect) !== null) writes += 1;
    for (const value of seenBy(effect)) if (typeof value === 'string') seen.add(value);
  }
  let all = '';
  if (appends) {
    let length = 0;
    for (const value of seen) length += value.length + 1;
    if (length * writes > MAX_LOOKED_THROUGH) return moves;
    all = [...seen].join(BORDER);
  }
  const isSeen = (bytes: string): boolean => (appends ? all.includes(bytes) : seen.has(bytes));
  return moves.map((move) => {
    const bytes = writtenBy(move.effect);
    if (bytes === null || bytes === '' || (counted && !/[^\d-]/.test(bytes))) return move;
    return isSeen(bytes) ? move : withWritten(move, UNSEEN.repeat(bytes.length));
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
export function lastNeeds(moves: readonly Move[]): number[] {
  const readAt = new Map<State, number>();
  for (const { effect, source } of moves) {
    let value: State | undefined;
    if (effect.kind === 'get') value = effect.value;
    else if (effect.kind === 'swap' && effect.applied === true) value = effect.old;
    if (value === undefined) continue;
    readAt.set(value, Math.max(readAt.get(value) ?? source.call, source.call));
  }
  return moves.map((move) => {
    const { effect, source } = move;
    // It matches only one value, so try it first wherever it matches.
    if (isExact(move)) return -1;
    const value = effect.kind === 'set' || effect.kind === 'swap' ? effect.value : undefined;
    return Math.max(source.call, (value === undefined ? undefined : readAt.get(value)) ?? 0);
  });
}
