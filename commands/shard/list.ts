import { Flags } from '@oclif/core';
import { ClientCommand } from '../../src/cli/client-command.js';
import { hotKeysTable, shardsTable } from '../../src/cli/status-view.js';

type Load = { readonly readsPerSecond: number; readonly writesPerSecond: number };
const requestRate = (shard: Load): number => shard.readsPerSecond + shard.writesPerSecond;

export default class ShardList extends ClientCommand<typeof ShardList> {
  static override summary = 'List shards with their slots, leader, size and load';
  static override examples = ['<%= config.bin %> shard list --hot'];
  static override flags = {
    hot: Flags.boolean({ description: 'Sort by load and show the hottest keys' }),
    wide: Flags.boolean({ description: 'Add Raft terms and log indexes to the table' }),
  };

  async run(): Promise<void> {
    const status = await this.withClient((client) => client.admin.status());
    const shards = [...status.shards];
    if (this.flags.hot) shards.sort((a, b) => requestRate(b) - requestRate(a));
    const keys = this.flags.hot ? hotKeysTable(shards) : null;
    const view = (): string =>
      [shardsTable(shards, this.flags), ...(keys === null ? [] : ['', keys])].join('\n');
    await this.print({ shards }, { table: view });
  }
}
