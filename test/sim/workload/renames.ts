/**
 * Moves one hash between the keys of a hash tag with RENAME, RENAMENX, or COPY and DEL in one EXEC. The
 * checker models its location as a register, so a move is a compare-and-set. Seeing the hash at two
 * keys, or only partially, is an atomicity violation.
 */
import { isArrayReply, type Reply } from '../../../src/common/reply.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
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

const TAGS = 3;
const KEYS = ['p', 'q', 'r'];
const FIELDS = Array.from({ length: 7 }, (_, index) => `m${index}`);

const randomTag = (workload: Workload): string => `{m${workload.below(TAGS)}}`;
const line = (key: string, op: string, args: readonly string[], out: Line['out']): Line => ({
  op,
  key,
  args,
  out,
});

/** Picks a source and destination; the source is usually where this client last saw the hash. */
function pickMove(workload: Workload): readonly [hashTag: string, from: string, to: string] {
  const hashTag = randomTag(workload);
  const last = KEYS.indexOf(workload.lastSeen(hashTag));
  const from = last === -1 || workload.below(4) === 0 ? workload.below(KEYS.length) : last;
  const to = (from + 1 + workload.below(KEYS.length - 1)) % KEYS.length;
  return [hashTag, KEYS[from] as string, KEYS[to] as string];
}

const moved = (reply: Reply): HistoryOut => ({
  applied: reply === 'OK' || replyCount(reply) === 1,
});

/** Fails if the source is absent, which the checker ignores. */
const rename: OperationGenerator = (workload) => {
  const [hashTag, from, to] = pickMove(workload);
  const command = buildCommand('rename', [hashTag + from, hashTag + to]);
  return write('rename', command, { lines: [line(hashTag, 'cas', [from, to], moved)] });
};

/** Succeeds only if the source exists and the destination does not. */
const renamenx: OperationGenerator = (workload) => {
  const [hashTag, from, to] = pickMove(workload);
  const command = buildCommand('renamenx', [hashTag + from, hashTag + to]);
  return write('renamenx', command, { lines: [line(hashTag, 'cas', [from, to], moved)] });
};

const copyAndDelete: OperationGenerator = (workload) => {
  const [hashTag, from, to] = pickMove(workload);
  const commands = [
    buildCommand('copy', [hashTag + from, hashTag + to, 'REPLACE']),
    buildCommand('del', [hashTag + from]),
  ];
  const lines = [line(hashTag, 'cas', [from, to], inExec(0, moved))];
  const checkAtomic = (reply: Reply): string | null => {
    const [copied, deleted] = [replyCount(replyAt(reply, 0)), replyCount(replyAt(reply, 1))];
    return copied === deleted ? null : `copied ${copied}, then deleted ${deleted}`;
  };
  return write('exec of copy and del', buildExec(commands), { lines, checkAtomic });
};

const deleteAll = (hashTag: string) =>
  buildCommand(
    'del',
    KEYS.map((key) => hashTag + key),
  );

const recreate: OperationGenerator = (workload) => {
  const [hashTag, key, value] = [randomTag(workload), workload.pick(KEYS), workload.paddedValue()];
  const fields = FIELDS.flatMap((field) => [field, value]);
  const commands = [deleteAll(hashTag), buildCommand('hset', [hashTag + key, ...fields])];
  const lines = [
    line(
      hashTag,
      'set',
      [key],
      inExec(1, () => ({ applied: true })),
    ),
  ];
  return write('recreation of a renamed hash', buildExec(commands), { lines });
};

const remove: OperationGenerator = (workload) => {
  const hashTag = randomTag(workload);
  const checkAtomic = (reply: Reply): string | null =>
    (replyCount(reply) ?? 0) > 1 ? `the hash existed at ${replyCount(reply)} keys` : null;
  const lines = [line(hashTag, 'del', [], moved)];
  return write('del of a renamed hash', deleteAll(hashTag), { lines, checkAtomic });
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

const locate = (hashTag: string): Operation => {
  const commands = KEYS.map((key) => buildCommand('hgetall', [hashTag + key]));
  const out = (reply: Reply): HistoryOut | null =>
    isArrayReply(reply) ? { value: parseLocation(reply).location } : null;
  return write('exec of hgetall', buildExec(commands), {
    lines: [line(hashTag, 'get', [], out)],
    checkAtomic: (reply) => (isArrayReply(reply) ? parseLocation(reply).problem : null),
  });
};

const RENAME_MIX: Mix = [
  [25, rename],
  [35, renamenx],
  [60, copyAndDelete],
  [70, recreate],
  [74, remove],
  [100, (workload) => locate(randomTag(workload))],
];

export const renames: OperationGenerator = (workload) => workload.sample(RENAME_MIX);

export const locateAllRenamed = (): Operation[] =>
  Array.from({ length: TAGS }, (_, index) => locate(`{m${index}}`));
