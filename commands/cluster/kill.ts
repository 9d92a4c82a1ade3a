import { Args, Flags } from '@oclif/core';
import { ClusterCommand, NODE_OR_LEADER } from '../../src/cli/cluster-command.js';

export default class ClusterKill extends ClusterCommand<typeof ClusterKill> {
  static override summary = 'Send a signal to a node of a local cluster';
  static override description =
    'A killed node stays down until "cluster restart NODE", unless you pass --respawn.';
  static override examples = [
    '<%= config.bin %> cluster kill leader',
    '<%= config.bin %> cluster kill 2 --signal TERM --respawn',
  ];

  static override args = {
    node: Args.string({ description: NODE_OR_LEADER, required: true }),
  };
  static override flags = {
    signal: Flags.string({ description: 'Signal to send', default: 'KILL' }),
    respawn: Flags.boolean({
      description: 'Let the supervisor restart the node, as after a crash',
    }),
  };

  async run(): Promise<void> {
    const { callSupervisor, parseSignal } = await import('../../src/launcher/operations.js');
    const { respawn } = this.flags;
    const signal = parseSignal(this.flags.signal);
    const node = await this.resolveNode(this.args.node);
    await this.printView(
      await callSupervisor(this.cluster, {
        op: 'kill',
        node,
        signal,
        respawn,
      }),
    );
  }
}
