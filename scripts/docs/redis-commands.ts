import type { CommandGroup } from '../../src/kv/commands/spec.js';
import { RESP_SPECS } from '../../src/server/resp/commands/table.js';
import type { RespSpec } from '../../src/server/resp/registry.js';
import { markdownTable } from '../lib/markdown.js';
import { DIFFERENCES } from '../redis/differences.js';
import { MISSING } from '../redis/missing.js';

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
  stream: 'Streams',
  scripting: 'Scripting',
  transactions: 'Transactions',
  cluster: 'Cluster',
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

/** Returns the Markdown blocks of docs/reference/redis-commands.md. */
export function redisCommandReference(): string[] {
  const specs = RESP_SPECS.flatMap(expandSubcommands);
  const supported = new Set([...RESP_SPECS, ...specs].map(({ name }) => name));
  const sections = Object.entries(GROUP_TITLES).flatMap(([group, title]) => {
    const rows = specs
      .filter((spec) => spec.group === group)
      .map((spec) => [displayName(spec.name), spec.since, describeDifferences(spec)]);
    if (rows.length === 0) return [];
    return [`## ${title}`, markdownTable(['Command', 'In Redis since', 'Differences'], rows)];
  });
  const unsupported = MISSING.flatMap(({ commands, status }) => {
    const names = commands.filter((name) => !supported.has(name)).map(displayName);
    return names.length === 0 ? [] : [[names.join(', '), status]];
  });
  return [
    'The commands that rkv supports, and how they differ from Redis 7.2.',
    ...sections,
    '## Unsupported commands',
    markdownTable(['Commands', 'Status'], unsupported),
  ];
}
