/** Compares the cluster sizes of `scale-out`. */
import { markdownTable } from '../../lib/markdown.js';
import type { Results } from '../compare.js';
import { caseName, SIZES, WORKLOADS, type Workload } from './cases.js';
import { BUSIEST_NODE_CPU, CORES_PER_NODE } from './limited-cluster.js';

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
    const small = points[0]!;
    return [
      workload.name,
      ...points.map(({ rate, cpuUs }) => `${format(rate)} (${format(cpuUs)})`),
      ...points.slice(1).map(({ rate }) => format(rate / small.rate, 2)),
    ];
  });
  const titles = [
    'Clients and keys',
    ...SIZES.map(({ name }) => name),
    ...SIZES.slice(1).map(({ nodes }) => `${nodes} / 3`),
  ];
  return [
    results.toMarkdown(),
    `Operations per second (${BUSIEST_NODE_CPU}), with ${format(CORES_PER_NODE, 2)} cores per node:`,
    markdownTable(titles, rows),
  ].join('\n\n');
}
