import { Args, Flags } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { count } from '../../src/cli/transfer.js';

export default class BackupPrune extends BaseCommand<typeof BackupPrune> {
  static override summary = 'Delete old backup files, but not the last one before a loss of data';
  static override description =
    'Verifies and keeps the newest backups of each cluster. An older one is also kept while every newer ' +
    'one has less than half of its keys. Damaged files do not count. ' +
    'Clusters are told apart by a random UID, and a backup that has none is never deleted. Needs no cluster.';
  static override examples = ['<%= config.bin %> backup prune --keep 7 backups/*.rkvb'];
  static override args = {
    files: Args.string({
      description: 'Backup files',
      required: true,
      multiple: true,
      ignoreStdin: true,
    }),
  };
  static override flags = {
    keep: Flags.integer({
      min: 1,
      required: true,
      helpValue: 'N',
      description: 'Number of recent backups to keep',
    }),
    'dry-run': Flags.boolean({ description: 'Only show what would be deleted' }),
  };

  async run(): Promise<void> {
    const { applyPrune, planPrune, UNKNOWN_CLUSTER } = await import(
      '../../src/tools/backup/prune.js'
    );
    const { keep, 'dry-run': dryRun = false } = this.flags;
    if (this.args.files.includes('-')) this.usageError('pass file names, not stdin');
    const files = await planPrune(this.args.files, keep, Date.now());
    if (!dryRun) await applyPrune(files);
    const unknown = files.filter(({ reason }) => reason === UNKNOWN_CLUSTER).length;
    if (unknown > 0)
      this.warn(
        `kept ${count(unknown, 'backup')} without a cluster UID, which backups have from cluster version 15; you may delete such a file once you have newer backups of its cluster`,
      );
    const verbs = { keep: 'kept', delete: dryRun ? 'would delete' : 'deleted' };
    const lines = files.map(({ file, action, reason }) => `${verbs[action]} ${file} (${reason})`);
    await this.print({ dryRun, files }, { text: () => lines.join('\n') });
  }
}
