/** Builders for fixed histories: `op('get', 1, 2)` ran on key `k` from time 1 to 2. */
import type { HistoryOp, HistoryOut } from '../../../src/test-tools/verify/history.js';

type Extra = Partial<Pick<HistoryOp, 'client' | 'key' | 'result'>>;

export function op(
  line: string,
  call: number,
  end: number,
  out: HistoryOut = {},
  extra: Extra = {},
): HistoryOp {
  const [name = '', ...args] = line.split(' ');
  return { client: 1, key: 'k', result: 'ok', ...extra, op: name, args, call, return: end, out };
}

export const UNKNOWN: Extra = { result: 'unknown' };
export const REFUSED: Extra = { result: 'refused' };
export const YES: HistoryOut = { applied: true };
export const NO: HistoryOut = { applied: false };
export const saw = (value: string | null): HistoryOut => ({ value });
