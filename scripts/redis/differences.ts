/**
 * Intentional differences from Redis 7.2. The differential test accepts only these, and
 * docs/reference/redis-commands.md is generated from them.
 */

interface ReplyPair {
  /** The command name and its arguments. */
  readonly tokens: readonly string[];
  /** The raw RESP reply from rkv, decoded as latin1. */
  readonly ours: string;
  /** The raw RESP reply from Redis, decoded as latin1. */
  readonly theirs: string;
  /** The higher latency of the two servers. */
  readonly tookMs: number;
}

interface Difference {
  /** Full command names (`client|list`), or `*` for every command. */
  readonly commands: readonly string[];
  readonly description: string;
  /** Compares only the RESP types of the replies. */
  readonly rule?: 'shape';
  /** Returns true if this difference explains a mismatch. */
  readonly covers?: (replies: ReplyPair) => boolean;
}

/** The name-value pairs on one line of CLIENT LIST. */
type ClientFields = [name: string, value: string][];

/** The reply of ROLE on a master: its offset, then each replica's host, port and offset. */
const MASTER_ROLE = /^\*3\r\n\$6\r\nmaster\r\n:\d+\r\n\*\d+\r\n(\*3\r\n(\$\d+\r\n\S+\r\n){3})*$/;

const isError = (reply: string) => reply.startsWith('-');

