import type { Scope } from '../lib/scope.js';

export interface FaultOptions {
  /** How long a sustained fault lasts: a partition, a frozen disk or a kill loop. */
  readonly durationMs: number;
  /** Kill loops only: the cluster size. */
  readonly nodes: number | undefined;
  /** Kill loops only: how much data to preload. */
  readonly fillMb: number;
}

export interface FaultScenario {
  readonly name: string;
  readonly description: string;
  /** Programs that must be on the PATH, and `root` if the scenario needs root privileges. */
  readonly requires: readonly string[];
  /** Resolves with a one-line summary, or rejects if a check fails. */
  readonly run: (scope: Scope, options: FaultOptions) => Promise<string>;
}
