/**
 * Transactions within and across shards: EXECs (some with WATCH) that append to and read lists,
 * counters in two hashes that always change together, and bank transfers.
 */

import { isArrayReply, type Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import type { ListStep } from '../../../src/test-tools/verify/list-append.js';
import { bank } from './bank.js';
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

/** Keys without a hash tag are spread over the shards. */
const PREFIXES = ['{g0}', 'g1', 'g2'];
const LISTS = ['a', 'b', 'c', 'd'];
/** These lists are strings of separated elements. The others are real lists. */
const STRING_LISTS = ['a', 'd'];

const randomPrefix = (workload: Workload): string => workload.pick(PREFIXES);
const randomListKey = (workload: Workload, prefix: string): string => prefix + workload.pick(LISTS);

// Lists.

const isString = (key: string): boolean => STRING_LISTS.includes(key.slice(-1));
const SEPARATOR = ';';
const parseList = (reply: Reply | undefined): readonly string[] | null => {
  const value = replyValue(reply);
  return value === undefined ? replyValues(reply) : (value ?? '').split(SEPARATOR).slice(0, -1);
};

/** One command of a transaction and its step in the list-append history. */
export interface ListCommand {
  readonly command: Command;
  readonly step: (reply: Reply | undefined) => ListStep;
}

export function appendTo(workload: Workload, key: string): ListCommand {
  const element = workload.uniqueValue();
  const command = isString(key)
    ? buildCommand('append', [key, element + SEPARATOR])
    : buildCommand('rpush', [key, element]);
  return { command, step: () => ({ kind: 'append', key, element }) };
}

export const readCommand = (key: string): ListCommand => ({
  command: isString(key) ? buildCommand('get', [key]) : buildCommand('lrange', [key, '0', '-1']),
  step: (reply) => ({ kind: 'read', key, list: parseList(reply) }),
});

const randomCommands = (workload: Workload, prefix: string): ListCommand[] =>
  Array.from({ length: 1 + workload.below(4) }, () => {
    const key = randomListKey(workload, prefix);
    return workload.below(5) < 3 ? appendTo(workload, key) : readCommand(key);
  });

export const observeExec =
  (listCommands: readonly ListCommand[], before: readonly ListStep[] = []) =>
  (reply: Reply | undefined): ListObservation => ({
    steps: [...before, ...listCommands.map(({ step }, index) => step(replyAt(reply, index)))],
    aborted: reply !== undefined && !isArrayReply(reply),
  });

const execLists: OperationGenerator = (workload) => {
  const listCommands = randomCommands(workload, randomPrefix(workload));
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
  const listCommand = appendTo(workload, randomListKey(workload, randomPrefix(workload)));
  return write('append to a list', listCommand.command, { lists: observeSingle(listCommand) });
};

export const readList = (key: string): Operation => {
  const listCommand = readCommand(key);
  return read('get of a list', listCommand.command, { lists: observeSingle(listCommand) });
};

/** Unlike an EXEC, this takes no locks. */
const readStringLists: OperationGenerator = (workload) => {
  const prefix = randomPrefix(workload);
  const keys = STRING_LISTS.map((name) => prefix + name);
  return read('mget of lists', buildCommand('mget', keys), {
    lists: observeExec(keys.map(readCommand)),
  });
};

/** WATCH, GET, MULTI … EXEC. If EXEC succeeds, the GET counts as a read within the transaction. */
const watchList: OperationGenerator = (workload) => {
  const prefix = randomPrefix(workload);
  const key = randomListKey(workload, prefix);
  let revision = 0;
  let seen: readonly string[] | null = null;
  const exec = (): Operation => {
    const listCommands = [appendTo(workload, key), ...randomCommands(workload, prefix)];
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
  prefix: string,
  index: number,
  op: string,
  args: string[],
  out: Line['out'],
): Line => {
  const [hash, field] = COUNTERS[index] as (typeof COUNTERS)[number];
  return { op, key: `${prefix}${hash}/${field}`, args, out };
};

const add: OperationGenerator = (workload) => {
  const [prefix, by] = [randomPrefix(workload), String(1 + workload.below(9))];
  const commands = COUNTERS.map(([hash, field]) =>
    buildCommand('hincrby', [prefix + hash, field, by]),
  );
  const lines = COUNTERS.map((_, index) =>
    counterLine(prefix, index, 'incr', [by], inExec(index, numberOut)),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch(COUNTERS.map((_, index) => replyCount(replyAt(reply, index))?.toString()));
  return write('exec of hincrby', buildExec(commands), { lines, checkAtomic });
};

const remove: OperationGenerator = (workload) => {
  const prefix = randomPrefix(workload);
  const commands = [buildCommand('del', [`${prefix}h`]), buildCommand('del', [`${prefix}i`])];
  const lines = [0, 0, 1].map((replyIndex, index) =>
    counterLine(prefix, index, 'del', [], inExec(replyIndex, deletedOut)),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch([0, 1].map((index) => replyCount(replyAt(reply, index))?.toString()));
  return write('exec of del', buildExec(commands), { lines, checkAtomic });
};

const valueOut = (value: string | null | undefined): HistoryOut =>
  value === undefined ? {} : { value };

const readBothHashes: OperationGenerator = (workload) => {
  const prefix = randomPrefix(workload);
  const commands = COUNTERS.map(([hash, field]) => buildCommand('hget', [prefix + hash, field]));
  const lines = COUNTERS.map((_, index) =>
    counterLine(
      prefix,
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

const readFirstHash = (prefix: string): Operation => {
  const fieldValue = (reply: Reply, field: string): string | null | undefined => {
    const found = replyFields(reply);
    return found === null ? undefined : (found.get(field) ?? null);
  };
  const lines = ['x', 'y'].map((field, index) =>
    counterLine(prefix, index, 'get', [], (reply) => valueOut(fieldValue(reply, field))),
  );
  const checkAtomic = (reply: Reply): string | null =>
    findMismatch([fieldValue(reply, 'x'), fieldValue(reply, 'y')]);
  return read('hgetall', buildCommand('hgetall', [`${prefix}h`]), {
    lines,
    checkAtomic,
  });
};

const TRANSACTION_MIX: Mix = [
  [20, bank],
  [42, execLists],
  [49, readStringLists],
  [55, appendAlone],
  [63, (workload) => readList(randomListKey(workload, randomPrefix(workload)))],
  [73, watchList],
  [85, add],
  [89, remove],
  [94, readBothHashes],
  [100, (workload) => readFirstHash(randomPrefix(workload))],
];

export const transactions: OperationGenerator = (workload) => workload.sample(TRANSACTION_MIX);

export const readAllTransactionKeys = (): Operation[] =>
  PREFIXES.flatMap((prefix) => [
    ...LISTS.map((name) => readList(prefix + name)),
    readFirstHash(prefix),
  ]);
