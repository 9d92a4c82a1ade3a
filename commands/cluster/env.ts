import { ClusterCommand } from '../../src/cli/cluster-command.js';

export default class ClusterEnv extends ClusterCommand<typeof ClusterEnv> {
  static override summary = 'Print shell exports for connecting to a running local cluster';
  static override description =
    "For a cluster with --secure, UPSTASH_REDIS_REST_TOKEN contains the admin's password.";
  static override examples = ['eval "$(<%= config.bin %> cluster env --name five)"'];

  async run(): Promise<void> {
    const { clusterEnvironment, upstashEnvironment } = await import('../../src/launcher/view.js');
    const { clusterStatus } = await import('../../src/launcher/operations.js');
    const { noClusterError } = await import('../../src/launcher/record.js');
    const { readClientFiles } = await import('../../src/launcher/security.js');
    const view = await clusterStatus(this.cluster);
    if (view.supervisor === null) throw noClusterError(this.cluster.home, view.name);
    const { password } = await readClientFiles(view);
    const environment = { ...clusterEnvironment(view), ...upstashEnvironment(view, password) };
    await this.print(environment, {
      text: () =>
        Object.entries(environment)
          .map(([name, value]) => `export ${name}='${value}'\n`)
          .join(''),
    });
  }
}
