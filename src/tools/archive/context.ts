/** What the parts of the archiver share. */

import type { AdminClient } from '../../client/admin.js';
import type { Clock } from '../../common/clock.js';
import { type RkvError, toRkvError } from '../../common/errors.js';
import type { Archive } from './archive.js';
import type { OnEvent } from './events.js';

/** Durations are in milliseconds. */
export interface ArchiverOptions {
  /** The time between marks. Other points are uploaded after at most half of it. */
  readonly intervalMs: number;
  /** The age at which a chain is succeeded by a new one. */
  readonly fullEveryMs: number;
  /** How far back points are kept. */
  readonly retainMs: number;
  /** The time between verifications of the current chain. */
  readonly verifyEveryMs: number;
  readonly spoolDirectory: string;
  readonly spoolBytes: number;
  /** How long a start, a step of a full backup, or a stop may wait for the cluster or the destination. */
  readonly timeoutMs: number;
}

export interface ArchiverContext {
  readonly admin: {
    readonly archive: AdminClient['archive'];
    readonly backup: Pick<AdminClient['backup'], 'read' | 'release' | 'record'>;
  };
  readonly archive: Archive;
  /** Returns the size of the cluster's data, which `Destination.upload` needs for a very large backup. */
  readonly dataBytes?: () => Promise<number>;
  readonly clock: Clock;
  readonly options: ArchiverOptions;
  readonly onEvent: OnEvent;
}

/** Of a short call to the cluster. Another node is tried after it. */
export const CALL_TIMEOUT_MS = 4000;

/** Returns the error of a call to the cluster if waiting may cure it, and throws it otherwise. */
export function toCurable(thrown: unknown): RkvError {
  const error = toRkvError(thrown);
  if (['UNAUTHENTICATED', 'NOT_ALLOWED', 'USAGE', 'WRONG_IDENTITY'].includes(error.code))
    throw error;
  return error;
}
