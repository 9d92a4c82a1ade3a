import type { HistoryOp } from '../../../src/test-tools/verify/history.js';
import {
  type CheckOptions,
  HistoryChecker,
  type Verdict,
} from '../../../src/test-tools/verify/linearizability.js';

export function checkHistory(ops: Iterable<HistoryOp>, options: CheckOptions = {}): Verdict {
  const checker = new HistoryChecker();
  for (const op of ops) checker.add(op);
  return checker.check(options);
}
