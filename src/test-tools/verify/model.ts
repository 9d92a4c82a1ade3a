/**
 * The sequential model of one key. Each history line is compiled into a state transition for the
 * search to evaluate. Transitions must match the semantics of rkv's string commands exactly.
 */
import { INT64_MAX, INT64_MIN } from '../../common/decimal.js';
import { type HistoryOp, parseCounter } from './history.js';

/** The value of a key, or null if absent. */
export type State = string | null;

/** An unknown value, fixed by the first operation that observes it. */
export const ANY = Symbol('any');
export type SearchState = State | typeof ANY;

/** The precondition of a `set`. Revisions are not modeled. */
type SetCondition = 'none' | 'absent' | 'present' | 'revision';

/** An operation's arguments and reply. An `undefined` reply field is unconstrained. */
export type Effect =
  | { readonly kind: 'get'; readonly value: State | undefined }
  | { readonly kind: 'exists'; readonly found: boolean | undefined }
  | {
      readonly kind: 'set';
      readonly value: string;
      readonly condition: SetCondition;
      readonly applied: boolean | undefined;
      /** Known only with the GET option. */
      readonly previous: State | undefined;
    }
  | {
      readonly kind: 'swap';
      readonly old: string;
      readonly value: State;
      readonly applied: boolean | undefined;
    }
  | { readonly kind: 'del'; readonly applied: boolean | undefined }
  | { readonly kind: 'incr'; readonly by: bigint; readonly value: State | undefined }
  | { readonly kind: 'incr-fails'; readonly by: bigint }
  | { readonly kind: 'append'; readonly tail: string; readonly length: number | undefined };

export interface Transition {
  readonly source: HistoryOp;
  readonly effect: Effect;
  /** May take effect at any time after its call, or never. */
  readonly optional: boolean;
  /** Given its reply, the operation did not change the value. */
  readonly readOnly: boolean;
  /** A blind write: neither effect nor reply depends on the previous value. */
  readonly blind: boolean;
}

function sum(state: State, by: bigint): string | null {
  const before = parseCounter(state);
  if (before === null) return null;
  const value = before + by;
  return value < INT64_MIN || value > INT64_MAX ? null : value.toString();
}

/**
 * Applies an effect to an unknown value. Constraints from failed conditions are dropped, so the
 * model may accept too much but never too little.
 */
function applyToAny(effect: Effect): SearchState | undefined {
  switch (effect.kind) {
    case 'get':
      return effect.value === undefined ? ANY : effect.value;
    case 'exists':
      return effect.found === false ? null : ANY;
    case 'set':
      if (effect.condition === 'none') return effect.applied === false ? undefined : effect.value;
      return effect.applied === true ? effect.value : ANY;
    case 'swap':
      return effect.applied === true ? effect.value : ANY;
    case 'del':
      return null;
    case 'incr':
      if (effect.value === null) return undefined;
      return effect.value ?? ANY;
    case 'incr-fails':
    case 'append':
      return ANY;
  }
}

/** Returns the next state, or undefined if the reply is impossible in this state. */
export function applyEffect(effect: Effect, state: SearchState): SearchState | undefined {
  if (state === ANY) return applyToAny(effect);
  switch (effect.kind) {
    case 'get':
      return effect.value === undefined || effect.value === state ? state : undefined;
    case 'exists':
      return effect.found === undefined || effect.found === (state !== null) ? state : undefined;
    case 'set':
      return applySet(effect, state);
    case 'swap': {
      const matches = state === effect.old;
      if (effect.applied !== undefined && effect.applied !== matches) return undefined;
      return matches ? effect.value : state;
    }
    case 'del':
      return effect.applied === undefined || effect.applied === (state !== null) ? null : undefined;
    case 'incr': {
      const value = sum(state, effect.by);
      if (effect.value === undefined) return value ?? state;
      return value !== null && value === effect.value ? value : undefined;
    }
    case 'incr-fails':
      return sum(state, effect.by) === null ? state : undefined;
    case 'append': {
      const value = (state ?? '') + effect.tail;
      return effect.length === undefined || effect.length === value.length ? value : undefined;
    }
  }
}

