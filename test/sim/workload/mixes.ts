/** The operation mix for each seed focus, and the final operations of a run. */

import type { BucketRange } from '../../../src/shard/descriptor.js';
import type { Feature, Focus, Plan } from '../plan.js';
import { audit, bank } from './bank.js';
import { collections, readAllCollections } from './collections.js';
import { conditions, readAllPairs } from './conditions.js';
import { expiringHashes } from './expiring-hashes.js';
import { expiringStrings } from './expiring-strings.js';
import { flushes, readFlushedDatabase } from './flushes.js';
import { hashes, readAllHashes } from './hashes.js';
import {
  expiringExec,
  HOT_KEYS,
  type HotKeyGenerator,
  hotExec,
  longRead,
  longScript,
  readAllHotKeys,
  shortScript,
} from './hot-keys.js';
import { instants } from './instants.js';
import type { Operation } from './operation.js';
import { popularKey, readAllPopularKeyLists } from './popular-key.js';
import { locateAllRenamed, renames } from './renames.js';
import { readAllRewrites, rewrites } from './rewrites.js';
import { scans } from './scans.js';
import {
  append,
  cas,
  del,
  get,
  getByScript,
  getStale,
  incr,
  mget,
  mset,
  readAllStrings,
  readList,
  readRegister,
  scan,
  set,
  writeToEveryShard,
} from './strings.js';
import { readAllTransactionKeys, transactions } from './transactions.js';
import { readAllTrees, trees } from './trees.js';
import type { Mix, Workload } from './workload.js';

const READ_ONLY_MIX: Mix = [
  [10, getByScript],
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
  [97, getByScript],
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
  [46, hashes],
  [62, collections],
  [70, trees],
  [78, renames],
  [90, expiringHashes],
  [100, transactions],
];

const TRANSACTION_MIX: Mix = [
  [8, get],
  [18, set],
  [22, mset],
  [30, hashes],
  [36, renames],
  [40, trees],
  [50, rewrites],
  [100, transactions],
];

const COMMIT_MIX: Mix = [
  [15, bank],
  [45, rewrites],
  [50, renames],
  [54, flushes],
  [100, transactions],
];

const DEFAULT_MIX: Mix = [
  [2, getByScript],
  [11, get],
  [13, getStale],
  [23, set],
  [28, cas],
  [33, incr],
  [38, append],
  [41, readList],
  [44, del],
  [46, mget],
  [48, mset],
  [50, scan],
  [56, conditions],
  [61, expiringStrings],
  [64, scans],
  [72, hashes],
  [79, collections],
  [83, trees],
  [86, renames],
  [90, expiringHashes],
  [92, rewrites],
  [100, transactions],
];

export function mixForFocus(focus: Focus | null, readOnly: boolean): Mix {
  if (readOnly) return READ_ONLY_MIX;
  switch (focus) {
    case 'reads':
      return HOT_KEY_MIX;
    case 'clocks':
      return EXPIRY_MIX;
    case 'hashes':
      return HASH_MIX;
    case 'transactions':
      return TRANSACTION_MIX;
    case 'commits':
      return COMMIT_MIX;
    default:
      return DEFAULT_MIX;
  }
}

/** The optional workloads of a swarm seed. `readBack` covers any keys other than the hot ones. */
const SWARM_WORKLOADS: readonly {
  readonly feature: Feature;
  readonly generate: HotKeyGenerator;
  readonly readBack?: () => Operation[];
}[] = [
  { feature: 'bank', generate: bank, readBack: () => [audit()] },
  {
    feature: 'transactions',
    generate: transactions,
    readBack: () => [...readAllTransactionKeys(), audit()],
  },
  { feature: 'rewrites', generate: rewrites, readBack: readAllRewrites },
  { feature: 'renames', generate: renames, readBack: locateAllRenamed },
  { feature: 'scripts', generate: shortScript },
  { feature: 'long scripts', generate: longScript },
  { feature: 'long reads', generate: longRead },
  { feature: 'expiring keys', generate: expiringExec },
  { feature: 'instants', generate: instants },
  { feature: 'popular key', generate: popularKey, readBack: readAllPopularKeyLists },
  { feature: 'flushes', generate: flushes, readBack: () => [readFlushedDatabase()] },
];

const swarmWorkloads = (features: ReadonlySet<Feature>) =>
  SWARM_WORKLOADS.filter(({ feature }) => features.has(feature));

/** EXECs on the hot keys, and each enabled workload half as often. */
export function swarmMix(features: ReadonlySet<Feature>): Mix {
  const keys = features.has('two hot keys') ? HOT_KEYS.slice(0, 2) : HOT_KEYS;
  const generators = [
    hotExec,
    hotExec,
    ...swarmWorkloads(features).map(({ generate }) => generate),
  ];
  return [[100, (workload) => workload.pick(generators)(workload, keys)]];
}

const FULL_READ_BACK_ONE_IN = 4;

/** Every client reads back the strings; some also write to each shard and read all other keys. */
export function finalOperations(
  client: number,
  workload: Workload,
  shards: readonly BucketRange[],
  { focus, swarm }: Pick<Plan, 'focus' | 'swarm'>,
): Operation[] {
  const strings = focus === 'commits' ? [] : readAllStrings();
  if (client % FULL_READ_BACK_ONE_IN !== 0) return strings;
  if (swarm !== null) {
    const reads = swarmWorkloads(swarm).flatMap(({ readBack }) => readBack?.() ?? []);
    return [writeToEveryShard(workload, shards), ...readAllHotKeys(), ...reads];
  }
  const transactional = [
    writeToEveryShard(workload, shards),
    ...readAllTransactionKeys(),
    ...locateAllRenamed(),
    ...readAllRewrites(),
    audit(),
  ];
  if (focus === 'commits') return [...transactional, readFlushedDatabase()];
  const others = [
    ...readAllHashes(),
    ...readAllCollections(),
    ...readAllTrees(),
    ...readAllPairs(),
  ];
  return [...transactional, ...strings, ...others];
}
