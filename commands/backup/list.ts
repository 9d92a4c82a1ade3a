import { Args, Flags } from '@oclif/core';
import { MAX_USER_DATABASE } from '../../src/api/limits.js';
import { listingSummary, listingText } from '../../src/cli/archive-listing-view.js';
import { BaseCommand } from '../../src/cli/base-command.js';
import { parseBytesArg } from '../../src/cli/bytes.js';
import { CLEAR_LINE, drawStatusLine } from '../../src/cli/output.js';
import { toByteKey } from '../../src/common/bytes.js';
import { ERRORS } from '../../src/common/errors.js';
import type { Archive } from '../../src/tools/archive/archive.js';
import type { HistoryQuery } from '../../src/tools/archive/key-history.js';

const helpGroup = 'KEY HISTORY';

export default class BackupList extends BaseCommand<typeof BackupList> {
  static override summary =
    'Show what an archive can restore, and when keys were flushed or changed';
  static override description =
    'Lists the times that each chain covers, and for each FLUSHDB or FLUSHALL the last point before it, ' +
    'which "backup restore --at" accepts. Needs no cluster. It reads only a few files; "backup verify" checks all.\n\n' +
    'With --key or --prefix, it instead lists the most recent changes to those keys, including flushes, and the last point before each. ' +
    'It reads the segments of changes from the newest backward, and exits with 8 if it comes across a damaged one.';
  static override examples = [
    '<%= config.bin %> backup list s3://bucket/rkv',
    '<%= config.bin %> backup list s3://bucket/rkv --key user:1',
    '<%= config.bin %> backup list s3://bucket/rkv --prefix order: --database 0 --limit 1000',
  ];
  static override args = {
    archive: Args.string({ description: 'Directory or s3:// URL', required: true }),
  };
  static override flags = {
    key: Flags.string({
      description: 'List the changes to this key',
      exclusive: ['prefix'],
      helpGroup,
    }),
    prefix: Flags.string({
      description: 'List the changes to the keys that start with this prefix',
      helpGroup,
    }),
    database: Flags.integer({
      description: 'Only this database (default: all)',
      min: 0,
      max: MAX_USER_DATABASE,
      helpGroup,
    }),
    limit: Flags.integer({
      description: 'Stop after this many changes',
      default: 20,
      min: 1,
      max: 100_000,
      helpGroup,
    }),
    'max-segments': Flags.integer({
      description: 'Stop after this many segments. The default is about a day of moderate writes.',
      default: 20_000,
      min: 1,
      helpGroup,
    }),
    hex: Flags.boolean({ description: 'Read and print keys as hex', helpGroup }),
  };

  async run(): Promise<void> {
    const query = this.#historyQuery();
    const { withArchive } = await import('../../src/tools/archive/with-archive.js');
    await withArchive(this.args.archive, (archive) =>
      query === null ? this.#listChains(archive) : this.#listChanges(archive, query),
    );
  }

  /** Returns null without --key and --prefix. */
  #historyQuery(): HistoryQuery | null {
    const { key, prefix, database = null, limit, hex = false } = this.flags;
    const name = key ?? prefix;
    if (name === undefined) {
      for (const flag of ['database', 'limit', 'max-segments', 'hex'] as const)
        if (this.flags[flag] !== undefined && !this.isDefault(flag))
          this.usageError(`--${flag} requires --key or --prefix`);
      return null;
    }
    const isPrefix = key === undefined;
    const flag = isPrefix ? '--prefix' : '--key';
    if (name === '') this.usageError(`${flag} is empty: is a variable unset?`);
    const maxSegments = this.flags['max-segments'];
    const bytes = parseBytesArg(name, hex, flag);
    return { name: toByteKey(bytes), isPrefix, database, limit, maxSegments };
  }

  async #listChains(archive: Archive): Promise<void> {
    const { listArchive } = await import('../../src/tools/archive/listing.js');
    const summary = listingSummary(archive, await listArchive(archive));
    await this.print(summary, { text: () => listingText(summary, Date.now()) });
  }

  async #listChanges(archive: Archive, query: HistoryQuery): Promise<void> {
    const { findKeyHistory } = await import('../../src/tools/archive/key-history.js');
    const { historySummary, historyText } = await import('../../src/cli/key-history-view.js');
    const { isTTY } = process.stderr;
    const history = await findKeyHistory(archive, query, (time, found) => {
      if (isTTY) drawStatusLine(`searched back to ${new Date(time).toISOString()}: ${found} found`);
    }).finally(() => isTTY && process.stderr.write(CLEAR_LINE));
    await this.print(historySummary(archive.location, history), {
      text: () => historyText(archive.location, history, query, this.flags.hex),
    });
    if (history.damage.length > 0) this.setExitCode(ERRORS.CORRUPT.exitCode);
  }
}
