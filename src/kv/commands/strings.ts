/** String commands. */
import { STRING } from '../txn/txn.js';
import { arg } from './args.js';
import { type CommandSpec, ONE_KEY, READ } from './spec.js';

export const STRING_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'get',
    arity: 2,
    flags: ['readonly', 'fast'],
    keys: READ,
    acl: ['@read', '@string', '@fast'],
    group: 'string',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Returns the value of a key.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return key.holds(STRING) ? key.value() : null;
    },
  },
  {
    name: 'append',
    arity: 3,
    flags: ['write', 'denyoom', 'fast'],
    keys: { ...ONE_KEY, flags: ['RW', 'INSERT'] },
    acl: ['@write', '@string', '@fast'],
    group: 'string',
    since: '2.0.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Appends to the value of a key.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      key.patchString(key.size, arg(args, 1));
      return key.size;
    },
  },
];
