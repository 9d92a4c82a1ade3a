/** Reports what a restore did with each kind of state. */
import type { BackupSetting } from '../api/backup.js';
import type { BackupFile } from '../tools/backup/backup.js';
import type { IndexReport } from '../tools/backup/indexes.js';
import type { LibraryReport } from '../tools/backup/libraries.js';
import type { OnlineResult } from '../tools/backup/online-restore.js';
import type { SettingReport } from '../tools/backup/settings.js';
import { count, describeBackup } from './transfer.js';

/** The `restore` field of the structured output. */
export interface RestoreReport {
  readonly kind: 'full' | 'online';
  readonly dryRun: boolean;
  /** Null for a full restore, and for `restore-metadata`. */
  readonly keys: OnlineResult | null;
  readonly users: { readonly added: readonly string[]; readonly skipped: readonly string[] };
  readonly functions: LibraryReport;
  readonly indexes: IndexReport;
  /** Null if the backup does not record settings. */
  readonly settings: SettingReport | null;
}

/** The `point` field of the structured output. */
export interface PointReport {
  readonly archive: string;
  readonly id: string;
  /** ISO 8601. */
  readonly time: string;
  /** The keys that were live at the point and have expired since, whether selected or not. */
  readonly expiredKeys: number;
  readonly warnings: readonly string[];
}

/** A backup that was replayed from an archive. */
export interface PointBackup extends BackupFile {
  readonly point: PointReport;
}

export const describePointReport = ({ id, time, archive, expiredKeys }: PointReport): string[] => [
  `point: ${id} (${time}) of ${archive}`,
  `expired since that point, and skipped by a restore: ${count(expiredKeys, 'key')}`,
];

const OTHER_STATE = {
  full: [
    "scripts: the backup's were added",
    "idempotency records: replaced with the backup's",
    'watches: must start again without their resume tokens',
    'revisions and fencing tokens: continue above those of earlier clusters',
  ],
  online: [
    'scripts: unchanged',
    'idempotency records: unchanged, so a repeated request is not applied again',
    'watches: see ordinary writes',
    "revisions and fencing tokens: continue from this cluster's, not from the backup's",
  ],
};

function describeNames(
  lists: Readonly<Record<string, readonly string[]> & { skipped: readonly string[] }>,
  purpose: string,
  command: string,
): string {
  const parts = Object.entries(lists)
    .filter(([, names]) => names.length > 0)
    .map(([outcome, names]) => `${outcome} ${names.join(', ')}`);
  const advice = lists.skipped.length > 0 ? ` (${purpose}: ${command})` : '';
  return (parts.join('; ') || 'unchanged') + advice;
}

function describeSettings(report: SettingReport | null, command: string): string[] {
  if (report === null) return ['settings: unchanged, since this backup does not record them'];
  const pairs = (settings: readonly BackupSetting[]): string[] =>
    settings.map(({ name, value }) => `${name}=${value}`);
  const { restored, skipped, failed, machineSpecific } = report;
  const lists = { restored: pairs(restored), skipped: pairs(skipped), failed: pairs(failed) };
  const lines = [`settings: ${describeNames(lists, 'to apply them', command)}`];
  if (machineSpecific.length > 0)
    lines.push(
      `settings that depend on the machines: skipped ${pairs(machineSpecific).join(', ')} (to apply one: rkv config set NAME VALUE)`,
    );
  return lines;
}

function describeKeys({ resumed, locks, ...outcomes }: OnlineResult): string[] {
  const parts = Object.entries(outcomes).map(
    ([outcome, keys]) => `${keys.toLocaleString('en-US')} ${outcome}`,
  );
  if (locks > 0) parts.push(`${count(locks, 'lock')} skipped`);
  const lines = [`keys: ${parts.join(', ')}`];
  if (resumed > 0)
    lines.push(
      `resumed: an earlier run had handled ${count(resumed, 'key')}, which were not checked again; if those were deleted since, restore once more`,
    );
  return lines;
}

export function describeRestore(
  backup: BackupFile,
  { kind, dryRun, keys, users, functions, indexes, settings }: RestoreReport,
  point?: PointReport,
): string {
  const source = point ? `${point.archive} --at ${point.id}` : 'FILE';
  const withoutKeys = `rkv backup restore-metadata ${source}`;
  const verb = dryRun ? 'dry run: would restore' : 'restored';
  const indexNames = { ...indexes, failed: indexes.failed.map(({ name }) => name) };
  return [
    `${verb}${kind === 'online' ? ' from' : ''} ${describeBackup(backup)}`,
    ...(point ? describePointReport(point) : []),
    ...(keys === null ? [] : describeKeys(keys)),
    `users: ${describeNames(users, 'to add them all to a cluster that has users, with their old passwords or none, even if deleted on purpose', `${withoutKeys} --add-users`)}`,
    `function libraries: ${describeNames({ ...functions }, 'to load them, deleting any that conflict', `${withoutKeys} --functions replace`)}`,
    `search indexes: ${describeNames(indexNames, 'to create them, replacing any of the same name', `${withoutKeys} --indexes replace`)}`,
    ...describeSettings(settings, `${withoutKeys} --settings`),
    ...OTHER_STATE[kind],
  ].join('\n  ');
}
