import { Flags } from '@oclif/core';
import { durationFlag } from '../../src/cli/client-command.js';
import { exitOnSignal } from '../../src/cli/exit.js';
import { FollowProgress } from '../../src/cli/follow-progress.js';
import { ImportCommand, migrationFlags, waitTimeoutFlag } from '../../src/cli/import-command.js';
import { count } from '../../src/cli/transfer.js';
import { rkvHome } from '../../src/launcher/home.js';
import type { Caveats } from '../../src/tools/migrate/checkpoint.js';
import { describeOmission } from '../../src/tools/migrate/omissions.js';
import type { RedisOptions } from '../../src/tools/migrate/redis-source.js';
import type { FencedServer, FenceMode } from '../../src/tools/migrate/source-fence.js';

export default class MigrateCutover extends ImportCommand<typeof MigrateCutover> {
  static override summary = 'Finish a migration, and make rkv writable';
  static override description =
    'Stop the writes to Redis first, or block them with --pause. The command waits until the writes have stopped and rkv has them all, ' +
    'so "rkv migrate follow" must still be running. If that takes too long, it exits with 5, and rkv keeps following. ' +
    'It makes Redis refuse all later writes, and prints how to undo that.';
  static override examples = [
    '<%= config.bin %> migrate cutover --from redis://localhost:6379',
    '<%= config.bin %> migrate cutover --from redis://localhost:6379 --pause 10m',
  ];
  static override flags = {
    ...migrationFlags,
    'without-source': Flags.boolean({
      description:
        'Cut over after Redis was lost, with all that was received. Run it on the machine where migrate follow ran.',
      exclusive: ['pause'],
    }),
    'allow-incomplete': Flags.boolean({
      description:
        'Cut over even if received data is lost or cannot be applied, or a master is up and has keys',
      dependsOn: ['without-source'],
    }),
    'accept-uncertain': Flags.boolean({
      description:
        "Cut over although rkv may have replayed some of Valkey's JSON writes differently. Verify first.",
    }),
    'skip-unsupported': Flags.boolean({
      description:
        'Cut over although rkv lacks search indexes, function libraries or data of modules that Redis has',
    }),
    'no-fence': Flags.boolean({
      description: 'Leave Redis writable, as in a rehearsal. rkv will lack any later write to it.',
    }),
    'force-fence': Flags.boolean({
      description:
        'Make Redis refuse writes even if that stops its other databases, or may not hold, as with Sentinel',
      exclusive: ['no-fence'],
    }),
    pause: durationFlag({
      description:
        "Hold the writes to all of the source's databases for this long, instead of waiting for them to stop",
    }),
    'wait-timeout': waitTimeoutFlag,
    'spool-dir': Flags.string({
      description: 'With --without-source, where the spool of migrate follow is, if it has moved',
      helpValue: 'DIR',
      dependsOn: ['without-source'],
    }),
  };

  async run(): Promise<void> {
    const source = await this.redisOptions(this.flags.from);
    return this.flags['without-source']
      ? this.#cutOverWithoutSource(source)
      : this.#cutOver(source);
  }

