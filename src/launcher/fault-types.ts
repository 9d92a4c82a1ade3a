/** Fault injection requests and results, as sent over the control socket. */
import type { Direction } from './proxies.js';

export const FAULT_KINDS = ['kill', 'pause', 'partition', 'delay', 'slow-disk', 'clock'] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** Every fault expires after `forMs`, even if the client that requested it has exited. */
export type Fault = { readonly forMs: number } & (
  | { readonly kind: 'kill'; readonly node: number }
  | { readonly kind: 'pause'; readonly node: number }
  /**
   * With `clog`, traffic is held until the fault ends. Otherwise it is dropped, breaking
   * connections.
   */
  | { readonly kind: 'partition'; readonly links: readonly Direction[]; readonly clog: boolean }
  | { readonly kind: 'delay'; readonly links: readonly Direction[]; readonly delayMs: number }
  /** A null `delayMs` blocks all writes and syncs until the fault ends. */
  | { readonly kind: 'slow-disk'; readonly node: number; readonly delayMs: number | null }
  /** Fails the next write or sync, which makes the node exit. */
  | { readonly kind: 'disk-error'; readonly node: number }
  | { readonly kind: 'clock'; readonly node: number; readonly offsetMs: number }
);

export interface FaultOutcome {
  /**
   * Number of processes, network chunks, disk operations or clock reads affected. Zero means the
   * fault had no effect.
   */
  readonly hits: number;
}

export const MAX_FAULT_MS = 10 * 60_000;
