import { ClientCommand, idArg } from '../../src/cli/client-command.js';
import { transferTimeoutFlag } from '../../src/cli/transfer.js';

export default class NodeCordon extends ClientCommand<typeof NodeCordon> {
  static override summary = 'Prepare a node for maintenance, without moving its replicas';
  static override description =
    'The node hands over its leaders and the Sentinel master role, receives no new replicas, and is ' +
    'not replaced while it is down. Waits until it is safe to stop. Exits with 1 if the node does ' +
    'not exist, 7 if a quorum depends on it, or 6 if the handover is still pending at the timeout.';
  static override examples = ['<%= config.bin %> node cordon 2'];
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override args = {
    node: idArg({ required: true, description: 'Node ID' }),
  };

  async run(): Promise<void> {
    const { node } = this.args;
    await this.withClient((client) => client.admin.cordonNode(node));
    await this.print(
      { node, cordoned: true },
      { text: () => `node ${node} is cordoned, and safe to stop` },
    );
  }
}
