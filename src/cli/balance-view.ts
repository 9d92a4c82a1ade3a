/** Formats the balancer's steps as a table. */
import type { BalanceStatus, BalanceStep } from '../common/balance.js';
import type { Cell, Table } from './table.js';

function rowOf(step: BalanceStep): readonly Cell[] {
  if (step.do === 'split') return [step.shard, `split at slot ${step.at}`, null, null, step.why];
  if (step.do === 'merge') {
    return [step.shard, `merge into shard ${step.into}`, null, null, step.why];
  }
  if (step.do === 'copy') return [step.shard, 'new replica', null, step.to, step.why];
  const what = step.do === 'lead' ? 'leader' : 'replica';
  return [step.shard, what, step.from, step.to, step.why];
}

export function balanceTable(table: Table, { paused, steps }: BalanceStatus): string {
  const state = paused ? 'The balancer is paused. Run "rkv balance resume" to resume it.' : null;
  if (steps.length === 0) return [state, 'nothing to balance'].filter(Boolean).join('\n');
  return [state, table(['SHARD', 'ACTION', 'FROM', 'TO', 'REASON'], steps.map(rowOf))]
    .filter(Boolean)
    .join('\n');
}
