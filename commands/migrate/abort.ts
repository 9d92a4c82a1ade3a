import { exitOnSignal } from '../../src/cli/exit.js';
import { ImportCommand, sourceFlags } from '../../src/cli/import-command.js';
import { RkvError } from '../../src/common/errors.js';

export default class MigrateAbort extends ImportCommand<typeof MigrateAbort> {
  static override summary = 'Give up a migration, and delete what it copied';
  static override description =
    'Ends "rkv migrate follow", deletes the imported keys, function libraries and search indexes, and makes rkv writable. ' +
    'With --from, it first checks that Redis still has its data, and also lifts the pause of an interrupted cutover.';
  static override examples = ['<%= config.bin %> migrate abort --from redis://localhost:6379'];
  static override flags = sourceFlags;

  async run(): Promise<void> {
    exitOnSignal('the abort was interrupted; run it again');
    const { abortImport, findIntactMasters, unpause } = await import(
      '../../src/tools/migrate/cutover.js'
    );
    const { from } = this.flags;
    const source = from === undefined ? null : await this.redisOptions(from);
    const { masters, ...result } = await this.withClient(async (client) => ({
      masters: source && (await findIntactMasters(client, source)),
      ...(await abortImport(client)),
    }));
    if (masters !== null && !(await unpause(masters)))
      throw new RkvError('CONFLICT', 'the import is aborted, but Redis may still be paused', {
        hint: 'CLIENT UNPAUSE on each master',
      });
    const { alreadyAborted, remainingSpool: spool } = result;
    await this.print(
      { aborted: true, ...result, unpaused: masters !== null },
      {
        text: () =>
          alreadyAborted
            ? 'the import was already aborted'
            : 'aborted the import and deleted its keys',
      },
    );
    if (masters === null)
      this.note(
        'Redis stays paused if a cutover with --pause was interrupted; to lift that, run this again with --from',
      );
    if (result.remainingLibraries > 0)
      this.note('function libraries remain; if they came from Redis, run: rkv exec FUNCTION FLUSH');
    if (result.remainingIndexes > 0)
      this.note('search indexes remain; list them with: rkv exec FT._LIST');
    if (spool) this.note(`unless the importer was running, delete ${spool.path} on ${spool.host}`);
  }
}
