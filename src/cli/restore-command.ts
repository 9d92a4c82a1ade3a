/** What `rkv backup restore`, `restore-keys` and `restore-metadata` share. */
import { tmpdir } from 'node:os';
import { Args, type Command, Flags, type Interfaces } from '@oclif/core';
import { isUnfinished, restoreInProgress } from '../api/backup.js';
import type { Client } from '../client/client.js';
import { ERRORS, RkvError } from '../common/errors.js';
import type { BackupFile } from '../tools/backup/backup.js';
import type { IndexedBackup, KeySelection } from '../tools/backup/indexed-backup.js';
import type { IndexPolicy, IndexRestore } from '../tools/backup/indexes.js';
import type { LibraryPolicy, LibraryRestore } from '../tools/backup/libraries.js';
import type { SettingRestore } from '../tools/backup/settings.js';
import type { UserRestore } from '../tools/backup/users.js';
import { ClientCommand } from './client-command.js';
import { exitOnSignal } from './exit.js';
import { pointFlags } from './point-flags.js';
import {
  describeRestore,
  type PointBackup,
  type PointReport,
  type RestoreReport,
} from './restore-view.js';
import type { SelectedPoint } from './selected-point.js';
import {
  backupSummary,
  INCOMPLETE_WARNING,
  transferTimeoutFlag,
  withTransferProgress,
} from './transfer.js';

/** A status request waits for frozen nodes for a share of its timeout. */
const STATUS_TIMEOUT_MS = 10_000;
export const RERUN = 'run the same command again';

/** The latest point moves on, and a rerun resumes only if it restores the same one. */
export const withSamePoint = (point?: PointReport): string =>
  point ? ` with --at ${point.id}` : '';

/** A backup to restore. Only one that was replayed from an archive has more than a path. */
export type RestoreInput = Pick<PointBackup, 'path'> & Partial<PointBackup>;

interface Preparation {
  readonly clusterVersion: number;
  readonly users: UserRestore;
  readonly libraries: LibraryRestore;
  readonly indexes: IndexRestore;
  readonly settings: SettingRestore;
}

/** What a command does without `--functions`, `--indexes` and `--settings`. By default, it loads none. */
interface DefaultPolicies {
  readonly functions?: LibraryPolicy;
  readonly indexes?: IndexPolicy;
  readonly settings?: boolean;
}

/**
 * Runs a phase, and tells the operator its `state` and what to do if it fails or is interrupted.
 *
 * @param isExplained - Selects the errors to pass on unchanged.
 */
