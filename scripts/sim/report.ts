import type { WorkerResult } from './workers.js';

/** A run of at least this many seeds must reach every required coverage point. */
export const MIN_SEEDS_FOR_COVERAGE = 200;

/** Aggregates the statistics and coverage of many simulator seeds. */
export class Report {
  seeds = 0;
  readonly failedSeeds: number[] = [];
  readonly #requiredPoints: readonly string[];
  readonly #hits = new Map<string, number>();
  readonly #totals = { simulatedMs: 0, operations: 0, faults: 0, events: 0, cpuMs: 0 };
  readonly #startedAt = performance.now();

  constructor(requiredPoints: readonly string[]) {
    this.#requiredPoints = requiredPoints;
  }

  add(result: WorkerResult): void {
    this.seeds += 1;
    this.#totals.simulatedMs += result.simulatedMs;
    this.#totals.operations += result.operations;
    this.#totals.faults += result.faults;
    this.#totals.events += result.events;
    this.#totals.cpuMs += result.cpuMs;
    for (const [point, count] of result.coverage) {
      this.#hits.set(point, (this.#hits.get(point) ?? 0) + count);
    }
    if (result.violation !== null) this.failedSeeds.push(result.seed);
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedAt;
  }

  /** Required coverage points that no seed has reached. */
  get missing(): string[] {
    return this.#requiredPoints.filter((point) => !this.#hits.has(point));
  }

  coverageTable(): string {
    const points = [...new Set([...this.#requiredPoints, ...this.#hits.keys()])].sort();
    const width = Math.max(...points.map((point) => point.length));
    return points
      .map((point) => `${point.padEnd(width)} ${String(this.#hits.get(point) ?? 0).padStart(9)}`)
      .join('\n');
  }

  summary(workers: number): string {
    const { simulatedMs, operations, faults, events, cpuMs } = this.#totals;
    return (
      `${this.seeds} seeds, ${(simulatedMs / 3_600_000).toFixed(2)} simulated hours, ` +
      `${operations} operations, ${faults} faults, ${events} events; ` +
      `${(this.elapsedMs / 1000).toFixed(1)} s on ${workers} workers, ` +
      `${(cpuMs / 1000 / this.seeds).toFixed(2)} CPU seconds per seed`
    );
  }
}

/** Describes a failed seed and how to replay it. */
export function formatFailure(result: Omit<WorkerResult, 'cpuMs'>): string {
  return [
    `seed ${result.seed} failed: ${result.violation?.message}`,
    'last events:',
    ...result.lastEvents.slice(-25).map((line) => `  ${line}`),
    `replay with: npm run sim -- --seed ${result.seed}`,
  ].join('\n');
}
