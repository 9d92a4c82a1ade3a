import { Args } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { table } from '../../src/cli/table.js';

export default class WalVerify extends BaseCommand<typeof WalVerify> {
  static override summary = 'Check the write-ahead log of a stopped node for corruption';
  static override description =
    'Does not modify the log. Exits with 8 and reports the file and offset if the log is ' +
    'damaged. A torn tail is not an error, because it holds no acknowledged writes.';
  static override examples = ['<%= config.bin %> wal verify ./data'];

  static override args = {
    dir: Args.string({ description: 'Data directory or its wal subdirectory', required: true }),
  };

  async run(): Promise<void> {
    const { resolveWalDir, corruptWalError, walReadError } = await import('../../src/cli/wal.js');
    const { verifyWal } = await import('../../src/tools/wal.js');
    const dir = await resolveWalDir(this.args.dir);
    const report = await verifyWal(dir).catch((error) => {
      throw walReadError(error, this.args.dir);
    });
    if (report.problems.length > 0) throw corruptWalError(report.problems, this.args.dir);
    await this.print(report, {
      table: () => {
        const head = ['group', 'replica', 'term', 'commit', 'floor', 'last', 'bytes'];
        const rows = report.groups.map((group) => [
          group.group,
          group.replica,
          group.term,
          group.commit,
          group.floor,
          group.last,
          group.bytes,
        ]);
        const torn =
          report.tornTail === null
            ? ''
            : ', with a torn tail that will be truncated at the next start';
        return `ok: ${report.frames} frames in ${report.segments.length} segments${torn}\n${table(head, rows)}\n`;
      },
    });
  }
}
