/** The commands and modules of Redis 8.8 and Valkey 9 that rkv does not implement. */

export const NO_IDEMPOTENT_PRODUCERS =
  'Streams do not remember their producers. Give XADD an explicit ID, which it accepts only once.';

/**
 * A container command stands for all its subcommands. A test fails if one of those servers has a command
 * that is neither implemented nor listed here.
 */
export const UNSUPPORTED_COMMANDS: readonly { commands: readonly string[]; reason: string }[] = [
  {
    commands: ['acl|load'],
    reason: 'Users are stored in the cluster, not in a file.',
  },
  {
    commands: ['swapdb'],
    reason: 'Each stored key includes its database, so a swap would rewrite all of them.',
  },
  {
    commands: ['latency|graph'],
    reason: 'Use the dashboard, or the histograms at `/metrics`.',
  },
  {
    commands: [
      ...['memory|malloc-stats', 'memory|purge', 'module|load', 'module|loadex', 'module|unload'],
      ...['pfdebug', 'pfselftest', 'lolwut'],
      ...['client|capa', 'client|import-source'],
    ],
    reason: "Specific to Redis's implementation.",
  },
  {
    commands: ['failover', 'replconf'],
    reason: 'Raft handles replication and failover.',
  },
  {
    commands: [
      ...['migrate', 'restore-asking', 'trimslots', 'cluster|flushslot', 'cluster|syncslots'],
      ...['cluster|migration', 'cluster|migrateslots', 'cluster|getslotmigrations'],
      'cluster|cancelslotmigrations',
    ],
    reason: 'Use `rkv shard move` within a cluster, and DUMP and RESTORE between clusters.',
  },
  { commands: ['shutdown'], reason: 'Send SIGTERM to the node, or run `rkv cluster down`.' },
  { commands: ['clusterscan'], reason: 'Use SCAN on the standard port, which covers all shards.' },
  { commands: ['commandlog'], reason: 'Use SLOWLOG.' },
  {
    commands: ['hotkeys', 'cluster|slot-stats'],
    reason: '`rkv status` shows the size and the load of each shard.',
  },
  { commands: ['script|show'], reason: 'SCRIPT EXISTS tells whether a script is loaded.' },
  { commands: ['xcfgset', 'xidmprecord'], reason: NO_IDEMPOTENT_PRODUCERS },
  {
    commands: `arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen
      armget armset arnext arop arring arscan arseek arset`.split(/\s+/),
    reason: 'There is no array type. Use a list or a hash.',
  },
  {
    commands: `vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem
      vsetattr vsim`.split(/\s+/),
    reason: 'There are no vector sets. Use a VECTOR field of a search index.',
  },
];

const REASONS = new Map(
  UNSUPPORTED_COMMANDS.flatMap(({ commands, reason }) => commands.map((name) => [name, reason])),
);

/**
 * Explains why rkv lacks a command. Returns null if the command is not in `UNSUPPORTED_COMMANDS`.
 *
 * @param name - In any case. A subcommand is written as `acl|load`.
 */
export function unsupportedReason(name: string): string | null {
  const reason = REASONS.get(name.toLowerCase());
  return reason ? `it is unsupported in rkv. ${reason}` : null;
}

/** What each module provides, by the prefix of its commands. */
export const UNSUPPORTED_MODULES: ReadonlyMap<string, string> = new Map([
  ['bf.', 'Bloom filters'],
  ['cf.', 'cuckoo filters'],
  ['cms.', 'count-min sketches'],
  ['topk.', 'top-k sketches'],
  ['tdigest.', 't-digests'],
  ['ts.', 'time series'],
]);

/**
 * Returns the error message for a command that rkv is known to lack, or null for any other name. It
 * starts like Redis's for an unknown command, which is how clients detect that a feature is absent.
 */
export function unsupportedCommandText(name: string): string | null {
  // Some clients take "unknown command" to mean that there is no search at all.
  if (name.toLowerCase().startsWith('ft.'))
    return `'${name}' is unsupported in rkv, whose search commands are FT.CREATE, FT.ALTER, FT.DROPINDEX, FT.SEARCH, FT.AGGREGATE, FT.CURSOR, FT.TAGVALS, FT.INFO, FT._LIST, FT.CONFIG and those for aliases`;
  const feature = UNSUPPORTED_MODULES.get(name.slice(0, name.indexOf('.') + 1).toLowerCase());
  const reason = feature ? `${feature} are unsupported in rkv` : unsupportedReason(name);
  return reason && `unknown command '${name}': ${reason}`;
}
