/**
 * Allocates request IDs for requests that arrive without one (from Redis clients, for example), so
 * that retries within the cluster are deduplicated. There is one session per shard and node start.
 */
import type { EpochMs, GroupId } from '../../common/ids.js';
import type { RequestId } from '../../common/request.js';

class OwnSession {
  readonly #session: string;
  readonly #open = new Set<number>();
  #next = 1;
  #mark = 1;

  constructor(session: string) {
    this.#session = session;
  }

  begin(now: EpochMs): RequestId {
    const sequence = this.#next++;
    this.#open.add(sequence);
    return { session: this.#session, sequence, ackWatermark: this.#mark, firstAttempt: now };
  }

  end(sequence: number): void {
    this.#open.delete(sequence);
    while (this.#mark < this.#next && !this.#open.has(this.#mark)) this.#mark++;
  }
}

export class OwnSessions {
  readonly #newSession: () => string;
  readonly #sessions = new Map<GroupId, OwnSession>();

  constructor(newSession: () => string) {
    this.#newSession = newSession;
  }

  begin(group: GroupId, now: EpochMs): RequestId {
    let session = this.#sessions.get(group);
    if (session === undefined) {
      session = new OwnSession(this.#newSession());
      this.#sessions.set(group, session);
    }
    return session.begin(now);
  }

  /** Marks the request as complete, so that its deduplication record can be dropped. */
  end(group: GroupId, stamp: RequestId): void {
    this.#sessions.get(group)?.end(stamp.sequence);
  }
}
