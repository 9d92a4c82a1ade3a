/** The flags and the body of `rkv backup create --follow`. */
import { tmpdir } from 'node:os';
import { Flags, type Interfaces } from '@oclif/core';
import { DEFAULT_MARK_INTERVAL_MS } from '../api/archive.js';
import { RkvError } from '../api/errors.js';
import { retryFor } from '../api/retry.js';
import type { AdminClient } from '../client/admin.js';
import { systemClock } from '../common/clock.js';
import { GIB, parseBytes } from '../config/units.js';
import type { ArchiverEvent } from '../tools/archive/events.js';
import { describePoint } from '../tools/archive/point-id.js';
import { durationFlag } from './client-command.js';
import { runUntilSignal } from './exit.js';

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
      `--${name}: invalid size '${text}'; use a value like 500MiB or 2GiB`,
    );
  },
});

// oclif would count a default as a use of the flag, so `followCluster` applies the defaults.
const withFollow = { dependsOn: ['follow'], helpGroup: 'FOLLOW' };

export const followFlags = {
  follow: Flags.boolean({
    description: 'Take a full backup, and then archive every change until stopped',
    exclusive: ['force', 'no-record', 'no-compress', 'allow-incomplete'],
  }),
  retain: durationFlag({
    description: 'How far back points are kept (default: 7d)',
    ...withFollow,
  }),
  'full-every': durationFlag({
    description: 'Time between full backups (default: 1d)',
    ...withFollow,
  }),
  'verify-every': durationFlag({
    description:
      'Time between verifications of the current chain, which read all of it (default: 6h)',
    ...withFollow,
  }),
  interval: durationFlag({
    description: 'Time between the points of a cluster with several shards (default: 10s)',
    ...withFollow,
  }),
  'spool-dir': Flags.string({
    description: 'Where changes wait while the destination fails (default: TMPDIR)',
    helpValue: '<dir>',
    ...withFollow,
  }),
  'spool-size': sizeFlag({ description: 'Limit of the spool (default: 1GiB)', ...withFollow }),
  sse: Flags.option({
    description: "S3's server-side encryption (default: that of the bucket)",
    options: ['AES256', 'aws:kms'] as const,
    ...withFollow,
  })(),
  'sse-kms-key-id': Flags.string({
    description: 'The key for --sse aws:kms',
    helpValue: '<id>',
    ...withFollow,
  }),
};

/** Goes to stderr, whose errors are ignored, so that the archiver outlives the reader of its log. */
function logEvent(event: ArchiverEvent, isStructured: boolean): void {
  const time = new Date().toISOString();
  const text = `${time} ${event.level === 'warning' ? 'warning: ' : ''}${event.message}`;
  process.stderr.write(`${isStructured ? JSON.stringify({ time, ...event }) : text}\n`);
}

/** Waits briefly for the version, which a new or just upgraded cluster has yet to raise. */
async function describeCluster(admin: AdminClient, timeoutMs: number) {
  const { checkArchiveVersion } = await import('../cluster/backup/archive-service.js');
  const mayPass = ({ code, retryable }: RkvError): boolean => retryable || code === 'CONFLICT';
  return retryFor(Math.min(timeoutMs, STATUS_TIMEOUT_MS), RETRY_MS, mayPass, async () => {
    const { cluster } = await admin.status({ timeoutMs: STATUS_TIMEOUT_MS });
    checkArchiveVersion(cluster.version);
    return cluster;
  });
}

/** Runs the archiver until a termination signal. Throws like `Archiver.run` and `Archive.openFor`. */
export async function followCluster(
  admin: AdminClient,
  location: string,
  flags: Omit<Interfaces.InferredFlags<typeof followFlags>, 'json'>,
  { timeoutMs, isStructured }: { timeoutMs: number; isStructured: boolean },
): Promise<void> {
  const { Archive } = await import('../tools/archive/archive.js');
  const { Archiver } = await import('../tools/archive/archiver.js');
  const { openDestination } = await import('../tools/archive/open-destination.js');
  const options = {
    intervalMs: flags.interval ?? DEFAULT_MARK_INTERVAL_MS,
    fullEveryMs: flags['full-every'] ?? DAY_MS,
    retainMs: flags.retain ?? 7 * DAY_MS,
    verifyEveryMs: flags['verify-every'] ?? DAY_MS / 4,
    spoolDirectory: flags['spool-dir'] ?? tmpdir(),
    spoolBytes: flags['spool-size'] ?? GIB,
    timeoutMs,
  };
  const onEvent = (event: ArchiverEvent): void => logEvent(event, isStructured);
  const destination = await openDestination(location, {
    sse: flags.sse,
    sseKmsKeyId: flags['sse-kms-key-id'],
  });
  try {
    const cluster = await describeCluster(admin, timeoutMs);
    const archive = await Archive.openFor(destination, {
      clusterId: cluster.id,
      clusterName: cluster.name,
    });
    const archiver = new Archiver({ admin, archive, clock: systemClock, options, onEvent });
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
