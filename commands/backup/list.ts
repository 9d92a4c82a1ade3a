import { Args } from '@oclif/core';
import { listingSummary, listingText } from '../../src/cli/archive-listing-view.js';
import { BaseCommand } from '../../src/cli/base-command.js';

export default class BackupList extends BaseCommand<typeof BackupList> {
  static override summary = 'Show what an archive can restore, and when keys were flushed';
  static override description =
    'Lists the times that each chain covers, and for each FLUSHDB or FLUSHALL the last point before it, ' +
    'which "backup restore --at" accepts. Needs no cluster. It reads only a few files; "backup verify" checks all.';
  static override examples = ['<%= config.bin %> backup list s3://bucket/rkv'];
  static override args = {
    archive: Args.string({ description: 'Directory or s3:// URL', required: true }),
  };

  async run(): Promise<void> {
    const { listArchive } = await import('../../src/tools/archive/listing.js');
    const { withArchive } = await import('../../src/tools/archive/with-archive.js');
    await withArchive(this.args.archive, async (archive) => {
      const summary = listingSummary(archive, await listArchive(archive));
      await this.print(summary, { text: () => listingText(summary, Date.now()) });
    });
  }
}
