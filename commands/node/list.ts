import { ClientCommand } from '../../src/cli/client-command.js';
import { lowDiskWarning, nodesTable } from '../../src/cli/status-view.js';

export default class NodeList extends ClientCommand<typeof NodeList> {
  static override summary = 'List nodes with their state, addresses and replica counts';
  static override examples = ['<%= config.bin %> node list'];

  async run(): Promise<void> {
    const { nodes } = await this.withClient((client) => client.admin.status());
    const lowDisk = lowDiskWarning(nodes);
    const warnings = lowDisk === null ? [] : [lowDisk];
    await this.print(
      { nodes },
      {
        table: () => [nodesTable(nodes, { wide: true }), ...warnings].join('\n'),
        warnings,
      },
    );
  }
}
