/**
 * Checks list-append transactions for serializability, or strict serializability with `realTime`.
 * Reads reveal dependencies between transactions, and a dependency cycle is an anomaly. Elements
 * must be unique per key. A transaction with an unknown outcome counts as committed once one of its
 * elements has been read.
 *
 * @see Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations",
 *   VLDB 2020. Anomaly names are from Adya 1999.
 */
import { must } from '../../common/assert.js';
import { type Edge, Graph } from './graph.js';
import type { HistoryResult } from './history.js';

export type ListStep =
  | { readonly kind: 'append'; readonly key: string; readonly element: string }
  /** `list` is null if the result is unknown. */
  | { readonly kind: 'read'; readonly key: string; readonly list: readonly string[] | null };

export interface ListTransaction {
  readonly client: number;
  readonly call: number;
  readonly return: number;
  readonly result: HistoryResult;
  readonly steps: readonly ListStep[];
}

/** Write-write, write-read, read-write (anti-dependency) or real-time order. */
export type Dependency = 'ww' | 'wr' | 'rw' | 'rt';

export type CycleName = 'G0' | 'G1c' | 'G-single' | 'G2';

/** Anomalies detectable without a dependency cycle. */
export type ReadAnomalyName =
  /** Aborted read: an element of a refused transaction. */
  | 'G1a'
  /** Intermediate read: a state from the middle of another transaction. */
  | 'G1b'
  /** A read inconsistent with the transaction's own earlier reads and appends. */
  | 'internal'
  /** Two reads, neither of which is a prefix of the other. */
  | 'incompatible-order'
  | 'duplicate-element'
  /** An element that was never appended. */
  | 'unknown-element';

export type Anomaly =
  | {
      readonly kind: 'read';
      readonly name: ReadAnomalyName;
      readonly key: string;
      readonly transactions: readonly ListTransaction[];
      readonly reason: string;
    }
  | {
      readonly kind: 'cycle';
      readonly name: CycleName;
      /** Whether the cycle needs real-time edges. */
      readonly realTime: boolean;
      readonly edges: readonly {
        readonly from: ListTransaction;
        readonly to: ListTransaction;
        readonly kind: Dependency;
        readonly reason: string;
      }[];
    };

export interface ListAppendOptions {
  readonly realTime?: boolean;
}

export interface ListAppendVerdict {
  readonly transactions: number;
  readonly anomalies: readonly Anomaly[];
}

export function checkListAppend(
  history: readonly ListTransaction[],
  options: ListAppendOptions = {},
): ListAppendVerdict {
  const observed = observe(history);
  const graph = new Graph<Dependency>(history.length);
  for (const edge of dependencies(history, observed)) graph.add(edge);
  if (options.realTime === true) addRealTime(history, observed, graph);
  const anomalies = [...observed.anomalies];
  for (const component of graph.components()) {
    const cycle = worstCycle(graph, new Set(component));
    anomalies.push(cycleAnomaly(history, cycle ?? anyCycle(graph, component)));
  }
  return { transactions: history.length, anomalies };
}

function* dependencies(
  history: readonly ListTransaction[],
  { orders, writers, committed, reads }: Observed,
): Generator<Edge<Dependency>> {
  for (const [key, order] of orders) {
    for (let index = 1; index < order.length; index += 1) {
      const [before, element] = [order[index - 1] as string, order[index] as string];
      const from = writers.get(key)?.get(before);
      const to = writers.get(key)?.get(element);
      if (from === undefined || to === undefined) continue;
      yield { from, to, kind: 'ww', reason: `${key}: ${element} follows ${before}` };
    }
  }
  for (const { reader, key, list } of reads) {
    const order = orders.get(key) ?? [];
    const keyWriters = writers.get(key);
    const last = list.at(-1);
    const lastWriter = last === undefined ? undefined : keyWriters?.get(last);
    if (lastWriter !== undefined)
      yield { from: lastWriter, to: reader, kind: 'wr', reason: `${key}: saw ${last}` };
    const next = order[list.length];
    const unseen =
      next === undefined
        ? unreadElements(order, keyWriters)
        : [[next, keyWriters?.get(next)] as const];
    for (const [element, writer] of unseen) {
      if (writer === undefined || !committed[writer]) continue;
      if (history[writer]?.result === 'refused') continue;
      yield { from: reader, to: writer, kind: 'rw', reason: `${key}: did not see ${element}` };
    }
  }
}

