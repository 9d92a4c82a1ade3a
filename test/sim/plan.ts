/**
 * Derives a run's cluster size, options and workload from its seed. This is swarm testing (Groce et
 * al. 2012): omitting some features lets a run explore the others more deeply.
 */
import { defaultOptions, type Options } from '../../src/config/options.js';
import type { IndexLimits } from '../../src/storage/store/index/types.js';
import { DEFAULT_PAGE_BYTES } from '../../src/storage/tree/page.js';
import type { OsCacheOptions } from './model-store/os-cache.js';
import { Rng } from './world/rng.js';

/** Where the seeds of each kind start. Transaction and swarm seeds are short. */
export const FIRST_SEED = {
  ordinary: 0,
  transactions: 1_000_000_000,
  swarm: 2_000_000_000,
  latency: 3_000_000_000,
  damage: 4_000_000_000,
  search: 5_000_000_000,
};
export type SeedKind = keyof typeof FIRST_SEED;

export function seedKind(seed: number): SeedKind {
  if (seed >= FIRST_SEED.search) return 'search';
  if (seed >= FIRST_SEED.damage) return 'damage';
  if (seed >= FIRST_SEED.latency) return 'latency';
  if (seed >= FIRST_SEED.swarm) return 'swarm';
  return seed >= FIRST_SEED.transactions ? 'transactions' : 'ordinary';
}

/** How many swarm seeds in a thousand have each feature. */
const FEATURE_RATES = {
  bank: 200,
  transactions: 200,
  rewrites: 200,
  renames: 150,
  scripts: 300,
  'long scripts': 300,
  'long reads': 300,
  'expiring keys': 300,
  queues: 400,
  'blocking pops': 600,
  'ordered pipelines': 200,
  watcher: 200,
  'request IDs': 500,
  'one entry node': 600,
  'two hot keys': 500,
  'tiny limits': 200,
  nemesis: 400,
  instants: 250,
  'popular key': 300,
  flushes: 300,
};
export type Feature = keyof typeof FEATURE_RATES;
export const FEATURES = Object.keys(FEATURE_RATES) as Feature[];

/** The area that a seed's faults and workload are biased toward. */
export type Focus =
  /** That of all transaction and swarm seeds. */
  'commits' | 'reads' | 'clocks' | 'snapshots' | 'triggers' | 'hashes' | 'transactions' | 'moves';
const FOCUS_AREAS = [
  'reads',
  'clocks',
  'snapshots',
  'triggers',
  'hashes',
  'transactions',
  'moves',
] as const;
const FOCUSES = [...FOCUS_AREAS, null, null, null, null, null, null] as const;

/** Latency seeds take these in turn. `role` is that of the faulty node. */
export const LASTING_FAULTS = (['leader', 'follower', 'spare'] as const).flatMap((role) =>
  (['slow disk', 'slow link', 'pause', 'lost with the spare', 'departing clients'] as const).map(
    (kind) => ({ kind, role }),
  ),
);
export type LastingFault = (typeof LASTING_FAULTS)[number];

