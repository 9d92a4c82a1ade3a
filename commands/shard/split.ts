import { Flags } from '@oclif/core';
import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';
import { isBucketBoundary, nearestBucketBoundary } from '../../src/cli/slots.js';

export default class ShardSplit extends JobCommand<typeof ShardSplit> {
  static override summary = 'Split a shard into two or more shards';
  static override description =
    'Prints the IDs of the resulting shards. No data is copied. Exits with 1 if the shard ' +
    'does not exist, 2 if the slot is not a multiple of 64, or 7 if the shard cannot be ' +
    'split.';

  static override examples = [
    '<%= config.bin %> shard split 4',
    '<%= config.bin %> shard split 4 --at 14336',
    '<%= config.bin %> shard split 4 --into 4 --no-wait',
  ];

  static override args = {
    id: idArg({ required: true, description: 'Shard ID' }),
  };

  static override flags = {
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
      description: 'Split into this many equal slot ranges',
    }),
    round: Flags.boolean({
      description: 'Round --at to the nearest multiple of 64',
      dependsOn: ['at'],
    }),
    ...noWaitFlag,
    ...dryRunFlag,
  };

  async run(): Promise<void> {
    const { into = 2, round } = this.flags;
    let at = this.flags.at ?? null;
    if (at !== null && !isBucketBoundary(at)) {
      const nearest = nearestBucketBoundary(at);
      if (!round) {
        this.usageError(`slot ${at} is not a multiple of 64`, `--at ${nearest} or --round`);
      }
      at = nearest;
    }
    const request = { kind: 'split', shard: this.args.id, at, into } as const;
    await this.runJob(request, (job) => job.shards.join(' '));
  }
}
