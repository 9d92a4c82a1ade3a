import { ClientCommand, idArg } from '../../src/cli/client-command.js';

export default class NodeUncordon extends ClientCommand<typeof NodeUncordon> {
  static override summary = 'End the maintenance of a cordoned node';
  static override description =
    'The node may lead and receive replicas again. If it has been down for five minutes, the ' +
    'balancer starts to replace its replicas. Exits with 1 if the node does not exist.';
  static override examples = ['<%= config.bin %> node uncordon 2'];
  static override args = {
    node: idArg({ required: true, description: 'Node ID' }),
  };

  async run(): Promise<void> {
    const { node } = this.args;
    await this.withClient((client) => client.admin.uncordonNode(node));
    await this.print({ node, cordoned: false }, { text: () => `node ${node} is uncordoned` });
  }
}
