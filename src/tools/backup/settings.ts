/** Decides which of a backup's cluster settings a restore applies. It never resets a setting. */
import type { BackupManifest, BackupSetting } from '../../api/backup.js';
import type { AdminClient } from '../../client/admin.js';
import { retry } from '../../cluster/backup/backup-stream.js';
import { RkvError } from '../../common/errors.js';
import type { OPTION_SPECS, OptionName } from '../../config/specs.js';

type SettingName = {
  [Name in OptionName]: (typeof OPTION_SPECS)[Name] extends { dynamic: true } ? Name : never;
}[OptionName];

/**
 * What the right value of each setting depends on. A cluster is often restored to other machines, and
 * `leaderLeases on`, for example, gives stale reads on a virtual machine that pauses.
 */
const DEPENDS_ON: Readonly<Record<SettingName, 'applications' | 'machines'>> = {
  aclLogMaxLength: 'applications',
  balanceMs: 'applications',
  jobBytesPerSecond: 'machines',
  latencyThresholdMs: 'applications',
  leaderLeases: 'machines',
  leaderZone: 'machines',
  logLevel: 'applications',
  longCommandTimeoutMs: 'applications',
  maxConnections: 'machines',
  mergeAfterMs: 'applications',
  notifyKeyspaceEvents: 'applications',
  redisIdleSeconds: 'applications',
  redisOrder: 'applications',
  redisStaleReadMs: 'applications',
  requestTimeoutMs: 'applications',
  scriptTimeoutMs: 'applications',
  scrubBytesPerSecond: 'machines',
  searchDefaultDialect: 'applications',
  slowlogMaxLength: 'applications',
  slowlogThresholdUs: 'applications',
  snapshotBytesPerSecond: 'machines',
  splitBytes: 'machines',
  splitLoad: 'machines',
  trackingMaxKeys: 'applications',
};

/** The backup's settings, by outcome. */
export interface SettingReport {
  readonly restored: BackupSetting[];
  /** Not applied, because they depend on the machines. */
  readonly machineSpecific: BackupSetting[];
  /** Not applied, because the command was not asked to. */
  readonly skipped: BackupSetting[];
  /** Refused by the cluster. */
  readonly failed: (BackupSetting & { readonly reason: string })[];
}

interface Options {
  /** False only fills in the report. */
  readonly isWanted: boolean;
  readonly isDryRun: boolean;
  /** How long to repeat each call while the cluster is unavailable. */
  readonly timeoutMs: number;
}

export class SettingRestore {
  /** Null if the backup does not record settings. */
  report: SettingReport | null = null;
  readonly #admin: Pick<AdminClient, 'changeSettings'>;
  readonly #options: Options;

  constructor(admin: Pick<AdminClient, 'changeSettings'>, options: Options) {
    this.#admin = admin;
    this.#options = options;
  }

  /** Applies the settings that do not depend on machines, and fills in the report. Idempotent. */
  async restore({ settings }: Pick<BackupManifest, 'settings'>): Promise<void> {
    if (settings === undefined) return;
    const report: SettingReport = { restored: [], machineSpecific: [], skipped: [], failed: [] };
    const wanted: BackupSetting[] = [];
    for (const setting of settings.values) {
      if (DEPENDS_ON[setting.name as SettingName] === 'machines')
        report.machineSpecific.push(setting);
      else (this.#options.isWanted ? wanted : report.skipped).push(setting);
    }
    // One call each, because a call with one invalid value changes nothing.
    const refusals = await Promise.all(wanted.map((setting) => this.#apply(setting)));
    for (const [i, setting] of wanted.entries()) {
      const reason = refusals[i];
      if (reason === undefined) report.restored.push(setting);
      else report.failed.push({ ...setting, reason });
    }
    this.report = report;
  }

  /** Returns the reason if the cluster refuses the setting. */
  async #apply({ name, value }: BackupSetting): Promise<string | undefined> {
    const { isDryRun, timeoutMs } = this.#options;
    try {
      if (!isDryRun) await retry(timeoutMs, () => this.#admin.changeSettings({ [name]: value }));
      return undefined;
    } catch (thrown) {
      if (thrown instanceof RkvError && ['USAGE', 'CONFLICT', 'NOT_ALLOWED'].includes(thrown.code))
        return thrown.message;
      throw thrown;
    }
  }
}