/** Returns elements that were never read. If committed, they follow all observed elements. */
function unreadElements(
  order: readonly string[],
  keyWriters: ReadonlyMap<string, number> | undefined,
): (readonly [string, number])[] {
  if (keyWriters === undefined || keyWriters.size === order.length) return [];
  const read = new Set(order);
  return [...keyWriters].filter(([element]) => !read.has(element));
}

/** Adds real-time edges, omitting those implied by transitivity. */
function addRealTime(
  history: readonly ListTransaction[],
  { committed }: Observed,
  graph: Graph<Dependency>,
): void {
  const events: { time: number; isReturn: boolean; index: number }[] = [];
  history.forEach(({ call, return: end, result }, index) => {
    if (!committed[index]) return;
    events.push({ time: call, isReturn: false, index });
    if (result === 'ok') events.push({ time: end, isReturn: true, index });
  });
  // Calls sort before returns, so that equal timestamps count as concurrent.
  events.sort((a, b) => a.time - b.time || Number(a.isReturn) - Number(b.isReturn));
  const returned = new Set<number>();
  const before = new Map<number, number[]>();
  for (const { isReturn, index } of events) {
    if (!isReturn) {
      before.set(index, [...returned]);
      for (const from of returned)
        graph.add({ from, to: index, kind: 'rt', reason: 'had returned' });
      continue;
    }
    for (const earlier of before.get(index) ?? []) returned.delete(earlier);
    before.delete(index);
    returned.add(index);
  }
}

/**
 * Bounds the search in a large component. It may miss a shorter or more severe cycle, but one is
 * always reported.
 */
const MAX_TRIES = 2000;

type Cycle = readonly Edge<Dependency>[];

/** Edge kinds allowed in each anomaly, most severe first. The cycle starts with a `first` edge. */
const SEARCHES: readonly {
  readonly name: CycleName;
  readonly first: Dependency;
  readonly rest: readonly Dependency[];
}[] = [
  { name: 'G0', first: 'ww', rest: ['ww'] },
  { name: 'G1c', first: 'wr', rest: ['ww', 'wr'] },
  { name: 'G-single', first: 'rw', rest: ['ww', 'wr'] },
  { name: 'G2', first: 'rw', rest: ['ww', 'wr', 'rw'] },
];

function worstCycle(
  graph: Graph<Dependency>,
  within: ReadonlySet<number>,
): { readonly name: CycleName; readonly realTime: boolean; readonly cycle: Cycle } | null {
  for (const realTime of [false, true]) {
    for (const { name, first, rest } of SEARCHES) {
      const allowed = (kind: Dependency): boolean =>
        kind === 'rt' ? realTime : rest.includes(kind);
      const cycle = shortestCycle(graph, within, first, allowed);
      if (cycle !== null) return { name, realTime, cycle };
    }
  }
  return null;
}

function shortestCycle(
  graph: Graph<Dependency>,
  within: ReadonlySet<number>,
  first: Dependency,
  allowed: (kind: Dependency) => boolean,
): Cycle | null {
  let best: Cycle | null = null;
  let tries = 0;
  for (const node of within) {
    for (const edge of graph.outEdges(node)) {
      if (edge.kind !== first || !within.has(edge.to)) continue;
      tries += 1;
      if (tries > MAX_TRIES) return best;
      const back = graph.path(edge.to, node, within, allowed);
      if (back === null || (best !== null && back.length + 1 >= best.length)) continue;
      best = [edge, ...back];
      if (best.length === 2) return best;
    }
  }
  return best;
}

