import { tmpdir } from 'node:os';
import { Args, Flags } from '@oclif/core';
import { DEFAULT_MARK_INTERVAL_MS } from '../../src/api/archive.js';
import { retryFor } from '../../src/api/retry.js';
import type { ClusterStatus } from '../../src/api/status.js';
import { ClientCommand, durationFlag } from '../../src/cli/client-command.js';
import { runUntilSignal } from '../../src/cli/exit.js';
import { printJsonToStderr, printToStderr } from '../../src/cli/output.js';
import { formatDuration } from '../../src/cli/status-view.js';
import { transferTimeoutFlag } from '../../src/cli/transfer.js';
import type { AdminClient } from '../../src/client/admin.js';
import { systemClock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import {
  explainAmbiguousSize,
  GIB,
  parseBytes,
  parseDurationFlag,
} from '../../src/config/units.js';
import type { ArchiverEvent } from '../../src/tools/archive/events.js';
import { describePoint } from '../../src/tools/archive/point-id.js';

const RETRY_MS = 200;
const DAY_MS = 86_400_000;
/** A status request waits for frozen nodes for a share of its timeout. */
const STATUS_TIMEOUT_MS = 10_000;

const sizeFlag = Flags.custom<number>({
  helpValue: '<size>',
  parse: async (text, _context, { name }) => {
    const bytes = parseBytes(text);
    if (bytes !== null) return bytes;
    throw new RkvError(
      'USAGE',
      `--${name}: invalid size '${text}'; ${explainAmbiguousSize(text) ?? 'use a value like 500MiB or 2GiB'}`,
    );
  },
});

/** A duration that decides what is deleted. A bare 7 could mean seconds or days, so it needs a unit. */
const periodFlag = Flags.custom<number>({
  helpValue: '<time>',
  parse: async (text, _context, { name }) => {
    const value = text.trim();
    if (/^[\d.]+$/.test(value))
      throw new RkvError('USAGE', `--${name}: '${value}' needs a unit, as in 7d or 12h`);
    const ms = parseDurationFlag(`--${name}`, value);
    if (ms >= 1) return ms;
    throw new RkvError('USAGE', `--${name}: the duration must be at least 1ms, got '${value}'`);
  },
});

/** Goes to stderr, whose errors are ignored, so that the archiver outlives the reader of its log. */
function logEvent(event: ArchiverEvent, isStructured: boolean): void {
  const time = new Date().toISOString();
  const text = `${time} ${event.level === 'warning' ? 'warning: ' : ''}${event.message}`;
  if (isStructured) printJsonToStderr({ time, ...event });
  else printToStderr(text);
}

/** Waits briefly for a cluster that is still starting. */
async function readStatus(admin: AdminClient, timeoutMs: number) {
  const mayPass = ({ retryable }: RkvError): boolean => retryable;
  return retryFor(Math.min(timeoutMs, STATUS_TIMEOUT_MS), RETRY_MS, mayPass, () =>
    admin.status({ timeoutMs: STATUS_TIMEOUT_MS }),
  );
}

/**
 * Returns a function that gives the largest size of the cluster's data so far. A status can fail, or lack
 * the shards of a node that is down, and neither must cost a full backup.
 */
function sizeEstimator(admin: AdminClient, first: ClusterStatus): () => Promise<number> {
  const sizeOf = ({ shards }: ClusterStatus): number =>
    shards.reduce((sum, { bytes }) => sum + bytes, 0);
  let peakBytes = sizeOf(first);
  return async () => {
    const bytes = await admin.status({ timeoutMs: STATUS_TIMEOUT_MS }).then(sizeOf, () => 0);
    peakBytes = Math.max(peakBytes, bytes);
    return peakBytes;
  };
}

export default class BackupFollow extends ClientCommand<typeof BackupFollow> {
  static override summary = 'Back up continuously to an archive';
  static override description =
    'Runs the archiver until it is stopped. It takes a full backup, and then stores every change in a directory or in S3, so that any recent point can be restored. ' +
    'It logs to stderr, and continues where it stopped. Exits with 7 if the cluster has another archiver, or the archive another cluster.';
  static override examples = [
    '<%= config.bin %> backup follow s3://bucket/rkv',
    '<%= config.bin %> backup follow /var/backups/rkv --retain 30d',
  ];
  static override args = {
    archive: Args.string({
      description: 'Directory on this machine, or s3:// URL',
      required: true,
    }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    retain: periodFlag({
      description:
        'How far back points are kept, with a unit. At least --full-every. (default: 7d, or --full-every if longer)',
    }),
    'full-every': periodFlag({
      description: 'Time between full backups, with a unit (default: 1d)',
    }),
    'verify-every': durationFlag({
      description:
        'Time between verifications of the current chain, which read all of it (default: 6h)',
    }),
    interval: durationFlag({
      description: 'Time between the points of a cluster with several shards (default: 10s)',
    }),
    'spool-dir': Flags.string({
      description: 'Where changes wait while the destination fails (default: TMPDIR)',
      helpValue: '<dir>',
    }),
    'spool-size': sizeFlag({ description: 'Limit of the spool (default: 1GiB)' }),
    sse: Flags.option({
      description: "S3's server-side encryption (default: that of the bucket)",
      options: ['AES256', 'aws:kms'] as const,
    })(),
    'sse-kms-key-id': Flags.string({
      description: 'The key for --sse aws:kms',
      helpValue: '<id>',
    }),
  };

  async run(): Promise<void> {
    const { archive } = this.args;
    if (archive === '') this.usageError("the archive's location is empty: is a variable unset?");
    if (archive === '-') this.usageError('an archive is a directory or an s3:// URL, not stdout');
    const { fullEveryMs, retainMs } = this.#schedule;
    if (retainMs < fullEveryMs)
      this.usageError(
        `--retain cannot be shorter than --full-every, but they are ${formatDuration(retainMs)} and ${formatDuration(fullEveryMs)}`,
        'raise --retain or lower --full-every; the unit m is minutes, and d is days',
      );
    await this.withClient(({ admin }) => this.#follow(admin, archive));
  }

  get #schedule(): { readonly fullEveryMs: number; readonly retainMs: number } {
    const { 'full-every': fullEveryMs = DAY_MS, retain } = this.flags;
    return { fullEveryMs, retainMs: retain ?? Math.max(7 * DAY_MS, fullEveryMs) };
  }

  /** Runs the archiver until a termination signal. Throws like `Archiver.run` and `Archive.openFor`. */
  async #follow(admin: AdminClient, location: string): Promise<void> {
    const { flags, timeoutMs } = this;
    const { Archive } = await import('../../src/tools/archive/archive.js');
    const { Archiver } = await import('../../src/tools/archive/archiver.js');
    const { openDestination } = await import('../../src/tools/archive/open-destination.js');
    const options = {
      intervalMs: flags.interval ?? DEFAULT_MARK_INTERVAL_MS,
      ...this.#schedule,
      verifyEveryMs: flags['verify-every'] ?? DAY_MS / 4,
      spoolDirectory: flags['spool-dir'] ?? tmpdir(),
      spoolBytes: flags['spool-size'] ?? GIB,
      timeoutMs,
    };
    const onEvent = (event: ArchiverEvent): void => logEvent(event, this.structured);
    const destination = await openDestination(location, {
      sse: flags.sse,
      sseKmsKeyId: flags['sse-kms-key-id'],
    });
    try {
      const status = await readStatus(admin, timeoutMs);
      const { cluster } = status;
      const archive = await Archive.openFor(destination, {
        clusterId: cluster.id,
        clusterName: cluster.name,
      });
      const dataBytes = sizeEstimator(admin, status);
      const archiver = new Archiver({
        admin,
        archive,
        dataBytes,
        clock: systemClock,
        options,
        onEvent,
      });
      const { result: last } = await runUntilSignal((signal) => archiver.run(signal));
      if (last === null) throw new RkvError('CANCELLED', 'stopped before anything was archived');
      onEvent({
        level: 'info',
        event: 'stopped',
        message: `stopped; the last point is ${describePoint(last)}`,
      });
    } finally {
      destination.close();
    }
  }
}
