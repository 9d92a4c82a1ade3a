import { Flags } from '@oclif/core';
import { ClusterCommand } from '../../src/cli/cluster-command.js';

export default class ClusterDown extends ClusterCommand<typeof ClusterDown> {
  static override summary = 'Stop a local cluster (alias: stop)';
  static override hiddenAliases = ['cluster:stop'];
  static override description =
    'Waits for all processes to exit. Succeeds if the cluster is already stopped. Data is ' +
    'kept unless you pass --wipe.';
  static override examples = [
    '<%= config.bin %> cluster down',
    '<%= config.bin %> cluster down --name test --wipe',
  ];

  static override flags = {
    wipe: Flags.boolean({ description: "Also delete the cluster's data, logs and configuration" }),
  };

  async run(): Promise<void> {
    const { down } = await import('../../src/launcher/operations.js');
    const view = await down(this.cluster, this.flags.wipe);
    if (!this.flags.wipe) return this.printView(view);
    // The usual table would point to a folder and logs that no longer exist.
    await this.print(view, {
      table: () => `deleted cluster '${view.name}', with its data and logs`,
    });
  }
}
