/**
 * Flushes a database of its own, while other clients rewrite, rename and read its keys.
 *
 * The database is either empty, or has one generation of keys in all shards, which share one value. The
 * checker models that value as a register, and a flush as its deletion. A key that outlives a flush, or
 * one that is written after it and then lost, shows as a mixed or incomplete generation.
 */
import { isArrayReply, isErrorReply, type Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import {
  buildCommand,
  buildExec,
  itemOut,
  type Line,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyFields,
  replyItems,
  replyValue,
  write,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

const DATABASE = 3;
const REGISTER = 'flushed database';
/** Every generation has these strings. They are in the first and the last shard. */
const STRINGS = ['{b}fixed', '{a}fixed'];
/** It also has one hash, at one of these keys. There is one in each quarter of the slots. */
const PLACES = ['{b}moving', '{c}moving', '{d}moving', '{a}moving'];
const FIELDS = Array.from({ length: 12 }, (_, index) => `f${index}`);
const GENERATION_KEYS = STRINGS.length + 1;

const inDatabase = (name: string, ...args: string[]): Command => buildCommand(name, args, DATABASE);
const line = (op: string, args: readonly string[], out: Line['out']): Line[] => [
  { op, key: REGISTER, args, out },
];
const applied = (reply: Reply): HistoryOut | null =>
  isErrorReply(reply) ? null : { applied: true };

/** Runs each argument as a command. The loop exceeds a tiny budget. */
const SCRIPT = `
for _, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  redis.call(unpack(words))
end
for i = 1, 300 * #ARGV do end
return 1`;

function inTransaction(workload: Workload, commands: readonly string[][]): Command {
  if (workload.below(3) === 0)
    return inDatabase('eval', SCRIPT, '0', ...commands.map((words) => words.join(' ')));
  return buildExec(commands.map(([name = '', ...args]) => inDatabase(name, ...args)));
}

const flush: OperationGenerator = (workload) => {
  const command =
    workload.below(3) > 0 ? inDatabase('flushdb') : inTransaction(workload, [['flushdb']]);
  return write('flushdb', command, { lines: line('del', [], () => ({})) });
};

/** Writes a new generation, after removing the old one in this way. */
const replace =
  (name: string, removal: readonly string[][]): OperationGenerator =>
  (workload) => {
    const value = workload.uniqueValue();
    const commands = [
      ...removal,
      ['mset', ...STRINGS.flatMap((key) => [key, value])],
      ['hset', workload.pick(PLACES), ...FIELDS.flatMap((field) => [field, value])],
    ];
    return write(name, inTransaction(workload, commands), { lines: line('set', [value], applied) });
  };

/** Fails if the hash is elsewhere. Either way, the register keeps its value. */
const rename: OperationGenerator = (workload) => {
  const command = inDatabase('renamenx', workload.pick(PLACES), workload.pick(PLACES));
  return write('rename in a flushed database', command, {});
};

const getOne: OperationGenerator = (workload) =>
  read('get in a flushed database', inDatabase('get', workload.pick(STRINGS)), {
    lines: line('get', [], itemOut),
  });

const getStrings: OperationGenerator = () =>
  read('mget in a flushed database', inDatabase('mget', ...STRINGS), {
    lines: line('get', [], (reply) => itemOut(replyAt(reply, 0) ?? reply)),
    checkAtomic: (reply) => {
      const [first, last] = STRINGS.map((_, i) => replyValue(replyAt(reply, i)));
      return first === last ? null : `the strings are ${first} and ${last}`;
    },
  });

const countKeys: OperationGenerator = () =>
  read('dbsize of a flushed database', inDatabase('dbsize'), {
    checkAtomic: (reply) =>
      [null, 0, GENERATION_KEYS].includes(replyCount(reply)) ? null : `DBSIZE is ${reply}`,
  });

/** Describes what is wrong with the reply of `readFlushedDatabase`, or returns null. */
function findMixture(reply: Reply): string | null {
  if (!isArrayReply(reply)) return null;
  const [count, strings, ...hashes] = reply;
  const found = [
    ...(replyItems(strings) ?? []).map(replyValue).filter((value) => value !== null),
    ...hashes.flatMap((hash) => [...(replyFields(hash)?.values() ?? [])]),
  ];
  const isEmpty = found.length === 0 && replyCount(count) === 0;
  const isWhole =
    found.length === STRINGS.length + FIELDS.length &&
    new Set(found).size === 1 &&
    replyCount(count) === GENERATION_KEYS;
  return isEmpty || isWhole ? null : `${replyCount(count)} keys have the values ${found}`;
}

export const readFlushedDatabase = (): Operation => {
  const commands = [
    inDatabase('dbsize'),
    inDatabase('mget', ...STRINGS),
    ...PLACES.map((key) => inDatabase('hgetall', key)),
  ];
  const out = (reply: Reply): HistoryOut | null =>
    isArrayReply(reply) ? itemOut(replyAt(reply[1], 0) as Reply) : null;
  return write('exec that reads a flushed database', buildExec(commands), {
    lines: line('get', [], out),
    checkAtomic: findMixture,
  });
};

const MIX: Mix = [
  [15, flush],
  [25, replace('write after a flush', [['set', '{c}dropped', '1'], ['flushdb']])],
  [45, replace('write in a flushed database', [['del', ...PLACES]])],
  [65, rename],
  [75, getOne],
  [82, getStrings],
  [92, countKeys],
  [100, readFlushedDatabase],
];

/** Usually stays with this database for the client's next operation, so that its clients overlap. */
export const flushes: OperationGenerator = (workload) => {
  if (workload.below(4) > 0) workload.setFollowUp(flushes);
  return workload.sample(MIX);
};