export const DIFFERENCES: readonly Difference[] = [
  {
    commands: ['georadius', 'georadiusbymember', 'geosearchstore'],
    description: 'A STOREDIST score can differ in its last digit, as it does between C libraries.',
  },
  {
    commands: ['bitcount', 'bitpos'],
    description: 'Arguments are checked before the key, as in Redis 7.4.',
    covers: ({ ours, theirs }) =>
      /^-ERR (syntax|value is not)/.test(ours) && /^(:0\r|:-1\r|-WRONGTYPE)/.test(theirs),
  },
  {
    commands: ['lset'],
    description: 'An index beyond 32 bits is out of range; Redis 7.2 can wrap it around.',
  },
  {
    commands: ['get', 'getdel', 'getex', 'getset', 'mget', 'dump', 'set'],
    description: 'HyperLogLog values do not cache their cardinality (bytes 8 to 15).',
    covers: ({ ours, theirs }) =>
      ours.includes('HYLL') && withoutCachedCardinality(ours) === withoutCachedCardinality(theirs),
  },
  {
    commands: ['hgetall', 'hkeys', 'hvals', 'hscan'],
    description: 'Up to 512 fields keep insertion order, even with values over 64 bytes.',
  },
  {
    commands: ['hello'],
    description: 'The version and connection ID differ.',
    covers: ({ ours, theirs }) => withoutIdentity(ours) === withoutIdentity(theirs),
  },
  {
    commands: ['module|list'],
    description: 'Lists the built-in JSON type as `ReJSON`, and `search`, as Redis 8 does.',
    covers: ({ ours, theirs }) => ours.includes('ReJSON') && theirs === '*0\r\n',
  },
  {
    commands: ['client|id'],
    description: 'Connection IDs differ.',
    rule: 'shape',
  },
  {
    commands: ['client|info', 'client|list'],
    description: 'IDs, addresses and sizes differ. Includes fields added after Redis 7.2.',
    covers: ({ tokens, ours, theirs }) => {
      const [ourLines, theirLines] = [clientLines(ours), clientLines(theirs)];
      const isClientInfo = /info/i.test(tokens[1] ?? '');
      return ourLines.length > 0 && theirLines.length > 0 && isClientInfo
        ? sameClient(ourLines[0]!, theirLines[0]!)
        : ourLines.every((line) => sameNames(line, theirLines[0] ?? line));
    },
  },
  {
    commands: [
      ...['client|help', 'cluster|help', 'command|help', 'config|help', 'latency|help'],
      ...['memory|help', 'module|help', 'object|help', 'slowlog|help'],
      ...['function|help', 'pubsub|help', 'script|help', 'xgroup|help', 'xinfo|help'],
    ],
    description: 'Lists the subcommands that rkv supports, with different wording.',
    covers: ({ ours, theirs }) => heading(ours) === heading(theirs),
  },
  {
    commands: ['memory|usage'],
    description: 'Sizes reflect the rkv storage format.',
    rule: 'shape',
  },
  {
    commands: ['command', 'command|count', 'command|docs', 'command|list'],
    description: 'Describes the commands that rkv supports, without argument details or history.',
    covers: ({ ours, theirs }) => ours[0] === theirs[0],
  },
  {
    commands: ['config|get'],
    description: 'Has fewer settings, in another order. `appendonly` is always `yes`.',
    covers: ({ ours, theirs }) => normalizeConfig(ours) === normalizeConfig(theirs),
  },
  {
    commands: ['info'],
    description: 'Has the same sections, without the fields that describe the internals of Redis.',
    covers: ({ ours, theirs }) => ours[0] === theirs[0] && headings(ours) === headings(theirs),
  },
  {
    commands: ['lastsave'],
    description: 'Always returns the current time.',
    covers: ({ ours, theirs }) => ours[0] === ':' && theirs[0] === ':',
  },
  {
    commands: ['role'],
    description: 'The offset is the sum of the applied indexes of the local replicas.',
    covers: ({ ours, theirs }) => MASTER_ROLE.test(ours) && MASTER_ROLE.test(theirs),
  },
  {
    commands: ['time'],
    description: 'Returns the cluster time.',
    covers: ({ ours, theirs, tookMs }) =>
      Math.abs(parseTime(ours) - parseTime(theirs)) < 1 + tookMs / 1000,
  },
  {
    commands: ['memory|stats', 'memory|doctor', 'latency|doctor'],
    description: 'Fields, values and text differ.',
    covers: ({ ours, theirs }) => ours[0] === theirs[0],
  },
  {
    commands: ['slowlog|get', 'slowlog|len'],
    description: 'Durations run from arrival to reply, so different commands are logged.',
    covers: ({ ours, theirs }) => ours[0] === theirs[0],
  },
  {
    commands: ['randomkey'],
    description: 'The random choice differs.',
    rule: 'shape',
  },
  {
    commands: ['object|encoding', 'object|idletime', 'object|refcount'],
    description: 'Emulated: rkv has its own storage format and does not track access times.',
    covers: ({ tokens, ours, theirs }) =>
      // In Redis, keys with the same small integer share one object, and so its idle time.
      (tokens[1]?.toLowerCase() === 'idletime' && ours === ':0\r\n' && /^:\d+\r\n$/.test(theirs)) ||
      [
        /^\$\d+\r\n(int|embstr|raw)\r\n$/,
        /^\$\d+\r\n(listpack|hashtable)\r\n$/,
        // Redis reports INT_MAX as the reference count of shared integers.
        /^:(1|2147483647)\r\n$/,
      ].some((kind) => kind.test(ours) && kind.test(theirs)),
  },
  {
    commands: ['dump'],
    description:
      'Payloads differ but are compatible in both directions. Field expiry needs Redis 7.4.',
    covers: ({ ours, theirs }) => /^\$\d/.test(ours) && /^\$\d/.test(theirs),
  },
  {
    commands: ['scan'],
    description: 'Cursor values differ and are below 2^53.',
    covers: ({ tokens, ours, theirs }) =>
      [ours, theirs].every((reply) => reply.startsWith('*2')) &&
      (Number(tokens[1]) !== 0 || !theirs.startsWith('*2\r\n$1\r\n0\r\n')),
  },
  {
    commands: ['hscan', 'sscan', 'zscan'],
    description: 'A nonzero cursor also applies to small collections, which Redis returns whole.',
    covers: ({ tokens, ours, theirs }) =>
      ours.startsWith('*2') && theirs.startsWith('*2') && tokens[2] !== '0',
  },
  {
    commands: ['wait'],
    description: 'Counts the followers that have the write: 0 with a replication factor of 1.',
    covers: ({ ours, theirs }) => ours[0] === ':' && theirs === ':0\r\n',
  },
  {
    commands: ['debug'],
    description: 'Rejected, with a different message, unless enabled when the node starts.',
    covers: ({ ours, theirs }) => /^-ERR DEBUG/.test(ours) && /^-ERR DEBUG/.test(theirs),
  },
  {
    commands: ['cluster|slots', 'cluster|nodes', 'cluster|info', 'cluster|myid'],
    description: 'Nodes, IDs and epochs differ.',
    covers: ({ ours, theirs }) => withoutNodes(ours) === withoutNodes(theirs),
  },
  {
    commands: ['cluster|shards'],
    description: 'Nodes, IDs and offsets differ.',
    rule: 'shape',
  },
  {
    commands: [
      ...['cluster|addslots', 'cluster|addslotsrange', 'cluster|bumpepoch', 'cluster|delslots'],
      ...['cluster|delslotsrange', 'cluster|failover', 'cluster|flushslots', 'cluster|forget'],
      ...['cluster|meet', 'cluster|replicate', 'cluster|reset', 'cluster|saveconfig'],
      ...['cluster|set-config-epoch', 'cluster|setslot'],
    ],
    description: 'Always returns an error that names the rkv command to use instead.',
    covers: ({ ours }) => isError(ours) && /not supported.* use rkv|wrong number/.test(ours),
  },
];

