/** Converts between clients' Unix times and cluster time. */

import type { EpochMs } from '../../common/time.js';
import type { Txn } from './txn.js';

export const clampTime = (timeMs: number): EpochMs =>
  Math.max(0, Math.min(timeMs, Number.MAX_SAFE_INTEGER)) as EpochMs;

export const toClusterTime = (txn: Txn, unixMs: number): EpochMs =>
  clampTime(unixMs - txn.wallOffsetMs);
export const toUnixTime = (txn: Txn, time: EpochMs): EpochMs => clampTime(time + txn.wallOffsetMs);