/** Fallback: a strongly connected component always has a cycle through its first node. */
function anyCycle(
  graph: Graph<Dependency>,
  component: readonly number[],
): NonNullable<ReturnType<typeof worstCycle>> {
  const first = component[0] as number;
  const cycle = must(
    graph.path(first, first, new Set(component), () => true),
    'a cycle in a strongly connected part',
  );
  return { name: 'G2', realTime: cycle.some(({ kind }) => kind === 'rt'), cycle };
}

function cycleAnomaly(
  history: readonly ListTransaction[],
  { name, realTime, cycle }: NonNullable<ReturnType<typeof worstCycle>>,
): Anomaly {
  const edges = cycle.map(({ from, to, kind, reason }) => ({
    from: history[from] as ListTransaction,
    to: history[to] as ListTransaction,
    kind,
    reason,
  }));
  return { kind: 'cycle', name, realTime, edges };
}

function describeTransaction({ client, call, steps }: ListTransaction): string {
  const descriptions = steps.map((step) =>
    step.kind === 'append'
      ? `append ${step.key} ${step.element}`
      : `read ${step.key} [${step.list?.join(' ') ?? '?'}]`,
  );
  return `client ${client} at ${call}: ${descriptions.join(', ')}`;
}

/** Formats an anomaly as a heading followed by the transactions involved. */
export function describeAnomaly(anomaly: Anomaly): string {
  if (anomaly.kind === 'read') {
    const { name, key, reason, transactions } = anomaly;
    const lines = transactions.map((transaction) => `  ${describeTransaction(transaction)}`);
    return [`${name} on ${key}: ${reason}`, ...lines].join('\n');
  }
  const { name, realTime, edges } = anomaly;
  const lines = edges.map(
    ({ from, kind, reason }) => `  ${describeTransaction(from)}\n    ${kind} (${reason}) →`,
  );
  return [`${name}${realTime ? ' in real time' : ''}`, ...lines].join('\n');
}

/** A transaction's first read of a key, excluding its own appends. */
export interface ExternalRead {
  readonly reader: number;
  readonly key: string;
  readonly list: readonly string[];
}

export interface Observed {
  /** The longest list read of each key. */
  readonly orders: ReadonlyMap<string, readonly string[]>;
  /** By key and element: the transaction that appended it. */
  readonly writers: ReadonlyMap<string, ReadonlyMap<string, number>>;
  readonly committed: readonly boolean[];
  readonly reads: readonly ExternalRead[];
  readonly anomalies: readonly Anomaly[];
}

/**
 * Infers element order, writers and commit status from the reads, and finds the non-cycle
 * anomalies.
 */
export function observe(history: readonly ListTransaction[]): Observed {
  return new ReadAnalyzer(history).run();
}

const beginsWith = (list: readonly string[], start: readonly string[]): boolean =>
  start.length <= list.length && start.every((element, index) => element === list[index]);

class ReadAnalyzer {
  readonly #history: readonly ListTransaction[];
  readonly #orders = new Map<string, readonly string[]>();
  /** Per key, the transaction that read the longest list. */
  readonly #orderReader = new Map<string, number>();
  readonly #writers = new Map<string, Map<string, number>>();
  readonly #committed: boolean[];
  readonly #reads: ExternalRead[] = [];
  readonly #anomalies: Anomaly[] = [];

  constructor(history: readonly ListTransaction[]) {
    this.#history = history;
    this.#committed = history.map(({ result }) => result === 'ok');
  }

