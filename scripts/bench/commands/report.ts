import { markdownTable } from '../../lib/markdown.js';
import type { Results } from '../compare.js';

export const REFERENCE = 'Redis';
/** The metrics of a case, in milliseconds. */
export const MODES = ['ms direct', 'ms in a script'] as const;

/** A case misses the target if it exceeds both. */
const TARGET = { ms: 100, ratio: 30 };

/** One row per case, with each system's time and its ratio to Redis's. Misses are in bold. */
export function reportCommands(results: Results): string {
  const { systems, workloads } = results;
  if (!systems.includes(REFERENCE)) return results.toMarkdown();
  const columns = MODES.flatMap((mode) => systems.map((system) => ({ mode, system })));
  const missed = new Set<string>();
  const rows = workloads.map((workload) => [
    `\`${workload}\``,
    ...columns.map(({ mode, system }) => {
      const ms = results.median(workload, mode, system);
      if (system === REFERENCE) return ms.toFixed(1);
      const ratio = ms / results.median(workload, mode, REFERENCE);
      const cell = `${ms.toFixed(0)} (${ratio.toFixed(0)}×)`;
      if (ms <= TARGET.ms || ratio < TARGET.ratio) return cell;
      missed.add(workload);
      return `**${cell}**`;
    }),
  ]);
  const header = ['Case', ...columns.map(({ mode, system }) => `${system}, ${mode}`)];
  const summary = `${missed.size} of ${rows.length} cases have a time, in bold, that is over ${TARGET.ms} ms and ${TARGET.ratio} times that of Redis.`;
  return `${summary}\n\n${markdownTable(header, rows)}`;
}
