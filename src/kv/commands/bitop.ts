/** BITOP handler. Shorter inputs are padded with zeros. */
import { toByteKey } from '../../common/bytes.js';
import { BIT_OPERATIONS } from '../../common/commands/bits.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { stringOf } from './bits.js';
import { failed, integer, ZERO } from './replies.js';

type Operation = (typeof BIT_OPERATIONS)[number];

/** Four bytes at a time. */
type Words = Uint32Array;
type Fold = (into: Words, other: Words) => void;

const and: Fold = (into, other) => {
  for (let i = 0; i < into.length; i++) into[i] = (into[i] as number) & (other[i] as number);
};
const or: Fold = (into, other) => {
  for (let i = 0; i < into.length; i++) into[i] = (into[i] as number) | (other[i] as number);
};
const xor: Fold = (into, other) => {
  for (let i = 0; i < into.length; i++) into[i] = (into[i] as number) ^ (other[i] as number);
};
const not = (words: Words): void => {
  for (let i = 0; i < words.length; i++) words[i] = ~(words[i] as number);
};

/** Every source as words of the longest one's length, one after the other in the same memory. */
function* wordsOf(sources: readonly Uint8Array[], length: number): Generator<Words> {
  const words = new Uint32Array(Math.ceil(length / 4));
  const bytes = new Uint8Array(words.buffer);
  for (const source of sources) {
    bytes.set(source);
    bytes.fill(0, source.length);
    yield words;
  }
}

function foldAll(fold: Fold, sources: readonly Uint8Array[], length: number): Words {
  let result: Words | null = null;
  for (const words of wordsOf(sources, length)) {
    if (result === null) result = words.slice();
    else fold(result, words);
  }
  return result ?? new Uint32Array(0);
}

/** Bits that are set in exactly one source. */
function once(sources: readonly Uint8Array[], length: number): Words {
  const any = new Uint32Array(Math.ceil(length / 4));
  const more = any.slice();
  for (const words of wordsOf(sources, length)) {
    for (let i = 0; i < any.length; i++) {
      const word = words[i] as number;
      more[i] = (more[i] as number) | ((any[i] as number) & word);
      any[i] = (any[i] as number) | word;
    }
  }
  not(more);
  and(any, more);
  return any;
}

function combine(operation: Operation, sources: readonly Uint8Array[], length: number): Words {
  switch (operation) {
    case 'AND':
      return foldAll(and, sources, length);
    case 'OR':
      return foldAll(or, sources, length);
    case 'XOR':
      return foldAll(xor, sources, length);
    case 'ONE':
      return once(sources, length);
    case 'NOT': {
      const words = foldAll(or, sources, length);
      not(words);
      return words;
    }
    case 'DIFF':
    case 'DIFF1':
    case 'ANDOR': {
      const first = foldAll(or, sources.slice(0, 1), length);
      const others = foldAll(or, sources.slice(1), length);
      if (operation === 'DIFF') not(others);
      if (operation === 'DIFF1') not(first);
      and(first, others);
      return first;
    }
  }
}

/** So many are put together in the time of a step of `ExecutionBudget`. */
const BYTES_PER_STEP = 16;

const OPERATIONS: readonly string[] = BIT_OPERATIONS;

/** NOT takes one source; the operations on a first and the others take two or more. */
const fits = (operation: string, sources: number): operation is Operation => {
  if (!OPERATIONS.includes(operation)) return false;
  if (operation === 'NOT') return sources === 1;
  const many = operation === 'DIFF' || operation === 'DIFF1' || operation === 'ANDOR';
  return sources >= (many ? 2 : 1);
};

export function bitop(keyspace: Keyspace, call: Call): Reply {
  const [target, ...keyRefs] = call.prefetches as readonly KeyRef[];
  const operation = toByteKey(call.command.args[1] as Uint8Array).toUpperCase();
  if (target === undefined || !fits(operation, keyRefs.length)) return failed('SYNTAX');
  const sources: Uint8Array[] = [];
  for (const keyRef of keyRefs) {
    const source = stringOf(keyspace.keyRecord(keyRef));
    if (source === null) return failed('WRONG_TYPE');
    sources.push(source);
  }
  const length = sources.reduce((most, source) => Math.max(most, source.length), 0);
  const old = keyspace.meta(target);
  if (length === 0) {
    if (old !== null) keyspace.remove(target);
    return ZERO;
  }
  const steps = (length * sources.length) / BYTES_PER_STEP;
  if (!keyspace.budget.reserveSteps(steps)) return failed('TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(old, length)) return failed('TOO_LARGE');
  const value = Buffer.from(combine(operation, sources, length).buffer, 0, length);
  keyspace.putString(target, old, { value, expiresAt: null });
  return integer(length);
}
