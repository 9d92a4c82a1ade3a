/**
 * Moves one hash between the keys of a hash tag with RENAME, MOVE, or COPY and DEL in one EXEC. The
 * checker models its location as a register, so a move is a compare-and-set. Seeing the hash at two
 * keys, or only partially, is an atomicity violation.
 */
import type { Reply } from '../../../src/common/reply.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { Draft, Load } from './load.js';
import type { Mix } from './mixes.js';
import {
  commandOf,
  countOf,
  execOf,
  fieldsOf,
  inside,
  type Line,
  type Operation,
  partOf,
  write,
} from './operation.js';

const TAGS = 3;
const KEYS = ['p', 'q', 'r'];
const FIELDS = Array.from({ length: 7 }, (_, at) => `m${at}`);

const tag = (load: Load): string => `{m${load.below(TAGS)}}`;
const line = (key: string, op: string, args: readonly string[], out: Line['out']): Line => ({
  op,
  key,
  args,
  out,
});

/** Picks a source and destination; the source is usually where this client last saw the hash. */
function way(load: Load): readonly [hashTag: string, from: string, to: string] {
  const of = tag(load);
  const last = KEYS.indexOf(load.expected(of));
  const from = last === -1 || load.below(4) === 0 ? load.below(KEYS.length) : last;
  const to = (from + 1 + load.below(KEYS.length - 1)) % KEYS.length;
  return [of, KEYS[from] as string, KEYS[to] as string];
}

const moved = (reply: Reply): HistoryOut => ({ applied: countOf(reply) === 1 });

/** Fails if the source is absent, which the checker ignores. */
const rename: Draft = (load) => {
  const [of, from, to] = way(load);
  const command = commandOf('rename', [of + from, of + to]);
  return write('rename', command, { lines: [line(of, 'cas', [from, to], moved)] });
};

/** Succeeds only if the source exists and the destination does not. */
const move: Draft = (load) => {
  const [of, from, to] = way(load);
  const command = commandOf('move', [of + from, of + to, 'DB', '0']);
  return write('move', command, { lines: [line(of, 'cas', [from, to], moved)] });
};

const copyAndDelete: Draft = (load) => {
  const [of, from, to] = way(load);
  const commands = [
    commandOf('copy', [of + from, of + to, 'REPLACE']),
    commandOf('del', [of + from]),
  ];
  const lines = [line(of, 'cas', [from, to], inside(0, moved))];
  const torn = (reply: Reply): string | null => {
    const [copied, deleted] = [countOf(partOf(reply, 0)), countOf(partOf(reply, 1))];
    return copied === deleted ? null : `copied ${copied}, then deleted ${deleted}`;
  };
  return write('exec of copy and del', execOf(commands), { lines, torn });
};

const deleteAll = (of: string) =>
  commandOf(
    'mdel',
    KEYS.map((key) => of + key),
  );

const place: Draft = (load) => {
  const [of, key, value] = [tag(load), load.pick(KEYS), load.fresh()];
  const fields = FIELDS.flatMap((field) => [field, value]);
  const commands = [deleteAll(of), commandOf('hset', [of + key, ...fields])];
  const lines = [
    line(
      of,
      'set',
      [key],
      inside(1, () => ({ applied: true })),
    ),
  ];
  return write('recreation of a renamed hash', execOf(commands), { lines });
};

const remove: Draft = (load) => {
  const of = tag(load);
  const torn = (reply: Reply): string | null =>
    (countOf(reply) ?? 0) > 1 ? `the hash existed at ${countOf(reply)} keys` : null;
  const lines = [line(of, 'del', [], moved)];
  return write('del of a renamed hash', deleteAll(of), { lines, torn });
};

/** Extracts the hash's location, and any atomicity violation, from the reply. */
function seen(reply: Reply): { readonly at: string | null; readonly torn: string | null } {
  const found = KEYS.map((key, at) => [key, fieldsOf(partOf(reply, at))] as const).filter(
    ([, fields]) => fields !== null && fields.size > 0,
  );
  const whole = found.every(
    ([, fields]) => fields?.size === FIELDS.length && new Set(fields.values()).size === 1,
  );
  const told = found.map(([key, fields]) => `${fields?.size} fields at ${key}`).join(', ');
  return { at: found[0]?.[0] ?? null, torn: found.length > 1 || !whole ? told : null };
}

const where = (of: string): Operation => {
  const commands = KEYS.map((key) => commandOf('hgetall', [of + key]));
  const out = (reply: Reply): HistoryOut | null =>
    reply.kind === 'list' ? { value: seen(reply).at } : null;
  return write('exec of hgetall', execOf(commands), {
    lines: [line(of, 'get', [], out)],
    torn: (reply) => (reply.kind === 'list' ? seen(reply).torn : null),
  });
};

const MIX_OF_MOVES: Mix = [
  [25, rename],
  [35, move],
  [60, copyAndDelete],
  [70, place],
  [74, remove],
  [100, (load) => where(tag(load))],
];

export const moves: Draft = (load) => load.from(MIX_OF_MOVES);

export const everyMoved = (): Operation[] =>
  Array.from({ length: TAGS }, (_, at) => where(`{m${at}}`));
