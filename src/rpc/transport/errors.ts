/** Errors reported by a transport. */

/**
 * `not-sent`: the peer definitely did not receive the request. `unknown`: it may have executed it.
 */
export type CallOutcome = 'not-sent' | 'unknown';

/** A request to a peer failed without a response. */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly outcome: CallOutcome;

  constructor(outcome: CallOutcome, message: string) {
    super(message);
    this.outcome = outcome;
  }
}

/**
 * A snapshot transfer failed. `not-sent`: it never started. `refused`: the receiver rejected it, so
 * an immediate retry is pointless. `lost`: the stream broke or stalled, and the snapshot may or may
 * not be installed.
 */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
  readonly outcome: 'not-sent' | 'refused' | 'lost';

  constructor(outcome: 'not-sent' | 'refused' | 'lost', message: string) {
    super(message);
    this.outcome = outcome;
  }
}
