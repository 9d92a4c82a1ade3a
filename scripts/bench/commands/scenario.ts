/** Looks for performance cliffs: times every command family, directly and from a script. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import type { Plain } from '../../../test/redis/support/resp-client.js';
import { FOUR_SHARDS } from '../../lib/cluster.js';
import { waitUntilIdle } from '../../lib/process.js';
import { type CommandArgs, isError } from '../resp-client.js';
import { type RespServer, startRedis, startRkv } from '../resp-servers.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { type CommandCase, commandCases, dataset, KEY_PREFIX, WORK_KEY } from './cases.js';
import { MODES, REFERENCE, reportCommands } from './report.js';
import { timePipeline } from './timing.js';

const DEFAULT_SIZE = 20_000;
const QUICK_SIZE = 1000;
/** The faster run counts, since the first may have to compile code and start a worker. */
const RUNS = 2;
const IDLE_WINDOW_MS = 50;

/** ARGV holds the length of a command, followed by the commands. */
const SCRIPT = `local length, replies = tonumber(ARGV[1]), {}
for i = 2, #ARGV, length do replies[#replies + 1] = redis.call(unpack(ARGV, i, i + length - 1)) end
return replies`;

function asScript(commands: readonly CommandArgs[]): CommandArgs {
  const args = commands.flat();
  const keys = new Set(
    args.filter((arg) => typeof arg === 'string' && arg.startsWith(KEY_PREFIX) && !/\*/.test(arg)),
  );
  return ['EVAL', SCRIPT, keys.size, ...keys, commands[0]!.length, ...args];
}

async function send(socket: Socket, commands: readonly CommandArgs[]) {
  const timed = await timePipeline(socket, commands);
  const error = timed.replies.find(isError);
  assert(error === undefined, `${commands[0]![0]} failed: ${error}`);
  return timed;
}

/** The part of the replies that every system must agree on. */
function comparable(replies: readonly Plain[], { agreement }: CommandCase): Plain {
  if (agreement === undefined) return replies;
  if (agreement === 'success') return null;
  const items = replies[0] as readonly Plain[];
  return agreement === 'count' ? items.length : items.toSorted();
}

async function commandsOf(socket: Socket, { commands, dumpOf }: CommandCase) {
  if (dumpOf === undefined) return commands;
  const { replies } = await send(socket, [['DUMP', dumpOf]]);
  return [[...commands[0]!, Buffer.from(replies[0] as string, 'latin1')]];
}

async function measureCase(socket: Socket, each: CommandCase, runs: number): Promise<Sample> {
  const commands = await commandsOf(socket, each);
  const reset = each.copyOf ? ['COPY', each.copyOf, WORK_KEY, 'REPLACE'] : ['DEL', WORK_KEY];
  const digest = createHash('sha1');
  const metrics: Record<string, number> = {};
  for (const mode of MODES) {
    const isDirect = mode === 'ms direct';
    const durations: number[] = [];
    while (durations.length < runs) {
      await send(socket, [reset]);
      const { ms, replies } = await send(socket, isDirect ? commands : [asScript(commands)]);
      durations.push(ms);
      digest.update(JSON.stringify(comparable(isDirect ? replies : (replies[0] as Plain[]), each)));
    }
    metrics[mode] = Math.min(...durations);
  }
  return { workload: each.name, metrics, replyDigest: digest.digest('hex') };
}

const measureOn = (start: (context: BenchContext) => Promise<RespServer>) =>
  async function* (context: BenchContext): AsyncGenerator<Sample> {
    const { scope, quick, keys: size = quick ? QUICK_SIZE : DEFAULT_SIZE } = context;
    const cases = commandCases(size).filter(({ name }) => context.cases.test(name));
    assert(cases.length > 0, '--cases matches no case.');
    const server = await start(context);
    const socket = connect({ host: '127.0.0.1', port: server.port, noDelay: true });
    scope.defer(() => socket.destroy());
    for (const commands of dataset(size)) await send(socket, commands);
    await server.settle();
    for (const each of cases) {
      const sample = await measureCase(socket, each, quick ? 1 : RUNS);
      await waitUntilIdle(server.pids, IDLE_WINDOW_MS);
      yield sample;
    }
  };

export const COMMAND_SCENARIO: Scenario = {
  name: 'commands',
  releaseParts: [{ flags: "--cases '^(HKEYS|COPY|RENAME|ZREMRANGEBYSCORE) '" }],
  description: 'every command family on large, realistic data, directly and from a script',
  requires: ['redis-cli', 'redis-server'],
  // Each case is repeated within the round.
  defaultRounds: 1,
  run: measureOn(startRkv),
  references: [
    { name: '4 shards', run: measureOn((context) => startRkv(context, FOUR_SHARDS)) },
    { name: REFERENCE, run: measureOn(startRedis) },
  ],
  report: reportCommands,
};
