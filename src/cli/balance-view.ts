/** The balancer's steps for eyes. */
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
  const state = paused ? 'the balancer is paused: rkv balance resume' : null;
  if (steps.length === 0) return [state, 'nothing to balance'].filter(Boolean).join('\n');
  return [state, table(['SHARD', 'WHAT', 'FROM', 'TO', 'WHY'], steps.map(rowOf))]
    .filter(Boolean)
    .join('\n');
}
