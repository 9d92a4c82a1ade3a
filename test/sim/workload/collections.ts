/**
 * Queues, sets and sorted sets over a few member names. The checker treats each member as a key,
 * so a member that is lost, resurrected or popped twice violates linearizability. List order is
 * checked by the transaction workload.
 */
import type { Reply } from '../../../src/api/reply.js';
import {
  buildCommand,
  buildExec,
  deletedOut,
  itemOut,
  type Line,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyFields,
  replyValues,
  write,
} from './operation.js';
import type { Mix, OperationGenerator } from './workload.js';

const QUEUES = ['queue0', 'queue1'];
const SETS = ['set0', 'set2'];
const SORTED_SETS = ['zset0', 'zset1'];
const MEMBERS = ['a', 'b', 'c', 'd', 'e'];
/** The modeled value of a member of a queue or set. */
const PRESENT = '1';

const memberLine = (
  key: string,
  member: string,
  op: string,
  args: string[],
  out: Line['out'],
): Line => ({ op, key: `${key}/${member}`, args, out });

function checkDistinct(members: readonly string[]): string | null {
  return new Set(members).size === members.length ? null : `duplicates in ${members.join(' ')}`;
}

/** Pops one member. An empty reply proves that every member was absent. */
const pop =
  (keys: string[], ...names: string[]): OperationGenerator =>
  (workload) => {
    const [key, name] = [workload.pick(keys), workload.pick(names)];
    const lines = MEMBERS.map((member) =>
      memberLine(key, member, 'del', [], (reply) => {
        const [popped] = replyValues(reply) ?? [];
        if (popped === undefined) return { applied: false };
        return popped === member ? { applied: true } : null;
      }),
    );
    return write(name, buildCommand(name, [key, '1']), { lines, readLike: 'if-empty' });
  };

const remove =
  (keys: string[], name: string, ...options: string[]): OperationGenerator =>
  (workload) => {
    const [key, member] = [workload.pick(keys), workload.pick(MEMBERS)];
    const lines = [memberLine(key, member, 'del', [], deletedOut)];
    return write(name, buildCommand(name, [key, ...options, member]), { lines });
  };

const del: OperationGenerator = (workload) => {
  const key = workload.pick([...QUEUES, ...SETS, ...SORTED_SETS]);
  const out: Line['out'] = (reply) => (replyCount(reply) === 0 ? { applied: false } : {});
  const lines = MEMBERS.map((member) => memberLine(key, member, 'del', [], out));
  return write('del of a collection', buildCommand('del', [key]), { lines });
};

/** Removes an earlier occurrence first, which also shifts the elements around it. */
const enqueue: OperationGenerator = (workload) => {
  const [key, member] = [workload.pick(QUEUES), workload.pick(MEMBERS)];
  const commands = [
    buildCommand('lrem', [key, '0', member]),
    buildCommand(workload.pick(['lpush', 'rpush']), [key, member]),
  ];
  const line: Line = {
    ...memberLine(key, member, 'set', [PRESENT], () => ({ applied: true })),
    impliedArgs: (reply) => [replyCount(replyAt(reply, 0)) === 0 ? 'NX' : 'XX'],
  };
  return write('exec of lrem and push', buildExec(commands), { lines: [line] });
};

const sadd: OperationGenerator = (workload) => {
  const [key, member] = [workload.pick(SETS), workload.pick(MEMBERS)];
  const lines = [memberLine(key, member, 'set', [PRESENT, 'NX'], deletedOut)];
  return write('sadd', buildCommand('sadd', [key, member]), { lines });
};

const smove: OperationGenerator = (workload) => {
  const [from, member] = [workload.pick(SETS), workload.pick(MEMBERS)];
  const to = workload.pick(SETS.filter((key) => key !== from));
  const lines = [
    memberLine(from, member, 'del', [], deletedOut),
    memberLine(to, member, 'set', [PRESENT], (reply) => (replyCount(reply) === 1 ? {} : null)),
  ];
  return write('smove', buildCommand('smove', [from, to, member]), { lines });
};

const zincrby: OperationGenerator = (workload) => {
  const [key, member] = [workload.pick(SORTED_SETS), workload.pick(MEMBERS)];
  const by = String(1 + workload.below(9));
  const lines = [memberLine(key, member, 'incr', [by], itemOut)];
  return write('zincrby', buildCommand('zincrby', [key, by, member]), { lines });
};

function readMembers(name: string, key: string, ...args: string[]): Operation {
  const lines = MEMBERS.map((member) =>
    memberLine(key, member, 'get', [], (reply) => ({
      value: replyValues(reply)?.includes(member) ? PRESENT : null,
    })),
  );
  const checkAtomic = (reply: Reply) => checkDistinct(replyValues(reply) ?? []);
  return read(name, buildCommand(name, [key, ...args]), { lines, checkAtomic });
}

const readQueue = (key: string): Operation => readMembers('lrange', key, '0', '-1');
const readSet = (key: string): Operation => readMembers('smembers', key);

/** Reads the score index, whereas ZINCRBY reads the member records. The two must agree. */
function readSortedSet(key: string): Operation {
  const lines = MEMBERS.map((member) =>
    memberLine(key, member, 'get', [], (reply) => ({
      value: replyFields(reply)?.get(member) ?? null,
    })),
  );
  const checkAtomic = (reply: Reply): string | null => {
    const items = replyValues(reply) ?? [];
    const scores = items.filter((_, i) => i % 2 === 1).map(Number);
    if (scores.some((score, i) => score < (scores[i - 1] ?? 0)))
      return `out of order: ${items.join(' ')}`;
    return checkDistinct(items.filter((_, i) => i % 2 === 0));
  };
  return read('zrange', buildCommand('zrange', [key, '0', '-1', 'WITHSCORES']), {
    lines,
    checkAtomic,
  });
}

const COLLECTION_MIX: Mix = [
  [16, enqueue],
  [23, pop(QUEUES, 'lpop', 'rpop')],
  [25, remove(QUEUES, 'lrem', '-1')],
  [32, (workload) => readQueue(workload.pick(QUEUES))],
  [45, sadd],
  [50, pop(SETS, 'spop')],
  [52, remove(SETS, 'srem')],
  [55, smove],
  [62, (workload) => readSet(workload.pick(SETS))],
  [80, zincrby],
  [88, pop(SORTED_SETS, 'zpopmin', 'zpopmax')],
  [90, remove(SORTED_SETS, 'zrem')],
  [97, (workload) => readSortedSet(workload.pick(SORTED_SETS))],
  [100, del],
];

export const collections: OperationGenerator = (workload) => workload.sample(COLLECTION_MIX);

export const readAllCollections = (): Operation[] => [
  ...QUEUES.map(readQueue),
  ...SETS.map(readSet),
  ...SORTED_SETS.map(readSortedSet),
];