function applySet(effect: Effect & { kind: 'set' }, state: State): State | undefined {
  const { condition, applied, previous, value } = effect;
  if (previous !== undefined && previous !== state) return undefined;
  // Revisions are not modeled, so trust the reply.
  if (condition === 'revision') return applied === false ? state : value;
  const met = condition === 'none' || (condition === 'absent') === (state === null);
  if (applied !== undefined && applied !== met) return undefined;
  return met ? value : state;
}

function parseCondition(options: readonly string[]): SetCondition {
  if (options.includes('NX')) return 'absent';
  if (options.includes('XX')) return 'present';
  const index = options.indexOf('IFREV');
  if (index === -1) return 'none';
  // Revision 0 means the key is absent.
  return Number(options[index + 1]) === 0 ? 'absent' : 'revision';
}

function toEffect({ op, args, result, out: reply }: HistoryOp): Effect | null {
  const by = op === 'incr' ? parseCounter(args[0] ?? '1') : null;
  if (result === 'refused') {
    // An incr rejected for a non-integer value or overflow still acts as a read.
    const hasRead = reply.code === 'NOT_INTEGER' || reply.code === 'OVERFLOW';
    return by !== null && hasRead ? { kind: 'incr-fails', by } : null;
  }
  const out = result === 'ok' ? reply : {};
  const { applied } = out;
  const arg = (index: number): string => args[index] as string;
  switch (op) {
    case 'get':
    case 'mget':
      return result === 'ok' ? { kind: 'get', value: out.value } : null;
    case 'exists':
      return result === 'ok' ? { kind: 'exists', found: out.found } : null;
    case 'set':
    case 'mset': {
      const options = args.slice(1).map((option) => option.toUpperCase());
      const previous = options.includes('GET') ? out.previous : undefined;
      return { kind: 'set', value: arg(0), condition: parseCondition(options), applied, previous };
    }
    case 'cas':
      return { kind: 'swap', old: arg(0), value: arg(1), applied };
    case 'cad':
      return { kind: 'swap', old: arg(0), value: null, applied };
    case 'del':
    case 'mdel':
      return { kind: 'del', applied };
    case 'incr':
      return by === null ? null : { kind: 'incr', by, value: out.value };
    case 'append':
      return { kind: 'append', tail: arg(0), length: out.length };
    default:
      throw new RangeError(`unsupported operation ${op}`);
  }
}

function isReadOnly(effect: Effect): boolean {
  if ('applied' in effect) return effect.applied === false;
  return effect.kind === 'get' || effect.kind === 'exists' || effect.kind === 'incr-fails';
}

function isBlind(effect: Effect): boolean {
  if (effect.kind === 'del') return effect.applied === undefined;
  if (effect.kind !== 'set' || effect.previous !== undefined) return false;
  return effect.applied !== false && ['none', 'revision'].includes(effect.condition);
}

/** Compiles a history line. Returns null if it neither changes nor observes the key. */
export function toTransition(op: HistoryOp): Transition | null {
  const effect = toEffect(op);
  if (effect === null) return null;
  // The model cannot tell whether the revision matched, so the write is optional.
  const indeterminate =
    effect.kind === 'set' && effect.condition === 'revision' && effect.applied === undefined;
  const optional = op.result === 'unknown' || indeterminate;
  const readOnly = !optional && isReadOnly(effect);
  return { source: op, effect, optional, readOnly, blind: isBlind(effect) };
}

/** The exact value that the transition must observe, if there is one. */
export function expectedValue({ effect, optional }: Transition): State | undefined {
  if (effect.kind === 'get') return effect.value;
  return effect.kind === 'swap' && (optional || effect.applied === true) ? effect.old : undefined;
}

/** Returns the operation as if its outcome were unknown, or null if it is read-only. */
export function withUnknownOutcome(transition: Transition): Transition | null {
  if (transition.optional) return transition;
  if (transition.readOnly) return null;
  const relaxed = toTransition({ ...transition.source, result: 'unknown' });
  return relaxed && { ...relaxed, source: transition.source };
}
