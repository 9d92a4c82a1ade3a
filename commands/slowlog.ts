import { Flags } from '@oclif/core';
import { DEFAULT_SLOWLOG_LIMIT } from '../src/api/diagnostics.js';
import { DiagnosticsCommand, filterFlags } from '../src/cli/diagnostics-command.js';
import { slowlogTables } from '../src/cli/slowlog-view.js';

export default class Slowlog extends DiagnosticsCommand<typeof Slowlog> {
  static override summary = 'Show the slow requests of all nodes, and where their time went';
  static override description =
    'Lists the newest entries, and the slowest of the last hour. The table shows a pipeline as one row, and shortens commands; -o json has them as logged. If a node does not respond, prints the result of the others and exits with 5.';
  static override examples = [
    '<%= config.bin %> slowlog --limit 20',
    '<%= config.bin %> slowlog --reset',
  ];
  static override flags = {
    node: filterFlags.node,
    limit: Flags.integer({
      min: 0,
      default: DEFAULT_SLOWLOG_LIMIT,
      description: 'Maximum number of rows, or of newest entries in JSON. 0 shows only the slowest',
    }),
    reset: Flags.boolean({ description: 'Clear the slow logs instead', exclusive: ['limit'] }),
  };

  async run(): Promise<void> {
    const { node, limit, reset } = this.flags;
    if (reset) {
      const result = await this.withClient(({ admin }) => admin.resetSlowlog({ node }));
      return this.report(result, () => `entries cleared: ${result.cleared}`);
    }
    // A row of the table can stand for many entries.
    const query = { node, limit: Math.max(limit, DEFAULT_SLOWLOG_LIMIT) };
    const list = await this.withClient(({ admin }) => admin.slowlog(query));
    const entries = list.entries.slice(0, limit);
    const omitted = list.omitted + list.entries.length - entries.length;
    const newest = { ...list, entries, omitted };
    await this.report(newest, () => slowlogTables(list, limit));
  }
}
