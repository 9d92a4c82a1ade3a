import { ClientCommand, idArg } from '../../src/cli/client-command.js';

export default class ShardUnpin extends ClientCommand<typeof ShardUnpin> {
  static override summary = 'Let the balancer choose the leader of a shard again';
  static override description =
    'Removes the pin that `rkv shard transfer` sets. The leader stays where it is until the balancer ' +
    'moves it, for example into the leader zone. Exits with 1 if the shard does not exist.';
  static override examples = ['<%= config.bin %> shard unpin 1'];
  static override args = {
    id: idArg({ required: true, min: 0, description: 'Shard ID' }),
  };

  async run(): Promise<void> {
    const { id } = this.args;
    await this.withClient((client) => client.admin.unpinLeader(id));
    await this.print(
      { shard: id, pinnedTo: null },
      { text: () => `the leader of shard ${id} is unpinned` },
    );
  }
}
