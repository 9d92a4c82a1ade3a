import { Args, Flags } from '@oclif/core';
import { ClusterCommand } from '../../src/cli/cluster-command.js';
import { writeText } from '../../src/cli/output.js';

export default class ClusterLogs extends ClusterCommand<typeof ClusterLogs> {
  static override summary = 'Print the logs of a local cluster';
  static override examples = [
    '<%= config.bin %> cluster logs',
    '<%= config.bin %> cluster logs -f 2',
  ];

  static override args = { node: Args.string({ description: "Node ID or 'supervisor'" }) };
  static override flags = {
    follow: Flags.boolean({ char: 'f', description: 'Stream new log lines until interrupted' }),
  };

  async run(): Promise<void> {
    const { clusterStatus } = await import('../../src/launcher/operations.js');
    const { logSources, printLogs } = await import('../../src/launcher/logs.js');
    const sources = logSources(await clusterStatus(this.cluster), this.args.node);
    // A label would make the line invalid JSON, and JSON lines already identify their node.
    const omitLabel = sources.length === 1 || this.structured;
    const write = (label: string, line: string): Promise<void> =>
      writeText(omitLabel ? `${line}\n` : `${label} | ${line}\n`);
    await printLogs(sources, write, this.flags.follow === true);
  }
}
