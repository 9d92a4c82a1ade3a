/**
 * Greedy local search that spreads weighted items (replicas) over nodes. A change is a
 * single move, a swap, or a chain of moves.
 *
 * The objectives, in priority order, are: no placement penalties, equal item counts, bytes near the
 * mean, load near the mean. A change must improve one objective without worsening a higher one.
 * There are finitely many placements, so the search terminates and never cycles.
 */
import { must } from '../../common/assert.js';
import { isLess, minBy } from '../../common/ranking.js';

export interface Item {
  readonly shard: number;
  readonly node: number;
  readonly bytes: number;
  readonly load: number;
  /** Placement penalty on the given node, or null if the item cannot move there. */
  readonly penaltyAt: (node: number) => number | null;
  /** Tie-breaker: the cheapest item moves. */
  readonly moveCost: number;
}

interface Move {
  readonly item: Item;
  readonly to: number;
  /** The resulting change in placement penalty. */
  readonly penalty: number;
}

/** Each move starts where the previous one ended. A swap ends where it started. */
type Chain = readonly Move[];

function scoreMove(item: Item, to: number): Move | null {
  const targetPenalty = item.penaltyAt(to);
  return targetPenalty === null
    ? null
    : { item, to, penalty: targetPenalty - (item.penaltyAt(item.node) ?? 0) };
}

const REASONS = ['place', 'count', 'bytes', 'load'] as const;

export interface Change {
  readonly moves: Chain;
  readonly reason: (typeof REASONS)[number];
}

/** Deviations from the mean below the absolute amount or below the fraction are ignored. */
const TOLERANCE = { bytes: 64 * 1024 * 1024, load: 1_000, fraction: 0.2 };

/** How the items' count, bytes or load is distributed over the nodes. */
class Distribution {
  /** Ineligible nodes, such as draining ones, are not tracked. */
  readonly #totals: Map<number, number>;
  readonly #weigh: (item: Item) => number;
  /** A node's contribution to the imbalance. */
  readonly #cost: (total: number) => number;

