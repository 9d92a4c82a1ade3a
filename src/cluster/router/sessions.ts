/**
 * Allocates request IDs for requests that arrive without one (from Redis clients, for example), so
 * that retries within the cluster are deduplicated. There is one session per shard and node start.
 */
import type { EpochMs, GroupId } from '../../common/ids.js';
import type { RequestId } from '../../common/request.js';

class NodeSession {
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
    return {
      session: this.#session,
      sequence,
      ackWatermark: this.#ackWatermark,
      firstAttemptAt: now,
    };
  }

  end(sequence: number): void {
    this.#pending.delete(sequence);
    while (this.#ackWatermark < this.#nextSequence && !this.#pending.has(this.#ackWatermark))
      this.#ackWatermark++;
  }
}

export class NodeSessions {
  readonly #newSession: () => string;
  readonly #sessions = new Map<GroupId, NodeSession>();

  constructor(newSession: () => string) {
    this.#newSession = newSession;
  }

  begin(group: GroupId, now: EpochMs): RequestId {
    let session = this.#sessions.get(group);
    if (session === undefined) {
      session = new NodeSession(this.#newSession());
      this.#sessions.set(group, session);
    }
    return session.begin(now);
  }

  /** Marks the request as complete, so that its deduplication record can be dropped. */
  end(group: GroupId, requestId: RequestId): void {
    this.#sessions.get(group)?.end(requestId.sequence);
  }
}
