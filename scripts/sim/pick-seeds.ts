import type { WorkerResult } from './workers.js';

type Candidate = Pick<WorkerResult, 'seed' | 'cpuMs' | 'coverage'>;

/** Values above 1 favor cheap seeds. */
const COST_EXPONENT = 1.5;

/**
 * Greedily picks the seeds with the best coverage per CPU time. A coverage point is worth less the
 * more of the picked seeds already reach it.
 *
 * @param required - Points that the first seeds must reach, whatever those seeds cost.
 * @returns Seeds in the order they were picked, so any prefix is also a good selection.
 */
export function pickSeeds(
  candidates: readonly Candidate[],
  count: number,
  required: readonly string[],
): number[] {
  const hits = new Map<string, number>();
  const remaining = new Set(candidates);
  const score = ({ coverage, cpuMs }: Candidate) =>
    coverage.reduce((sum, [point]) => sum + 1 / (1 + (hits.get(point) ?? 0)), 0) /
    cpuMs ** COST_EXPONENT;
  const addsRequiredPoint = ({ coverage }: Candidate) =>
    coverage.some(([point]) => !hits.has(point) && required.includes(point));
  const picked: number[] = [];
  while (picked.length < count && remaining.size > 0) {
    const needed = [...remaining].filter(addsRequiredPoint);
    const best = (needed.length > 0 ? needed : [...remaining]).reduce((a, b) =>
      score(b) > score(a) ? b : a,
    );
    remaining.delete(best);
    picked.push(best.seed);
    for (const [point] of best.coverage) hits.set(point, (hits.get(point) ?? 0) + 1);
  }
  return picked;
}
