import { Flags } from '@oclif/core';
import { credentialsFromFlags, durationFlag, loginFlags } from '../../src/cli/client-command.js';
import { ClusterCommand } from '../../src/cli/cluster-command.js';

export default class NodeAdd extends ClusterCommand<typeof NodeAdd> {
  static override summary = 'Add a node to a running local cluster';
  static override description =
    'Waits until the new node can serve requests for every shard. It is a spare until there are ' +
    'enough shards to give it replicas. To add a node on another ' +
    'machine, run "rkv serve --join" there.';

  static override examples = [
    '<%= config.bin %> node add',
    '<%= config.bin %> node add --label zone=b',
  ];

  static override flags = {
    ...loginFlags,
    label: Flags.string({
      description: 'Placement label, such as zone=b',
      helpValue: 'k=v',
      multiple: true,
    }),
    'wait-timeout': durationFlag({
      description: 'Maximum time to wait for the node to become ready',
      default: 30_000,
      defaultHelp: async () => '30s',
    }),
  };

  async run(): Promise<void> {
    const [{ callSupervisor }, { parseLabels }] = await Promise.all([
      import('../../src/launcher/operations.js'),
      import('../../src/config/membership.js'),
    ]);
    const labels = parseLabels(this.flags.label ?? []);
    const login = await credentialsFromFlags(this.flags);
    await this.printView(
      await callSupervisor(this.cluster, {
        op: 'add',
        labels,
        timeoutMs: this.flags['wait-timeout'],
        login,
      }),
    );
  }
}
