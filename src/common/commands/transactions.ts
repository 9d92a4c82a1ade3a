/** The spec of `exec`. Its encoding is in `exec.ts`. */
import { EXEC_CODE } from './exec.js';
import type { CommandSpec } from './spec.js';

export const TRANSACTION_SPECS: readonly CommandSpec[] = [
  {
    name: 'exec',
    code: EXEC_CODE,
    access: 'write',
    positionals: [{ name: 'plan', type: 'bytes' }],
    tail: [{ name: 'argument', type: 'bytes' }],
    tailMin: 0,
    nests: true,
    routing: 'atomic',
    merge: 'only',
    reads: 'meta',
    grows: true,
    help: 'Runs commands on keys of one shard as one (list), or none if a key changed (null).',
  },
];
