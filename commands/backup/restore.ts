import { stat } from 'node:fs/promises';
import { Flags } from '@oclif/core';
import {
  isRefusal,
  RERUN,
  RestoreCommand,
  type RestoreInput,
  restoreArgs,
  restoreFlags,
  withAdvice,
  withSamePoint,
} from '../../src/cli/restore-command.js';
import { describePointReport } from '../../src/cli/restore-view.js';
import type { SelectedPoint } from '../../src/cli/selected-point.js';
import {
  backupSummary,
  describeBackup,
  INCOMPLETE_WARNING,
  withTransferProgress,
} from '../../src/cli/transfer.js';

export default class BackupRestore extends RestoreCommand<typeof BackupRestore> {
  static override summary = 'Restore into an empty cluster, or to a file';
  static override description =
    'The cluster may have any number of nodes and shards. It rejects reads and writes until the ' +
    'restore finishes; if it is interrupted, run the same command again. Exits with 7 if the ' +
    'cluster has keys and with 8 if the file is damaged, in both cases without writing anything. ' +
    'A pipe is verified while it is loaded, so a damaged one leaves the restore unfinished. ' +
    'Function libraries are loaded as with --functions update, search indexes as with --indexes replace, and cluster settings as with --settings. ' +
    'If a user, library, index or setting is left out and no flag has asked for that, it restores the rest and exits with 7. For a cluster that has keys, use "rkv backup restore-keys".\n\n' +
    'From an archive, it first replays the changes up to a point into a temporary backup. It exits with 1 if there is no such point, ' +
    'and never chooses another one. It exits with 7, and lists the candidates, if a jump of the clocks or a copy of the cluster makes the point ambiguous. ' +
    'Without --at, it also exits with 7 if the latest point follows a flush or another loss of keys. ' +
    'To resume an interrupted restore, pass the ID that it printed to --at.';
  static override examples = [
    '<%= config.bin %> backup restore monday.rkvb',
    'age -d -i key.txt monday.rkvb.age | <%= config.bin %> backup restore -',
    '<%= config.bin %> backup restore s3://bucket/rkv --at 2027-01-02T09:14:07Z',
    '<%= config.bin %> backup restore s3://bucket/rkv --at c3p120 --to-file point.rkvb',
  ];
  static override args = restoreArgs;
  static override flags = {
    ...restoreFlags,
    'to-file': Flags.string({
      description: 'Save the point as a backup file instead of restoring it. Needs no cluster.',
      helpValue: '<file>',
      helpGroup: 'ARCHIVE',
      exclusive: ['add-users', 'functions', 'indexes', 'settings'],
    }),
    force: Flags.boolean({
      description: 'With --to-file, replace the file if it exists',
      helpGroup: 'ARCHIVE',
      dependsOn: ['to-file'],
    }),
    'bump-revision': Flags.integer({
      min: 0,
      default: 0,
      helpValue: 'N',
      description: 'Start revisions this far above the current Unix time in microseconds',
    }),
  };

  async run(): Promise<void> {
    const { source } = this.args;
    const output = this.flags['to-file'];
    this.rejectEmpty('to-file', output);
    if (output === '-') this.usageError('--to-file needs a file name, not stdout');
    if (output !== undefined && this.flags['bump-revision'] > 0)
      this.usageError('--bump-revision applies only to a restore into an empty cluster');
    if (output !== undefined && (await this.isArchive(source)))
      return this.withPoint(source, (point) => this.#save(point, output));
    const { checkFullRestore } = await import('../../src/tools/backup/preconditions.js');
    await this.restoreFrom(source, {
      check: checkFullRestore,
      restore: async (input) => this.#restore(input.point ? input : await this.#verify(input.path)),
    });
  }

  async #save(selected: SelectedPoint, output: string): Promise<void> {
    this.note(`replaying the archive up to ${selected.description}`);
    const backup = await selected.save(output, this.flags.force, this.scratchDir);
    const { path, point } = backup;
    if (backup.isIncomplete) this.warn(INCOMPLETE_WARNING);
    const lines = [`wrote ${path}: ${describeBackup(backup)}`, ...describePointReport(point)];
    await this.print({ ...backupSummary(backup), point }, { text: () => lines.join('\n  ') });
  }

  /** A pipe can be read only once, so it is verified while it is loaded. */
  async #verify(path: string): Promise<RestoreInput> {
    const { verifyBackup } = await import('../../src/tools/backup/backup.js');
    const isPipe = path === '-' || (await stat(path).catch(() => null))?.isFile() === false;
    return isPipe
      ? { path }
      : withTransferProgress('verifying', (report) => verifyBackup(path, report));
  }

  async #restore(input: RestoreInput): Promise<void> {
    const { AS_BACKUP_USER, restoreBackup } = await import('../../src/tools/backup/backup.js');
    if (input.isIncomplete) this.warn(INCOMPLETE_WARNING);
    const rerunWith = withSamePoint(input.point);
    const options = {
      timeoutMs: this.timeoutMs,
      bumpRevision: this.flags['bump-revision'],
      rerunWith,
    };
    await this.withClient(async (client) => {
      const prepared = await this.prepare(client, {
        functions: 'update',
        indexes: 'replace',
        settings: true,
      });
      const load = () =>
        withTransferProgress('restoring', (onProgress) =>
          restoreBackup(client.admin.backup, input, {
            ...options,
            ...prepared,
            clusterTime: client.clusterTime(),
            onProgress,
          }),
        );
      const backup = await withAdvice(
        'the restore may be unfinished',
        `${RERUN}${rerunWith}${AS_BACKUP_USER}`,
        load,
        (error) => isRefusal(error) || error.details.hint !== undefined,
      );
      await this.report(backup, prepared, { kind: 'full', keys: null }, input.point);
    });
  }
}
