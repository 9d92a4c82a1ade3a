import { Args } from '@oclif/core';
import { pointSummary } from '../../src/cli/archive-listing-view.js';
import { BaseCommand } from '../../src/cli/base-command.js';
import {
  backupSummary,
  describeBackup,
  INCOMPLETE_WARNING,
  withTransferProgress,
} from '../../src/cli/transfer.js';
import { describePoint } from '../../src/tools/archive/point-id.js';

export default class BackupVerify extends BaseCommand<typeof BackupVerify> {
  static override summary = 'Check that a backup or an archive is complete and undamaged';
  static override description =
    'Reads the whole backup and needs no cluster. Exits with 8 if it is truncated or altered. ' +
    'For an archive, it reads every chain, and names the last good point after damage. ' +
    'It fails whenever the latest point cannot be restored: with 1 until its full backup is stored, and with 7 if the archive is forked.';
  static override examples = [
    '<%= config.bin %> backup verify monday.rkvb',
    '<%= config.bin %> backup verify s3://bucket/rkv',
  ];
  static override args = {
    file: Args.string({
      description: "Backup file, - for stdin, or an archive's directory or s3:// URL",
      required: true,
    }),
  };

  async run(): Promise<void> {
    const { isArchiveLocation } = await import('../../src/tools/archive/open-destination.js');
    return (await isArchiveLocation(this.args.file)) ? this.#verifyArchive() : this.#verifyFile();
  }

  async #verifyArchive(): Promise<void> {
    const { verifyArchive } = await import('../../src/tools/archive/verify-archive.js');
    const { withArchive } = await import('../../src/tools/archive/with-archive.js');
    await withArchive(this.args.file, async (archive) => {
      let bytes = 0;
      const { ranges, warnings } = await withTransferProgress('verifying', (report) =>
        verifyArchive(archive, Date.now(), (read) => {
          bytes += read;
          report({ bytes });
        }),
      );
      for (const warning of warnings) this.warn(warning);
      const cluster = archive.identity.clusterName;
      const chains = ranges.map(({ first, last }) => ({
        chain: first.chain,
        first: pointSummary(first),
        last: pointSummary(last),
      }));
      const lines = ranges.map(
        ({ first, last }) =>
          `chain ${first.chain}: ${describePoint(first)} to ${describePoint(last)}`,
      );
      await this.print(
        { archive: archive.location, cluster, chains, warnings },
        { text: () => [`ok: archive of cluster '${cluster}'`, ...lines].join('\n  ') },
      );
    });
  }

  async #verifyFile(): Promise<void> {
    const { verifyBackup } = await import('../../src/tools/backup/backup.js');
    const backup = await withTransferProgress('verifying', (onProgress) =>
      verifyBackup(this.args.file, onProgress),
    );
    if (backup.isIncomplete) this.warn(INCOMPLETE_WARNING);
    await this.print(backupSummary(backup), { text: () => `ok: ${describeBackup(backup)}` });
  }
}
