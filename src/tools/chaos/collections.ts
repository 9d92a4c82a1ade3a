/**
 * Runs workload operations on collections. Each type stands in for a string, so the history needs no
 * other model: a list is the concatenation of its elements, a hash or sorted set is a counter in one
 * member, and a set is a flag. Reads fetch the whole collection, so that leftover records show.
 */
import { must } from '../../common/assert.js';
import type { HistoryOut } from '../verify/history.js';
import {
  type CollectionType,
  LIST_ELEMENT_BYTES,
  MEMBER,
  type WorkloadOperation,
} from './operations.js';

/** Sends a command and returns the non-null scalars of its reply as text, in order. */
type Call = (name: string, args: readonly string[]) => Promise<string[]>;

/** Each command's name and its arguments after the key. */
type Commands = Partial<Record<WorkloadOperation['op'], readonly [string, ...string[]]>>;

const COMMANDS: Readonly<Record<CollectionType, (value: string) => Commands>> = {
  list: (value) => ({
    get: ['lrange', '0', '-1'],
    append: ['rpush', value],
    del: ['lpop', '1000000'],
  }),
  set: (value) => ({ get: ['smembers'], set: ['sadd', value], del: ['spop'] }),
  hash: (by) => ({ get: ['hgetall'], incr: ['hincrby', MEMBER, by], del: ['hdel', MEMBER] }),
  zset: (by) => ({
    get: ['zrange', '0', '-1', 'WITHSCORES'],
    incr: ['zincrby', by, MEMBER],
    del: ['zpopmin'],
  }),
};

/** Executes an operation as one command, and reports what the string operation would return. */
export async function executeOnCollection(
  type: CollectionType,
  { op, key, args }: WorkloadOperation,
  call: Call,
): Promise<HistoryOut> {
  const [name, ...rest] = must(COMMANDS[type](args[0] ?? '')[op], `${op} on a ${type}`);
  const items = await call(name, [key, ...rest]);
  switch (op) {
    case 'get': {
      const values = type === 'hash' || type === 'zset' ? items.slice(1) : items;
      return { value: items.length === 0 ? null : values.join('') };
    }
    case 'incr':
      return { value: items.join('') };
    case 'append':
      return { length: Number(items[0]) * LIST_ELEMENT_BYTES };
    default:
      return { applied: items.length > 0 && items[0] !== '0' };
  }
}
