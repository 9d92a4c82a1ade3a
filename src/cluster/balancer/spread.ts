/**
 * Greedy local search that spreads weighted items (replicas or leaders) over nodes. A change is a
 * single move, a swap, or a chain of moves.
 *
 * The objectives, in priority order, are: no placement penalties, equal item counts, bytes near the
 * mean, load near the mean. A change must improve one objective without worsening a higher one.
 * There are finitely many placements, so the search terminates and never cycles.
 */
import { must } from '../../common/assert.js';

export interface Piece {
  readonly shard: number;
  readonly node: number;
  readonly bytes: number;
  readonly load: number;
  /** Placement penalty on the given node, or null if the item cannot move there. */
  readonly faultsAt: (node: number) => number | null;
  /** Placed by an operator. Moved last, and only to fix a penalty or unequal counts. */
  readonly chosen: boolean;
  /** Tie-breaker: the cheapest item moves. */
  readonly effort: number;
}

export interface Shift {
  readonly piece: Piece;
  readonly to: number;
}

/** A feasible move with the resulting change in placement penalty. */
interface Way extends Shift {
  readonly faults: number;
}

function wayOf(piece: Piece, to: number): Way | null {
  const there = piece.faultsAt(to);
  return there === null ? null : { piece, to, faults: there - (piece.faultsAt(piece.node) ?? 0) };
}

export const REASONS = ['place', 'count', 'bytes', 'load'] as const;
export type Reason = (typeof REASONS)[number];

export interface Change {
  readonly shifts: readonly Shift[];
  readonly reason: Reason;
}

/** Deviations from the mean below the absolute amount or below the fraction are ignored. */
const SLACK = { bytes: 64 * 1024 * 1024, load: 1_000, part: 0.2 };

interface Weight {
  readonly count: number;
  readonly bytes: number;
  readonly load: number;
}

const plus = (a: Weight, b: Weight, sign: 1 | -1 = 1): Weight => ({
  count: a.count + sign * b.count,
  bytes: a.bytes + sign * b.bytes,
  load: a.load + sign * b.load,
});

const NOTHING: Weight = { count: 0, bytes: 0, load: 0 };
const weightOf = ({ bytes, load }: Piece): Weight => ({ count: 1, bytes, load });

/** The acceptable range around the mean. Bounds are integers so that sums stay exact. */
class Band {
  readonly #low: number;
  readonly #high: number;

  constructor(total: number, nodes: number, least: number) {
    const mean = total / Math.max(1, nodes);
    const slack = Math.max(least, mean * SLACK.part);
    this.#low = Math.floor(mean - slack);
    this.#high = Math.ceil(mean + slack);
  }

  excess(weight: number): number {
    return Math.max(0, weight - this.#high) + Math.max(0, this.#low - weight);
  }
}

class Scales {
  readonly on = new Map<number, Weight>();
  readonly #bytes: Band;
  readonly #load: Band;

  /** Metrics for which some node is outside the tolerance band. */
  readonly uneven: readonly ('bytes' | 'load')[];

