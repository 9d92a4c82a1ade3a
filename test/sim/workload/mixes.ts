/** The operation mix for each seed focus, and the final operations of a run. */
import type { Focus } from '../plan.js';
import { conditions } from './conditions.js';
import { expiringHashes } from './expiring-hashes.js';
import { expiringStrings } from './expiring-strings.js';
import { hashes } from './hashes.js';
import { renames } from './renames.js';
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
import { transactions } from './transactions.js';
import type { Mix } from './workload.js';

export const READ_ONLY_MIX: Mix = [
  [96, readRegister],
  [98, mget],
  [100, readList],
];

const HOT_KEY_MIX: Mix = [
  [60, set],
  [70, cas],
  [76, incr],
  [82, append],
  [84, del],
  [90, mset],
  [94, getStale],
  [100, get],
];

const EXPIRY_MIX: Mix = [
  [10, get],
  [24, set],
  [30, incr],
  [36, append],
  [40, del],
  [76, expiringStrings],
  [100, expiringHashes],
];

const HASH_MIX: Mix = [
  [8, get],
  [18, set],
  [22, incr],
  [64, hashes],
  [74, renames],
  [90, expiringHashes],
  [100, transactions],
];

const TRANSACTION_MIX: Mix = [
  [8, get],
  [18, set],
  [22, mset],
  [30, hashes],
  [36, renames],
  [100, transactions],
];

const DEFAULT_MIX: Mix = [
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
  [69, expiringStrings],
  [72, scans],
  [83, hashes],
  [86, renames],
  [90, expiringHashes],
  [100, transactions],
];

export function mixForFocus(focus: Focus | null): Mix {
  switch (focus) {
    case 'reads':
      return HOT_KEY_MIX;
    case 'clocks':
      return EXPIRY_MIX;
    case 'hashes':
      return HASH_MIX;
    case 'transactions':
      return TRANSACTION_MIX;
    default:
      return DEFAULT_MIX;
  }
}
