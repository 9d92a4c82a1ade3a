import { stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { Args, Flags } from '@oclif/core';
import { isUnfinished, restoreInProgress } from '../../src/api/backup.js';
import { RkvError } from '../../src/api/errors.js';
import { MAX_USER_DATABASE } from '../../src/api/limits.js';
import { ClientCommand } from '../../src/cli/client-command.js';
import { exitOnSignal } from '../../src/cli/exit.js';
import { pointFlags } from '../../src/cli/point-flags.js';
import {
  describePointReport,
  describeRestore,
  type PointBackup,
  type PointReport,
  type RestoreReport,
} from '../../src/cli/restore-view.js';
import {
  backupSummary,
  describeBackup,
  INCOMPLETE_WARNING,
  printAboveProgress,
  transferTimeoutFlag,
  withTransferProgress,
} from '../../src/cli/transfer.js';
import type { Client } from '../../src/client/client.js';
import { toByteKey } from '../../src/common/bytes.js';
import type { BackupFile } from '../../src/tools/backup/backup.js';
import type { LibraryPolicy, LibraryRestore } from '../../src/tools/backup/libraries.js';
import type { UserRestore } from '../../src/tools/backup/users.js';

/** A status request waits for frozen nodes for a share of its timeout. */
const STATUS_TIMEOUT_MS = 10_000;
const RERUN = 'run the same command again';

/** The latest point moves on, and a rerun resumes only if it restores the same one. */
const withSamePoint = (point?: PointReport): string => (point ? ` with --at ${point.id}` : '');

type FullInput = Pick<PointBackup, 'path'> & Partial<PointBackup>;

interface Preparation {
  readonly clusterVersion: number;
  readonly users: UserRestore;
  readonly libraries: LibraryRestore;
}

/**
 * Runs a phase, and tells the operator its `state` and what to do if it fails or is interrupted.
 *
 * @param isExplained - Selects the errors to pass on unchanged.
 */
async function withAdvice<T>(
  state: string,
  hint: string,
  phase: () => Promise<T>,
  isExplained?: (error: RkvError) => boolean,
): Promise<T> {
  const unlisten = exitOnSignal(`${state}; ${hint}`);
  try {
    return await phase();
  } catch (cause) {
    if (!(cause instanceof RkvError) || isExplained?.(cause)) throw cause;
    // The generic advice could be destructive after another command has taken over.
    if (cause.code === 'CONFLICT' && cause.details.hint !== undefined) throw cause;
    const rights =
      cause.code === 'NOT_ALLOWED'
        ? 'as a user with the rights read, write and admin for all keys, '
        : '';
    throw new RkvError(cause.code, `${state}: ${cause.message}`, { hint: rights + hint, cause });
  } finally {
    unlisten();
  }
}

/** Whether a restore was certainly not started. Any other error may be a lost reply. */
const isRefusal = ({ code }: RkvError): boolean =>
  ['USAGE', 'NOT_FOUND', 'NOT_ALLOWED', 'CONFLICT', 'CORRUPT'].includes(code);

export default class BackupRestore extends ClientCommand<typeof BackupRestore> {
  static override summary =
    'Load a backup or a point of an archive into an empty cluster, or its keys into a serving one';
  static override description =
    'The cluster may have any number of nodes and shards. It rejects reads and writes until the ' +
    'restore finishes; if it is interrupted, run the same command again. Exits with 7 if the ' +
    'cluster has keys and with 8 if the file is damaged, in both cases without writing anything. ' +
    'A pipe is verified while it is loaded, so a damaged one leaves the restore unfinished.\n\n' +
    'With --existing, the restore is online: the cluster may have keys, and keeps serving. Each key appears ' +
    'whole, and a rerun continues where the last run stopped. A pipe is first copied to a temporary file.\n\n' +
    'From an archive, it first replays the changes up to a point into a temporary backup. It exits with 1 if there is no such point, ' +
    'and never chooses another one. It exits with 7, and lists the candidates, if a jump of the clocks or a copy of the cluster makes the point ambiguous. ' +
    'To resume an interrupted restore, pass the ID that it printed to --at.';
  static override examples = [
    '<%= config.bin %> backup restore monday.rkvb',
    'age -d -i key.txt monday.rkvb.age | <%= config.bin %> backup restore -',
    '<%= config.bin %> backup restore monday.rkvb --existing keep --prefix user: --dry-run',
    '<%= config.bin %> backup restore s3://bucket/rkv --at 2027-01-02T09:14:07Z',
    '<%= config.bin %> backup restore s3://bucket/rkv --at c3p120 --to-file point.rkvb',
    '<%= config.bin %> backup restore --abort',
  ];
  static override args = {
    file: Args.string({
      description: "Backup file, - for stdin, or an archive's directory or s3:// URL",
    }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    ...pointFlags,
    existing: Flags.option({
      description:
        'Restore into a serving cluster, and keep or replace the keys that it already has',
      options: ['keep', 'replace'] as const,
    })(),
    prefix: Flags.string({
      description: 'Only keys that start with this prefix',
      dependsOn: ['existing'],
    }),
    key: Flags.string({
      description: 'Only this key. May be repeated.',
      multiple: true,
      multipleNonGreedy: true,
      dependsOn: ['existing'],
      exclusive: ['prefix'],
    }),
    database: Flags.integer({
      description: 'Only this database',
      min: 0,
      max: MAX_USER_DATABASE,
      dependsOn: ['existing'],
    }),
    'dry-run': Flags.boolean({
      description: 'With --existing or --no-keys, only report what would change',
    }),
    'list-existing': Flags.boolean({
      description: 'List the keys that are kept or replaced on stderr',
      dependsOn: ['existing'],
    }),
    'add-users': Flags.boolean({
      description:
        'Add the users that the cluster lacks, including any that were deleted on purpose',
    }),
    functions: Flags.option({
      description:
        "Load the libraries, and keep the cluster's, update those of the same name (default of a full restore), or replace all that conflict",
      options: ['keep', 'update', 'replace'] as const,
    })(),
    'no-keys': Flags.boolean({
      description: 'Apply only --add-users or --functions, to a serving cluster',
      exclusive: ['existing'],
    }),
    abort: Flags.boolean({
      description:
        'End an unfinished restore. Deletes the keys that it loaded, unless it was online.',
      exclusive: [
        'existing',
        'dry-run',
        'add-users',
        'functions',
        'no-keys',
        'at',
        'to-file',
        'scratch-dir',
      ],
    }),
    'bump-revision': Flags.integer({
      min: 0,
      default: 0,
      helpValue: 'N',
      description: 'Start revisions this far above the current Unix time in microseconds',
    }),
  };

  async run(): Promise<void> {
    const { file } = this.args;
    this.#checkFlags();
    if (file === undefined) return this.#abort();
    const { isArchiveLocation } = await import('../../src/tools/archive/open-destination.js');
    if (await isArchiveLocation(file)) return this.#restorePoint(file);
    const misplaced = Object.keys(pointFlags).find((name) => name in this.flags);
    if (misplaced !== undefined)
      this.usageError(
        `--${misplaced} needs an archive, but ${file} is neither a directory nor an s3:// URL`,
      );
    return this.#isOnline ? this.#restoreOnline(file) : this.#restoreFull(await this.#verify(file));
  }

  get #isOnline(): boolean {
    return this.flags.existing !== undefined || this.flags['no-keys'];
  }

  #checkFlags(): void {
    const { flags } = this;
    const isOnline = this.#isOnline;
    if (Boolean(flags.abort) === (this.args.file !== undefined))
      this.usageError('pass either a backup file or --abort');
    for (const name of ['prefix', 'to-file', 'scratch-dir'] as const)
      if (flags[name] === '') this.usageError(`--${name} is empty: is a variable unset?`);
    if (flags['to-file'] === '-') this.usageError('--to-file needs a file name, not stdout');
    if (flags['dry-run'] && !isOnline)
      this.usageError('--dry-run requires --existing or --no-keys');
    if (flags['bump-revision'] > 0 && (isOnline || flags['to-file']))
      this.usageError('--bump-revision applies only to a restore into an empty cluster');
    if (flags['no-keys'] && !flags['add-users'] && !flags.functions)
      this.usageError('--no-keys requires --add-users or --functions');
  }

  async #restorePoint(location: string): Promise<void> {
    const { SelectedPoint } = await import('../../src/cli/selected-point.js');
    const { withArchive } = await import('../../src/tools/archive/with-archive.js');
    const { at, 'to-file': output, force, 'scratch-dir': scratchDir = tmpdir() } = this.flags;
    await withArchive(location, async (archive) => {
      // Finding the point already reads its segments, so first check the connection and the rights.
      if (output === undefined) await this.withClient((client) => this.#prepare(client, null));
      const point = await SelectedPoint.find(archive, at ?? { kind: 'latest' });
      for (const warning of point.warnings) this.note(`warning: ${warning}`);
      if (output === undefined) await this.#checkCanRestore(await point.backupId());
      this.note(`replaying the archive up to ${point.description}`);
      if (output !== undefined)
        return this.#reportSaved(await point.save(output, force, scratchDir));
      await point.withTemporaryFile(scratchDir, (backup) =>
        this.#isOnline ? this.#restoreOnline(backup.path, backup.point) : this.#restoreFull(backup),
      );
    });
  }

  async #checkCanRestore(backupId: string): Promise<void> {
    const { checkFullRestore, checkOnlineRestore } = await import(
      '../../src/tools/backup/preconditions.js'
    );
    const { existing } = this.flags;
    await this.withClient(async (client) => {
      if (!this.#isOnline) return checkFullRestore(client, backupId);
      await this.#checkServing(client);
      if (existing) await checkOnlineRestore(client, backupId, this.#selection, existing);
    });
  }

  async #reportSaved(backup: PointBackup): Promise<void> {
    const { path, point } = backup;
    if (backup.isIncomplete) this.note(INCOMPLETE_WARNING);
    const lines = [`wrote ${path}: ${describeBackup(backup)}`, ...describePointReport(point)];
    await this.print({ ...backupSummary(backup), point }, { text: () => lines.join('\n  ') });
  }

  /** A pipe can be read only once, so it is verified while it is loaded. */
  async #verify(path: string): Promise<FullInput> {
    const { verifyBackup } = await import('../../src/tools/backup/backup.js');
    const isPipe = path === '-' || (await stat(path).catch(() => null))?.isFile() === false;
    return isPipe
      ? { path }
      : withTransferProgress('verifying', (report) => verifyBackup(path, report));
  }

  async #restoreFull(input: FullInput): Promise<void> {
    const { AS_BACKUP_USER, restoreBackup } = await import('../../src/tools/backup/backup.js');
    if (input.isIncomplete) this.note(INCOMPLETE_WARNING);
    const rerunWith = withSamePoint(input.point);
    const options = {
      timeoutMs: this.timeoutMs,
      bumpRevision: this.flags['bump-revision'],
      rerunWith,
    };
    await this.withClient(async (client) => {
      const prepared = await this.#prepare(client, 'update');
      const load = () =>
        withTransferProgress('restoring', (onProgress) =>
          restoreBackup(client.admin.backup, input, { ...options, ...prepared, onProgress }),
        );
      const backup = await withAdvice(
        'the restore may be unfinished',
        `${RERUN}${rerunWith}${AS_BACKUP_USER}`,
        load,
        (error) => isRefusal(error) || error.details.hint !== undefined,
      );
      await this.#report(backup, prepared, { kind: 'full', keys: null }, input.point);
    });
  }

  async #restoreOnline(path: string, point?: PointReport): Promise<void> {
    const { checkClusterVersion } = await import('../../src/tools/backup/backup.js');
    const { OnlineRestore } = await import('../../src/tools/backup/online-restore.js');
    const { existing, 'dry-run': isDryRun = false } = this.flags;
    const { backup, bytes } = await this.#index(path);
    if (backup.isIncomplete) this.note(INCOMPLETE_WARNING);
    const { manifest } = backup;
    await this.withClient(async (client) => {
      await this.#checkServing(client);
      const prepared = await this.#prepare(client, null);
      const { users, libraries, clusterVersion } = prepared;
      checkClusterVersion(manifest, clusterVersion);
      await users.plan(manifest.users);
      await libraries.plan(backup.libraries);
      const onExisting = this.flags['list-existing'] ? this.#listExisting : undefined;
      const state = `the ${isDryRun ? 'dry run' : 'restore'} is unfinished`;
      const rerun = RERUN + withSamePoint(point);
      // With --no-keys, there is nothing to start.
      const start = async () =>
        existing &&
        OnlineRestore.start(client, backup, { existing, isDryRun, onExisting, now: Date.now });
      const restore = await withAdvice(state, rerun, start, isRefusal);
      const keys = await withAdvice(state, rerun, async () => {
        if (!isDryRun) await Promise.all([libraries.load(), users.add()]);
        if (restore === undefined) return null;
        return withTransferProgress(isDryRun ? 'counting' : 'restoring', (report) =>
          restore.run(report),
        );
      });
      await this.#report({ path, manifest, bytes }, prepared, { kind: 'online', keys }, point);
      await withAdvice(
        'all keys were restored, but the checkpoint may remain',
        'remove it with: rkv backup restore --abort',
        async () => restore?.finish(),
      );
    });
  }

  readonly #listExisting = (key: string): void =>
    printAboveProgress(this.structured ? JSON.stringify({ existing: key }) : `existing ${key}`);

  get #selection() {
    const { prefix = '', database = null } = this.flags;
    const encode = (text: string) => toByteKey(Buffer.from(text));
    const keys = this.flags.key && new Set(this.flags.key.map(encode));
    return { database, prefix: encode(prefix), keys };
  }

  async #index(path: string) {
    const { IndexedBackup } = await import('../../src/tools/backup/indexed-backup.js');
    const { openSeekable } = await import('../../src/tools/migrate/input.js');
    const { fileError } = await import('../../src/tools/output-file.js');
    if (path === '-' && process.stdin.isTTY)
      this.usageError('stdin is a terminal; pipe a backup into it, or pass a file name');
    const name = path === '-' ? 'stdin' : path;
    return withTransferProgress('verifying', async (report) => {
      const file = await openSeekable(path, report).catch((error) => {
        throw fileError('read', name, error);
      });
      return {
        backup: await IndexedBackup.open(file, name, this.#selection, report),
        bytes: file.length,
      };
    });
  }

  async #checkServing({ admin }: Client): Promise<void> {
    const other = await admin.backup.getRestore();
    if (other !== null && isUnfinished(other)) throw restoreInProgress(other);
  }

  /** Also checks the user's rights, so that a restore does not fail for them at its end. */
  async #prepare(client: Client, defaultPolicy: LibraryPolicy | null): Promise<Preparation> {
    const { LibraryRestore } = await import('../../src/tools/backup/libraries.js');
    const { UserRestore } = await import('../../src/tools/backup/users.js');
    const { functions, 'add-users': addsMissing } = this.flags;
    const { cluster } = await client.admin.status({ timeoutMs: STATUS_TIMEOUT_MS });
    const users = new UserRestore(client.admin.users, { addsMissing, timeoutMs: this.timeoutMs });
    const libraries = new LibraryRestore(client, functions ?? defaultPolicy);
    await users.list();
    if (functions !== undefined) await libraries.checkRights();
    return { clusterVersion: cluster.version, users, libraries };
  }

  async #report(
    backup: BackupFile,
    { users, libraries }: Preparation,
    result: Pick<RestoreReport, 'kind' | 'keys'>,
    point: PointReport | undefined,
  ): Promise<void> {
    for (const { name, enabled, noPassword } of users.added) {
      if (enabled && noPassword)
        this.note(`warning: the backup's user '${name}' can log in without a password`);
    }
    const restore: RestoreReport = {
      ...result,
      dryRun: this.flags['dry-run'] === true,
      users: {
        added: users.added.map(({ name }) => name),
        skipped: users.skipped.map(({ name }) => name),
      },
      functions: libraries.report,
    };
    await this.print(
      { ...backupSummary(backup), ...(point && { file: point.archive, point }), restore },
      { text: () => describeRestore(backup, restore, point) },
    );
  }

  async #abort(): Promise<void> {
    const { abortOnlineRestore } = await import('../../src/tools/backup/restore-progress.js');
    const kind = await this.withClient(async (client) => {
      const full = await client.admin.backup.getRestore();
      if (!(full && isUnfinished(full)) && (await abortOnlineRestore(client))) return 'online';
      await client.admin.backup.abortRestore();
      return 'full';
    });
    const kept = kind === 'online' ? 'keys, users or libraries' : 'users, scripts or libraries';
    await this.print(
      { aborted: true, kind },
      { text: () => `the restore was aborted; any ${kept} that it had loaded remain` },
    );
  }
}
