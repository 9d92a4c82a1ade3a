/** HyperLogLogs (Redis documentation, group "hyperloglog"). */

import { commandCode } from '../../../common/commands/table.js';
import { BUDGET_FAILURES } from '../errors.js';
import { ONE_KEY } from './key-positions.js';
import { ok, writeInteger } from './replies.js';
import type { DataSpec } from './spec.js';

const PFADD = commandCode('pfadd');
const PFCOUNT = commandCode('pfcount');
const PFMERGE = commandCode('pfmerge');

const DATA = { kind: 'data', group: 'hyperloglog', since: '2.8.9' } as const;
const ONE_SHARD = 'All keys in one shard.';

export const HYPERLOGLOG_SPECS: readonly DataSpec[] = [
  {
    ...DATA,
    name: 'pfadd',
    arity: -2,
    flags: ['write', 'denyoom', 'fast'],
    keys: { ...ONE_KEY, flags: ['RW', 'INSERT'] },
    acl: ['@write', '@hyperloglog', '@fast'],
    complexity: 'O(1) for each element',
    summary: 'Counts elements in a HyperLogLog.',
    translate: (args, database) => ({ code: PFADD, database, args }),
    writeReply: writeInteger,
    failures: BUDGET_FAILURES,
  },
  {
    ...DATA,
    name: 'pfcount',
    arity: -2,
    flags: ['readonly'],
    keys: { first: 1, last: -1, step: 1, flags: ['RO', 'ACCESS'] },
    acl: ['@read', '@hyperloglog', '@slow'],
    complexity: 'O(N) with N keys',
    summary: 'Returns about how many distinct elements HyperLogLogs have seen.',
    differs: `${ONE_SHARD} The count is not kept in the value, so GET may differ in bytes 8 to 15.`,
    translate: (args, database) => ({ code: PFCOUNT, database, args }),
    writeReply: writeInteger,
    failures: BUDGET_FAILURES,
  },
  {
    ...DATA,
    name: 'pfmerge',
    arity: -2,
    flags: ['write', 'denyoom'],
    keys: {
      first: 1,
      last: -1,
      step: 1,
      flags: ['RW', 'ACCESS', 'INSERT'],
      otherKeyFlags: ['RO', 'ACCESS'],
    },
    acl: ['@write', '@hyperloglog', '@slow'],
    complexity: 'O(N) with N keys',
    summary: 'Adds what HyperLogLogs have seen to the first one.',
    differs: ONE_SHARD,
    translate: (args, database) => ({ code: PFMERGE, database, args }),
    writeReply: (_reply, out) => ok(out),
    failures: BUDGET_FAILURES,
  },
];
