/** What the balancer does next and whether it may, as every door shows it. */
import { RkvError } from './errors.js';

export type BalanceStep =
  /** Leadership goes there. */
  | {
      readonly do: 'lead';
      readonly shard: number;
      readonly from: number;
      readonly to: number;
      readonly why: string;
    }
  /** A replica goes there. */
  | {
      readonly do: 'move';
      readonly shard: number;
      readonly from: number;
      readonly to: number;
      readonly why: string;
    }
  /** One more replica, to read from. */
  | {
      readonly do: 'copy';
      readonly shard: number;
      readonly to: number;
      readonly why: string;
    }
  /** `at`: the first slot of the new shard. */
  | {
      readonly do: 'split';
      readonly shard: number;
      readonly at: number;
      readonly why: string;
    }
  /** It becomes part of its neighbour `into`. */
  | {
      readonly do: 'merge';
      readonly shard: number;
      readonly into: number;
      readonly why: string;
    };

/** `run` works also while the balancer is paused: somebody asks for it. */
export const BALANCE_VERBS = ['plan', 'run', 'pause', 'resume'] as const;
export type BalanceVerb = (typeof BALANCE_VERBS)[number];

export interface BalanceStatus {
  readonly paused: boolean;
  /** `plan`: all that is to be done; `run`: what was begun just now. */
  readonly steps: readonly BalanceStep[];
  /** Its jobs that are not over. */
  readonly jobs: readonly number[];
  /** Shards that are about to be led by another node. */
  readonly leaving: readonly number[];
}

export function parseBalanceCall(value: unknown): {
  readonly verb: BalanceVerb;
  readonly timeoutMs: number;
} {
  const { verb, timeoutMs } = (value ?? {}) as Readonly<Record<string, unknown>>;
  const known = BALANCE_VERBS.find((one) => one === verb);
  if (known !== undefined && typeof timeoutMs === 'number' && timeoutMs >= 0) {
    return { verb: known, timeoutMs };
  }
  throw new RkvError('USAGE', `balance needs a timeoutMs and one of ${BALANCE_VERBS.join(', ')}`);
}
