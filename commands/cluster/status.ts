import { ClusterCommand } from '../../src/cli/cluster-command.js';

export default class ClusterStatus extends ClusterCommand<typeof ClusterStatus> {
  static override summary = 'Show the processes of a local cluster';
  static override description =
    'Exits with 0 even if the cluster is stopped, and with 3 if it does not exist. Use "rkv ' +
    'status" or "rkv health" to check shard availability.';
  static override examples = [
    '<%= config.bin %> cluster status',
    '<%= config.bin %> cluster status --name test -o json',
  ];

  async run(): Promise<void> {
    const { clusterStatus } = await import('../../src/launcher/operations.js');
    await this.printView(await clusterStatus(this.cluster));
  }
}
