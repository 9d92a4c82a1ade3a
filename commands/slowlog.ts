import { Flags } from '@oclif/core';
import {
  DEFAULT_SLOWLOG_LIMIT,
  mainPhases,
  type SlowlogEntry,
  type SlowlogList,
} from '../src/api/diagnostics.js';
import { DiagnosticsCommand, filterFlags, nameCell } from '../src/cli/diagnostics-command.js';
import { type Cell, table } from '../src/cli/table.js';

const COLUMNS = 'TIME NODE DURATION PHASES SHARD API CLIENT NAME USER COMMAND'.split(' ');

const quote = (token: string): string =>
  /^[^\s"]+$/.test(token) ? token : `"${token.replaceAll('"', '\\"')}"`;

const row = (entry: SlowlogEntry): Cell[] => [
  entry.time,
  entry.node,
  `${entry.durationMs.toFixed(1)}ms`,
  mainPhases(entry)
    .map(([name, ms]) => `${name} ${ms.toFixed(ms < 10 ? 1 : 0)}ms`)
    .join(', ') || null,
  entry.shard === undefined ? null : `${entry.shard} on node ${entry.servedBy}`,
  entry.api || null,
  entry.address,
  nameCell(entry.name),
  entry.user,
  entry.command.map(quote).join(' '),
];

/** The slowest come last, so that they stay on the screen. */
function render({ entries, slowest }: SlowlogList): string {
  const newest = table(COLUMNS, entries.map(row));
  if (slowest.length === 0) return newest;
  return [
    ...(entries.length === 0 ? [] : [`Newest:\n${newest}`]),
    `Slowest of the last hour, for each main phase:\n${table(COLUMNS, slowest.map(row))}`,
    'To interpret PHASES, see "Why was a request slow?" in docs/guide/runbook.md.',
  ].join('\n\n');
}

export default class Slowlog extends DiagnosticsCommand<typeof Slowlog> {
  static override summary = 'Show the slow requests of all nodes, and where their time went';
  static override description =
    'Lists the newest entries, and the slowest of the last hour. If a node does not respond, prints the result of the others and exits with 5.';
  static override examples = [
    '<%= config.bin %> slowlog --limit 20',
    '<%= config.bin %> slowlog --reset',
  ];
  static override flags = {
    node: filterFlags.node,
    limit: Flags.integer({
      min: 0,
      default: DEFAULT_SLOWLOG_LIMIT,
      description: 'Maximum number of newest entries',
    }),
    reset: Flags.boolean({ description: 'Clear the slow logs instead', exclusive: ['limit'] }),
  };

  async run(): Promise<void> {
    const { node, limit, reset } = this.flags;
    if (reset) {
      const result = await this.withClient(({ admin }) => admin.resetSlowlog({ node }));
      return this.report(result, () => `entries cleared: ${result.cleared}`);
    }
    const list = await this.withClient(({ admin }) => admin.slowlog({ node, limit }));
    await this.report(list, () => render(list));
  }
}
