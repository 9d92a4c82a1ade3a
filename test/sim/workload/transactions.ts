/**
 * Single-shard transactions: EXECs (some with WATCH) that append to and read lists such as `{g0}a`,
 * and counters in two hashes that always change together.
 */
import { isArrayReply, type Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { ListStep } from '../../../src/tools/verify/list-append.js';
import {
  buildCommand,
  buildExec,
  deletedOut,
  inExec,
  type Line,
  type ListObservation,
  latin1,
  numberOut,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyFields,
  replyValue,
  replyValues,
  watchCounter,
  write,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

const TAGS = 3;
const LISTS = ['a', 'b', 'c'];

const randomTag = (workload: Workload): string => `{g${workload.below(TAGS)}}`;
const randomListKey = (workload: Workload, hashTag: string): string =>
  hashTag + workload.pick(LISTS);

// Lists.

/** List `a` is a string of separated elements. The others are real lists. */
const isString = (key: string): boolean => key.endsWith('a');
const SEPARATOR = ';';
const parseList = (reply: Reply | undefined): readonly string[] | null => {
  const value = replyValue(reply);
  return value === undefined ? replyValues(reply) : (value ?? '').split(SEPARATOR).slice(0, -1);
};

/** One command of a transaction and its step in the list-append history. */
interface ListCommand {
  readonly command: Command;
  readonly step: (reply: Reply | undefined) => ListStep;
}

function appendTo(workload: Workload, key: string): ListCommand {
  const element = workload.uniqueValue();
  const command = isString(key)
    ? buildCommand('append', [key, element + SEPARATOR])
    : buildCommand('rpush', [key, element]);
  return { command, step: () => ({ kind: 'append', key, element }) };
}

const readCommand = (key: string): ListCommand => ({
  command: isString(key) ? buildCommand('get', [key]) : buildCommand('lrange', [key, '0', '-1']),
  step: (reply) => ({ kind: 'read', key, list: parseList(reply) }),
});

const randomCommands = (workload: Workload, hashTag: string): ListCommand[] =>
  Array.from({ length: 1 + workload.below(4) }, () => {
    const key = randomListKey(workload, hashTag);
    return workload.below(5) < 3 ? appendTo(workload, key) : readCommand(key);
  });

const observeExec =
  (listCommands: readonly ListCommand[], before: readonly ListStep[] = []) =>
  (reply: Reply | undefined): ListObservation => ({
    steps: [...before, ...listCommands.map(({ step }, index) => step(replyAt(reply, index)))],
    aborted: reply !== undefined && !isArrayReply(reply),
  });

const execLists: OperationGenerator = (workload) => {
  const listCommands = randomCommands(workload, randomTag(workload));
  const command = buildExec(listCommands.map((listCommand) => listCommand.command));
  return write('exec', command, { lists: observeExec(listCommands) });
};

const observeSingle =
  ({ step }: ListCommand) =>
  (reply: Reply | undefined): ListObservation => ({
    steps: [step(reply)],
    aborted: false,
  });

const appendAlone: OperationGenerator = (workload) => {
  const listCommand = appendTo(workload, randomListKey(workload, randomTag(workload)));
  return write('append to a list', listCommand.command, { lists: observeSingle(listCommand) });
};

const readList = (key: string): Operation => {
  const listCommand = readCommand(key);
  return read('get of a list', listCommand.command, { lists: observeSingle(listCommand) });
};

/** WATCH, GET, MULTI … EXEC. If EXEC succeeds, the GET counts as a read within the transaction. */
const watchList: OperationGenerator = (workload) => {
  const hashTag = randomTag(workload);
  const key = randomListKey(workload, hashTag);
  let revision = 0;
  let seen: readonly string[] | null = null;
  const exec = (): Operation => {
    const listCommands = [appendTo(workload, key), ...randomCommands(workload, hashTag)];
    const watched = [{ database: 0, key: latin1(key), revision }];
    const command = buildExec(
      listCommands.map((listCommand) => listCommand.command),
      watched,
    );
    return write('exec with watch', command, {
      lists: observeExec(listCommands, [{ kind: 'read', key, list: seen }]),
      onReply: watchCounter,
    });
  };
  const readWatched = (): Operation => ({
    ...readList(key),
    onReply: (reply) => {
      seen = parseList(reply);
      workload.setFollowUp(exec);
      return null;
    },
  });
  return read('rev', buildCommand('rkv.revision', [key]), {
    onReply: (reply) => {
      revision = replyCount(replyAt(reply, 0)) ?? 0;
      workload.setFollowUp(readWatched);
      return null;
    },
  });
};

// Counters that always change together.

const COUNTERS = [
  ['h', 'x'],
  ['h', 'y'],
  ['i', 'x'],
] as const;

/** Describes a mismatch among the known values, or returns null. */
function findMismatch(values: readonly (string | null | undefined)[]): string | null {
  const defined = values.filter((value) => value !== undefined);
  return new Set(defined).size <= 1
    ? null
    : `counters that change together differ: ${defined.join(', ')}`;
}

const counterLine = (
  hashTag: string,
  index: number,
  op: string,
  args: string[],
  out: Line['out'],
): Line => {
  const [hash, field] = COUNTERS[index] as (typeof COUNTERS)[number];
  return { op, key: `${hashTag}${hash}/${field}`, args, out };
};

const add: OperationGenerator = (workload) => {
  const [hashTag, by] = [randomTag(workload), String(1 + workload.below(9))];
  const commands = COUNTERS.map(([hash, field]) =>
    buildCommand('hincrby', [hashTag + hash, field, by]),
  );
  const lines = COUNTERS.map((_, index) =>
    counterLine(hashTag, index, 'incr', [by], inExec(index, numberOut)),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch(COUNTERS.map((_, index) => replyCount(replyAt(reply, index))?.toString()));
  return write('exec of hincrby', buildExec(commands), { lines, checkAtomic });
};

const remove: OperationGenerator = (workload) => {
  const hashTag = randomTag(workload);
  const commands = [buildCommand('del', [`${hashTag}h`]), buildCommand('del', [`${hashTag}i`])];
  const lines = [0, 0, 1].map((replyIndex, index) =>
    counterLine(hashTag, index, 'del', [], inExec(replyIndex, deletedOut)),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch([0, 1].map((index) => replyCount(replyAt(reply, index))?.toString()));
  return write('exec of del', buildExec(commands), { lines, checkAtomic });
};

const valueOut = (value: string | null | undefined): HistoryOut =>
  value === undefined ? {} : { value };

const readBothHashes: OperationGenerator = (workload) => {
  const hashTag = randomTag(workload);
  const commands = COUNTERS.map(([hash, field]) => buildCommand('hget', [hashTag + hash, field]));
  const lines = COUNTERS.map((_, index) =>
    counterLine(
      hashTag,
      index,
      'get',
      [],
      inExec(index, (reply) => valueOut(replyValue(reply))),
    ),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch(COUNTERS.map((_, index) => replyValue(replyAt(reply, index))));
  return write('exec of hget', buildExec(commands), { lines, checkAtomic });
};

const readFirstHash = (hashTag: string): Operation => {
  const fieldValue = (reply: Reply, field: string): string | null | undefined => {
    const found = replyFields(reply);
    return found === null ? undefined : (found.get(field) ?? null);
  };
  const lines = ['x', 'y'].map((field, index) =>
    counterLine(hashTag, index, 'get', [], (reply) => valueOut(fieldValue(reply, field))),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch([fieldValue(reply, 'x'), fieldValue(reply, 'y')]);
  return read('hgetall', buildCommand('hgetall', [`${hashTag}h`]), {
    lines,
    checkAtomic,
  });
};

const TRANSACTION_MIX: Mix = [
  [30, execLists],
  [40, appendAlone],
  [52, (workload) => readList(randomListKey(workload, randomTag(workload)))],
  [64, watchList],
  [80, add],
  [86, remove],
  [93, readBothHashes],
  [100, (workload) => readFirstHash(randomTag(workload))],
];

export const transactions: OperationGenerator = (workload) => workload.sample(TRANSACTION_MIX);

export const readAllTransactionKeys = (): Operation[] =>
  Array.from({ length: TAGS }, (_, index) => `{g${index}}`).flatMap((hashTag) => [
    ...LISTS.map((name) => readList(hashTag + name)),
    readFirstHash(hashTag),
  ]);
