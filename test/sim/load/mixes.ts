/** The operation mix for each seed focus, and the final operations of a run. */
import type { Focus } from '../plan.js';
import { conditions } from './conditions.js';
import { hashes } from './hashes.js';
import type { Draft } from './load.js';
import { moves } from './moves.js';
import { scans } from './scans.js';
import {
  append,
  cas,
  del,
  get,
  getStale,
  incr,
  mget,
  mset,
  readList,
  readRegister,
  scan,
  set,
} from './strings.js';
import { timedHashes } from './timed-hashes.js';
import { timedStrings } from './timed-strings.js';
import { transactions } from './transactions.js';

/** Operation generators with cumulative percentages, ending at 100. */
export type Mix = readonly (readonly [number, Draft])[];

export const MIX_OF_READERS: Mix = [
  [96, readRegister],
  [98, mget],
  [100, readList],
];

const MIX_OF_READS: Mix = [
  [60, set],
  [70, cas],
  [76, incr],
  [82, append],
  [84, del],
  [90, mset],
  [94, getStale],
  [100, get],
];

const MIX_OF_DEADLINES: Mix = [
  [10, get],
  [24, set],
  [30, incr],
  [36, append],
  [40, del],
  [76, timedStrings],
  [100, timedHashes],
];

const MIX_OF_HASHES: Mix = [
  [8, get],
  [18, set],
  [22, incr],
  [64, hashes],
  [74, moves],
  [90, timedHashes],
  [100, transactions],
];

const MIX_OF_TRANSACTIONS: Mix = [
  [8, get],
  [18, set],
  [22, mset],
  [30, hashes],
  [36, moves],
  [100, transactions],
];

const MIX: Mix = [
  [14, get],
  [16, getStale],
  [28, set],
  [34, cas],
  [40, incr],
  [46, append],
  [49, readList],
  [52, del],
  [54, mget],
  [56, mset],
  [58, scan],
  [64, conditions],
  [69, timedStrings],
  [72, scans],
  [83, hashes],
  [86, moves],
  [90, timedHashes],
  [100, transactions],
];

export function mixOf(focus: Focus | null): Mix {
  switch (focus) {
    case 'reads':
      return MIX_OF_READS;
    case 'clocks':
      return MIX_OF_DEADLINES;
    case 'hashes':
      return MIX_OF_HASHES;
    case 'transactions':
      return MIX_OF_TRANSACTIONS;
    default:
      return MIX;
  }
}
