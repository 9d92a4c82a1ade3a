import { Flags } from '@oclif/core';
import { ClientCommand, idArg } from '../../src/cli/client-command.js';
import { waitForLeaders } from '../../src/cli/shard-wait.js';

export default class ShardTransfer extends ClientCommand<typeof ShardTransfer> {
  static override summary = 'Transfer the leadership of a shard to another replica';
  static override description =
    'Waits until the target node is the leader. The leader stays pinned there, despite the leader ' +
    'zone, until `rkv shard unpin`. Exits with 1 if the shard or node does not ' +
    'exist, or 6 if the transfer is still pending at the timeout.';
  static override examples = ['<%= config.bin %> shard transfer 1 --to 2'];
  static override args = {
    id: idArg({ required: true, min: 0, description: 'Shard ID' }),
  };

  static override flags = {
    to: Flags.integer({
      required: true,
      min: 1,
      description: 'Node that should become the leader',
      helpValue: 'NODE',
    }),
  };

  async run(): Promise<void> {
    const { id } = this.args;
    const { to } = this.flags;
    await this.withClient(async (client) => {
      await client.admin.transferLeader(id, to);
      await waitForLeaders(client, [id]);
    });
    await this.print({ shard: id, leader: to }, { text: () => `node ${to} leads shard ${id}` });
  }
}
