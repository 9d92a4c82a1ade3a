import { Args } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { writeJson, writeText } from '../../src/cli/output.js';

export default class WalDump extends BaseCommand<typeof WalDump> {
  static override summary = 'Print the write-ahead log of a stopped node';
  static override description =
    'Prints one record per line, as JSON with -o json. Shows the sizes of values, not their ' +
    'contents. Stops and exits with 8 at the first corruption.';
  static override examples = ['<%= config.bin %> wal dump ./data | grep "hard-state"'];

  static override args = {
    dir: Args.string({ description: 'Data directory or its wal subdirectory', required: true }),
  };

  async run(): Promise<void> {
    const { resolveWalDir, walReadError } = await import('../../src/cli/wal.js');
    const { dumpWal } = await import('../../src/tools/wal.js');
    const dir = await resolveWalDir(this.args.dir);
    try {
      for await (const line of dumpWal(dir)) {
        const { segment, offset, sequence, kind, group, replica, text } = line;
        const owner = group === null ? '' : `group ${group} replica ${replica} `;
        const plain = `${segment}:${offset} #${sequence} ${kind} ${owner}${text}`.trimEnd();
        await (this.structured ? writeJson(`${JSON.stringify(line)}\n`) : writeText(`${plain}\n`));
      }
    } catch (error) {
      throw walReadError(error, this.args.dir);
    }
  }
}
