/**
 * The state of one request across its attempts. It implements the wire shape so that frames can be
 * encoded without an intermediate copy.
 */

import { type Command, type ReadMode, requestBytes } from '../api/request.js';
import { RkvError } from '../common/errors.js';
import type { EpochMs } from '../common/time.js';
import type { WireRequest } from '../rpc/codec/client/request.js';
import type { ReplyOrError } from '../rpc/codec/client/response.js';

/** Approximate size of a request without its arguments. */
const REQUEST_OVERHEAD_BYTES = 64;

type Call = Pick<
  PendingRequest,
  | 'command'
  | 'read'
  | 'bucket'
  | 'sequence'
  | 'deadline'
  | 'callTimeoutMs'
  | 'hasOwnTimeout'
  | 'done'
>;

export class PendingRequest implements WireRequest {
  readonly command: Command;
  readonly read: ReadMode;
  /** The bucket to route by, or -1 for any node. */
  readonly bucket: number;
  readonly bytes: number;
  readonly sequence: number;
  /** Monotonic milliseconds. */
  readonly deadline: number;
  /** The timeout of the whole call. Each attempt sends what remains of it as `timeoutMs`. */
  readonly callTimeoutMs: number;
  /** Whether the caller has set the timeout. The default one does not apply to a long command. */
  readonly hasOwnTimeout: boolean;
  readonly done: (response: ReplyOrError) => void;

  id = 0;
  ackWatermark = 0;
  /** Cluster time of the first attempt that was not rejected. */
  firstAttemptAt = 0 as EpochMs;
  timeoutMs = 0;

  /** The connection on which the request is queued or was last sent. */
  connection: {
    readonly address: string;
    cancel(request: PendingRequest): void;
    forget(request: PendingRequest): void;
  } | null = null;
  /** True while an attempt is in flight. */
  sent = false;
  /** Whether the latest attempt became a long command. */
  isLong = false;
  completed = false;
  attempts = 0;
  /** True once an attempt ended without a definite result. */
  maybeApplied = false;
  lastRejection: RkvError | null = null;
  /** Address of the node that last rejected the request. The next attempt avoids it. */
  rejectedBy: string | null = null;

  constructor(fields: Call) {
    this.command = fields.command;
    this.read = fields.read;
    this.bucket = fields.bucket;
    this.bytes = REQUEST_OVERHEAD_BYTES + requestBytes(fields.command);
    this.sequence = fields.sequence;
    this.deadline = fields.deadline;
    this.callTimeoutMs = fields.callTimeoutMs;
    this.hasOwnTimeout = fields.hasOwnTimeout;
    this.done = fields.done;
  }

  get isWrite(): boolean {
    return this.sequence !== 0;
  }

  /**
   * Messages and cursors bypass the log, so no shard could tell that a second attempt repeats the first.
   * It would publish a message twice, or skip the rows of the lost reply.
   */
  get mayResend(): boolean {
    return !this.maybeApplied || !/^(s?publish|ft\.cursor)$/i.test(this.command.name);
  }

  /** The node limits a long command, and the connection's keepalive detects a dead node. */
  get ignoresDeadline(): boolean {
    return this.sent && this.isLong && !this.hasOwnTimeout;
  }

  /** Records that the connection broke or that the node reported an unknown outcome. */
  onAttemptLost(): void {
    if (this.isWrite) this.maybeApplied = true;
    this.sent = false;
  }

  /** Returns the error to report when no further attempt will be made. */
  finalError(reason: RkvError): RkvError {
    const mayBeApplied = this.isWrite && (this.maybeApplied || this.sent);
    if (!mayBeApplied || reason.code === 'OUTCOME_UNKNOWN') return reason;
    const { shard } = reason.details;
    return new RkvError(
      'OUTCOME_UNKNOWN',
      'no response received; the write may or may not have been applied',
      { ...(shard !== undefined && { shard }), cause: reason },
    );
  }
}