  constructor(pieces: readonly Piece[], nodes: readonly number[]) {
    for (const node of nodes) this.on.set(node, NOTHING);
    let total = NOTHING;
    for (const piece of pieces) {
      const weight = weightOf(piece);
      total = plus(total, weight);
      const there = this.on.get(piece.node);
      if (there !== undefined) this.on.set(piece.node, plus(there, weight));
    }
    this.#bytes = new Band(total.bytes, nodes.length, SLACK.bytes);
    this.#load = new Band(total.load, nodes.length, SLACK.load);
    const weights = [...this.on.values()];
    this.uneven = [
      ...(weights.some(({ bytes }) => this.#bytes.excess(bytes) > 0) ? (['bytes'] as const) : []),
      ...(weights.some(({ load }) => this.#load.excess(load) > 0) ? (['load'] as const) : []),
    ];
  }

  /** Returns the change in count, bytes and load imbalance. Negative values are improvements. */
  costs(shifts: readonly Shift[]): readonly [number, number, number] {
    const then = new Map<number, Weight>();
    const add = (node: number, weight: Weight, sign: 1 | -1): void => {
      const there = then.get(node) ?? this.on.get(node);
      // Ineligible nodes, such as draining ones, are not tracked.
      if (there !== undefined) then.set(node, plus(there, weight, sign));
    };
    for (const { piece, to } of shifts) {
      add(piece.node, weightOf(piece), -1);
      add(to, weightOf(piece), 1);
    }
    const costs: [number, number, number] = [0, 0, 0];
    for (const [node, { count, bytes, load }] of then) {
      const now = this.on.get(node) ?? NOTHING;
      costs[0] += count ** 2 - now.count ** 2;
      costs[1] += this.#bytes.excess(bytes) - this.#bytes.excess(now.bytes);
      costs[2] += this.#load.excess(load) - this.#load.excess(now.load);
    }
    return costs;
  }

  /**
   * Returns a function giving the change in imbalance when an amount moves between the two nodes.
   */
  between(what: 'bytes' | 'load', from: number, to: number): (amount: number) => number {
    const band = what === 'bytes' ? this.#bytes : this.#load;
    const here = this.on.get(from)?.[what] ?? 0;
    const there = this.on.get(to)?.[what] ?? 0;
    const now = band.excess(here) + band.excess(there);
    return (amount) => band.excess(here - amount) + band.excess(there + amount) - now;
  }

  /** Returns the heaviest and the lightest node. */
  ends(what: 'bytes' | 'load'): readonly [number, number] {
    const nodes = [...this.on].sort(([, a], [, b]) => b[what] - a[what]);
    return [must(nodes[0], 'a node')[0], must(nodes.at(-1), 'a node')[0]];
  }
}

/** Ranks compare lexicographically; lower is better. */
interface Ranked extends Change {
  readonly rank: readonly number[];
}

function judge(shifts: readonly Way[], scales: Scales): Ranked | null {
  let faults = 0;
  let effort = 0;
  for (const way of shifts) {
    faults += way.faults;
    effort += way.piece.effort;
  }
  const [count, bytes, load] = scales.costs(shifts);
  const costs = [faults, count, bytes, load];
  const at = costs.findIndex((cost) => cost !== 0);
  if (at < 0 || (costs[at] as number) > 0) return null;
  const chosen = shifts.some(({ piece }) => piece.chosen);
  if (chosen && at > 1) return null;
  const rank = [faults, chosen ? 1 : 0, count, shifts.length, bytes, load, effort];
  return { shifts, reason: REASONS[at] as Reason, rank };
}

function isLess(a: readonly number[], b: readonly number[]): boolean {
  for (let i = 0; i < a.length; i++) {
    if (a[i] !== b[i]) return (a[i] as number) < (b[i] as number);
  }
  return false;
}

function* shiftsOf(pieces: readonly Piece[], scales: Scales): Generator<readonly Way[]> {
  // Pruning: consider a move only if the source has this many more items than the target.
  const least = scales.uneven.length > 0 ? 1 : 2;
  for (const piece of pieces) {
    const isWrong = piece.faultsAt(piece.node) !== 0;
    const here = scales.on.get(piece.node)?.count ?? 0;
    for (const [to, { count }] of scales.on) {
      if (to === piece.node || !(isWrong || here - count >= least)) continue;
      const way = wayOf(piece, to);
      if (way !== null) yield [way];
    }
  }
  const ofNobody = pieces.filter(({ chosen }) => !chosen);
  const chain = chainOf(ofNobody, scales) ?? chainOf(pieces, scales);
  if (chain !== null) yield chain;
  for (const what of scales.uneven) yield* swapsOf(pieces, scales, what);
}

/**
 * Generates swaps between the heaviest and the lightest node. A large cluster has thousands of
 * pairs, so each is scored cheaply here and yielded only if it beats all earlier ones.
 */
function* swapsOf(
  pieces: readonly Piece[],
  scales: Scales,
  what: 'bytes' | 'load',
): Generator<readonly Way[]> {
  const [most, fewest] = scales.ends(what);
  if (most === fewest) return;
  const back = waysBetween(pieces, fewest, most);
  const bytes = scales.between('bytes', most, fewest);
  const load = scales.between('load', most, fewest);
  // Same ordering as `rankChange`. The initial value stands for making no change.
  let best: readonly number[] = [0, 0, 0, 0, Number.NEGATIVE_INFINITY];
  for (const one of waysBetween(pieces, most, fewest)) {
    for (const other of back) {
      const faults = one.faults + other.faults;
      if (faults > (best[0] as number)) continue;
      const a = one.piece;
      const b = other.piece;
      const rank = [
        faults,
        a.chosen || b.chosen ? 1 : 0,
        bytes(a.bytes - b.bytes),
        load(a.load - b.load),
        a.effort + b.effort,
      ];
      if (!isLess(rank, best)) continue;
      best = rank;
      yield [one, other];
    }
  }
}

const waysBetween = (pieces: readonly Piece[], from: number, to: number): readonly Way[] =>
  pieces.flatMap((piece) => (piece.node === from ? (wayOf(piece, to) ?? []) : []));

/**
 * Finds the shortest chain of moves from a node (fullest first) to one with at least two fewer
 * items. This evens out counts when no item can move between the two directly.
 */
function chainOf(pieces: readonly Piece[], scales: Scales): readonly Way[] | null {
  const countOn = (node: number): number => scales.on.get(node)?.count ?? 0;
  const nodes = [...scales.on.keys()].sort((a, b) => countOn(b) - countOn(a));
  if (countOn(nodes[0] ?? 0) - countOn(nodes.at(-1) ?? 0) < 2) return null;
  for (const start of nodes) {
    const ways = new Map<number, readonly Way[]>([[start, []]]);
    // Breadth-first search: Map iteration also visits entries added during the loop.
    for (const [from, way] of ways) {
      if (countOn(from) <= countOn(start) - 2) return way;
      for (const piece of pieces.filter(({ node }) => node === from)) {
        if (way.some((shift) => shift.piece.shard === piece.shard)) continue;
        for (const to of nodes) {
          const next = ways.has(to) ? null : wayOf(piece, to);
          if (next !== null && next.faults <= 0) ways.set(to, [...way, next]);
        }
      }
    }
  }
  return null;
}

/** Returns the best change for balancing over `nodes`, or null if none is an improvement. */
export function spread(pieces: readonly Piece[], nodes: readonly number[]): Change | null {
  if (nodes.length === 0) return null;
  const scales = new Scales(pieces, nodes);
  let best: Ranked | null = null;
  for (const shifts of shiftsOf(pieces, scales)) {
    const found = judge(shifts, scales);
    if (found !== null && (best === null || isLess(found.rank, best.rank))) best = found;
  }
  return best;
}
