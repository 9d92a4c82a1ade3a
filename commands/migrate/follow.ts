import { Flags } from '@oclif/core';
import { exitOnSignal } from '../../src/cli/exit.js';
import { FollowProgress } from '../../src/cli/follow-progress.js';
import {
  ImportCommand,
  migrationFlags,
  skipUnsupportedFlag,
} from '../../src/cli/import-command.js';
import { rkvHome } from '../../src/launcher/home.js';

export default class MigrateFollow extends ImportCommand<typeof MigrateFollow> {
  static override summary = 'Copy a running Redis, then apply its writes until the cutover';
  static override description =
    'An empty cluster becomes a read-only replica of Redis. Leave this command running; if it stops, run it again to resume. ' +
    'Once it has caught up, run "rkv migrate verify" and "rkv migrate cutover" in another terminal.';
  static override examples = [
    '<%= config.bin %> migrate follow --from redis://localhost:6379',
    '<%= config.bin %> migrate follow --from redis://localhost:6379/3 --database 0',
  ];
  static override flags = {
    ...migrationFlags,
    again: Flags.boolean({
      description: 'Follow although this cluster has been cut over before. It must be empty.',
    }),
    'discard-copy': Flags.integer({
      description:
        "Replace rkv's keys although Redis has lost its history. The error that refused to do so names the ID.",
      helpValue: 'ID',
    }),
    'ignore-maxmemory': Flags.boolean({
      description:
        'Follow although the replication backlog may make Redis evict keys or refuse writes',
    }),
    'spool-dir': Flags.string({
      description: 'Directory that keeps the snapshot and unapplied writes. Defaults to RKV_HOME.',
      helpValue: 'DIR',
    }),
    'skip-unsupported': skipUnsupportedFlag,
  };

  async run(): Promise<void> {
    const source = await this.redisOptions(this.flags.from);
    exitOnSignal(
      'rkv stays read-only until the cutover; run this command again to resume, or rkv migrate abort with the same --from',
    );
    const { Follower } = await import('../../src/tools/migrate/follow.js');
    const progress = new FollowProgress(this.structured);
    const { keys, commands } = await this.withClient(async (client) => {
      const follower = new Follower(client, {
        source,
        targetDatabase: this.flags.database ?? null,
        startsAgain: this.flags.again === true,
        discardsCopy: this.flags['discard-copy'],
        ignoresMaxMemory: this.flags['ignore-maxmemory'] === true,
        spoolDirectory: this.flags['spool-dir'] ?? rkvHome(),
        onUnsupported: this.failUnlessSkipping,
        onSkipped: this.reportSkipped,
        warn: progress.warn,
      });
      await progress.showDuring(follower.run(), () => follower.status);
      return follower.status;
    });
    await this.print(
      { cutover: true, keys, commands, skipped: this.skipped },
      { text: () => 'cut over: rkv no longer follows Redis' },
    );
  }
}
