import { stat } from 'node:fs/promises';
import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../src/cli/client-command.js';
import { exitOnSignal } from '../../src/cli/exit.js';
import {
  backupSummary,
  describeBackup,
  transferTimeoutFlag,
  withTransferProgress,
} from '../../src/cli/transfer.js';

/** A status request waits for frozen nodes for a share of its timeout. */
const STATUS_TIMEOUT_MS = 10_000;

export default class BackupRestore extends ClientCommand<typeof BackupRestore> {
  static override summary = 'Load a backup into an empty cluster';
  static override description =
    'The cluster may have any number of nodes and shards. It rejects reads and writes until the ' +
    'restore finishes; if it is interrupted, run the same command again. Exits with 7 if the ' +
    'cluster has keys and with 8 if the file is damaged, in both cases without writing anything. ' +
    'A pipe is verified while it is loaded, so a damaged one leaves the restore unfinished.';
  static override examples = [
    '<%= config.bin %> backup restore monday.rkvb',
    'age -d -i key.txt monday.rkvb.age | <%= config.bin %> backup restore -',
    '<%= config.bin %> backup restore --abort',
  ];
  static override args = { file: Args.string({ description: 'Backup file, or - for stdin' }) };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    abort: Flags.boolean({ description: 'Discard an unfinished restore and the keys it loaded' }),
    'bump-revision': Flags.integer({
      min: 0,
      default: 0,
      helpValue: 'N',
      description: 'Start revisions this far above the current Unix time in microseconds',
    }),
  };

  async run(): Promise<void> {
    const { file } = this.args;
    if (Boolean(this.flags.abort) === (file !== undefined))
      this.usageError('pass either a backup file or --abort');
    await (file === undefined ? this.#abort() : this.#restore(file));
  }

  async #restore(file: string): Promise<void> {
    const { restoreBackup, verifyBackup } = await import('../../src/tools/backup/backup.js');
    const isPipe = file === '-' || (await stat(file).catch(() => null))?.isFile() === false;
    const input = isPipe
      ? { path: file }
      : await withTransferProgress('verifying', (report) => verifyBackup(file, report));
    const options = { timeoutMs: this.timeoutMs, bumpRevision: this.flags['bump-revision'] };
    exitOnSignal('the restore is unfinished; run the same command again');
    const backup = await this.withClient(async ({ admin }) => {
      const clusterVersion = (await admin.status({ timeoutMs: STATUS_TIMEOUT_MS })).cluster.version;
      return withTransferProgress('restoring', (onProgress) =>
        restoreBackup(admin.backup, input, { ...options, clusterVersion, onProgress }),
      );
    });
    for (const { name, enabled, noPassword } of backup.manifest.users) {
      if (enabled && noPassword)
        this.note(`warning: the backup's user '${name}' can log in without a password`);
    }
    await this.print(backupSummary(backup), { text: () => `restored ${describeBackup(backup)}` });
  }

  async #abort(): Promise<void> {
    await this.withClient(({ admin }) => admin.backup.abortRestore());
    await this.print({ aborted: true }, { text: () => 'the restore was aborted' });
  }
}
