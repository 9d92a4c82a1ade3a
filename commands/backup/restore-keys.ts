import { Flags } from '@oclif/core';
import { MAX_USER_DATABASE } from '../../src/api/limits.js';
import { printJsonToStderr, printToStderr } from '../../src/cli/output.js';
import {
  dryRunFlag,
  isRefusal,
  RERUN,
  RestoreCommand,
  type RestoreInput,
  restoreArgs,
  restoreFlags,
  withAdvice,
  withSamePoint,
} from '../../src/cli/restore-command.js';
import { withTransferProgress } from '../../src/cli/transfer.js';
import { toByteKey } from '../../src/common/bytes.js';

export default class BackupRestoreKeys extends RestoreCommand<typeof BackupRestoreKeys> {
  static override summary = 'Restore keys into a serving cluster';
  static override description =
    'The cluster may have keys, and keeps serving. Each key appears whole, and no key is deleted. ' +
    'The backup is verified before anything is written, so a pipe is first copied to a temporary file. ' +
    'If it restores all of database 0, it also creates the missing search indexes, as with --indexes keep.\n\n' +
    'If the restore is interrupted, run the same command again: it continues where it stopped. ' +
    'With an archive, also pass the ID of the point that it printed to --at.';
  static override examples = [
    '<%= config.bin %> backup restore-keys monday.rkvb --existing keep --prefix user: --dry-run',
    '<%= config.bin %> backup restore-keys s3://bucket/rkv --at c3p120 --existing replace --key user:1',
  ];
  static override args = restoreArgs;
  static override flags = {
    existing: Flags.option({
      description: 'Whether to keep or replace the keys that the cluster already has',
      options: ['keep', 'replace'] as const,
      required: true,
    })(),
    prefix: Flags.string({
      description: 'Only keys that start with this prefix',
    }),
    key: Flags.string({
      description: 'Only this key. May be repeated.',
      multiple: true,
      multipleNonGreedy: true,
      exclusive: ['prefix'],
    }),
    database: Flags.integer({
      description: 'Only this database',
      min: 0,
      max: MAX_USER_DATABASE,
    }),
    'dry-run': dryRunFlag,
    'list-existing': Flags.boolean({
      description: 'List the keys that are kept or replaced on stderr',
    }),
    ...restoreFlags,
  };

  async run(): Promise<void> {
    this.rejectEmpty('prefix', this.flags.prefix);
    const { checkOnlineRestore } = await import('../../src/tools/backup/preconditions.js');
    await this.restoreFrom(this.args.source, {
      check: async (client, backupId) => {
        await this.checkServing(client);
        await checkOnlineRestore(client, backupId, this.#selection, this.flags.existing);
      },
      restore: (input) => this.#restore(input),
    });
  }

  async #restore({ path, point }: RestoreInput): Promise<void> {
    const { OnlineRestore } = await import('../../src/tools/backup/online-restore.js');
    const { existing, 'dry-run': isDryRun = false } = this.flags;
    const { backup, file } = await this.index(path, this.#selection);
    await this.withClient(async (client) => {
      // A flush of database 0 drops the indexes. Restoring a few keys must not undo FT.DROPINDEX.
      const { database, prefix, keys: names } = backup.selection;
      const undoesFlush = (database ?? 0) === 0 && prefix === '' && names === undefined;
      const prepared = await this.planOnline(
        client,
        backup,
        undoesFlush ? { indexes: 'keep' } : {},
      );
      const onExisting = this.flags['list-existing'] ? this.#listExisting : undefined;
      const state = `the ${isDryRun ? 'dry run' : 'restore'} is unfinished`;
      const rerun = RERUN + withSamePoint(point);
      const start = () =>
        OnlineRestore.start(client, backup, {
          existing,
          isDryRun,
          onExisting,
          now: () => client.clusterTime(),
        });
      const restore = await withAdvice(state, rerun, start, isRefusal);
      const keys = await withAdvice(state, rerun, async () => {
        if (!isDryRun) await Promise.all([prepared.libraries.load(), prepared.users.add()]);
        const counts = await withTransferProgress(isDryRun ? 'counting' : 'restoring', (report) =>
          restore.run(report),
        );
        await prepared.settings.restore(backup.manifest);
        // An earlier index would slow the writes down, and answer from a part of the keys.
        await prepared.indexes.restore(backup.searchIndexes);
        return counts;
      });
      await this.report(file, prepared, { kind: 'online', keys }, point);
      await withAdvice(
        'all keys were restored, but the checkpoint may remain',
        'remove it with: rkv backup abort-restore',
        () => restore.finish(),
      );
    });
  }

  readonly #listExisting = (key: string): void => {
    if (this.structured) printJsonToStderr({ existing: key });
    else printToStderr(`existing ${key}`);
  };

  get #selection() {
    const { prefix = '', database = null } = this.flags;
    const encode = (text: string) => toByteKey(Buffer.from(text));
    const keys = this.flags.key && new Set(this.flags.key.map(encode));
    return { database, prefix: encode(prefix), keys };
  }
}
