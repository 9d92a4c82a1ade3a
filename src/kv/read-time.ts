import type { EpochMs, MonoMs } from '../common/ids.js';

/**
 * Timing parameters of an asynchronous read. Point reads pass them as separate arguments to avoid
 * an allocation on the hot path.
 */
export interface ReadTime {
  /** The cluster clock when the read started. */
  readonly now: EpochMs;
  /** Log time has been advanced for this read and alone decides what has expired. */
  readonly logTimeSynced: boolean;
  readonly deadline: MonoMs | undefined;
}