export async function withAdvice<T>(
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
export const isRefusal = ({ code }: RkvError): boolean =>
  ['USAGE', 'NOT_FOUND', 'NOT_ALLOWED', 'CONFLICT', 'CORRUPT'].includes(code);

export const restoreArgs = {
  source: Args.string({
    description: "Backup file, - for stdin, or an archive's directory or s3:// URL",
    required: true,
  }),
};

export const restoreFlags = {
  ...pointFlags,
  'add-users': Flags.boolean({
    description: 'Add the users that the cluster lacks, including any that were deleted on purpose',
    allowNo: true,
  }),
  functions: Flags.option({
    description:
      "Load the function libraries, and keep the cluster's, update those of the same name, or replace all that conflict",
    options: ['keep', 'update', 'replace'] as const,
  })(),
  indexes: Flags.option({
    description:
      "Create the search indexes, and keep or replace the cluster's of the same name; or create none",
    options: ['keep', 'replace', 'none'] as const,
  })(),
  settings: Flags.boolean({
    description: 'Apply the cluster settings that do not depend on machines',
    allowNo: true,
  }),
};

export const dryRunFlag = Flags.boolean({ description: 'Only report what would change' });

type SharedFlags = Interfaces.InferredFlags<typeof restoreFlags> & { readonly 'dry-run'?: boolean };

interface RestoreSteps {
  /** Throws if the cluster would refuse this backup. Runs before the slow replay of an archive. */
  check(client: Client, backupId: string): Promise<void>;
  restore(input: RestoreInput): Promise<void>;
}

/** Base class of the commands that have `restoreArgs` and `restoreFlags`. */
export abstract class RestoreCommand<T extends typeof Command> extends ClientCommand<T> {
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };

  get #flags(): SharedFlags {
    return this.flags as SharedFlags;
  }

  protected get scratchDir(): string {
    return this.#flags['scratch-dir'] ?? tmpdir();
  }

  protected rejectEmpty(flag: string, value: string | undefined): void {
    if (value === '') this.usageError(`--${flag} is empty: is a variable unset?`);
  }

  /** Tells an archive from a backup file, and rejects the flags that a file cannot use. */
  protected async isArchive(source: string): Promise<boolean> {
    this.rejectEmpty('scratch-dir', this.#flags['scratch-dir']);
    const { isArchiveLocation } = await import('../tools/archive/open-destination.js');
    if (await isArchiveLocation(source)) return true;
    const misplaced = [...Object.keys(pointFlags), 'to-file'].find((name) => name in this.#flags);
    if (misplaced !== undefined)
      this.usageError(
        `--${misplaced} needs an archive, but ${source} is neither a directory nor an s3:// URL`,
      );
    return false;
  }

  /** Finds the point that `--at` selects, and keeps the archive open while `use` runs. */
  protected async withPoint(
    location: string,
    use: (point: SelectedPoint) => Promise<void>,
  ): Promise<void> {
    const { SelectedPoint } = await import('./selected-point.js');
    const { withArchive } = await import('../tools/archive/with-archive.js');
    await withArchive(location, async (archive) => {
      const point = await SelectedPoint.find(archive, this.#flags.at);
      for (const warning of point.warnings) this.warn(warning);
      await use(point);
    });
  }

  /** Restores a file as it is, and a point of an archive by way of a temporary backup. */
  protected async restoreFrom(source: string, { check, restore }: RestoreSteps): Promise<void> {
    if (!(await this.isArchive(source))) return restore({ path: source });
    // Finding the point already reads its segments, so first check the connection and the rights.
    await this.withClient((client) => this.prepare(client));
    await this.withPoint(source, async (point) => {
      const backupId = await point.backupId();
      await this.withClient((client) => check(client, backupId));
      this.note(`replaying the archive up to ${point.description}`);
      await point.withTemporaryFile(this.scratchDir, restore);
    });
  }

  /** Verifies a backup and indexes the selected keys. A pipe is first copied to a temporary file. */
  protected async index(path: string, selection: KeySelection) {
    const { IndexedBackup } = await import('../tools/backup/indexed-backup.js');
    const { openSeekable } = await import('../tools/migrate/input.js');
    const { fileError } = await import('../tools/output-file.js');
    if (path === '-' && process.stdin.isTTY)
      this.usageError('stdin is a terminal; pipe a backup into it, or pass a file name');
    const name = path === '-' ? 'stdin' : path;
    const { backup, bytes } = await withTransferProgress('verifying', async (report) => {
      const file = await openSeekable(path, report).catch((error) => {
        throw fileError('read', name, error);
      });
      return {
        backup: await IndexedBackup.open(file, name, selection, report),
        bytes: file.length,
      };
    });
    if (backup.isIncomplete) this.warn(INCOMPLETE_WARNING);
    return { backup, file: { path, manifest: backup.manifest, bytes } };
  }

  /** @throws {RkvError} `CONFLICT` while a full restore or a migration keeps the cluster closed. */
  protected async checkServing({ admin }: Client): Promise<void> {
    const other = await admin.backup.getRestore();
    if (other !== null && isUnfinished(other)) throw restoreInProgress(other);
  }

  /** Also checks the user's rights, so that a restore does not fail for them at its end. */
  protected async prepare(client: Client, defaults: DefaultPolicies = {}): Promise<Preparation> {
    const { IndexRestore } = await import('../tools/backup/indexes.js');
    const { LibraryRestore } = await import('../tools/backup/libraries.js');
    const { SettingRestore } = await import('../tools/backup/settings.js');
    const { UserRestore } = await import('../tools/backup/users.js');
    const { functions, 'add-users': addsMissing = false } = this.#flags;
    const options = { isDryRun: this.#flags['dry-run'] === true, timeoutMs: this.timeoutMs };
    const { cluster } = await client.admin.status({ timeoutMs: STATUS_TIMEOUT_MS });
    const users = new UserRestore(client.admin.users, { addsMissing, timeoutMs: this.timeoutMs });
    const libraries = new LibraryRestore(client, functions ?? defaults.functions ?? null);
    const indexes = new IndexRestore(
      client,
      this.#flags.indexes ?? defaults.indexes ?? 'none',
      options,
    );
    const isWanted = this.#flags.settings ?? defaults.settings ?? false;
    const settings = new SettingRestore(client.admin, { ...options, isWanted });
    await users.list();
    if (functions !== undefined) await libraries.checkRights();
    return { clusterVersion: cluster.version, users, libraries, indexes, settings };
  }

  /** Decides which of the backup's users and libraries a serving cluster gets. Writes nothing. */
  protected async planOnline(
    client: Client,
    backup: IndexedBackup,
    defaults?: DefaultPolicies,
  ): Promise<Preparation> {
    const { checkClusterVersion } = await import('../tools/backup/backup.js');
    await this.checkServing(client);
    const prepared = await this.prepare(client, defaults);
    checkClusterVersion(backup.manifest, prepared.clusterVersion);
    await prepared.users.plan(backup.manifest.users);
    await prepared.libraries.plan(backup.libraries);
    return prepared;
  }

  /**
   * Describes what the command was to restore, but has not. A full restore is to bring back everything,
   * so whatever it skips counts, unless a flag has asked for that.
   */
  #shortfalls({ kind, users, functions, indexes, settings }: RestoreReport): string[] {
    const flags = this.#flags;
    const unasked = (flag: unknown, skipped: readonly string[]): readonly string[] =>
      kind === 'full' && flag === undefined ? skipped : [];
    return [
      ...unasked(flags['add-users'], users.skipped).map(
        (name) =>
          `the user '${name}' was not added, because the cluster has other users; choose with --add-users or --no-add-users`,
      ),
      ...unasked(flags.functions, functions.skipped).map(
        (name) =>
          `the library '${name}' was not loaded, because it conflicts with another; choose with --functions`,
      ),
      ...indexes.failed.map(({ name, reason }) => `cannot create the index '${name}': ${reason}`),
      ...(settings?.failed ?? []).map(({ name, reason }) => `cannot set ${name}: ${reason}`),
    ];
  }

  /** Prints the result, and sets the exit code to 7 if a part of the backup is not restored. */
  protected async report(
    backup: BackupFile,
    { users, libraries, indexes, settings }: Preparation,
    result: Pick<RestoreReport, 'kind' | 'keys'>,
    point: PointReport | undefined,
  ): Promise<void> {
    for (const { name, enabled, noPassword } of users.added) {
      if (enabled && noPassword)
        this.warn(`the backup's user '${name}' can log in without a password`);
    }
    const restore: RestoreReport = {
      ...result,
      dryRun: this.#flags['dry-run'] === true,
      users: {
        added: users.added.map(({ name }) => name),
        skipped: users.skipped.map(({ name }) => name),
      },
      functions: libraries.report,
      indexes: indexes.report,
      settings: settings.report,
    };
    const shortfalls = this.#shortfalls(restore);
    for (const shortfall of shortfalls) this.warn(shortfall, 'CONFLICT');
    if (shortfalls.length > 0) this.setExitCode(ERRORS.CONFLICT.exitCode);
    await this.print(
      { ...backupSummary(backup), ...(point && { file: point.archive, point }), restore },
      { text: () => describeRestore(backup, restore, point) },
    );
  }
}
