/**
 * Forces rare but legal outcomes at high rates, like FoundationDB's BUGGIFY. The node's code has no
 * hooks for this: writes are tampered with where they reach a shard's leader.
 *
 * @see Zhou et al. 2021, "FoundationDB: a distributed unbundled transactional key value store", section 4
 */
import { isRequest } from '../../../src/kv/operation.js';
import type { PendingWrite, ShardResult } from '../../../src/raftstore/replica/types.js';
import type { Cluster } from '../cluster.js';
import type { Rng } from '../world/rng.js';

/** A whole request, or a step of a cross-shard commit. */
const TARGETS = ['request', 'lock', 'stage', 'prepare', 'resolve', 'inquire', 'forget'] as const;

interface Channel {
  /** Passes a write on toward the replica. */
  readonly write: (pending: PendingWrite) => void;
  /** Calls `run` on the leader's node after a random delay. */
  readonly later: (run: () => void) => void;
  /** The same without a delay. */
  readonly soon: (run: () => void) => void;
}

interface Effect {
  readonly name: string;
  readonly targets: readonly (typeof TARGETS)[number][];
  /** How many seeds in a thousand enable it. Too many at once would leave no commit to disturb. */
  readonly seeds: number;
  /** Per thousand writes. A seed picks one for each target. */
  readonly rates: readonly number[];
  apply(pending: PendingWrite, channel: Channel): void;
}

const RARE = [0, 50, 150];
const FREQUENT = [0, 100, 300];
/** For effects that cannot prevent progress. */
const UP_TO_ALWAYS = [300, 1000, 1000];
/** They outlast a commit, a tick, a recovery sweep or a lease. A seed picks one list. */
const DELAYS_MS = [[5, 120], [5, 120, 350], [350], [350], [5, 350, 350, 2_600]];

const UNKNOWN: ShardResult = { kind: 'outcome-unknown' };
const unanswered = (pending: PendingWrite): PendingWrite => ({ ...pending, done: () => undefined });

const respond =
  (result: ShardResult): Effect['apply'] =>
  ({ done }, { soon }) =>
    soon(() => done(result));

const endLease: Effect['apply'] = (pending, { write }) => {
  const { work } = pending;
  write({ ...pending, work: 'leaseMs' in work ? { ...work, leaseMs: 1 } : work });
};

/** Several can hit the same write, in this order. */
const EFFECTS: readonly Effect[] = [
  {
    name: 'lost answer',
    seeds: 750,
    targets: ['request', 'prepare'],
    rates: [150, 300],
    apply: loseAnswer,
  },
  {
    name: 'lost answer to an idempotent step',
    seeds: 250,
    targets: ['lock', 'stage', 'resolve', 'inquire', 'forget'],
    rates: RARE,
    apply: loseAnswer,
  },
  {
    name: 'delayed answer',
    seeds: 250,
    targets: TARGETS,
    rates: RARE,
    apply: (pending, { write, later }) =>
      write({ ...pending, done: (result) => later(() => pending.done(result)) }),
  },
  {
    name: 'overtaken by its retry',
    seeds: 250,
    targets: TARGETS,
    rates: RARE,
    apply(pending, { write, later, soon }) {
      soon(() => pending.done(UNKNOWN));
      later(() => write(unanswered(pending)));
    },
  },
  {
    name: 'full queue',
    seeds: 250,
    targets: TARGETS,
    rates: RARE,
    apply: respond({ kind: 'refused', code: 'OVERLOADED' }),
  },
  {
    name: 'busy key',
    seeds: 650,
    targets: ['request', 'lock'],
    rates: [200, 400],
    apply: respond({ kind: 'busy' }),
  },
  {
    name: 'exhausted budget',
    seeds: 250,
    targets: ['request'],
    rates: FREQUENT,
    apply: respond({ kind: 'over-budget' }),
  },
  {
    name: 'declined by the shard',
    seeds: 400,
    targets: ['request'],
    rates: UP_TO_ALWAYS,
    apply: respond({ kind: 'needs-coordinator' }),
  },
  {
    name: 'expired grant',
    seeds: 250,
    targets: ['lock', 'stage'],
    rates: FREQUENT,
    apply: endLease,
  },
  {
    name: 'expired intent',
    seeds: 750,
    targets: ['prepare'],
    rates: UP_TO_ALWAYS,
    apply: endLease,
  },
];

function loseAnswer(pending: PendingWrite, { write, later }: Channel): void {
  write(unanswered(pending));
  later(() => pending.done(UNKNOWN));
}

export const BUGGIFY_COVERAGE = [
  ...EFFECTS.map(({ name }) => `forced: ${name}`),
  ...TARGETS.map((target) => `forced at: ${target}`),
  'forced: slow worker',
];

/** Enables a random subset of the effects. Returns a function that disables them. */
export function buggify({ steps, nodes, coverage, timeline }: Cluster, rng: Rng): () => void {
  const delays = rng.pick(DELAYS_MS);
  const randomDelayMs = (): number => rng.pick(delays) * rng.between(0.8, 1.2);
  const sites = EFFECTS.filter(({ seeds }) => rng.permille(seeds)).flatMap((effect) =>
    effect.targets.map((target) => ({ effect, target, rate: rng.pick(effect.rates) })),
  );
  steps.tamper = (node, first, deliver) => {
    const process = node.running?.process;
    const later = (run: () => void) => process?.schedule(randomDelayMs(), 'forced', run);
    const soon = (run: () => void) => process?.schedule(0, 'forced', run);
    const target = isRequest(first.work) ? 'request' : first.work.kind;
    const hits = sites.filter((site) => site.target === target && rng.permille(site.rate));
    const write = (pending: PendingWrite): void => {
      const effect = hits.shift()?.effect;
      if (effect === undefined) deliver(pending);
      else {
        coverage.hitKind('forced', effect.name);
        coverage.hitKind('forced at', target);
        timeline.log(`forced on node ${node.id}: ${effect.name}, ${target}`);
        effect.apply(pending, { write, later, soon });
      }
    };
    write(first);
  };
  const slowRate = rng.pick(RARE);
  for (const node of nodes)
    node.workerDelayMs = () => {
      if (steps.tamper === null || !rng.permille(slowRate)) return 0;
      coverage.hit('forced: slow worker');
      return randomDelayMs();
    };
  return () => {
    steps.tamper = null;
  };
}
