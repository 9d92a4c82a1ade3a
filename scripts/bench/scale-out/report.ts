/** Compares the cluster sizes of `scale-out`, and extrapolates to larger ones. */
import { markdownTable } from '../../lib/markdown.js';
import type { BarGroup } from '../chart.js';
import type { Results } from '../compare.js';
import { caseName, SIZES, WORKLOADS, type Workload } from './cases.js';
import { BUSIEST_NODE_CPU, CORES_PER_NODE } from './limited-cluster.js';

const ESTIMATED_SIZES = [30, 100];

interface Point {
  readonly nodes: number;
  /** CPU time of the busiest node per request of the whole cluster, in microseconds. */
  readonly cpuUs: number;
}

/**
 * Estimates the capacity of `nodes` nodes relative to `small`, by Amdahl's law: the busiest node's CPU
 * time per request is `serial + parallel / nodes`. Neither part can be negative, so the estimate lies
 * between the capacity of `large` and linear growth from there.
 */
export function estimateSpeedup(small: Point, large: Point, nodes: number): number {
  const fitted = (small.cpuUs - large.cpuUs) / (1 / small.nodes - 1 / large.nodes);
  const parallel = Math.min(Math.max(fitted, 0), large.cpuUs * large.nodes);
  const serial = large.cpuUs - parallel / large.nodes;
  return small.cpuUs / (serial + parallel / nodes);
}

const format = (value: number, digits = 0): string =>
  Number.isFinite(value) ? value.toLocaleString('en-US', { maximumFractionDigits: digits }) : '-';

function pointsOf(results: Results, workload: Workload) {
  return SIZES.map((layout) => ({
    ...layout,
    rate: results.median(caseName(workload, layout), 'ops/s', 'rkv'),
    cpuUs: results.median(caseName(workload, layout), BUSIEST_NODE_CPU, 'rkv'),
  }));
}

const measuredWorkloads = (results: Results): Workload[] =>
  WORKLOADS.filter((workload) => pointsOf(results, workload).some(({ rate }) => rate >= 0));

export function report(results: Results): string {
  const rows = measuredWorkloads(results).map((workload) => {
    const points = pointsOf(results, workload);
    const [small, large] = [points[0]!, points.at(-1)!];
    return [
      workload.name,
      ...points.map(({ rate, cpuUs }) => `${format(rate)} (${format(cpuUs)})`),
      ...points.slice(1).map(({ rate }) => format(rate / small.rate, 2)),
      ...ESTIMATED_SIZES.map((nodes) => format(estimateSpeedup(small, large, nodes), 1)),
    ];
  });
  const titles = [
    'Clients and keys',
    ...SIZES.map(({ name }) => name),
    ...SIZES.slice(1).map(({ nodes }) => `${nodes} / 3`),
    ...ESTIMATED_SIZES.map((nodes) => `${nodes} / 3, estimated`),
  ];
  return [
    results.toMarkdown(),
    `Operations per second (${BUSIEST_NODE_CPU}), with ${format(CORES_PER_NODE, 2)} cores per node:`,
    markdownTable(titles, rows),
  ].join('\n\n');
}

export function chart(results: Results): BarGroup[] {
  return measuredWorkloads(results)
    .filter(({ name }) => name.endsWith('uniform'))
    .map((workload) => ({
      title: workload.clients.name,
      bars: pointsOf(results, workload)
        .filter(({ rate }) => rate >= 0)
        .map(({ name, rate }) => ({ label: name, value: rate })),
    }));
}
