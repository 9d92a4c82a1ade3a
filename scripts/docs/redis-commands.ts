import { COMMAND_TABLE } from '../../src/kv/commands/table.js';
import { type CommandGroup, isWrite } from '../../src/kv/spec/spec.js';
import { UNSUPPORTED_COMMANDS, UNSUPPORTED_MODULES } from '../../src/kv/spec/unsupported.js';
import { RESP_SPECS, SENTINEL_PORT_SPECS } from '../../src/redis/commands/table.js';
import type { RespSpec } from '../../src/redis/registry.js';
import { inlineCode, markdownTable } from '../lib/markdown.js';
import { DIFFERENCES } from '../redis/differences.js';

const GROUP_TITLES: Record<Exclude<CommandGroup, 'rkv'>, string> = {
  connection: 'Connection',
  string: 'Strings',
  generic: 'Keys',
  hash: 'Hashes',
  bitmap: 'Bitmaps',
  hyperloglog: 'HyperLogLog',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  geo: 'Geo',
  stream: 'Streams',
  json: 'JSON',
  search: 'Search',
  scripting: 'Scripting',
  transactions: 'Transactions',
  pubsub: 'Pub/sub',
  cluster: 'Cluster',
  sentinel: 'Sentinel port',
  server: 'Server',
};

const displayName = (name: string): string => name.toUpperCase().replace('|', ' ');

/** Replaces a container command with its subcommands, named as in Redis (`client|list`). */
function expandSubcommands(spec: RespSpec): RespSpec[] {
  if (spec.kind !== 'container') return [spec];
  const subcommands = spec.subcommands.map((sub) => ({
    ...sub,
    group: spec.group,
    name: `${spec.name}|${sub.name}`,
  }));
  return spec.bare === undefined ? subcommands : [spec, ...subcommands];
}

function describeDifferences(spec: RespSpec): string {
  const known = DIFFERENCES.filter(({ commands }) => commands.includes(spec.name));
  const notes = new Set([spec.differs ?? '', ...known.map(({ description }) => description)]);
  return [...notes].join(' ').trim();
}

const COLUMNS = ['Command', 'In Redis since', 'Data', 'Complexity', 'Description', 'Differences'];
const DATA_ACCESS = new Map(
  COMMAND_TABLE.map((spec) => [spec.name, isWrite(spec) ? 'write' : 'read']),
);

function commandRow(spec: RespSpec): string[] {
  const name = displayName(spec.name);
  if (spec.kind === 'local' && spec.alwaysFails)
    return [name, spec.since, '', '', 'Unsupported.', spec.differs ?? spec.summary];
  const access = DATA_ACCESS.get(spec.name) ?? '';
  const complexity = spec.complexity.replaceAll('*', '×');
  return [name, spec.since, access, complexity, spec.summary, describeDifferences(spec)];
}

function extensionTable(): string {
  const rows = COMMAND_TABLE.filter(({ group }) => group === 'rkv').map((spec) => [
    displayName(spec.name),
    inlineCode(spec.usage ?? ''),
    spec.summary,
  ]);
  return markdownTable(['Command', 'Arguments', 'Description'], rows);
}

/** Returns the Markdown blocks of docs/reference/redis-commands.md. */
export function redisCommandReference(): string[] {
  const sentinel = SENTINEL_PORT_SPECS.filter(({ group }) => group === 'sentinel');
  const specs = [...RESP_SPECS, ...sentinel].flatMap(expandSubcommands);
  const supported = new Set([...RESP_SPECS, ...specs].map(({ name }) => name));
  const sections = Object.entries(GROUP_TITLES).flatMap(([group, title]) => {
    const rows = specs.filter((spec) => spec.group === group).map(commandRow);
    if (rows.length === 0) return [];
    return [`## ${title}`, markdownTable(COLUMNS, rows)];
  });
  const unsupported = UNSUPPORTED_COMMANDS.flatMap(({ commands, reason }) => {
    const names = commands.filter((name) => !supported.has(name)).map(displayName);
    return names.length === 0 ? [] : [[names.join(', '), reason]];
  });
  unsupported.push([
    'All other `FT.*` commands',
    'rkv has no hybrid queries, suggestions, synonyms or spell checks.',
  ]);
  for (const [prefix, feature] of UNSUPPORTED_MODULES)
    unsupported.push([`\`${displayName(prefix)}*\``, `rkv has no ${feature}.`]);
  return [
    'Every command of Redis 8.8 and Valkey 9. [Redis guarantees and differences](redis-guarantees.md) has the ' +
      'rules and limits that apply to all of them.',
    'A command with an entry under Data is a **data command**, as are the extensions. Those also run in `rkv exec`, ' +
      '`client.call()` and the gRPC `Session` stream. The others need a Redis client.',
    ...sections,
    '## rkv extensions',
    extensionTable(),
    '## Unsupported commands',
    markdownTable(['Commands', 'Reason'], unsupported),
  ];
}
