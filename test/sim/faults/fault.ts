/** The interface implemented by every kind of fault. */
import type { Cluster } from '../cluster.js';
import type { Focus } from '../plan.js';
import type { BackupWorkload } from '../workload/backups.js';
import type { Rng } from '../world/rng.js';
import type { Operator } from './operator.js';
import type { TriggerWatcher } from './trigger-watcher.js';

/**
 * Shared objects that faults use. Each triggered fault has its own watcher, so they can overlap.
 */
export interface FaultContext {
  readonly operator: Operator;
  readonly backups: BackupWorkload;
  readonly triggers: TriggerWatcher;
  readonly snapshotTriggers: TriggerWatcher;
  readonly removalTriggers: TriggerWatcher;
  readonly gcTriggers: TriggerWatcher;
}

export interface Fault {
  /** Counted in the coverage table as `fault: <kind>`. */
  readonly kind: string;
  /** Relative frequency. */
  readonly weight: number;
  /** Seeds with this focus always enable the fault and inject it more often. */
  readonly focus?: Focus;
  /** Minimum and maximum duration. */
  readonly durationMs: readonly [number, number];
  /**
   * Injects the fault. Returns a function that heals it, or null if there is no suitable target.
   */
  inject(cluster: Cluster, rng: Rng, context: FaultContext): (() => void) | null;
}
