import type { Verdict } from '../tools/chaos/types.js';

export const VERDICT_EXIT_CODES: Readonly<Record<Verdict['kind'], number>> = {
  linearizable: 0,
  inconclusive: 5,
  violation: 8,
};
