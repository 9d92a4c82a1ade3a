import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';

export default class ShardMerge extends JobCommand<typeof ShardMerge> {
  static override summary = 'Merge two adjacent shards';
  static override description =
    'Moves the replicas of FROM to the nodes of INTO, then gives INTO all of its slots. ' +
    'Exits with 1 if a shard does not exist, or 7 if the shards are not adjacent or cannot ' +
    'be merged now.';

  static override examples = ['<%= config.bin %> shard merge 1 2'];
  static override args = {
    into: idArg({ required: true, description: 'ID of the shard to keep' }),
    from: idArg({ required: true, description: 'ID of the adjacent shard to merge into it' }),
  };

  static override flags = { ...noWaitFlag, ...dryRunFlag };

  async run(): Promise<void> {
    const { into: target, from: source } = this.args;
    if (target === source) this.usageError('a shard cannot be merged with itself');
    await this.runJob(
      { kind: 'merge', target, source },
      () => `shard ${source} merged into shard ${target}`,
    );
  }
}
