import { readFile } from 'node:fs/promises';
import { Args, Flags } from '@oclif/core';
import { RkvError } from '../src/api/errors.js';
import { MAX_USER_DATABASE } from '../src/api/limits.js';
import { readPem } from '../src/api/tls.js';
import { ClientCommand, durationFlag } from '../src/cli/client-command.js';
import { exitOnSignal } from '../src/cli/exit.js';
import { FollowProgress } from '../src/cli/follow-progress.js';
import {
  count,
  printAboveProgress,
  transferTimeoutFlag,
  withTransferProgress,
} from '../src/cli/transfer.js';
import { rkvHome } from '../src/launcher/home.js';
import type { Caveats } from '../src/tools/migrate/checkpoint.js';
import type { FollowOptions } from '../src/tools/migrate/follow.js';
import { describeOmission } from '../src/tools/migrate/omissions.js';
import type { ReadOptions, SourceRecord } from '../src/tools/migrate/records.js';
import type { RedisOptions } from '../src/tools/migrate/redis-source.js';

const DEFAULT_WAIT_MS = 30_000;
const DEFAULT_TTL_TOLERANCE_MS = 1000;
const EXIT_DIFFERENCES = 8;

type Input = (options: ReadOptions) => AsyncIterable<SourceRecord>;

export default class Import extends ClientCommand<typeof Import> {
  static override summary = 'Import keys from Redis, an RDB file or an export';
  static override description =
    'Copies keys of all types with their expiry times. Each key atomically replaces any key of the ' +
    'same name, so an interrupted import can be run again. A file is checked before anything is written.\n\n' +
    'With --follow, an empty cluster becomes a read-only replica of a running Redis until --cutover or --abort.';
  static override examples = [
    '<%= config.bin %> import --from redis://localhost:6379',
    '<%= config.bin %> import --from redis://localhost:6379 --follow',
    '<%= config.bin %> import --from redis://localhost:6379 --verify',
    '<%= config.bin %> import --from redis://localhost:6379 --cutover --pause 10m',
    '<%= config.bin %> import dump.rdb',
    '<%= config.bin %> import data.ndjson',
  ];
  static override args = {
    file: Args.string({
      description: 'RDB file or newline-delimited JSON to read, or - for stdin',
    }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    from: Flags.string({
      description: 'Redis server or Cluster node to copy: redis[s]://[user@]host[:port][/database]',
      helpValue: 'URL',
    }),
    'from-password-file': Flags.string({
      description: 'File with the Redis password. Alternatively, set RKV_FROM_PASSWORD.',
      helpValue: 'FILE',
      dependsOn: ['from'],
    }),
    'from-cacert': Flags.string({
      description: 'CA certificate that verifies a rediss:// server',
      helpValue: 'FILE',
      dependsOn: ['from'],
    }),
    'from-sentinel': Flags.string({
      description:
        'Ask the Sentinel at --from for this master. Its own password is RKV_FROM_SENTINEL_PASSWORD.',
      helpValue: 'NAME',
      dependsOn: ['from'],
    }),
    follow: Flags.boolean({
      description: 'Copy, then apply every write until the cutover. Resumes if run again.',
      dependsOn: ['from'],
    }),
    again: Flags.boolean({
      description: 'Follow although this cluster has been cut over before. It must be empty.',
      dependsOn: ['follow'],
    }),
    'discard-copy': Flags.integer({
      description:
        "Replace rkv's keys although Redis has lost its history. The importer's error names the ID.",
      helpValue: 'ID',
      dependsOn: ['follow'],
    }),
    'ignore-maxmemory': Flags.boolean({
      description:
        'Follow although the replication backlog may make Redis evict keys or refuse writes',
      dependsOn: ['follow'],
    }),
    'spool-dir': Flags.string({
      description: 'Directory that keeps the snapshot and unapplied writes. Defaults to RKV_HOME.',
      helpValue: 'DIR',
      relationships: [{ type: 'some', flags: ['follow', 'without-source'] }],
    }),
    verify: Flags.boolean({
      description:
        'Compare all keys with the source, also while following. Exits with 8 if any differ.',
      dependsOn: ['from'],
      exclusive: ['follow', 'cutover', 'abort'],
    }),
    'ttl-tolerance': durationFlag({
      description: `How much expiry times may differ (default: ${DEFAULT_TTL_TOLERANCE_MS / 1000}s)`,
      dependsOn: ['verify'],
    }),
    cutover: Flags.boolean({
      description:
        'Wait until the writes have stopped and rkv has them all, then make rkv writable',
      dependsOn: ['from'],
      exclusive: ['follow'],
    }),
    'without-source': Flags.boolean({
      description:
        "Cut over after Redis was lost, with all that was received. Run it on the importer's machine.",
      dependsOn: ['cutover'],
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
      dependsOn: ['cutover'],
    }),
    pause: durationFlag({
      description:
        "Block the writes to all of the source's databases for this long. Move its clients before that ends.",
      dependsOn: ['cutover'],
    }),
    'wait-timeout': durationFlag({
      description: `How long --cutover or --verify waits for rkv to catch up (default: ${DEFAULT_WAIT_MS / 1000}s)`,
      relationships: [{ type: 'some', flags: ['cutover', 'verify'] }],
    }),
    abort: Flags.boolean({
      description:
        'Stop following, delete the imported keys and libraries, and make rkv writable. With --from, also unpause Redis.',
      exclusive: ['follow', 'cutover', 'database'],
    }),
    database: Flags.integer({
      description: 'Write all keys to this database instead of their original one',
      min: 0,
      max: MAX_USER_DATABASE,
    }),
    'skip-unsupported': Flags.boolean({
      description: 'Skip keys of Redis modules and keys over a size limit, and list them on stderr',
    }),
  };

  protected override readonly outlastsOutages = true;

  #skipped = 0;
  readonly #omitted = new Set<string>();

  async run(): Promise<void> {
    const { from, follow, verify, cutover, abort } = this.flags;
    if (!follow && !verify && !cutover && !abort) return this.#copy();
    if (this.args.file !== undefined) this.usageError('only a plain import takes a file');
    if (abort) return this.#abort();
    const source = await this.#redisOptions(from as string);
    if (verify) return this.#verify(source);
    if (this.flags['without-source']) return this.#cutOverWithoutSource(source);
    return follow ? this.#follow(source) : this.#cutOver(source);
  }

  async #follow(source: RedisOptions): Promise<void> {
    exitOnSignal(
      'rkv stays read-only; run this command again to resume, or rkv import --abort with the same --from',
    );
    const { Follower } = await import('../src/tools/migrate/follow.js');
    const progress = new FollowProgress(this.structured);
    const { keys, commands } = await this.withClient(async (client) => {
      const follower = new Follower(client, this.#followOptions(source, progress));
      await progress.showDuring(follower.run(), () => follower.status);
      return follower.status;
    });
    await this.print(
      { cutover: true, keys, commands, skipped: this.#skipped },
      { text: () => 'cut over: rkv no longer follows Redis' },
    );
  }

  #followOptions(source: RedisOptions, { warn }: FollowProgress): FollowOptions {
    return {
      source,
      targetDatabase: this.flags.database ?? null,
      startsAgain: this.flags.again === true,
      discardsCopy: this.flags['discard-copy'],
      ignoresMaxMemory: this.flags['ignore-maxmemory'] === true,
      spoolDirectory: this.flags['spool-dir'] ?? rkvHome(),
      onUnsupported: this.#failUnlessSkipping,
      onSkipped: this.#reportSkipped,
      warn,
    };
  }

  async #cutOverWithoutSource(source: RedisOptions): Promise<void> {
    exitOnSignal('the cutover was interrupted; run it again');
    const { Follower } = await import('../src/tools/migrate/follow.js');
    const progress = new FollowProgress(this.structured);
    const result = await this.withClient((client) => {
      const follower = new Follower(client, {
        ...this.#followOptions(source, progress),
        // The key can no longer be fixed in Redis, and must not keep the others from being loaded.
        onUnsupported: () => undefined,
      });
      const cutover = follower.cutOverWithoutSource(this.flags['allow-incomplete'] === true);
      return progress.showDuring(cutover, () => follower.status);
    });
    const receivedUntil = result.receivedUntil && new Date(result.receivedUntil).toISOString();
    await this.print(
      { cutover: true, ...result, receivedUntil },
      { text: () => 'cut over without the source: rkv accepts writes' },
    );
    if (result.alreadyCutOver)
      this.note('warning: an earlier command cut over; this one applied nothing');
    const offsets = result.masters.map(({ offset }) => offset).join(', ');
    if (receivedUntil)
      this.note(
        `warning: rkv lacks any writes after replication offset ${offsets}: those since ${receivedUntil}, and earlier ones that Redis had not sent yet`,
      );
    for (const problem of result.problems) this.note(`warning: ${problem}`);
    this.#warnOfCaveats(result);
  }

