/**
 * Checks list-append transactions for strict serializability.
 * Reads reveal dependencies between transactions, and a dependency cycle is an anomaly. Elements
 * must be unique per key. A transaction with an unknown outcome counts as committed once one of its
 * elements has been read.
 *
 * @see Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations",
 *   VLDB 2020. Anomaly names are from Adya 1999.
 */
import { must } from '../../common/assert.js';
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
type DependencyKind = 'ww' | 'wr' | 'rw' | 'rt';

/** An edge between the indexes of two transactions. */
interface Dependency {
  readonly from: number;
  readonly to: number;
  readonly kind: DependencyKind;
  /** Human-readable evidence for the dependency. */
  readonly reason: string;
}

/** The outgoing edges of each transaction. */
type Graph = readonly (readonly Dependency[])[];

/** The cycles, most severe first. Each starts with a `first` edge, followed by `rest` edges. */
const CYCLES = [
  { name: 'G0', first: 'ww', rest: ['ww'] },
  { name: 'G1c', first: 'wr', rest: ['ww', 'wr'] },
  { name: 'G-single', first: 'rw', rest: ['ww', 'wr'] },
  { name: 'G2', first: 'rw', rest: ['ww', 'wr', 'rw'] },
] as const;

/** Bounds the search in a large component. It may then report a longer or less severe cycle. */
const MAX_TRIES = 2000;

/** Anomalies detectable without a dependency cycle. */
type ReadAnomalyName =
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

export interface Anomaly {
  readonly name: ReadAnomalyName | (typeof CYCLES)[number]['name'];
  /** A heading, followed by the transactions involved. */
  readonly description: string;
}

/** A transaction's first read of a key, excluding its own appends. */
interface ExternalRead {
  readonly reader: number;
  readonly key: string;
  readonly list: readonly string[];
}

export const startsWith = (list: readonly string[], prefix: readonly string[]): boolean =>
  prefix.every((element, i) => list[i] === element);

/** The elements that the steps append to a key. */
export const appendsTo = (key: string, steps: readonly ListStep[]): string[] =>
  steps.flatMap((step) => (step.kind === 'append' && step.key === key ? step.element : []));

export const checkListAppend = (history: readonly ListTransaction[]): Anomaly[] =>
  new ListAppendCheck(history).run();

class ListAppendCheck {
  readonly #history: readonly ListTransaction[];
  /** By key and element: the transaction that appended it. */
  readonly #writers = new Map<string, Map<string, number>>();
  /** The longest read of each key, which gives the order of its elements. */
  readonly #longest = new Map<string, ExternalRead>();
  readonly #committed: boolean[];
  readonly #graph: Dependency[][];
  readonly #anomalies: Anomaly[] = [];

  constructor(history: readonly ListTransaction[]) {
    this.#history = history;
    this.#committed = history.map(({ result }) => result === 'ok');
    this.#graph = history.map(() => []);
    for (const [index, { steps }] of history.entries()) {
      for (const { key, element } of steps.filter((step) => step.kind === 'append')) {
        const writers = this.#writers.get(key) ?? new Map<string, number>();
        if (writers.has(element))
          throw new RangeError(`element ${element} is appended twice to ${key}`);
        this.#writers.set(key, writers.set(element, index));
      }
    }
  }

