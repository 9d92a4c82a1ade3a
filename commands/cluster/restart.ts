import { Args } from '@oclif/core';
import { durationFlag } from '../../src/cli/client-command.js';
import { ClusterCommand, NODE_OR_LEADER } from '../../src/cli/cluster-command.js';

export default class ClusterRestart extends ClusterCommand<typeof ClusterRestart> {
  static override summary = 'Restart one node or all nodes of a local cluster';
  static override description =
    'Without NODE, performs a rolling restart, beginning with the nodes that are down. Waits ' +
    'until every shard serves reads and writes again.';
  static override examples = [
    '<%= config.bin %> cluster restart',
    '<%= config.bin %> cluster restart 2',
  ];

  static override args = { node: Args.string({ description: NODE_OR_LEADER }) };
  static override flags = {
    timeout: durationFlag({
      description: 'Timeout for the entire restart',
      default: 30_000,
      defaultHelp: async () => '30s',
    }),
  };

  async run(): Promise<void> {
    const { callSupervisor } = await import('../../src/launcher/operations.js');
    const { node } = this.args;
    const id = node === undefined ? null : await this.resolveNode(node);
    const view = await callSupervisor(this.cluster, {
      op: 'restart',
      node: id,
      timeoutMs: this.flags.timeout,
    });
    await this.warnIfDiskLow(view);
    await this.printView(view);
  }
}
