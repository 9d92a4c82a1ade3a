/**
 * Derives a run's cluster size, options and workload from its seed. This is swarm testing (Groce et
 * al. 2012): omitting some features lets a run explore the others more deeply.
 */
import { defaultOptions, type Options } from '../../src/config/options.js';
import { Chance } from './world/chance.js';

/** The area that a seed's faults and workload are biased toward. */
export type Focus =
  | 'reads'
  | 'clocks'
  | 'snapshots'
  | 'moments'
  | 'hashes'
  | 'transactions'
  | 'moves';
const LEANING = [
  'reads',
  'clocks',
  'snapshots',
  'moments',
  'hashes',
  'transactions',
  'moves',
] as const;
const FOCUSES = [...LEANING, null, null, null, null, null, null] as const;

export interface Plan {
  readonly focus: Focus | null;
  readonly nodes: number;
  readonly replicas: number;
  readonly clients: number;
  /** Zero-based index of the node whose stored data may be corrupted. */
  readonly victim: number;
  /** Mean client think time per operation. */
  readonly thinkMs: number;
  /** Maximum number of requests a client sends at once. */
  readonly together: number;
  /** Clients pause for the last `forMs` of every `periodMs`, which lets groups quiesce. */
  readonly lull: { readonly everyMs: number; readonly forMs: number } | null;
  /** Minimum duration of the fault phase. */
  readonly faultyMs: number;
  /** Records deleted per GC batch. */
  readonly cleanUpRows: number;
  /** Enables the balancer. Placement and splits then go through the metadata group only. */
  readonly balanced: boolean;
  /** When the victim's disk is replaced, in milliseconds, or null for never. */
  readonly diskLostAt: number | null;
  readonly options: Partial<Options>;
}

const KIB = 1024;

export function drawPlan(chance: Chance): Plan {
  const drawn = 3 + chance.below(3);
  const focus = chance.pick(FOCUSES);
  // A move needs a node without a replica.
  const nodes = focus === 'moves' ? Math.max(4, drawn) : drawn;
  const lulls = chance.below(4) === 0;
  // High concurrency on one hot key would overwhelm the linearizability checker.
  const together = chance.pick(focus === 'reads' ? [1, 2] : [1, 4, 16]);
  const leaseReads = chance.below(4) === 0;
  const maxAppendBytes = chance.pick([4 * KIB, 16 * KIB, 256 * KIB]);
  return {
    focus,
    nodes,
    replicas: nodes === 5 && chance.below(2) === 0 && focus !== 'moves' ? 5 : 3,
    clients: 8,
    victim: chance.below(nodes),
    together,
    thinkMs: lulls ? 60 : chance.between(98, 160),
    lull: lulls ? { everyMs: 12_000, forMs: 6_000 } : null,
    faultyMs: 30_000,
    cleanUpRows: chance.pick([1, 3, 8, 1000]),
    balanced: false,
    diskLostAt: null,
    options: {
      shards: 4,
      leaseReads,
      // A lease tolerates one tick of clock drift, and simulated clocks differ by up to 8%.
      tickMs: leaseReads ? 100 : chance.pick([50, 100]),
      heartbeatMs: chance.pick([100, 200]),
      segmentBytes: chance.pick([16, 32, 64]) * KIB,
      frameBytes: 8 * KIB,
      maxBatchBytes: 4 * KIB,
      maxAppendBytes,
      maxInflightMessages: chance.pick([1, 4, 256]),
      ...chance.pick([
        {},
        { maxInflightBytes: 4 * maxAppendBytes, peerQueueBytes: 8 * maxAppendBytes },
      ]),
      maxUncommittedBytes: chance.pick([16 * KIB, 64 * KIB * KIB]),
      snapshotBytesPerSecond: chance.pick([64 * KIB, 64 * KIB * KIB]),
      logBytesPerGroup: (focus === 'snapshots' ? 1 : chance.pick([1, 2, 4, 32])) * KIB,
      snapshotLogBytes: 1024 * KIB,
      flushBytes: chance.pick([4 * KIB, 32 * KIB]),
      flushAgeMs: chance.pick([50, 200, 1000]),
      saturateBytes: 64 * KIB,
      headerCacheBytes: chance.pick([4 * KIB, 1024 * KIB]),
      diskReserveBytes: 256 * KIB,
      ballastBytes: 32 * KIB,
      digestEveryMs: 2_000,
      // Disabled: the simulator controls placement.
      balanceMs: 0,
      quiesceMs: chance.pick([2_000, 5_000]),
    },
  };
}

/**
 * Enables the balancer for one seed in eight, using a separate random stream so that other seeds
 * are unaffected.
 */
export function planOf(seed: number, chance: Chance): Plan {
  const plan = drawPlan(chance);
  if (seed % 8 !== 5) return plan;
  const own = new Chance(seed);
  return {
    ...plan,
    balanced: true,
    diskLostAt: own.pick([null, own.between(3_000, 15_000)]),
    // A move needs a node without a replica.
    nodes: Math.max(4, plan.nodes),
    replicas: 3,
    options: {
      ...plan.options,
      balanceMs: own.pick([500, 1_000]),
      mergeAfterMs: own.pick([1_000, 4_000]),
      // Few shards that are split by their load, and merge when it is gone; or many small ones.
      ...own.pick([
        { shards: 2, splitBytes: 256 * KIB, splitLoad: 4 },
        { splitBytes: 6 * KIB, splitLoad: 0 },
      ]),
    },
  };
}

export const optionsOf = (plan: Plan, node: number): Options =>
  defaultOptions({
    ...plan.options,
    nodeId: node,
    replicas: plan.replicas,
    dataDir: `sim-${node}`,
    clusterName: 'sim',
    advertisePeer: `sim-${node}:1`,
    advertiseGrpc: `sim-${node}:2`,
  });
