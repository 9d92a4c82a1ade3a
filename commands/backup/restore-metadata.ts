import {
  dryRunFlag,
  RERUN,
  RestoreCommand,
  type RestoreInput,
  restoreArgs,
  restoreFlags,
  withAdvice,
  withSamePoint,
} from '../../src/cli/restore-command.js';
import { toByteKey } from '../../src/common/bytes.js';

export default class BackupRestoreMetadata extends RestoreCommand<typeof BackupRestoreMetadata> {
  static override summary = 'Restore only users, function libraries, search indexes or settings';
  static override description =
    'Needs at least one of --add-users, --functions, --indexes and --settings. The cluster keeps serving, and its keys do not change. ' +
    'Neither do the users that it already has.';
  static override examples = [
    '<%= config.bin %> backup restore-metadata monday.rkvb --add-users',
    '<%= config.bin %> backup restore-metadata s3://bucket/rkv --functions replace --dry-run',
  ];
  static override args = restoreArgs;
  static override flags = { ...restoreFlags, 'dry-run': dryRunFlag };

  async run(): Promise<void> {
    const { 'add-users': addsUsers, functions, indexes, settings } = this.flags;
    if (!addsUsers && !functions && !indexes && !settings)
      this.usageError('pass at least one of --add-users, --functions, --indexes and --settings');
    await this.restoreFrom(this.args.source, {
      check: (client) => this.checkServing(client),
      restore: (input) => this.#restore(input),
    });
  }

  async #restore({ path, point }: RestoreInput): Promise<void> {
    const everything = { database: null, prefix: toByteKey(Buffer.alloc(0)) };
    const { backup, file } = await this.index(path, everything);
    await this.withClient(async (client) => {
      const prepared = await this.planOnline(client, backup);
      await withAdvice('the restore is unfinished', RERUN + withSamePoint(point), async () => {
        if (!this.flags['dry-run'])
          await Promise.all([prepared.libraries.load(), prepared.users.add()]);
        await prepared.indexes.restore(backup.searchIndexes);
        await prepared.settings.restore(backup.manifest);
      });
      await this.report(file, prepared, { kind: 'online', keys: null }, point);
    });
  }
}
