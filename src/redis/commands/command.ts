/** The COMMAND subcommands, which describe the command table to clients and proxies. */

import { glob } from '../../api/glob.js';
import { MODULES } from '../../api/info.js';
import { mapReply, type Reply, setReply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { SYNTAX_ERROR } from '../../kv/handler/errors.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import { allowsArgc, type KeyFlag, type KeyPositions } from '../../kv/spec/spec.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import {
  keyIndexes,
  type LocalCall,
  type LocalReply,
  type RegisteredCommand,
} from '../registry.js';
import { writeReply } from '../results.js';
import { failure, fieldsReply, MAX_NAMES, TOO_MANY_NAMES, text } from './replies.js';
import { container } from './spec-builders.js';

/**
 * Command tips, matching Redis 8. They tell cluster clients which nodes to send a command to and
 * how to combine the replies.
 */
const ANY_OUTPUT = 'nondeterministic_output';
const ANY_ORDER = 'nondeterministic_output_order';
const ALL_NODES = 'request_policy:all_nodes';
const ALL_SHARDS = 'request_policy:all_shards';
const BY_SHARD = 'request_policy:multi_shard';
const ALL_SUCCEED = 'response_policy:all_succeeded';
const SUM = 'response_policy:agg_sum';
const MIN = 'response_policy:agg_min';
const SPECIAL = 'response_policy:special';

const GROUPS: readonly (readonly [tips: readonly string[], names: string])[] = [
  [[ALL_SHARDS, ALL_SUCCEED], 'ping flushall flushdb'],
  [[ALL_SHARDS, SUM], 'dbsize'],
  [[ALL_SHARDS, MIN], 'wait waitaof'],
  [[ALL_SHARDS, ANY_ORDER], 'keys'],
  [[ANY_OUTPUT, ALL_SHARDS, SPECIAL], 'info memory|doctor memory|stats randomkey'],
  [[ANY_OUTPUT, 'request_policy:special', SPECIAL], 'scan'],
  [[BY_SHARD], 'mget'],
  [[BY_SHARD, ALL_SUCCEED], 'mset msetex'],
  [[BY_SHARD, SUM], 'del exists touch unlink'],
  [
    [ALL_NODES, ALL_SUCCEED],
    'client|setinfo client|setname config|resetstat config|rewrite config|set slowlog|reset',
  ],
  [[ALL_NODES, ALL_SUCCEED], 'acl|setuser acl|deluser acl|save'],
  [[ALL_NODES, SUM], 'latency|reset'],
  [[ANY_OUTPUT, ALL_NODES], 'slowlog|get'],
  [[ANY_OUTPUT, ALL_NODES, SUM], 'slowlog|len'],
  [[ANY_OUTPUT, ALL_NODES, SPECIAL], 'latency|doctor latency|history latency|latest'],
  [[ANY_ORDER], 'command command|docs command|info command|list hgetall hkeys hvals'],
  [[ANY_ORDER], 'sdiff sinter smembers sunion'],
  [[ANY_OUTPUT], 'spop srandmember sscan zrandmember zscan xadd xautoclaim xclaim xpending xtrim'],
  [
    [ANY_OUTPUT],
    'client|info client|list cluster|count-failure-reports cluster|getkeysinslot cluster|info ' +
      'cluster|links cluster|myshardid cluster|nodes cluster|replicas cluster|shards ' +
      'cluster|slaves cluster|slots dump hpttl hrandfield hscan httl lastsave object|encoding ' +
      'object|freq object|idletime object|refcount pttl time ttl',
  ],
];

const TIPS = new Map(
  GROUPS.flatMap(([tips, names]) => names.split(' ').map((name) => [name, tips])),
);

const NO_KEYS: KeyPositions = { first: 0, last: 0, step: 0, flags: [] };

/** Redis prints RO, RW, OW and RM in uppercase and the other key flags in lowercase. */
const keyFlagsReply = (flags: readonly KeyFlag[]): Reply =>
  setReply(flags.map((flag) => (flag.length === 2 ? flag : flag.toLowerCase())));

/** The two steps of a key specification: where the keys begin, and which arguments they are. */
type KeyLocation = { readonly begin_search: Reply; readonly find_keys: Reply };

const search = (type: string, spec: Record<string, string | number>): Reply =>
  fieldsReply({ type, spec: fieldsReply(spec) });

const inRange = (first: number, last: number, keystep: number): KeyLocation => ({
  begin_search: search('index', { index: first }),
  find_keys: search('range', { lastkey: last < 0 ? last : last - first, keystep, limit: 0 }),
});
const afterCount = (index: number, keystep = 1): KeyLocation => ({
  begin_search: search('index', { index }),
  find_keys: search('keynum', { keynumidx: 0, firstkey: 1, keystep }),
});
const afterStreams = (startfrom: number): KeyLocation => ({
  begin_search: search('keyword', { keyword: 'STREAMS', startfrom }),
  find_keys: search('range', { lastkey: -1, keystep: 1, limit: 2 }),
});

/** Describes `movableKeys` to clients, so that they can route without calling COMMAND GETKEYS. */
const MOVABLE_KEYS = new Map(
  Object.entries({
    'lmpop sintercard zdiff zinter zintercard zmpop zunion': afterCount(1),
    'blmpop bzmpop zdiffstore zinterstore zunionstore': afterCount(2),
    'eval eval_ro evalsha evalsha_ro fcall fcall_ro': afterCount(2),
    msetex: afterCount(1, 2),
    xread: afterStreams(1),
    xreadgroup: afterStreams(4),
  }).flatMap(([names, location]) => names.split(' ').map((name) => [name, location])),
);

const keySpec = (flags: readonly KeyFlag[], location: KeyLocation): Reply =>
  fieldsReply({ flags: keyFlagsReply(flags), ...location });

function keySpecsOf(name: string, keys: KeyPositions): Reply[] {
  const { first, last, step, flags, otherKeyFlags } = keys;
  if (otherKeyFlags !== undefined && first !== last)
    return [
      keySpec(flags, inRange(first, first, step)),
      keySpec(otherKeyFlags, inRange(first + step, last, step)),
    ];
  const specs = first === 0 ? [] : [keySpec(flags, inRange(first, last, step))];
  const movable = MOVABLE_KEYS.get(name);
  return movable === undefined ? specs : [...specs, keySpec(otherKeyFlags ?? flags, movable)];
}

function infoOf({ spec, fullName, acl, subentries }: RegisteredCommand): Reply {
  const keys = spec.keys ?? NO_KEYS;
  const lacksMovableFlag = spec.movableKeys !== undefined && !spec.flags.includes('movablekeys');
  return [
    text(fullName),
    spec.arity,
    setReply(lacksMovableFlag ? [...spec.flags, 'movablekeys'] : spec.flags),
    keys.first,
    keys.last,
    keys.step,
    setReply(acl.categories.map((category) => `@${category}`)),
    setReply(TIPS.get(fullName)?.map(text) ?? []),
    setReply(keySpecsOf(fullName, keys)),
    // Redis encodes an empty subcommand list as a set and a non-empty one as an array.
    subentries.length === 0 ? setReply([]) : subentries.map(infoOf),
  ];
}

function docsOf({ spec, subentries }: RegisteredCommand): Reply {
  const { summary, since, group, complexity } = spec;
  const children = subentries.flatMap((entry) => [text(entry.fullName), docsOf(entry)]);
  const nested = children.length > 0 && { subcommands: mapReply(children) };
  return fieldsReply({ summary, since, group, complexity, ...nested });
}

/**
 * The command table is immutable, so each description is encoded once per protocol. Encoding on every
 * call took 4.6 times the CPU for COMMAND, which some clients send on each connection.
 */
function cachedWriter(describe: (entry: RegisteredCommand) => readonly Reply[]) {
  const caches = { 2: new WeakMap<object, Buffer>(), 3: new WeakMap<object, Buffer>() };
  return (entry: RegisteredCommand, out: ReplyWriter): void => {
    let encoded = caches[out.protocol].get(entry);
    if (encoded === undefined) {
      const writer = new ReplyWriter(out.protocol);
      for (const reply of describe(entry)) writeReply(reply, writer);
      encoded = Buffer.concat(writer.take());
      caches[out.protocol].set(entry, encoded);
    }
    out.raw(encoded);
  };
}

const writeInfo = cachedWriter((entry) => [infoOf(entry)]);
const writeDocs = cachedWriter((entry) => [text(entry.fullName), docsOf(entry)]);

/** The commands that the arguments name, or all commands if there are no arguments. */
const requested = ({ args, context: { registry } }: LocalCall) =>
  args.length === 0 ? registry.entries : args.map((name) => registry.findByName(toByteKey(name)));

function info(call: LocalCall): LocalReply {
  if (call.args.length > MAX_NAMES) return TOO_MANY_NAMES;
  const entries = requested(call);
  call.out.array(entries.length);
  for (const entry of entries) {
    if (entry === undefined) call.out.null();
    else writeInfo(entry, call.out);
  }
}

function docs(call: LocalCall): LocalReply {
  if (call.args.length > MAX_NAMES) return TOO_MANY_NAMES;
  const entries = requested(call).filter((entry) => entry !== undefined);
  call.out.map(entries.length);
  for (const entry of entries) writeDocs(entry, call.out);
}

function list({ args, context: { registry } }: LocalCall): Reply {
  const names = (entries: readonly RegisteredCommand[]) =>
    entries.map(({ fullName }) => text(fullName));
  if (args.length === 0) return names(registry.all);
  if (args.length !== 3 || optionToken(args[0]) !== 'FILTERBY') return SYNTAX_ERROR.reply;
  switch (optionToken(args[1])) {
    case 'ACLCAT': {
      const category = toByteKey(arg(args, 2)).toLowerCase();
      return names(registry.all.filter(({ acl }) => acl.categories.includes(category)));
    }
    case 'PATTERN': {
      const matches = glob(arg(args, 2), true);
      return names(registry.all.filter(({ fullName }) => matches(fullName)));
    }
    case 'MODULE': {
      const group = MODULES.find(({ name }) => name === toByteKey(arg(args, 2)))?.group;
      return names(registry.all.filter(({ spec }) => spec.group === group));
    }
    default:
      return SYNTAX_ERROR.reply;
  }
}

/** Finds the keys of the command line in the arguments. */
function getKeys({ args: tokens, context: { registry } }: LocalCall, withFlags: boolean): Reply {
  const [name = '', second = ''] = tokens.slice(0, 2).map(toByteKey);
  let entry = registry.findByName(name);
  if (entry?.subcommands) entry = registry.findByName(`${name}|${second}`);
  if (entry === undefined) return failure('ERR Invalid command specified');
  const { keys, movableKeys, keyFlags, arity } = entry.spec;
  if (!keys && !movableKeys) return failure('ERR The command has no key arguments');
  if (!allowsArgc(arity, tokens.length))
    return failure('ERR Invalid number of arguments specified for command');
  const args = tokens.slice(entry.nameTokens);
  const found = keyIndexes(entry, args)?.map((i) => arg(args, i));
  if (found === undefined) return failure('ERR Invalid arguments specified for command');
  if (!withFlags) return found;
  const flags = keyFlags?.(args) ?? keys?.flags ?? [];
  const [first, others] = [keyFlagsReply(flags), keyFlagsReply(keys?.otherKeyFlags ?? flags)];
  return found.map((key, i) => [key, i === 0 ? first : others]);
}

const NAMES_LIMIT = `At most ${MAX_NAMES} names.`;
const WITHOUT_SUBCOMMAND = {
  name: 'command',
  arity: -1,
  flags: ['loading', 'stale'],
  group: 'server',
  since: '2.8.13',
  complexity: 'O(N) with N commands',
  summary: 'Describes all commands.',
} as const;

export const COMMAND = container({
  ...WITHOUT_SUBCOMMAND,
  helpSince: '5.0.0',
  bare: { ...WITHOUT_SUBCOMMAND, kind: 'local', handle: info },
  defaults: { flags: WITHOUT_SUBCOMMAND.flags, complexity: 'O(N) with N names' },
  table: {
    count: {
      summary: 'Counts the commands.',
      handle: ({ context }) => context.registry.entries.length,
    },
    'info [<command> ...]': {
      summary: 'Describes the given commands, or all of them.',
      differs: NAMES_LIMIT,
      handle: info,
    },
    'docs [<command> ...]': {
      since: '7.0.0',
      summary: 'Returns documentation for the given commands, or all of them.',
      differs: NAMES_LIMIT,
      handle: docs,
    },
    'list [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]': {
      since: '7.0.0',
      summary: 'Lists command names, optionally filtered.',
      handle: list,
    },
    'getkeys <full-command>': {
      arity: -3,
      summary: 'Extracts the keys from a command.',
      handle: (call) => getKeys(call, false),
    },
    'getkeysandflags <full-command>': {
      arity: -3,
      since: '7.0.0',
      summary: 'Extracts the keys and their access flags from a command.',
      handle: (call) => getKeys(call, true),
    },
  },
});
