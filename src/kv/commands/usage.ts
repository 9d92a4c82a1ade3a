/** RKV.USAGE, on which `rkv usage` is built. `usage-scan.ts` runs it. */

import { REDIS } from '../access/categories.js';
import { run, scanPrefix } from '../spec/access.js';
import { arg } from '../spec/args.js';
import { type Args, type CommandSpec, rkvCommand } from '../spec/spec.js';
import { boundArg, parseWalk } from './keyspace.js';

export const parseUsage = (args: Args) => ({
  position: parseWalk([arg(args, 0)]).position,
  prefix: boundArg(args, 1),
  separators: boundArg(args, 2),
});

export const USAGE_COMMAND: CommandSpec = {
  name: 'rkv.usage',
  arity: 4,
  ...rkvCommand('readonly'),
  complexity: 'O(N) with N keys examined',
  summary:
    'Returns the next position, and for a page of keys the count and size by type and by prefix, and the largest.',
  usage: 'position prefix separators',
  accesses: (args) => [run(REDIS.memoryUsage), scanPrefix(parseUsage(args).prefix)],
  plan: (args) => ({ kind: 'bucket', bucket: parseUsage(args).position.bucket }),
};