function withoutCachedCardinality(reply: string) {
  return reply.replace(/HYLL([\s\S]{4})[\s\S]{8}/g, 'HYLL$1');
}

/** Removes the version and connection ID from a HELLO reply. */
function withoutIdentity(reply: string) {
  return reply.replace(/(version\r\n)\$\d+\r\n[\d.]+/, '$1').replace(/(id\r\n):\d+/, '$1');
}

/** The first line of a HELP reply. */
function heading(reply: string) {
  return /^\*\d+\r\n(.*)\r\n/.exec(reply)?.[1] ?? reply;
}

const body = (reply: string) => reply.replace(/^[$=]\d+\r\n(txt:)?/, '');

function clientLines(reply: string) {
  return body(reply)
    .split('\n')
    .filter((line) => line.startsWith('id='))
    .map((line) =>
      line
        .trim()
        .split(' ')
        .map((field) => field.split(/=(.*)/s, 2) as [string, string]),
    );
}

/** Checks that rkv reports every field that Redis does, in the same order. */
function sameNames(ours: ClientFields, theirs: ClientFields) {
  const names = theirs.map(([name]) => name);
  return (
    String(ours.map(([name]) => name).filter((name) => names.includes(name))) === String(names)
  );
}

const COMPARABLE_CLIENT_FIELDS = [
  'name',
  'db',
  'sub',
  'psub',
  'multi',
  'cmd',
  'user',
  'redir',
  'resp',
];

function sameClient(ours: ClientFields, theirs: ClientFields) {
  const [a, b] = [new Map(ours), new Map(theirs)];
  return (
    sameNames(ours, theirs) && COMPARABLE_CLIENT_FIELDS.every((name) => a.get(name) === b.get(name))
  );
}

/** Sorts a CONFIG GET reply and drops `appendonly`, which rkv cannot turn off. */
function normalizeConfig(reply: string) {
  const texts = [...reply.matchAll(/\$(\d+)\r\n([\s\S]*?)\r\n/g)].map(([, , text = '']) => text);
  const pairs = texts.flatMap((name, i) =>
    i % 2 === 0 && !/^appendonly$/i.test(name) ? [`${name}=${texts[i + 1]}`] : [],
  );
  return `${reply[0]}${pairs.sort()}`;
}

const headings = (reply: string) => String(reply.match(/^# .*$/gm));

/** Converts a TIME reply to fractional seconds. */
function parseTime(reply: string) {
  const [, seconds, micros] = /\r\n(\d+)\r\n\$\d+\r\n(\d+)\r\n/.exec(reply) ?? [];
  return Number(seconds) + Number(micros) / 1e6;
}

/** Masks server-specific addresses, IDs, epochs and message counts. */
function withoutNodes(reply: string) {
  return body(reply)
    .replace(/\$\d+\r\n/g, '')
    .replace(/[0-9a-f]{40}/g, 'id')
    .replace(/(127\.0\.0\.1)?:\d+@\d+/g, 'address')
    .replace(/(127\.0\.0\.1)?\r\n:\d+\r\nid/g, '\r\nport id')
    .replace(/- 0 0 \d+/g, '- 0 0 epoch')
    .replace(/(_epoch|_messages_\w+):\d+/g, '$1');
}
