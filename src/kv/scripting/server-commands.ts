/**
 * The commands that scripts may call although they belong to the Redis API layer instead of the command
 * table. A script has no connection and may run on any node, so their replies depend on neither.
 */
import type { AclCommand } from '../../api/acl-rules.js';
import { type Fields, formatFields, MODULE_FIELDS, REDIS_VERSION } from '../../api/info.js';
import { MAX_KEY_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import { bulk, OK, type Reply } from '../../api/reply.js';
import { formatInteger, parseInteger } from '../../common/decimal.js';
import { REDIS } from '../access/categories.js';
import { KEY_STEPS } from '../handler/budget.js';
import { NOT_AN_INTEGER } from '../handler/errors.js';
import type { Audience, Txn } from '../handler/txn.js';
import { arg, optionToken } from '../spec/args.js';
import { CHANNEL_TOO_LONG } from '../spec/publish-args.js';
import type { Args } from '../spec/spec.js';
import { scriptError } from './replies.js';

export interface ServerCommand extends AclCommand {
  /** Excludes the names of the command and the subcommand. */
  readonly argumentCount: readonly [min: number, max: number];
  run(txn: Txn, args: Args, script: { database: number }): Reply;
}

const INFO_STEPS = 500;
const INFO_SECTIONS: Readonly<Record<string, Fields>> = {
  Server: [
    ['redis_version', REDIS_VERSION],
    ['redis_mode', 'standalone'],
    ['arch_bits', 64],
  ],
  Memory: [
    ['maxmemory', 0],
    ['maxmemory_policy', 'noeviction'],
  ],
  Persistence: [['loading', 0]],
  Replication: [['role', 'master']],
  Modules: MODULE_FIELDS,
  Cluster: [['cluster_enabled', 0]],
};

function info(txn: Txn, args: Args): Reply {
  txn.charge(INFO_STEPS);
  const names = new Set(args.length === 0 ? ['DEFAULT'] : args.map(optionToken));
  const wantsAll = ['DEFAULT', 'ALL', 'EVERYTHING'].some((name) => names.has(name));
  const sections = Object.entries(INFO_SECTIONS)
    .filter(([title]) => wantsAll || names.has(title.toUpperCase()))
    .map(([title, fields]) => `# ${title}\r\n${formatFields(fields)}`);
  return bulk(sections.join('\r\n'));
}

function select(_: Txn, args: Args, script: { database: number }): Reply {
  const database = parseInteger(arg(args, 0));
  if (database === null) return NOT_AN_INTEGER.reply;
  if (database < 0 || database > MAX_USER_DATABASE)
    return scriptError('ERR DB index is out of range');
  script.database = Number(database);
  return OK;
}

function time(txn: Txn): Reply {
  const ms = txn.now + txn.wallOffsetMs;
  return [Math.floor(ms / 1000), (ms % 1000) * 1000].map(formatInteger);
}

const countSubscribers =
  (audience: Audience) =>
  (txn: Txn, channels: Args): Reply => {
    if (channels.some(({ length }) => length > MAX_KEY_BYTES)) return CHANNEL_TOO_LONG.reply;
    txn.charge(channels.length * KEY_STEPS);
    return channels.flatMap((channel) => [channel, txn.countReceivers(audience, channel)]);
  };

const COMMANDS: readonly ServerCommand[] = [
  { ...REDIS.ping, argumentCount: [0, 1], run: (_, args) => args[0] ?? 'PONG' },
  { ...REDIS.echo, argumentCount: [1, 1], run: (_, args) => arg(args, 0) },
  { ...REDIS.select, argumentCount: [1, 1], run: select },
  { ...REDIS.time, argumentCount: [0, 0], run: time },
  { ...REDIS.info, argumentCount: [0, Infinity], run: info },
  { ...REDIS.numsub, argumentCount: [0, Infinity], run: countSubscribers('exact') },
  { ...REDIS.shardnumsub, argumentCount: [0, Infinity], run: countSubscribers('shard') },
];

/** @param name - Lowercase, and `command|subcommand` for a subcommand. */
export const findServerCommand = (name: string): ServerCommand | undefined =>
  COMMANDS.find((command) => command.name === name);

/** The other server commands, which are refused instead of being reported as unknown. */
export const FORBIDDEN_COMMANDS: ReadonlySet<string> = new Set(
  `acl asking auth bgrewriteaof bgsave client cluster command config debug discard exec function hello
  lastsave latency memory monitor multi psubscribe pubsub punsubscribe quit readonly readwrite reset role save
  script slowlog ssubscribe subscribe sunsubscribe unsubscribe unwatch wait waitaof watch`.split(
    /\s+/,
  ),
);
