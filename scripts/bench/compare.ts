/** Interleaves the systems under comparison and summarizes their samples. */
import { markdownTable } from '../lib/markdown.js';

export interface Sample {
  readonly workload: string;
  /** Keyed by metric name, including the unit. */
  readonly metrics: Readonly<Record<string, number>>;
  /** Must be the same in all samples of the workload that have one. */
  readonly replyDigest?: string;
  /** Fails the scenario, but only after its other workloads have run. */
  readonly hasFailed?: boolean;
}

/** Advances the iterators round-robin, one at a time, until all are exhausted. */
export async function* interleave<T>(
  iterators: ReadonlyMap<string, AsyncIterator<T>>,
): AsyncGenerator<[name: string, value: T]> {
  const active = new Map(iterators);
  while (active.size > 0) {
    for (const [name, iterator] of active) {
      const next = await iterator.next();
      if (next.done) active.delete(name);
      else yield [name, next.value];
    }
  }
}

/** Returns NaN for an empty list. */
export function median(values: readonly number[]): number {
  if (values.length === 0) return Number.NaN;
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2;
}

/** The median of the later half of repeated runs. The earlier half warms up. */
export const settledMedian = (runs: readonly number[]): number =>
  median(runs.slice(Math.floor(runs.length / 2)));

export const geometricMean = (values: readonly number[]): number =>
  Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);

/** Rounds to two digits, or to an integer, for the tables of docs/benchmarks.md. */
export function formatFigure(value: number): string {
  if (!Number.isFinite(value)) return '-';
  return value < 9.95 ? value.toPrecision(2) : Math.round(value).toLocaleString('en-US');
}

export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '-';
  return value.toLocaleString('en-US', { maximumFractionDigits: value < 100 ? 2 : 0 });
}

export type SummaryRow = readonly [label: string, workload: string, metric: string];

/** Collects samples, and reports their medians and the ratio of the first system to each other. */
export class Results {
  readonly systems: readonly string[];
  /** The workloads whose samples had different replies, or have failed. */
  readonly disagreements = new Set<string>();
  readonly #replyDigests = new Map<string, string | undefined>();
  readonly #rows = new Map<string, { workload: string; metric: string; bySystem: number[][] }>();

  constructor(systems: readonly string[]) {
    this.systems = systems;
  }

  get workloads(): string[] {
    return [...this.#replyDigests.keys()];
  }

  add(system: string, { workload, metrics, replyDigest, hasFailed }: Sample): void {
    const expected = this.#replyDigests.get(workload) ?? replyDigest;
    if (hasFailed || (replyDigest ?? expected) !== expected) this.disagreements.add(workload);
    this.#replyDigests.set(workload, expected);
    for (const [metric, value] of Object.entries(metrics)) {
      const key = `${workload}\n${metric}`;
      const row = this.#rows.get(key) ?? {
        workload,
        metric,
        bySystem: this.systems.map((): number[] => []),
      };
      row.bySystem[this.systems.indexOf(system)]!.push(value);
      this.#rows.set(key, row);
    }
  }

  #values(workload: string, metric: string, system: string): number[] {
    const row = this.#rows.get(`${workload}\n${metric}`);
    return row?.bySystem[this.systems.indexOf(system)] ?? [];
  }

  median(workload: string, metric: string, system: string): number {
    return median(this.#values(workload, metric, system));
  }

  /** The median, or the maximum for failures: a median would hide those that occur in only one round. */
  summary(workload: string, metric: string, system: string): number {
    const values = this.#values(workload, metric, system);
    const countsFailures = /(errors|elections|OOM kills)$/.test(metric);
    return countsFailures && values.length > 0 ? Math.max(...values) : median(values);
  }

  /** A table with the given rows, and a column for each system. */
  bySystem(title: string, rows: readonly SummaryRow[]): string {
    return markdownTable(
      [title, ...this.systems],
      rows.map(([label, workload, metric]) => [
        label,
        ...this.systems.map((system) => formatFigure(this.median(workload, metric, system))),
      ]),
    );
  }

  toMarkdown(): string {
    const [first, ...others] = this.systems;
    const rows = [...this.#rows.values()].map(({ workload, metric }) => {
      const summaries = this.systems.map((system) => this.summary(workload, metric, system));
      const ratios = summaries.slice(1).map((other) => summaries[0]! / other);
      return [workload, metric, ...[...summaries, ...ratios].map(formatNumber)];
    });
    const ratioTitles = others.map((other) => `${first} / ${other}`);
    return markdownTable(['Workload', 'Metric', ...this.systems, ...ratioTitles], rows);
  }
}