  #warnOfCaveats({ skipped, omitted, uncertainWrites }: Caveats): void {
    for (const omission of omitted) this.note(`warning: ${describeOmission(omission)}`);
    if (uncertainWrites !== null)
      this.note(
        `warning: rkv may have replayed ${count(uncertainWrites.count, 'JSON write')} differently, first ${uncertainWrites.first}`,
      );
    if (skipped > 0)
      this.note(
        `warning: rkv lacks ${count(skipped, 'skipped key')}, which the importer has listed`,
      );
  }

  async #verify(source: RedisOptions): Promise<void> {
    const { verifyImport } = await import('../src/tools/migrate/verify.js');
    const { describeVerification } = await import('../src/cli/verification-view.js');
    const options = {
      database: this.flags.database,
      ttlToleranceMs: this.flags['ttl-tolerance'] ?? DEFAULT_TTL_TOLERANCE_MS,
      waitTimeoutMs: this.flags['wait-timeout'] ?? DEFAULT_WAIT_MS,
      skipUnsupported: this.flags['skip-unsupported'],
    };
    const result = await this.withClient((client) =>
      withTransferProgress('verifying', (report) =>
        verifyImport(client, source, { ...options, report }),
      ),
    );
    await this.print(result, { text: () => describeVerification(result) });
    if (result.differences.length > 0 || result.libraries?.length)
      this.setExitCode(EXIT_DIFFERENCES);
  }

  async #cutOver(source: RedisOptions): Promise<void> {
    const { pause: pauseMs, 'wait-timeout': timeoutMs = DEFAULT_WAIT_MS } = this.flags;
    exitOnSignal(
      `the cutover was interrupted${pauseMs ? ', and Redis may be paused' : ''}; run it again`,
    );
    if (pauseMs !== undefined && source.database !== null)
      this.note('warning: --pause also blocks the writes to all other databases of Redis');
    const { cutOver } = await import('../src/tools/migrate/cutover.js');
    const result = await this.withClient((client) =>
      cutOver(client, {
        source,
        targetDatabase: this.flags.database,
        pauseMs,
        timeoutMs,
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
    if (result.alreadyCutOver)
      this.note('warning: an earlier command cut over; rkv lacks any writes to Redis since then');
    if (pausedUntil)
      this.note(`move all clients before ${pausedUntil}, when Redis resumes writing`);
  }

  async #abort(): Promise<void> {
    exitOnSignal('the abort was interrupted; run it again');
    const { abortImport, findIntactMasters, unpause } = await import(
      '../src/tools/migrate/cutover.js'
    );
    const { from } = this.flags;
    const source = from === undefined ? null : await this.#redisOptions(from);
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
    if (spool) this.note(`unless the importer was running, delete ${spool.path} on ${spool.host}`);
  }

  async #copy(): Promise<void> {
    exitOnSignal('the import was interrupted; run it again to complete it');
    const input = await this.#openInput();
    const { checkRecords, importRecords } = await import('../src/tools/migrate/import.js');
    const { afterLibraries } = await import('../src/tools/migrate/libraries.js');
    const { database, from } = this.flags;
    const pass = (
      onUnsupported: ReadOptions['onUnsupported'],
      onLibrary: ReadOptions['onLibrary'],
    ) => ({
      hasTargetDatabase: database !== undefined,
      onUnsupported,
      onLibrary,
      onOmitted: this.#reportOmission,
    });
    const { keys, bytes } = await this.withClient(async (client) => {
      const checking = pass(this.#failUnlessSkipping, () => undefined);
      if (from === undefined)
        await withTransferProgress('checking', (report) =>
          checkRecords(input({ ...checking, onChecked: report }), {
            ...checking,
            database,
            report,
          }),
        );
      const libraries: Buffer[] = [];
      const importing = pass(this.#skip, (code) => libraries.push(code));
      const records = afterLibraries(client, libraries, input(importing));
      return withTransferProgress('importing', (report) =>
        importRecords(client, records, { ...importing, database, report }),
      );
    });
    const skipped = this.#skipped;
    await this.print(
      { keys, bytes, skipped },
      { text: () => `imported ${count(keys, 'key')}${skipped > 0 ? `, skipped ${skipped}` : ''}` },
    );
  }

  readonly #failUnlessSkipping = ({ code, message }: RkvError): void => {
    if (!this.flags['skip-unsupported'])
      throw new RkvError(code, message, { hint: '--skip-unsupported to import the other keys' });
  };

  readonly #skip = (error: RkvError): void => {
    this.#failUnlessSkipping(error);
    this.#reportSkipped(error);
  };

  readonly #reportSkipped = (error: RkvError): void => {
    this.#skipped++;
    printAboveProgress(
      this.structured ? JSON.stringify({ skipped: error.message }) : `skipped ${error.message}`,
    );
  };

  readonly #reportOmission = (omission: string): void => {
    if (this.#omitted.has(omission)) return;
    this.#omitted.add(omission);
    const warning = describeOmission(omission);
    printAboveProgress(this.structured ? JSON.stringify({ warning }) : `warning: ${warning}`);
  };

  async #openInput(): Promise<Input> {
    const { file } = this.args;
    const { from } = this.flags;
    if (from !== undefined && file === undefined) return this.#openRedis(from);
    if (from !== undefined || !file || file.includes('://'))
      this.usageError('pass either a file, - for stdin, or --from redis://host:port');
    const { openInput } = await import('../src/tools/migrate/input.js');
    return withTransferProgress('reading', (report) => openInput(file, report));
  }

  async #openRedis(from: string): Promise<Input> {
    const { readRedis } = await import('../src/tools/migrate/redis-source.js');
    const options = await this.#redisOptions(from);
    return (readOptions) => readRedis({ ...readOptions, ...options });
  }

  async #redisOptions(from: string): Promise<RedisOptions> {
    const { parseRedisUrl } = await import('../src/tools/migrate/redis-source.js');
    const { 'from-cacert': caFile, 'from-sentinel': masterName, database } = this.flags;
    const url = parseRedisUrl(from);
    if (caFile !== undefined && !url.usesTls)
      this.usageError('--from-cacert requires a rediss:// URL');
    if (database !== undefined && url.database === null)
      this.usageError('--database requires a source database in the URL, as in redis://host/0');
    if (url.password !== '')
      this.note('warning: other users of this machine can see the URL; prefer RKV_FROM_PASSWORD');
    const password = process.env.RKV_FROM_SENTINEL_PASSWORD ?? '';
    return {
      ...url,
      password: url.password || (await this.#sourcePassword()),
      ca: caFile && (await readPem(caFile, '--from-cacert')),
      timeoutMs: this.timeoutMs,
      sentinel: masterName === undefined ? undefined : { masterName, password },
    };
  }

  async #sourcePassword(): Promise<string> {
    const path = this.flags['from-password-file'];
    if (path === undefined) return process.env.RKV_FROM_PASSWORD ?? '';
    const text = await readFile(path, 'utf8').catch(({ code }) =>
      this.usageError(`--from-password-file: cannot read ${path} (${code})`),
    );
    return text.replace(/\r?\n$/, '');
  }
}
