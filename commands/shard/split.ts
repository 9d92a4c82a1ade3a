import { Flags } from '@oclif/core';
import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';
import { isBucketBoundary, nearestBucketBoundary } from '../../src/cli/slots.js';

export default class ShardSplit extends JobCommand<typeof ShardSplit> {
  static override summary = 'Divide the keyspace into COUNT shards, or split one shard';
  static override description =
    'Prints the IDs of the resulting shards. With COUNT, the shards get about equally many slots, ' +
    'and repeating the command changes nothing. Data is copied only if a boundary between shards ' +
    'on different nodes has to move. Exits with 1 if the shard does not exist, 2 if the slot is ' +
    'not a multiple of 64, or 7 if the shard cannot be split or there are more than COUNT shards. ' +
    'With COUNT, --dry-run shows only the first step.';

  static override examples = [
    '<%= config.bin %> shard split 4',
    '<%= config.bin %> shard split --shard 4 --at 14336',
    '<%= config.bin %> shard split --shard 2 --into 4 --no-wait',
  ];

  static override args = {
    count: idArg({ description: 'Total number of shards, at most 256' }),
  };

  static override flags = {
    shard: Flags.integer({ min: 1, helpValue: 'ID', description: 'Split only this shard' }),
    at: Flags.integer({
      min: 0,
      max: 16_383,
      helpValue: 'SLOT',
      description: 'First slot of the new shard, a multiple of 64 (default: the midpoint)',
      exclusive: ['into'],
    }),
    into: Flags.integer({
      min: 2,
      max: 256,
      helpValue: 'N',
      description: 'Split the shard into this many equal slot ranges',
    }),
    round: Flags.boolean({
      description: 'Round --at to the nearest multiple of 64',
      dependsOn: ['at'],
    }),
    ...noWaitFlag,
    ...dryRunFlag,
  };

  async run(): Promise<void> {
    const { count } = this.args;
    const { shard = null, into, round } = this.flags;
    let at = this.flags.at ?? null;
    if (count === undefined && shard === null) {
      this.usageError('give either COUNT or --shard ID', 'rkv shard split 4');
    }
    if (count !== undefined && (shard !== null || at !== null || into !== undefined)) {
      this.usageError(
        'COUNT divides the whole keyspace, and excludes --shard, --at and --into',
        'rkv shard split --shard ID [--at SLOT | --into N]',
      );
    }
    if (at !== null && !isBucketBoundary(at)) {
      const nearest = nearestBucketBoundary(at);
      if (!round) {
        this.usageError(`slot ${at} is not a multiple of 64`, `--at ${nearest} or --round`);
      }
      at = nearest;
    }
    const request = { kind: 'split', shard, at, into: count ?? into ?? 2 } as const;
    await this.runJob(request, (job) => job.shards.join(' '));
  }
}
