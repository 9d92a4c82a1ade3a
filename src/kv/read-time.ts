import type { EpochMs, MonoMs } from '../common/ids.js';

/**
 * What a read that may wait knows of time. Reads of single keys have the same as arguments: there
 * are so many of them that an object for each is worth saving.
 */
export interface ReadTime {
  /** The cluster clock's, as the read began. */
  readonly now: EpochMs;
  /** The log has heard of it: applied cluster time alone says what has expired. */
  readonly settled: boolean;
  readonly deadline: MonoMs | undefined;
}
