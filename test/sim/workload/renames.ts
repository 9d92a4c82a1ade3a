/**
 * Moves one hash between the keys of a prefix with RENAME, RENAMENX, or COPY and DEL in one EXEC. The
 * checker models its location as a register, so a move is a compare-and-set. Seeing the hash at two
 * keys, or only partially, is an atomicity violation.
 */
import { isArrayReply, type Reply } from '../../../src/api/reply.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import {
  buildCommand,
  buildExec,
  inExec,
  type Line,
  type Operation,
  replyAt,
  replyCount,
  replyFields,
  write,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

/** Keys without a hash tag are spread over the shards. */
const PREFIXES = ['{m0}', '{m1}', 'moved'];
const KEYS = ['p', 'q', 'r'];
const FIELDS = Array.from({ length: 7 }, (_, index) => `m${index}`);

const randomPrefix = (workload: Workload): string => workload.pick(PREFIXES);
const line = (key: string, op: string, args: readonly string[], out: Line['out']): Line => ({
  op,
  key,
  args,
  out,
});

/** Picks a source and destination; the source is usually where this client last saw the hash. */
function pickMove(workload: Workload): readonly [prefix: string, from: string, to: string] {
  const prefix = randomPrefix(workload);
  const last = KEYS.indexOf(workload.lastSeen(prefix));
  const from = last === -1 || workload.below(4) === 0 ? workload.below(KEYS.length) : last;
  const to = (from + 1 + workload.below(KEYS.length - 1)) % KEYS.length;
  return [prefix, KEYS[from] as string, KEYS[to] as string];
}

const moved = (reply: Reply): HistoryOut => ({
  applied: reply === 'OK' || replyCount(reply) === 1,
});

/** Fails if the source is absent, which the checker ignores. */
const rename: OperationGenerator = (workload) => {
  const [prefix, from, to] = pickMove(workload);
  const command = buildCommand('rename', [prefix + from, prefix + to]);
  return write('rename', command, { lines: [line(prefix, 'cas', [from, to], moved)] });
};

/** Succeeds only if the source exists and the destination does not. */
const renamenx: OperationGenerator = (workload) => {
  const [prefix, from, to] = pickMove(workload);
  const command = buildCommand('renamenx', [prefix + from, prefix + to]);
  return write('renamenx', command, { lines: [line(prefix, 'cas', [from, to], moved)] });
};

const copyAndDelete: OperationGenerator = (workload) => {
  const [prefix, from, to] = pickMove(workload);
  const commands = [
    buildCommand('copy', [prefix + from, prefix + to, 'REPLACE']),
    buildCommand('del', [prefix + from]),
  ];
  const lines = [line(prefix, 'cas', [from, to], inExec(0, moved))];
  const checkAtomic = (reply: Reply): string | null => {
    const [copied, deleted] = [replyCount(replyAt(reply, 0)), replyCount(replyAt(reply, 1))];
    return copied === deleted ? null : `copied ${copied}, then deleted ${deleted}`;
  };
  return write('exec of copy and del', buildExec(commands), { lines, checkAtomic });
};

const deleteAll = (prefix: string) =>
  buildCommand(
    'del',
    KEYS.map((key) => prefix + key),
  );

const recreate: OperationGenerator = (workload) => {
  const [prefix, key, value] = [
    randomPrefix(workload),
    workload.pick(KEYS),
    workload.paddedValue(),
  ];
  const fields = FIELDS.flatMap((field) => [field, value]);
  const commands = [deleteAll(prefix), buildCommand('hset', [prefix + key, ...fields])];
  const lines = [
    line(
      prefix,
      'set',
      [key],
      inExec(1, () => ({ applied: true })),
    ),
  ];
  return write('recreation of a renamed hash', buildExec(commands), { lines });
};

const remove: OperationGenerator = (workload) => {
  const prefix = randomPrefix(workload);
  const checkAtomic = (reply: Reply): string | null =>
    (replyCount(reply) ?? 0) > 1 ? `the hash existed at ${replyCount(reply)} keys` : null;
  const lines = [line(prefix, 'del', [], moved)];
  return write('del of a renamed hash', deleteAll(prefix), { lines, checkAtomic });
};

/** Extracts the hash's location, and any atomicity violation, from the reply. */
function parseLocation(reply: Reply): {
  readonly location: string | null;
  readonly problem: string | null;
} {
  const found = KEYS.map((key, index) => [key, replyFields(replyAt(reply, index))] as const).filter(
    ([, fields]) => fields !== null && fields.size > 0,
  );
  const isIntact = found.every(
    ([, fields]) => fields?.size === FIELDS.length && new Set(fields.values()).size === 1,
  );
  const description = found.map(([key, fields]) => `${fields?.size} fields at ${key}`).join(', ');
  return {
    location: found[0]?.[0] ?? null,
    problem: found.length > 1 || !isIntact ? description : null,
  };
}

const locate = (prefix: string): Operation => {
  const commands = KEYS.map((key) => buildCommand('hgetall', [prefix + key]));
  const out = (reply: Reply): HistoryOut | null =>
    isArrayReply(reply) ? { value: parseLocation(reply).location } : null;
  return write('exec of hgetall', buildExec(commands), {
    lines: [line(prefix, 'get', [], out)],
    checkAtomic: (reply) => (isArrayReply(reply) ? parseLocation(reply).problem : null),
  });
};

const RENAME_MIX: Mix = [
  [25, rename],
  [35, renamenx],
  [60, copyAndDelete],
  [70, recreate],
  [74, remove],
  [100, (workload) => locate(randomPrefix(workload))],
];

export const renames: OperationGenerator = (workload) => workload.sample(RENAME_MIX);

export const locateAllRenamed = (): Operation[] => PREFIXES.map(locate);
