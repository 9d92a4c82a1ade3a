/** The deduplication sessions that a node opens on behalf of its clients. */

import type { RequestId } from '../../api/request.js';
import type { EpochMs } from '../../common/time.js';

/**
 * Allocates request IDs for requests that arrive without one (from Redis clients, for example), so
 * that retries within the cluster are deduplicated. There is one session per user, shard and node
 * start, so that a slow request holds back only its own user's ack watermark.
 */
export class NodeSession {
  readonly #session: string;
  readonly #pending = new Set<number>();
  #nextSequence = 1;
  #ackWatermark = 1;

  constructor(session: string) {
    this.#session = session;
  }

  begin(now: EpochMs): RequestId {
    const sequence = this.#nextSequence++;
    this.#pending.add(sequence);
    const ackWatermark = this.#ackWatermark;
    return { session: this.#session, sequence, ackWatermark, firstAttemptAt: now };
  }

  /** Marks the request as complete, so that its deduplication record can be dropped. */
  end({ sequence }: RequestId): void {
    this.#pending.delete(sequence);
    while (this.#ackWatermark < this.#nextSequence && !this.#pending.has(this.#ackWatermark))
      this.#ackWatermark++;
  }
}