export interface Plan {
  readonly focus: Focus | null;
  /** The features of a swarm seed, or null for another kind. */
  readonly swarm: ReadonlySet<Feature> | null;
  /** The only fault of a latency seed, or null for another kind. */
  readonly lastingFault: LastingFault | null;
  /** Set in a damage seed. The store of `sparedNode` stays intact; null spares none. */
  readonly damage?: { readonly sparedNode: number | null };
  /** Set in a search seed, whose only clients are those of `SearchWorkload`. */
  readonly search?: { readonly damagesStore: boolean };
  readonly indexLimits?: Partial<IndexLimits> | undefined;
  readonly nodes: number;
  readonly replicas: number;
  readonly clients: number;
  /** Zero-based index of the node whose stored data may be corrupted. */
  readonly victim: number;
  /** Mean client think time per operation. */
  readonly thinkMs: number;
  /** Maximum number of requests a client sends at once. */
  readonly maxBatch: number;
  /** Clients pause for the last `forMs` of every `periodMs`, which lets groups quiesce. */
  readonly idle: { readonly periodMs: number; readonly forMs: number } | null;
  /** The fault phase, in simulated milliseconds. It is extended until it has `minActivity`. */
  readonly faultPhase: { readonly from: number; readonly to: number };
  /** What a run needs in order to count: completed operations, faults, and kinds of faults. */
  readonly minActivity: {
    readonly operations: number;
    readonly faults: number;
    readonly kinds: number;
  };
  /** Records deleted per GC batch. */
  readonly gcBatchSize: number;
  /** From this many keys on, blind writes wait for background reads. */
  readonly syncReadBudgetMs: number;
  /** Gives the store's reads a latency. By default, every record counts as cached. */
  readonly osCache?: OsCacheOptions | undefined;
  /** Enables the balancer. Placement and splits then go through the metadata group only. */
  readonly balanced: boolean;
  /** Assigns leaders round-robin instead of together, unless the metadata names one. */
  readonly spreadLeaders: boolean;
  /** Simulated main-thread time that a leader spends on a write. */
  readonly cpuMsPerWrite: number;
  /** When the victim's disk is replaced, in milliseconds, or null for never. */
  readonly diskLostAt: number | null;
  /** The `pageBytes` option of each node, by zero-based index. Overrides `options`. */
  readonly pageBytes: readonly number[];
  /** The budget and chunk size of each node, by zero-based index. Overrides `options`. */
  readonly limits: readonly Partial<Options>[];
  /** `keyCacheBytes` makes the key cache, page cache and tombstones smaller than `memory` can. */
  readonly options: Partial<Options> & { readonly keyCacheBytes: number };
}

const KIB = 1024;
const MAX_NODES = 5;
/** Makes watchers lose their history and registrations during a run. */
const SHORT_WATCH_HISTORY = { watchHistoryBytes: KIB, watchRetentionMs: 8_000 };

export function randomPlan(rng: Rng): Plan {
  const baseNodes = 3 + rng.below(3);
  const focus = rng.pick(FOCUSES);
  // A move needs a node without a replica.
  const nodes = focus === 'moves' ? Math.max(4, baseNodes) : baseNodes;
  const hasIdlePeriods = rng.below(4) === 0;
  // High concurrency on one hot key would overwhelm the linearizability checker.
  const maxBatch = rng.pick(focus === 'reads' ? [1, 2] : [1, 4, 16]);
  const leaderLeases = rng.below(8) < 5 ? 'off' : 'on';
  const maxAppendBytes = rng.pick([4 * KIB, 16 * KIB, 256 * KIB]);
  return {
    focus,
    swarm: null,
    lastingFault: null,
    nodes,
    replicas: nodes === 5 && rng.below(2) === 0 && focus !== 'moves' ? 5 : 3,
    clients: 8,
    victim: rng.below(nodes),
    maxBatch,
    thinkMs: hasIdlePeriods ? 60 : rng.between(98, 160),
    idle: hasIdlePeriods ? { periodMs: 12_000, forMs: 6_000 } : null,
    faultPhase: { from: 1_500, to: 30_000 },
    minActivity: { operations: 500, faults: 10, kinds: 3 },
    gcBatchSize: rng.pick([1, 3, 8, 1000]),
    // Reuses an independent choice, since drawing another would change every seed.
    syncReadBudgetMs: maxAppendBytes === 16 * KIB ? 0 : Infinity,
    balanced: false,
    spreadLeaders: true,
    cpuMsPerWrite: 0,
    diskLostAt: null,
    pageBytes: [],
    limits: [],
    options: {
      shards: 4,
      leaderLeases,
      tickMs: rng.pick([50, 100]),
      heartbeatMs: rng.pick([100, 200]),
      segmentBytes: rng.pick([16, 32, 64]) * KIB,
      frameBytes: 8 * KIB,
      maxBatchBytes: 4 * KIB,
      maxAppendBytes,
      maxInflightMessages: rng.pick([1, 4, 256]),
      maxInflightBytes: Math.min(
        rng.pick([Infinity, 4 * maxAppendBytes]),
        rng.pick([16 * KIB, 8 * KIB * KIB]),
      ),
      snapshotBytesPerSecond: rng.pick([64 * KIB, 64 * KIB * KIB]),
      logBytesPerGroup: (focus === 'snapshots' ? 1 : rng.pick([1, 2, 4, 32])) * KIB,
      snapshotLogBytes: 1024 * KIB,
      flushBytes: rng.pick([4 * KIB, 32 * KIB]),
      flushAgeMs: rng.pick([50, 200, 1000]),
      writeStallBytes: 64 * KIB,
      keyCacheBytes: rng.pick([4 * KIB, 1024 * KIB]),
      diskReserveBytes: 256 * KIB,
      digestEveryMs: 2_000,
      // Disabled: the simulator controls placement.
      balanceMs: 0,
      quiesceMs: rng.pick([2_000, 5_000]),
    },
  };
}