  get #fenceMode(): FenceMode {
    if (this.flags['no-fence']) return 'off';
    return this.flags['force-fence'] ? 'force' : 'on';
  }

  async #cutOver(source: RedisOptions): Promise<void> {
    const { pause: pauseMs, 'wait-timeout': timeoutMs } = this.flags;
    exitOnSignal('the cutover was interrupted, and Redis may refuse or hold writes; run it again');
    if (pauseMs !== undefined && source.database !== null)
      this.warn('--pause also blocks the writes to all other databases of Redis');
    const { cutOver } = await import('../../src/tools/migrate/cutover.js');
    const result = await this.withClient((client) =>
      cutOver(client, {
        source,
        targetDatabase: this.flags.database,
        pauseMs,
        timeoutMs,
        fence: this.#fenceMode,
        skipsUnsupported: this.flags['skip-unsupported'],
        acceptsUncertain: this.flags['accept-uncertain'],
        onWait: (message) => this.note(message),
      }),
    );
    const pausedUntil = result.pausedUntil && new Date(result.pausedUntil).toISOString();
    await this.print(
      { cutover: true, ...result, pausedUntil },
      { text: () => 'cut over: rkv accepts writes' },
    );
    this.#warnOfCaveats(result);
    if (result.alreadyCutOver) this.note('an earlier command had already cut over');
    this.#reportFence(result.fenced);
    if (!pausedUntil) return;
    if (this.#fenceMode === 'on')
      this.note(`Redis holds the paused writes until ${pausedUntil}, and then refuses them`);
    else this.warn(`move all clients before ${pausedUntil}, when Redis may run the paused writes`);
  }

  async #cutOverWithoutSource(source: RedisOptions): Promise<void> {
    exitOnSignal('the cutover was interrupted; run it again');
    const { Follower } = await import('../../src/tools/migrate/follow.js');
    const progress = new FollowProgress(this.structured);
    const { fenceLostSource } = await import('../../src/tools/migrate/cutover.js');
    const result = await this.withClient(async (client) => {
      const follower = new Follower(client, {
        source,
        targetDatabase: this.flags.database ?? null,
        startsAgain: false,
        ignoresMaxMemory: false,
        spoolDirectory: this.flags['spool-dir'] ?? rkvHome(),
        onSkipped: this.reportSkipped,
        warn: progress.warn,
        // The key can no longer be fixed in Redis, and must not keep the others from being loaded.
        onUnsupported: () => undefined,
      });
      const cutover = follower.cutOverWithoutSource(this.flags['allow-incomplete'] === true);
      const salvage = await progress.showDuring(cutover, () => follower.status);
      // After an earlier cutover, the operator may have gone back to Redis.
      const mode = salvage.alreadyCutOver ? 'off' : this.#fenceMode;
      return { ...salvage, fenced: await fenceLostSource(client, source, mode) };
    });
    const receivedUntil = result.receivedUntil && new Date(result.receivedUntil).toISOString();
    await this.print(
      { cutover: true, ...result, receivedUntil },
      { text: () => 'cut over without the source: rkv accepts writes' },
    );
    if (result.alreadyCutOver) this.warn('an earlier command cut over; this one applied nothing');
    const offsets = result.masters.map(({ offset }) => offset).join(', ');
    if (receivedUntil)
      this.warn(
        `rkv lacks any writes after replication offset ${offsets}: those since ${receivedUntil}, and earlier ones that Redis had not sent yet`,
      );
    for (const problem of result.problems) this.warn(problem);
    this.#warnOfCaveats(result);
    this.#reportFence(result.fenced);
  }

  #reportFence(servers: readonly FencedServer[]): void {
    if (servers.length === 0) {
      this.warn(
        'this command has not fenced Redis: keep it shut down, or rkv will lack its writes',
      );
      return;
    }
    const undo = servers.flatMap((server) => server.undo);
    this.note(`Redis refuses writes${undo.length > 0 ? '. To undo that:' : ''}`);
    for (const command of undo) this.note(`  ${command}`);
    const unsaved = servers.filter(({ isSaved }) => !isSaved);
    if (unsaved.length > 0)
      this.warn(
        `a restart makes Redis at ${unsaved.map(({ host, port }) => `${host}:${port}`).join(', ')} accept writes again, because the fence could not be saved to a configuration file`,
      );
  }

  #warnOfCaveats({ skipped, omitted, uncertainWrites }: Caveats): void {
    for (const omission of omitted) this.warn(describeOmission(omission));
    if (uncertainWrites !== null)
      this.warn(
        `rkv may have replayed ${count(uncertainWrites.count, 'JSON write')} differently, first ${uncertainWrites.first}`,
      );
    if (skipped > 0)
      this.warn(`rkv lacks ${count(skipped, 'skipped key')}, which the importer has listed`);
  }
}
