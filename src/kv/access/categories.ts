/** Derives the ACL categories of a command from its group and flags, as Redis 7.2 assigns them. */
import { type AclCommand, adminCommand, CATEGORIES } from '../../api/acl-rules.js';
import type { BaseSpec, CommandGroup } from '../spec/spec.js';

/** Null if only a command's flags give it categories. */
const GROUP_CATEGORIES: Readonly<Record<CommandGroup, string | null>> = {
  bitmap: 'bitmap',
  cluster: null,
  connection: 'connection',
  generic: 'keyspace',
  geo: 'geo',
  hash: 'hash',
  hyperloglog: 'hyperloglog',
  json: 'json',
  list: 'list',
  pubsub: 'pubsub',
  rkv: null,
  scripting: 'scripting',
  search: 'search',
  sentinel: null,
  server: null,
  set: 'set',
  'sorted-set': 'sortedset',
  stream: 'stream',
  string: 'string',
  transactions: 'transaction',
};

/** Categories that replace the one of the group. A container stands for its subcommands. */
const EXCEPTIONS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    '': 'pubsub|help',
    keyspace: 'dbsize',
    dangerous: 'info',
    'keyspace dangerous': 'flushall flushdb keys restore',
    'set sortedset list dangerous': 'sort sort_ro',
    'search dangerous': 'ft.dropindex',
    'admin dangerous': 'lastsave role bgrewriteaof bgsave save psync sync',
    connection: 'asking command readonly readwrite wait waitaof',
    'scripting write': 'function|delete function|flush function|load function|restore',
  }).flatMap(([categories, names]) =>
    names.split(' ').map((name) => [name, categories.split(' ')]),
  ),
);

export function toAclCommand(name: string, spec: BaseSpec): AclCommand {
  // A container that cannot run by itself leaves the categories to its subcommands.
  if ('subcommands' in spec && !('bare' in spec)) return { name, categories: ['slow'] };
  const { group, flags } = spec;
  const own = EXCEPTIONS.get(name) ?? EXCEPTIONS.get(name.split('|')[0] as string);
  // Clients need discovery in order to connect, but `+@connection` must not allow a failover.
  const isDiscovery = group === 'sentinel' && !flags.includes('admin');
  const found = [...(own ?? [isDiscovery ? 'connection' : GROUP_CATEGORIES[group]])];
  // A script's flags only route it. Its calls are checked one by one.
  if (group !== 'scripting' && flags.includes('write')) found.push('write');
  if (group !== 'scripting' && flags.includes('readonly')) found.push('read');
  if (flags.includes('admin')) found.push('admin', 'dangerous');
  if (flags.includes('blocking')) found.push('blocking');
  found.push(flags.includes('fast') ? 'fast' : 'slow');
  return { name, categories: CATEGORIES.filter((category) => found.includes(category)) };
}

const command = (name: string, categories: string): AclCommand => ({
  name,
  categories: categories.split(' '),
});

/**
 * The Redis commands that rkv's own commands and calls are checked as. They are spelled out because
 * the command tables import this module. A test compares them with those tables.
 */
export const REDIS = {
  get: command('get', 'read string fast'),
  mget: command('mget', 'read string fast'),
  memoryUsage: command('memory|usage', 'read slow'),
  set: command('set', 'write string slow'),
  incrby: command('incrby', 'write string fast'),
  del: command('del', 'keyspace write slow'),
  exists: command('exists', 'keyspace read fast'),
  scan: command('scan', 'keyspace read slow'),
  listIndexes: command('ft._list', 'read slow search'),
  xclaim: command('xclaim', 'write stream fast'),
  multi: command('multi', 'fast transaction'),
  exec: command('exec', 'slow transaction'),
  watch: command('watch', 'fast transaction'),
  ping: command('ping', 'fast connection'),
  echo: command('echo', 'fast connection'),
  select: command('select', 'fast connection'),
  time: command('time', 'fast'),
  info: command('info', 'slow dangerous'),
  numsub: command('pubsub|numsub', 'pubsub slow'),
  shardnumsub: command('pubsub|shardnumsub', 'pubsub slow'),
  subscribe: command('subscribe', 'pubsub slow'),
  ssubscribe: command('ssubscribe', 'pubsub slow'),
  psubscribe: command('psubscribe', 'pubsub slow'),
  tracking: command('client|tracking', 'slow connection'),
  monitor: adminCommand('monitor'),
} as const;
