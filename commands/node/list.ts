import { ClientCommand } from '../../src/cli/client-command.js';
import { lowDiskWarning, nodesTable } from '../../src/cli/status-view.js';

export default class NodeList extends ClientCommand<typeof NodeList> {
  static override summary = 'List nodes with their state, addresses and replica counts';
  static override examples = ['<%= config.bin %> node list'];

  async run(): Promise<void> {
    const { nodes } = await this.withClient((client) => client.admin.status());
    await this.print(
      { nodes },
      {
        table: () =>
          [nodesTable(nodes, { wide: true }), lowDiskWarning(nodes) ?? []].flat().join('\n'),
      },
    );
  }
}