  run(): Observed {
    for (const [index, transaction] of this.#history.entries())
      this.#recordAppends(transaction, index);
    for (const [index, transaction] of this.#history.entries()) {
      if (transaction.result === 'ok') this.#recordReads(transaction, index);
    }
    for (const read of this.#reads) this.#checkRead(read);
    return {
      orders: this.#orders,
      writers: this.#writers,
      committed: this.#committed,
      reads: this.#reads,
      anomalies: this.#anomalies,
    };
  }

  #report(name: ReadAnomalyName, key: string, indexes: readonly number[], reason: string): void {
    const transactions = indexes.map((index) => this.#history[index] as ListTransaction);
    this.#anomalies.push({ kind: 'read', name, key, transactions, reason });
  }

  #recordAppends({ steps }: ListTransaction, index: number): void {
    for (const step of steps) {
      if (step.kind !== 'append') continue;
      let keyWriters = this.#writers.get(step.key);
      if (keyWriters === undefined) {
        keyWriters = new Map();
        this.#writers.set(step.key, keyWriters);
      }
      if (keyWriters.has(step.element)) {
        throw new RangeError(`element ${step.element} is appended twice to ${step.key}`);
      }
      keyWriters.set(step.element, index);
    }
  }

  /** A later read of a key must equal the first read plus the transaction's appends since. */
  #recordReads({ steps }: ListTransaction, index: number): void {
    const known = new Map<string, string[]>();
    const appended = new Map<string, string[]>();
    for (const step of steps) {
      const { key } = step;
      if (step.kind === 'append') {
        known.get(key)?.push(step.element);
        const own = appended.get(key);
        if (own === undefined) appended.set(key, [step.element]);
        else own.push(step.element);
        continue;
      }
      if (step.list === null) continue;
      const expected = known.get(key);
      const own = appended.get(key) ?? [];
      if (expected !== undefined) {
        if (expected.length !== step.list.length || !beginsWith(step.list, expected)) {
          this.#report('internal', key, [index], `expected [${expected.join(' ')}]`);
        }
      } else if (own.length > 0) {
        const suffix = step.list.slice(-own.length);
        if (suffix.length !== own.length || !beginsWith(suffix, own)) {
          this.#report('internal', key, [index], `expected its own appends [${own.join(' ')}]`);
        }
        this.#recordRead(
          index,
          key,
          step.list.slice(0, Math.max(0, step.list.length - own.length)),
        );
      } else this.#recordRead(index, key, step.list);
      known.set(key, [...step.list]);
    }
  }

  #recordRead(reader: number, key: string, list: readonly string[]): void {
    this.#reads.push({ reader, key, list });
    const longest = this.#orders.get(key);
    if (longest === undefined || list.length > longest.length) {
      if (longest !== undefined && !beginsWith(list, longest))
        this.#reportIncompatibleOrder(key, reader);
      this.#orders.set(key, list);
      this.#orderReader.set(key, reader);
    } else if (!beginsWith(longest, list)) this.#reportIncompatibleOrder(key, reader);
  }

  #reportIncompatibleOrder(key: string, reader: number): void {
    const other = this.#orderReader.get(key) as number;
    this.#report(
      'incompatible-order',
      key,
      [other, reader],
      'neither list is a prefix of the other',
    );
  }

  #checkRead({ reader, key, list }: ExternalRead): void {
    const keyWriters = this.#writers.get(key);
    if (new Set(list).size < list.length) {
      this.#report('duplicate-element', key, [reader], 'an element appears twice');
    }
    for (const element of list) {
      const writer = keyWriters?.get(element);
      if (writer === undefined) {
        this.#report('unknown-element', key, [reader], `${element} was never appended`);
      } else if (this.#history[writer]?.result === 'refused') {
        this.#report('G1a', key, [writer, reader], `${element} was refused`);
      } else this.#committed[writer] = true;
    }
    const last = list.at(-1);
    const writer = last === undefined ? undefined : keyWriters?.get(last);
    if (last === undefined || writer === undefined || writer === reader) return;
    const writerAppends = (this.#history[writer] as ListTransaction).steps.filter(
      (step) => step.kind === 'append' && step.key === key,
    );
    const final = writerAppends.at(-1);
    if (final?.kind === 'append' && final.element !== last) {
      this.#report(
        'G1b',
        key,
        [writer, reader],
        `${last} was not the writer's last append to this key`,
      );
    }
  }
}