  constructor(
    items: readonly Item[],
    nodes: readonly number[],
    metric: 'count' | 'bytes' | 'load',
  ) {
    this.#weigh = (item) => (metric === 'count' ? 1 : item[metric]);
    this.#totals = new Map(nodes.map((node) => [node, 0]));
    let sum = 0;
    for (const item of items) {
      sum += this.#weigh(item);
      if (this.#totals.has(item.node))
        this.#totals.set(item.node, this.on(item.node) + this.#weigh(item));
    }
    this.#cost =
      metric === 'count'
        ? (count) => count ** 2
        : excessOver(sum / nodes.length, TOLERANCE[metric]);
  }

  on(node: number): number {
    return this.#totals.get(node) ?? 0;
  }

  get isImbalanced(): boolean {
    return [...this.#totals.values()].some((total) => this.#cost(total) > 0);
  }

  heaviestFirst(): number[] {
    return [...this.#totals.keys()].sort((a, b) => this.on(b) - this.on(a));
  }

  /** Returns the change in imbalance. A negative value is an improvement. */
  costOf(moves: Chain): number {
    const last = moves.at(-1) as Move;
    const isSwap = last.to === moves[0]?.item.node;
    let arriving = isSwap ? this.#weigh(last.item) : 0;
    let cost = 0;
    for (const { item } of moves) {
      cost += this.#costOfGain(item.node, arriving - this.#weigh(item));
      arriving = this.#weigh(item);
    }
    return isSwap ? cost : cost + this.#costOfGain(last.to, arriving);
  }

  /** Returns the change in imbalance as a function of the amount moved between two tracked nodes. */
  transferCost(from: number, to: number): (amount: number) => number {
    const [cost, source, target] = [this.#cost, this.on(from), this.on(to)];
    const before = cost(source) + cost(target);
    return (amount) => cost(source - amount) + cost(target + amount) - before;
  }

  #costOfGain(node: number, amount: number): number {
    const total = this.#totals.get(node);
    return total === undefined ? 0 : this.#cost(total + amount) - this.#cost(total);
  }
}

/** Measures the distance from the acceptable range. Its bounds are integers so that sums stay exact. */
function excessOver(mean: number, minTolerance: number): (total: number) => number {
  const tolerance = Math.max(minTolerance, mean * TOLERANCE.fraction);
  const [low, high] = [Math.floor(mean - tolerance), Math.ceil(mean + tolerance)];
  return (total) => Math.max(0, total - high, low - total);
}

function* candidateMoves(
  items: readonly Item[],
  nodes: readonly number[],
  { counts, bytes, load }: Record<'counts' | 'bytes' | 'load', Distribution>,
): Generator<Chain> {
  const imbalanced = [bytes, load].filter(({ isImbalanced }) => isImbalanced);
  // Pruning: consider a move only if the source has this many more items than the target.
  const minCountGap = imbalanced.length > 0 ? 1 : 2;
  for (const item of items) {
    const isMisplaced = item.penaltyAt(item.node) !== 0;
    for (const to of nodes) {
      const countGap = counts.on(item.node) - counts.on(to);
      if (to === item.node || !(isMisplaced || countGap >= minCountGap)) continue;
      const move = scoreMove(item, to);
      if (move !== null) yield [move];
    }
  }
  const chain = findMoveChain(items, counts);
  if (chain !== null) yield chain;
  // Swaps are tried only between the heaviest and the lightest node.
  for (const distribution of nodes.length > 1 ? imbalanced : []) {
    const sorted = distribution.heaviestFirst();
    const [heaviest, lightest] = [must(sorted[0], 'a node'), must(sorted.at(-1), 'a node')];
    const reverseMoves = movesBetween(items, lightest, heaviest);
    // There can be thousands of pairs, so each is scored cheaply here, in the order of `spread`, and
    // yielded only if it beats all earlier ones. With 256 shards on 6 nodes, a step otherwise takes
    // 27 ms instead of 8.5 ms.
    const bytesCost = bytes.transferCost(heaviest, lightest);
    const loadCost = load.transferCost(heaviest, lightest);
    // The initial value stands for making no change.
    let best = [0, 0, 0, Number.NEGATIVE_INFINITY];
    for (const forward of movesBetween(items, heaviest, lightest)) {
      for (const reverse of reverseMoves) {
        const { item: a } = forward;
        const { item: b } = reverse;
        const penalty = forward.penalty + reverse.penalty;
        const moveCost = a.moveCost + b.moveCost;
        const rank = [penalty, bytesCost(a.bytes - b.bytes), loadCost(a.load - b.load), moveCost];
        if (!isLess(rank, best)) continue;
        best = rank;
        yield [forward, reverse];
      }
    }
  }
}

const movesBetween = (items: readonly Item[], from: number, to: number): readonly Move[] =>
  items.flatMap((item) => (item.node === from ? (scoreMove(item, to) ?? []) : []));

/**
 * Finds the shortest chain of moves from a node (fullest first) to one with at least two fewer
 * items. This evens out counts when no item can move between the two directly.
 */
function findMoveChain(items: readonly Item[], counts: Distribution): Chain | null {
  const nodes = counts.heaviestFirst();
  if (counts.on(nodes[0] ?? 0) - counts.on(nodes.at(-1) ?? 0) < 2) return null;
  for (const start of nodes) {
    const paths = new Map<number, Chain>([[start, []]]);
    // Breadth-first search: Map iteration also visits entries added during the loop.
    for (const [from, path] of paths) {
      if (counts.on(from) <= counts.on(start) - 2) return path;
      for (const item of items.filter(({ node }) => node === from)) {
        if (path.some((move) => move.item.shard === item.shard)) continue;
        for (const to of nodes) {
          const next = paths.has(to) ? null : scoreMove(item, to);
          if (next !== null && next.penalty <= 0) paths.set(to, [...path, next]);
        }
      }
    }
  }
  return null;
}

/** Sizes and loads fluctuate, so two similar items would otherwise keep trading places. */
function isSignificant({ moves, reason }: Change, gain: number): boolean {
  if (reason !== 'bytes' && reason !== 'load') return true;
  return moves.every(({ item }) => gain >= item[reason] * TOLERANCE.fraction);
}

/** Returns the best change for balancing over `nodes`, or null if none is an improvement. */
export function spread(items: readonly Item[], nodes: readonly number[]): Change | null {
  if (nodes.length === 0) return null;
  const counts = new Distribution(items, nodes, 'count');
  const bytes = new Distribution(items, nodes, 'bytes');
  const load = new Distribution(items, nodes, 'load');

  function* improvements(): Generator<Change & { readonly rank: readonly number[] }> {
    for (const moves of candidateMoves(items, nodes, { counts, bytes, load })) {
      const penalty = moves.reduce((sum, move) => sum + move.penalty, 0);
      const costs = [
        penalty,
        counts.costOf(moves),
        bytes.costOf(moves),
        load.costOf(moves),
      ] as const;
      const first = costs.findIndex((cost) => cost !== 0);
      const reason = REASONS[first];
      if (reason === undefined || (costs[first] as number) > 0) continue;
      if (!isSignificant({ moves, reason }, -(costs[first] as number))) continue;
      const [, countCost, bytesCost, loadCost] = costs;
      const moveCost = moves.reduce((sum, { item }) => sum + item.moveCost, 0);
      const rank = [penalty, countCost, moves.length, bytesCost, loadCost, moveCost];
      yield { moves, reason, rank };
    }
  }
  return minBy(improvements(), ({ rank }) => rank) ?? null;
}
