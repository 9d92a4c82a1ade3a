/**
 * Pieces that weigh on nodes, and the next change that spreads them better: one piece that goes
 * elsewhere, two that change places, or a chain of them, each to where the next one was. Pure.
 *
 * What counts is, in this order: no piece where it should not be; equal numbers; bytes, then load,
 * of every node near the mean. A change must better one of them and worsen none that stands before
 * it. There are only so many ways to place the pieces, so it comes to an end and never goes round.
 */
import { must } from '../../common/assert.js';

export interface Piece {
  readonly shard: number;
  readonly node: number;
  readonly bytes: number;
  readonly load: number;
  /** How wrong it is, or would be, on that node; null: it cannot go there. */
  readonly faultsAt: (node: number) => number | null;
  /** Somebody chose this place: it leaves for the sake of place or number alone, and last. */
  readonly chosen: boolean;
  /** Among equals the one with the least goes. */
  readonly effort: number;
}

export interface Shift {
  readonly piece: Piece;
  readonly to: number;
}

/** One that can be, and how much more wrong the piece is there than where it is. */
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

/** Nobody moves for less than that, nor for less than this part of the mean. */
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

/** How far outside a band around the mean; whole numbers, so that nothing is lost in sums. */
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

  /** Measures by which some node is far from the mean. */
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

  /** What the shifts cost by number, bytes and load: below zero is better. */
  costs(shifts: readonly Shift[]): readonly [number, number, number] {
    const then = new Map<number, Weight>();
    const add = (node: number, weight: Weight, sign: 1 | -1): void => {
      const there = then.get(node) ?? this.on.get(node);
      // Who is on the way out is not counted.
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

  /** Tells what it costs that so much of it goes from one node to the other. */
  between(what: 'bytes' | 'load', from: number, to: number): (amount: number) => number {
    const band = what === 'bytes' ? this.#bytes : this.#load;
    const here = this.on.get(from)?.[what] ?? 0;
    const there = this.on.get(to)?.[what] ?? 0;
    const now = band.excess(here) + band.excess(there);
    return (amount) => band.excess(here - amount) + band.excess(there + amount) - now;
  }

  /** The nodes with the most and the least of it. */
  ends(what: 'bytes' | 'load'): readonly [number, number] {
    const nodes = [...this.on].sort(([, a], [, b]) => b[what] - a[what]);
    return [must(nodes[0], 'a node')[0], must(nodes.at(-1), 'a node')[0]];
  }
}

/** The smaller rank is the better change. */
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
  // So much more a node must have for a piece of it to go: most never need to be weighed.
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
 * Pieces of the nodes with the most and the least of it that change places. In a large cluster
 * there are thousands of such pairs: each is weighed at once, and only what is better than all
 * before it is a change to be looked at.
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
  // Ranks as `judge` gives them, from the one that a change has to better.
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
 * The shortest way from the fullest node that has one to a node with two pieces less, from piece to
 * piece: where no piece of the one can go to the other itself.
 */
function chainOf(pieces: readonly Piece[], scales: Scales): readonly Way[] | null {
  const countOn = (node: number): number => scales.on.get(node)?.count ?? 0;
  const nodes = [...scales.on.keys()].sort((a, b) => countOn(b) - countOn(a));
  if (countOn(nodes[0] ?? 0) - countOn(nodes.at(-1) ?? 0) < 2) return null;
  for (const start of nodes) {
    const ways = new Map<number, readonly Way[]>([[start, []]]);
    // Who is added meanwhile has its turn, too.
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

/** The best change there is; null: it is as good as it gets. `nodes`: those that are counted. */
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