/** Tiny pages in five seeds of six. In two of those, nodes differ. */
function randomPageBytes(rng: Rng): number[] {
  const sizes = rng.pick([[32], [32], [64], [32, 48, 128], [32, 32, KIB], [KIB]]);
  return Array.from({ length: MAX_NODES }, () => rng.pick(sizes));
}

/** Makes small commands long, with several chunks. A SET takes about 550 steps. */
const tinyLimits = (rng: Rng, budgets: readonly (readonly number[])[]): Partial<Options>[] => {
  const steps = rng.pick(budgets);
  const edits = rng.pick([[1, 4], [2, 8], [4], [4, 16], [8]]);
  return Array.from({ length: MAX_NODES }, () => ({
    shortCommandSteps: rng.pick(steps),
    chunkEdits: rng.pick(edits),
  }));
};

/** A small cluster and a few seconds of dense faults. Odd seeds have tiny limits. */
function transactionPlan(seed: number, rng: Rng): Plan {
  const plan = randomPlan(rng);
  const isTiny = seed % 2 === 1;
  // A move needs a node without a replica.
  const nodes = rng.pick([3, 3, 4]);
  return {
    ...plan,
    focus: 'commits',
    nodes,
    replicas: 3,
    clients: 4,
    victim: rng.below(nodes),
    maxBatch: rng.pick([1, 2, 4]),
    thinkMs: 60,
    idle: null,
    faultPhase: { from: 400, to: 2_000 },
    minActivity: { operations: isTiny ? 60 : 90, faults: 11, kinds: 3 },
    spreadLeaders: seed % 4 < 2,
    pageBytes: randomPageBytes(rng),
    limits: isTiny ? tinyLimits(rng, [[300], [1_500], [1_500, 3_000], [300, 1_500, 5_000]]) : [],
    options: { ...plan.options, shards: rng.pick([2, 3]), tickMs: 100, heartbeatMs: 200 },
  };
}

/** A random subset of features, on a cluster that is cheap to simulate. */
function swarmPlan(rng: Rng): Plan {
  const plan = randomPlan(rng);
  const swarm = new Set(FEATURES.filter((feature) => rng.permille(FEATURE_RATES[feature])));
  return {
    ...plan,
    focus: 'commits',
    swarm,
    nodes: swarm.has('nemesis') ? rng.pick([3, 3, 4]) : 3,
    replicas: 3,
    clients: rng.pick([3, 4, 6]),
    victim: 0,
    maxBatch: rng.pick([1, 1, 2]),
    thinkMs: rng.pick([5, 20, 80]),
    idle: null,
    faultPhase: { from: 250, to: 12_000 },
    // Faults may stall one seed throughout. The required coverage rules that out for a batch.
    minActivity: { operations: 1, faults: 0, kinds: 0 },
    spreadLeaders: rng.below(2) === 0,
    pageBytes: randomPageBytes(rng),
    limits: swarm.has('tiny limits')
      ? tinyLimits(rng, [
          [300, 1_500],
          [1_500, 5_000],
        ])
      : [],
    options: {
      ...plan.options,
      shards: rng.pick([2, 2, 3]),
      tickMs: 100,
      heartbeatMs: 200,
      // Lets a script become long without taking much real time.
      shortCommandSteps: 20_000,
    },
  };
}

