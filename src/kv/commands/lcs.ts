/**
 * Longest common subsequence by dynamic programming (Wagner and Fischer, 1974). Ties are broken as
 * in Redis: backtracking moves in the first string only when that is strictly better.
 */
import { integerOption } from '../../common/commands/grammar.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { STRING } from '../value-type.js';
import { failed, integer } from './replies.js';

/** Ranges of one run that both strings have, ends included. */
interface Match {
  readonly a: readonly [number, number];
  readonly b: readonly [number, number];
}

function lengths(a: Uint8Array, b: Uint8Array): Uint32Array {
  const width = b.length + 1;
  const table = new Uint32Array((a.length + 1) * width);
  for (let i = 1; i <= a.length; i++) {
    const byte = a[i - 1];
    const spec = i * width;
    for (let j = 1; j <= b.length; j++) {
      const above = table[spec - width + j] as number;
      const remaining = table[spec + j - 1] as number;
      table[spec + j] =
        byte === b[j - 1]
          ? (table[spec - width + j - 1] as number) + 1
          : Math.max(above, remaining);
    }
  }
  return table;
}

/** Walks the table back: the subsequence, and its runs from the last to the first. */
function walkBack(a: Uint8Array, b: Uint8Array, table: Uint32Array) {
  const width = b.length + 1;
  const common = Buffer.alloc(table[table.length - 1] ?? 0);
  const matches: Match[] = [];
  let at = common.length;
  let i = a.length;
  let j = b.length;
  let ends: { a: number; b: number } | null = null;
  const close = (): void => {
    if (ends !== null) matches.push({ a: [i, ends.a], b: [j, ends.b] });
    ends = null;
  };
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      ends ??= { a: i - 1, b: j - 1 };
      at--;
      common[at] = a[i - 1] as number;
      i--;
      j--;
    } else {
      close();
      const up = table[(i - 1) * width + j] as number;
      const remaining = table[i * width + j - 1] as number;
      if (up > remaining) i--;
      else j--;
    }
  }
  close();
  return { common, matches };
}

function shapeOf({ a, b }: Match): Reply {
  const range = ([from, to]: readonly [number, number]): Reply => ({
    kind: 'list',
    items: [integer(from), integer(to)],
  });
  return { kind: 'list', items: [range(a), range(b), integer(a[1] - a[0] + 1)] };
}

/**
 * The subsequence (bytes); with LEN its length (integer); with IDX a list of the runs, each a list
 * of its place in both and its length, and of the length of the whole.
 */
export function lcs(keyspace: Keyspace, call: Call): Reply {
  const heads = call.prefetches.map((keyRef: KeyRef) => keyspace.keyRecord(keyRef));
  if (heads.some((keyRecord) => keyRecord !== null && keyRecord.type !== STRING))
    return failed('WRONG_TYPE');
  const [a, b] = heads.map((keyRecord) => keyRecord?.value ?? new Uint8Array(0)) as [
    Uint8Array,
    Uint8Array,
  ];
  // Pairs of places that are looked at; each also takes four bytes.
  if (!keyspace.budget.reserveSteps((a.length + 1) * (b.length + 1))) return failed('TOO_LARGE');
  const table = lengths(a, b);
  const length = table[table.length - 1] ?? 0;
  if (call.options.has('LEN')) return integer(length);
  const { common, matches } = walkBack(a, b, table);
  if (!call.options.has('IDX')) return { kind: 'bytes', bytes: common };
  const least = integerOption(call.options, 'MINMATCHLEN') ?? 0;
  const long = matches.filter((match) => match.a[1] - match.a[0] + 1 >= least);
  return { kind: 'list', items: [{ kind: 'list', items: long.map(shapeOf) }, integer(length)] };
}
