import { Flags } from '@oclif/core';
import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';

export default class ShardMove extends JobCommand<typeof ShardMove> {
  static override summary = 'Move a shard replica to another node';
  static override description =
    'The shard stays available throughout. Exits with 1 if the shard or a node does not ' +
    "exist, or 7 if the cluster's current state does not allow the move.";

  static override examples = ['<%= config.bin %> shard move 1 --from 1 --to 4'];
  static override args = {
    id: idArg({ required: true, description: 'Shard ID' }),
  };

  static override flags = {
    from: Flags.integer({
      required: true,
      min: 1,
      helpValue: 'NODE',
      description: 'Node that holds the replica',
    }),
    to: Flags.integer({
      required: true,
      min: 1,
      helpValue: 'NODE',
      description: 'Node to move the replica to',
    }),
    ...noWaitFlag,
    ...dryRunFlag,
  };

  async run(): Promise<void> {
    const { id: shard } = this.args;
    const { from, to } = this.flags;
    if (from === to) this.usageError('--from and --to are the same node');
    await this.runJob(
      { kind: 'move', shard, from, to },
      () => `shard ${shard} moved from node ${from} to node ${to}`,
    );
  }
}