/** Makes most reads wait for the disk: writes are flushed early, and every cache is tiny. */
function withColdData(plan: Plan, rng: Rng): Plan {
  return {
    ...plan,
    osCache: { records: rng.pick([1, 8, 32]), readMs: rng.pick([0.5, 2, 8]), queueDepth: 8 },
    options: { ...plan.options, keyCacheBytes: KIB, flushAgeMs: 50 },
  };
}

/** Damages several stores at once, and in a fifth of the seeds all of them. */
function damagePlan(rng: Rng): Plan {
  const plan = randomPlan(rng);
  const nodes = rng.pick([3, 3, 3, 4, 5]);
  return {
    ...plan,
    focus: null,
    damage: { sparedNode: rng.below(5) === 0 ? null : 1 + rng.below(nodes) },
    nodes,
    replicas: nodes === 5 ? 5 : 3,
    clients: 3,
    maxBatch: 1,
    idle: null,
    faultPhase: { from: 1_500, to: 10_000 },
    minActivity: { operations: 1, faults: 3, kinds: 1 },
    options: { ...plan.options, shards: 2, logBytesPerGroup: rng.pick([2, 64, 64, 64]) * KIB },
  };
}

/** Secondary indexes, with limits so low that a few documents reach them. */
function searchPlan(rng: Rng): Plan {
  const base = randomPlan(rng);
  // A move needs a node without a replica.
  const nodes = rng.pick([3, 4, 4]);
  const from = rng.pick([1_000, 3_000]);
  const plan: Plan = {
    ...base,
    focus: null,
    search: { damagesStore: rng.below(5) === 0 },
    indexLimits: {
      stepDocuments: rng.pick([2, 16, 64, 2048]),
      markMemoryBytes: rng.pick([KIB, 8 * KIB, KIB * KIB]),
      delayWritesBytes: rng.pick([2 * KIB, 16 * KIB, KIB * KIB]),
      delayQueriesBytes: rng.pick([8 * KIB, KIB * KIB, KIB * KIB]),
      columnDocuments: rng.pick([1, 5, 2048]),
      tableEntries: rng.pick([4, 16, 128]),
      pageBytes: rng.pick([32, 256, 16 * KIB]),
      smallRunBytes: rng.pick([200, 2 * KIB, 64 * KIB]),
      maxRunDocuments: rng.pick([16, 256 * KIB, 256 * KIB]),
      mergeStepBytes: rng.pick([100, 500, 256 * KIB]),
    },
    nodes,
    replicas: 3,
    clients: 0,
    victim: rng.below(nodes),
    thinkMs: rng.pick([40, 80, 160]),
    idle: null,
    faultPhase: { from, to: from + 9_000 },
    minActivity: { operations: 200, faults: 5, kinds: 2 },
    spreadLeaders: rng.below(2) === 0,
    pageBytes: randomPageBytes(rng),
    limits: rng.below(2) === 0 ? tinyLimits(rng, [[1_500, 5_000], [5_000]]) : [],
    options: { ...base.options, shards: rng.pick([1, 2, 2, 3]), tickMs: 100, heartbeatMs: 200 },
  };
  // Each GC batch reads dozens of markers. With cold data, tiny batches would not finish in time.
  return rng.below(4) === 0 ? withColdData({ ...plan, gcBatchSize: 1000 }, rng) : plan;
}