  run(): Anomaly[] {
    const reads = this.#history.flatMap(({ result, steps }, reader) =>
      result === 'ok' ? [...this.#externalReads(steps, reader)] : [],
    );
    for (const read of reads) this.#checkRead(read);
    for (const read of this.#longest.values()) this.#addWriteOrder(read);
    for (const read of reads) this.#addReadDependencies(read);
    this.#addRealTime();
    for (const component of components(this.#graph)) {
      const { name, cycle } = worstCycle(this.#graph, new Set(component));
      const heading = cycle.some(({ kind }) => kind === 'rt') ? `${name} in real time` : name;
      const lines = cycle.map(
        ({ from, kind, reason }) => `${this.#describe(from)}\n    ${kind} (${reason}) →`,
      );
      this.#anomalies.push({ name, description: [heading, ...lines].join('\n') });
    }
    return this.#anomalies;
  }

  #describe(index: number): string {
    const { client, call, steps } = this.#history[index] as ListTransaction;
    const descriptions = steps.map((step) =>
      step.kind === 'append'
        ? `append ${step.key} ${step.element}`
        : `read ${step.key} [${step.list?.join(' ') ?? '?'}]`,
    );
    return `  client ${client} at ${call}: ${descriptions.join(', ')}`;
  }

  #report(name: ReadAnomalyName, key: string, indexes: readonly number[], reason: string): void {
    const lines = [`${name} on ${key}: ${reason}`, ...indexes.map((i) => this.#describe(i))];
    this.#anomalies.push({ name, description: lines.join('\n') });
  }

  /** A later read of a key must equal the previous one plus the transaction's appends since. */
  *#externalReads(steps: readonly ListStep[], reader: number): Generator<ExternalRead> {
    const lastReads = new Map<string, { at: number; list: readonly string[] }>();
    for (const [at, step] of steps.entries()) {
      if (step.kind === 'append' || step.list === null) continue;
      const { key, list } = step;
      const previous = lastReads.get(key);
      const own = appendsTo(key, steps.slice(previous?.at ?? 0, at));
      const base = previous?.list ?? list.slice(0, Math.max(0, list.length - own.length));
      const expected = [...base, ...own];
      if (expected.length !== list.length || !startsWith(list, expected))
        this.#report('internal', key, [reader], `expected [${expected.join(' ')}]`);
      if (previous === undefined) yield { reader, key, list: base };
      lastReads.set(key, { at, list });
    }
  }

  #checkRead(read: ExternalRead): void {
    const { reader, key, list } = read;
    const other = this.#longest.get(key) ?? read;
    if (!startsWith(other.list, list) && !startsWith(list, other.list))
      this.#report(
        'incompatible-order',
        key,
        [other.reader, reader],
        'neither list is a prefix of the other',
      );
    this.#longest.set(key, list.length > other.list.length ? read : other);
    if (new Set(list).size < list.length)
      this.#report('duplicate-element', key, [reader], 'an element appears twice');
    for (const [i, element] of list.entries()) {
      const writer = this.#writers.get(key)?.get(element);
      if (writer === undefined) {
        this.#report('unknown-element', key, [reader], `${element} was never appended`);
        continue;
      }
      const { result, steps } = this.#history[writer] as ListTransaction;
      if (result === 'refused')
        this.#report('G1a', key, [writer, reader], `${element} was refused`);
      else this.#committed[writer] = true;
      if (i === list.length - 1 && writer !== reader && appendsTo(key, steps).at(-1) !== element)
        this.#report(
          'G1b',
          key,
          [writer, reader],
          `${element} was not the writer's last append to this key`,
        );
    }
  }

  #add(
    kind: DependencyKind,
    from: number | undefined,
    to: number | undefined,
    reason: string,
  ): void {
    if (from !== undefined && to !== undefined && from !== to)
      this.#graph[from]?.push({ from, to, kind, reason });
  }

  #addWriteOrder({ key, list }: ExternalRead): void {
    const writers = this.#writers.get(key);
    for (const [i, element] of list.slice(1).entries()) {
      const before = list[i] as string;
      this.#add(
        'ww',
        writers?.get(before),
        writers?.get(element),
        `${key}: ${element} follows ${before}`,
      );
    }
  }

  #addReadDependencies({ reader, key, list }: ExternalRead): void {
    const writers = this.#writers.get(key) ?? new Map<string, number>();
    const last = list.at(-1);
    if (last !== undefined) this.#add('wr', writers.get(last), reader, `${key}: saw ${last}`);
    const order = this.#longest.get(key)?.list ?? [];
    const next = order[list.length];
    // Committed elements that were never read follow all observed ones.
    const observed = new Set(next === undefined ? order : []);
    for (const element of next === undefined ? writers.keys() : [next]) {
      const writer = writers.get(element);
      if (writer !== undefined && this.#committed[writer] && !observed.has(element))
        this.#add('rw', reader, writer, `${key}: did not see ${element}`);
    }
  }

  /** Adds real-time edges, omitting those implied by transitivity. */
  #addRealTime(): void {
    const events: { time: number; isReturn: boolean; index: number }[] = [];
    for (const [index, { call, return: end, result }] of this.#history.entries()) {
      if (this.#committed[index]) events.push({ time: call, isReturn: false, index });
      if (result === 'ok') events.push({ time: end, isReturn: true, index });
    }
    // Calls sort before returns, so that equal timestamps count as concurrent.
    events.sort((a, b) => a.time - b.time || Number(a.isReturn) - Number(b.isReturn));
    const returned = new Set<number>();
    const before = new Map<number, number[]>();
    for (const { isReturn, index } of events) {
      if (isReturn) {
        for (const earlier of before.get(index) ?? []) returned.delete(earlier);
        before.delete(index);
        returned.add(index);
      } else {
        before.set(index, [...returned]);
        for (const from of returned) this.#add('rt', from, index, 'had returned');
      }
    }
  }
}

