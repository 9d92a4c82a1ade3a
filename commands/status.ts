import { Flags } from '@oclif/core';
import { ClientCommand } from '../src/cli/client-command.js';
import { leaderlessShards, nodeWarnings, statusTable } from '../src/cli/status-view.js';

/** A command that a remedy quotes, unless it works offline or already says where to connect. */
const QUOTED_COMMAND = /(?<=`)rkv (?!recover |backup (?:list|verify) |[^`]*--endpoints)[^`]+/g;

export default class Status extends ClientCommand<typeof Status> {
  static override summary = 'Show cluster health, nodes, shards and replication progress';
  static override description =
    'Names each problem or bottleneck, and the next step. Exits with 5 if any shard is unavailable.';
  static override examples = ['<%= config.bin %> status', '<%= config.bin %> status -o json'];
  static override flags = {
    wide: Flags.boolean({ description: 'Add ports, Raft terms and log indexes to the tables' }),
  };

  async run(): Promise<void> {
    const status = await this.withClient((client) => client.admin.status());
    const findings = (status.findings ?? []).map((finding) => ({
      ...finding,
      remedy: this.forThisCluster(finding.remedy, QUOTED_COMMAND),
    }));
    await this.print(status, {
      table: () => statusTable({ ...status, findings }, this.flags),
      warnings: nodeWarnings(status.nodes),
    });
    if (leaderlessShards(status).length > 0) this.setExitCode(5);
  }
}