/** A light load and mostly default options, since tiny buffers would cause waits of their own. */
function latencyPlan(seed: number, rng: Rng): Plan {
  const lastingFault = LASTING_FAULTS.at(
    ((seed - FIRST_SEED.latency) % LASTING_FAULTS.length) - 1,
  )!;
  // Five nodes all vote in the metadata group, which would not survive the loss of three.
  const losesSpare = lastingFault.kind === 'lost with the spare';
  const needsSpare = losesSpare || lastingFault.role === 'spare';
  const balanced = rng.below(4) > 0;
  return {
    ...randomPlan(rng),
    focus: null,
    lastingFault,
    nodes: losesSpare ? 4 : rng.pick([4, 4, 5]),
    replicas: 3,
    clients: 4,
    maxBatch: 1,
    thinkMs: 800,
    idle: null,
    faultPhase: { from: 15_000, to: 75_000 },
    minActivity: { operations: 100, faults: 0, kinds: 0 },
    balanced,
    spreadLeaders: false,
    options: {
      shards: needsSpare ? 1 : rng.pick([1, 3]),
      leaderLeases: rng.pick(['off', 'off', 'on', 'off']),
      notifyKeyspaceEvents: rng.pick(['KEA', 'KEA', null]),
      ...(balanced ? {} : { balanceMs: 0 }),
      segmentBytes: 64 * KIB,
      keyCacheBytes: 1024 * KIB,
      diskReserveBytes: 256 * KIB,
      digestEveryMs: 5_000,
    },
  };
}

/**
 * Enables the balancer for one seed in eight, using a separate random stream so that other seeds
 * are unaffected. Leaders start together in those seeds and in another quarter. Another eighth has
 * tiny limits. A quarter of the swarm seeds have cold data.
 */
function shardedPlan(seed: number, rng: Rng): Plan {
  if (seedKind(seed) === 'swarm')
    return seed % 4 === 3 ? withColdData(swarmPlan(rng), new Rng(seed)) : swarmPlan(rng);
  if (seedKind(seed) === 'transactions') return transactionPlan(seed, rng);
  const plan = { ...randomPlan(rng), pageBytes: randomPageBytes(rng) };
  if (seed % 8 === 4) return { ...plan, limits: tinyLimits(rng, [[1_500, 5_000], [5_000]]) };
  if (seed % 4 === 3) return { ...plan, options: { ...plan.options, ...SHORT_WATCH_HISTORY } };
  if (seed % 4 === 2) return { ...plan, spreadLeaders: false };
  if (seed % 8 !== 5) return plan;
  const balancerRng = new Rng(seed);
  return {
    ...plan,
    balanced: true,
    spreadLeaders: false,
    // Enough for the clients to saturate a node that leads all shards.
    cpuMsPerWrite: 150,
    diskLostAt: balancerRng.pick([null, balancerRng.between(3_000, 15_000)]),
    // A move needs a node without a replica.
    nodes: Math.max(4, plan.nodes),
    replicas: 3,
    options: {
      ...plan.options,
      balanceMs: balancerRng.pick([500, 1_000]),
      mergeAfterMs: balancerRng.pick([50, 200]),
      // Few shards that are split by their load, and merge when it is gone; or many small ones.
      ...balancerRng.pick([
        { shards: 2, splitBytes: 256 * KIB, splitLoad: 4 },
        { splitBytes: 6 * KIB, splitLoad: 0 },
      ]),
    },
  };
}

/**
 * Ordinary and swarm seeds start with one shard from this offset on. Transaction seeds never do,
 * because their faults wait for cross-shard commits.
 */
export const ONE_SHARD_OFFSET = 500_000_000;

export function planForSeed(seed: number, rng: Rng): Plan {
  const kind = seedKind(seed);
  if (kind === 'search') return searchPlan(rng);
  if (kind === 'damage') return damagePlan(rng);
  if (kind === 'latency') return latencyPlan(seed, rng);
  const plan = shardedPlan(seed, rng);
  if (kind === 'transactions' || seed - FIRST_SEED[kind] < ONE_SHARD_OFFSET) return plan;
  return { ...plan, options: { ...plan.options, shards: 1 } };
}

export const nodeOptions = (plan: Plan, node: number): Options =>
  defaultOptions({
    ...plan.options,
    ...plan.limits[node - 1],
    pageBytes: plan.pageBytes[node - 1] ?? plan.options.pageBytes ?? DEFAULT_PAGE_BYTES,
    nodeId: node,
    replicas: plan.replicas,
    dataDir: `sim-${node}`,
    clusterName: 'sim',
    advertisePeer: `sim-${node}:1`,
    advertiseGrpc: `sim-${node}:2`,
  });
