/** CONFIG, FT.CONFIG and their subcommands. */

import { glob } from '../../api/glob.js';
import { mapReply, OK, type Reply, replyByProtocol, toPairs } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { SYNTAX_ERROR } from '../../kv/handler/errors.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import { SECRET_NAME } from '../../server/auth/audit-target.js';
import type { LocalCall } from '../registry.js';
import { failure, MAX_NAMES, TOO_MANY_NAMES, text } from './replies.js';
import { container, NODE_LOCAL_NOTE } from './spec-builders.js';

const MAX_PATTERNS_BYTES = 64 * 1024;

function configGet({ args, context }: LocalCall): Reply {
  if (args.length > MAX_NAMES) return TOO_MANY_NAMES;
  if (args.reduce((bytes, { length }) => bytes + length, 0) > MAX_PATTERNS_BYTES)
    return failure(`ERR the patterns exceed ${MAX_PATTERNS_BYTES} bytes in total`);
  const patterns = args.map((pattern) => glob(pattern, true));
  const found = context.settings.find((name) => patterns.some((matches) => matches(name)));
  const items = found.flatMap(([name, value]) => {
    // Clients look a setting up under the spelling that they asked for.
    const index = patterns.findIndex((matches) => matches(name));
    const asked = toByteKey(arg(args, index));
    return [text(asked.toLowerCase() === name ? asked : name), text(value)];
  });
  return mapReply(items);
}

async function configSet({ args, client, context }: LocalCall): Promise<Reply> {
  if (args.length % 2 !== 0) return SYNTAX_ERROR.reply;
  const errorMessage = await context.settings.set(client.caller.user, toPairs(args.map(toByteKey)));
  return errorMessage === null ? OK : failure(errorMessage);
}

export const CONFIG = container({
  name: 'config',
  group: 'server',
  since: '2.0.0',
  helpSince: '5.0.0',
  summary: 'A container for configuration commands.',
  defaults: { flags: ['admin', 'noscript', 'loading', 'stale'], differs: NODE_LOCAL_NOTE },
  table: {
    'get <pattern> [<pattern> ...]': {
      complexity: 'O(N) with N settings',
      summary: 'Returns settings by name or pattern.',
      differs: `${NODE_LOCAL_NOTE} At most ${MAX_NAMES} patterns.`,
      handle: configGet,
    },
    'set <setting> <value> [<setting> <value> ...]': {
      complexity: 'O(N) with N settings',
      summary: 'Changes settings.',
      differs:
        'Changes [cluster settings](../guide/settings.md), which are durable and apply to all nodes. Encoding thresholds such as ' +
        '`hash-max-listpack-entries` are stored but have no effect.',
      // Includes settings that rkv lacks, such as `masterauth`, which tools still try to set.
      secrets: (args) =>
        args.flatMap((arg, i) => (SECRET_NAME.test(optionToken(arg)) ? [i + 1] : [])),
      isBarrier: true,
      handle: configSet,
    },
    resetstat: {
      summary: 'Resets the INFO counters.',
      handle({ context }) {
        context.stats.reset(context.clock.monotonic(), context.node.localStats().expiredKeys);
        context.aclLog.counts.clear();
        context.clients.accepted = 0;
        context.clients.rejected = 0;
        context.registry.resetStats();
        return OK;
      },
    },
    rewrite: {
      since: '2.8.0',
      summary: 'Always fails: rkv has no Redis configuration file.',
      differs: 'Always fails. `CONFIG SET` is already durable.',
      handle: () => failure('ERR The server is running without a config file'),
    },
  },
});

const DEFAULT_DIALECT = 'DEFAULT_DIALECT';
const DIALECT_SETTING = 'search-default-dialect';

/** RediSearch's own command for its settings, which Redis 8 also has in CONFIG. */
export const SEARCH_CONFIG = container({
  name: 'ft.config',
  group: 'server',
  since: '8.0.0',
  summary: 'A container for the settings of search.',
  defaults: { flags: ['admin', 'noscript'], differs: `The only option is ${DEFAULT_DIALECT}.` },
  table: {
    'get <option>': {
      summary: 'Returns an option, or all for `*`.',
      handle({ args, context }) {
        const isAsked = ['*', DEFAULT_DIALECT].includes(optionToken(args[0]));
        const pairs = context.settings
          .find((name) => isAsked && name === DIALECT_SETTING)
          .map(([, value]) => [DEFAULT_DIALECT, text(value)]);
        return replyByProtocol(pairs, mapReply(pairs.flat()));
      },
    },
    'set <option> <value>': {
      summary: 'Changes an option on all nodes.',
      isBarrier: true,
      async handle({ args, client, context }) {
        if (optionToken(args[0]) !== DEFAULT_DIALECT) return failure('Invalid option');
        const change = [DIALECT_SETTING, toByteKey(arg(args, 1))] as const;
        const errorMessage = await context.settings.set(client.caller.user, [change]);
        return errorMessage === null ? OK : failure(errorMessage);
      },
    },
  },
});
