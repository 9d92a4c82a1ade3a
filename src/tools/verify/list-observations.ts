/**
 * What the reads of lists tell before any cycle is looked for: the order of each list, who wrote
 * each element, who committed, and reads that contradict something by themselves.
 */
import type { Anomaly, ListTransaction, ReadAnomalyName } from './list-append.js';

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