function worstCycle(graph: Graph, component: ReadonlySet<number>) {
  const edges = [...component]
    .flatMap((node) => graph[node] ?? [])
    .filter(({ to }) => component.has(to));
  for (const realTime of [false, true]) {
    for (const { name, first, rest } of CYCLES) {
      const kinds: readonly DependencyKind[] = realTime ? [...rest, 'rt'] : rest;
      const isAllowed = ({ kind, to }: Dependency) => kinds.includes(kind) && component.has(to);
      let cycle: Dependency[] | null = null;
      for (const edge of edges.filter(({ kind }) => kind === first).slice(0, MAX_TRIES)) {
        const back = shortestPath(graph, edge.to, edge.from, isAllowed);
        if (back !== null && back.length + 1 < (cycle?.length ?? Infinity)) cycle = [edge, ...back];
        if (cycle?.length === 2) break;
      }
      if (cycle !== null) return { name, cycle };
    }
  }
  // A strongly connected component has a cycle through each of its nodes.
  const [node = 0] = component;
  const cycle = shortestPath(graph, node, node, ({ to }) => component.has(to));
  return { name: 'G2' as const, cycle: must(cycle, 'a cycle in a strongly connected component') };
}

/**
 * Returns the strongly connected components with more than one node (Tarjan 1972). Iterative,
 * because a long history would overflow the call stack.
 */
function components(graph: Graph): number[][] {
  const found: number[][] = [];
  const stack: number[] = [];
  /** A node's position on the stack: undefined before its visit, and infinite once it has left. */
  const positions = Array<number | undefined>(graph.length).fill(undefined);
  const visit = (node: number) => {
    const low = stack.push(node) - 1;
    positions[node] = low;
    return { node, low, nextEdge: 0 };
  };
  for (const root of graph.keys()) {
    const calls = positions[root] === undefined ? [visit(root)] : [];
    for (let call = calls.at(-1); call !== undefined; call = calls.at(-1)) {
      const edge = graph[call.node]?.[call.nextEdge++];
      if (edge !== undefined) {
        const position = positions[edge.to];
        if (position === undefined) calls.push(visit(edge.to));
        else call.low = Math.min(call.low, position);
        continue;
      }
      calls.pop();
      const caller = calls.at(-1);
      if (caller !== undefined) caller.low = Math.min(caller.low, call.low);
      if (call.low !== positions[call.node]) continue;
      const component = stack.splice(call.low);
      for (const node of component) positions[node] = Infinity;
      if (component.length > 1) found.push(component);
    }
  }
  return found;
}

/** Returns the shortest path that uses only allowed edges, or null. `from` may equal `to`. */
function shortestPath(
  graph: Graph,
  from: number,
  to: number,
  isAllowed: (edge: Dependency) => boolean,
): Dependency[] | null {
  const parentEdges = new Map<number, Dependency>();
  const queue = [from];
  for (const node of queue) {
    for (const edge of graph[node] ?? []) {
      if (!isAllowed(edge) || parentEdges.has(edge.to)) continue;
      parentEdges.set(edge.to, edge);
      queue.push(edge.to);
      if (edge.to !== to) continue;
      const path = [edge];
      while (path.at(-1)!.from !== from) path.push(parentEdges.get(path.at(-1)!.from)!);
      return path.reverse();
    }
  }
  return null;
}
