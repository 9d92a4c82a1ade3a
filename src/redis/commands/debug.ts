/** DEBUG and its subcommands. */

import { glob } from '../../api/glob.js';
import { OK, type Reply, unwrapReply } from '../../api/reply.js';
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { sleep } from '../../common/clock.js';
import { optionToken } from '../../kv/spec/args.js';
import type { LocalCall, LocalSpec } from '../registry.js';
import { failure, wrongArgumentsText } from './replies.js';
import { container } from './spec-builders.js';

const NOT_ENABLED =
  'ERR DEBUG command not allowed. Start the node with --enable-debug-command if this is a test.';
const MAX_SLEEP_SECONDS = 60;

const numberArg = ({ args }: LocalCall): number => Number(toByteKey(args[1] ?? EMPTY_BYTES));

/** Redis does not list these as subcommands, so DEBUG dispatches them, with their name in `args`. */
const { subcommands, ...DEBUG } = container({
  name: 'debug',
  group: 'server',
  since: '1.0.0',
  summary: 'Testing commands. Requires --enable-debug-command.',
  table: {
    'sleep <seconds>': {
      summary: 'Blocks this connection.',
      async handle(call) {
        const seconds = numberArg(call);
        if (!(seconds >= 0 && seconds <= MAX_SLEEP_SECONDS))
          return failure('ERR value is not a valid float or out of range');
        await sleep(call.context.clock, seconds * 1000);
        return OK;
      },
    },
    'object <key>': {
      summary: 'Describes a value.',
      async handle({ args: [, key = EMPTY_BYTES], client, execute }) {
        const inspect = async <Shape extends Reply>(name: string) =>
          unwrapReply<Shape | null>(
            await execute({ name, database: client.database, args: [key] }),
          );
        const encoding = await inspect<Uint8Array>('object|encoding');
        const size = await inspect<number>('memory|usage');
        if (encoding === null || size === null) return failure('ERR no such key');
        return `Value at:0x0 refcount:1 encoding:${toByteKey(encoding)} serializedlength:${size} lru:0 lru_seconds_idle:0`;
      },
    },
    // Checks that the glob matcher terminates quickly.
    'stringmatch-len <length> <pattern>': {
      summary: 'Matches a pattern against a long string.',
      handle(call) {
        glob(call.args[2] ?? EMPTY_BYTES)('a'.repeat(Math.min(numberArg(call) || 0, 1024 * 1024)));
        return OK;
      },
    },
  },
});

/** The subset of DEBUG that Redis test suites need. */
export const DEBUG_SPEC: LocalSpec = {
  ...DEBUG,
  kind: 'local',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  differs:
    'Has only SLEEP, OBJECT and STRINGMATCH-LEN. SLEEP blocks this connection, not the node.',
  isBarrier: true,
  handle(call) {
    if (!call.context.debugCommand) return failure(NOT_ENABLED);
    const token = optionToken(call.args[0]);
    const found = subcommands.find(({ name }) => name.toUpperCase() === token);
    return found?.kind === 'local'
      ? found.handle(call)
      : failure(wrongArgumentsText('DEBUG', token));
  },
};
