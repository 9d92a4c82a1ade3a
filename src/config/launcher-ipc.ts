/**
 * IPC messages between the launcher and a node process. The node reports its state; the launcher
 * sends requests, but only to nodes started with `--inject-faults`. A closed channel means that the
 * launcher has exited.
 */

import type { Addresses } from '../api/status.js';
import { type ErrorCode, isErrorCode, RkvError, toRkvError } from '../common/errors.js';
import { isDiskError } from '../common/volume.js';

export type ChildReport =
  /** All listeners are bound and the WAL is replayed. Raft groups may not have leaders yet. */
  | { readonly kind: 'ready'; readonly nodeId: number; readonly addresses: Addresses }
  /** The process is about to exit with the code of this error. */
  | ({ readonly kind: 'failed' } & ErrorReport)
  /** Acknowledges a request and reports the current fault counters. */
  | { readonly kind: 'ack'; readonly requestId: number; readonly hits: FaultHits };

/** Faults injected into a node's disk and clock. Each request replaces the previous settings. */
export interface NodeFaults {
  readonly disk: DiskFault;
  /** Added to the wall clock. */
  readonly clockOffsetMs: number;
}

export type DiskFault =
  | { readonly kind: 'none' }
  /** Delays every write and sync. */
  | { readonly kind: 'slow'; readonly delayMs: number }
  /** Blocks writes and syncs until the fault is cleared. */
  | { readonly kind: 'hang' }
  /** Fails the next write or sync. */
  | { readonly kind: 'error' };

/** Number of operations affected by injected faults since the process started. */
export interface FaultHits {
  /** Writes and syncs delayed, held or failed. */
  readonly disk: number;
  /** Reads of a skewed wall clock. */
  readonly clock: number;
}

export const NO_FAULTS: NodeFaults = { disk: { kind: 'none' }, clockOffsetMs: 0 };

/** Sent to any node in place of SIGTERM on Windows, where a signal ends a process at once. */
export const STOP_MESSAGE = 'stop';

export type ChildRequest = ChildRequestBody & { readonly requestId: number };

export type ChildRequestBody =
  | { readonly kind: 'faults'; readonly faults: NodeFaults }
  /** Overrides the address of a peer that is about to join, in `--dial-peers` syntax. */
  | { readonly kind: 'dial-peers'; readonly list: string };

/** An error as it is sent to another process. */
export interface ErrorReport {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: string | undefined;
  /** The cause is a disk that fails I/O. */
  readonly isDiskError?: true;
}

export function toErrorReport(thrown: unknown): ErrorReport {
  const { code, message, details } = toRkvError(thrown);
  return { code, message, hint: details.hint, ...(isDiskError(thrown) && { isDiskError: true }) };
}

/** The other process may run another version, with codes that this one does not know. */
export const fromErrorReport = ({ code, message, hint }: ErrorReport): RkvError =>
  new RkvError(isErrorCode(code) ? code : 'INTERNAL', message, hint ? { hint } : {});

/** Resolves once the report is sent. Does nothing if there is no parent or its channel has closed. */
export function reportToParent<Report>(report: Report): Promise<void> {
  if (process.send === undefined || !process.connected) return Promise.resolve();
  return new Promise((resolve) => process.send?.(report, undefined, undefined, () => resolve()));
}
