/** Formats the balancer's steps as a table. */
import type { BalanceStatus, BalanceStep } from '../common/balance.js';
import type { Cell, TableRenderer } from './table.js';

function stepRow(step: BalanceStep): readonly Cell[] {
  if (step.do === 'split') return [step.shard, `split at slot ${step.at}`, null, null, step.why];
  if (step.do === 'merge') {
    return [step.shard, `merge into shard ${step.into}`, null, null, step.why];
  }
  if (step.do === 'copy') return [step.shard, 'new replica', null, step.to, step.why];
  const action = step.do === 'lead' ? 'leader' : 'replica';
  return [step.shard, action, step.from, step.to, step.why];
}

export function balanceTable(table: TableRenderer, { paused, steps }: BalanceStatus): string {
  const state = paused ? 'The balancer is paused. Run "rkv balance resume" to resume it.' : null;
  if (steps.length === 0) return [state, 'nothing to balance'].filter(Boolean).join('\n');
  return [state, table(['SHARD', 'ACTION', 'FROM', 'TO', 'REASON'], steps.map(stepRow))]
    .filter(Boolean)
    .join('\n');
}
