/**
 * The first gate of admission control: a write to the keys of an index waits here for `WriteCredits`.
 *
 * It waits on the node that received it, before it takes a lock, joins a group or counts as load. Clients
 * with other keys therefore never wait behind it. Connections share the credit by fair queuing, so a shop's
 * checkout does not wait for the megabytes that an import has queued.
 *
 * A patient write waits for as long as the indexer works. Any other waits for half of its time, and then
 * overdraws the credit. If the overdraft is used up too, the write is refused.
 *
 * @see Golestani, "A Self-Clocked Fair Queueing Scheme for Broadband Applications" (1994)
 */

import { deadlineAfter } from '../cluster/router/deadline.js';
import {
  isPatient,
  type Requester,
  type Routed,
  type RoutedResponse,
  type Router,
} from '../cluster/router/types.js';
import type { Cost, WriteCredits } from '../cluster/search/write-credits.js';
import { toByteKey } from '../common/bytes.js';
import type { Clock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { NodeMetrics } from '../common/metrics.js';
import type { MonoMs } from '../common/time.js';
import { Phase } from '../common/trace.js';
import { WaitQueue } from '../common/wait-queue.js';
import { namedKeys, type Request } from '../kv/request.js';
import { hasIndexedPrefix } from '../storage/store/index/definition.js';
import type { IndexId } from '../storage/store/index/types.js';

const REVIEW_INTERVAL_MS = 100;
const MAX_HELD_WRITES = 16_384;
/** The first keys of a larger request decide for all. */
const MAX_CHECKED_KEYS = 1024;
/** Indexing any document costs about as much as analyzing this many bytes. */
const DOCUMENT_BYTES = 512;

const BEHIND = new RkvError(
  'OVERLOADED',
  'an index on these keys cannot keep up with the writes; retry after a delay',
);

interface HeldWrite extends Cost {
  readonly routed: Routed;
  readonly done: (response: RoutedResponse) => void;
  readonly heldAt: MonoMs;
  /** Writes pass in the order of their tags, which count the bytes that their connection has queued. */
  readonly tag: number;
}

export type GateCredits = Pick<WriteCredits, 'indexes' | 'trySpend' | 'onAnswered' | 'onGrant'>;

export class IndexGate implements Router {
  readonly #clock: Clock;
  readonly #credits: GateCredits;
  readonly #metrics: Pick<NodeMetrics, 'shedRequests'>;
  readonly #next: Router;
  readonly #held: WaitQueue<HeldWrite>;
  /** The highest tag that has passed in its turn. A connection without held writes starts from here. */
  #currentTag = 0;
  readonly #lastTags = new WeakMap<Requester, number>();
  /** The last held write of each client session. A session's writes must keep their order. */
  readonly #lastOfSession = new Map<string, HeldWrite>();

  constructor(
    clock: Clock,
    credits: GateCredits,
    metrics: Pick<NodeMetrics, 'shedRequests'>,
    next: Router,
  ) {
    this.#clock = clock;
    this.#credits = credits;
    this.#metrics = metrics;
    this.#next = next;
    this.#held = new WaitQueue(clock, REVIEW_INTERVAL_MS, (now) => this.#release(now));
    credits.onGrant = () => this.#release(clock.monotonic());
  }

  execute(routed: Routed, done: HeldWrite['done']): void {
    const { work, requester, requestId } = routed;
    const isUnused = this.#credits.indexes.size === 0 && this.#held.size === 0;
    if (isUnused || !work.isWrite || requester === undefined) {
      this.#next.execute(routed, done);
      return;
    }
    const cost = this.#costOf(work);
    const previous = requestId === null ? undefined : this.#lastOfSession.get(requestId.session);
    if (previous === undefined && this.#credits.trySpend(cost, false))
      this.#pass(routed, cost, done);
    else if (this.#held.size >= MAX_HELD_WRITES) this.#refuse(done);
    else {
      const lastTag = Math.max(this.#lastTags.get(requester) ?? 0, previous?.tag ?? 0);
      const tag = Math.max(this.#currentTag, lastTag) + cost.bytes;
      const write = { ...cost, routed, done, heldAt: this.#clock.monotonic(), tag };
      routed.trace?.enter(Phase.admission, write.heldAt);
      routed.wasConnected ??= !requester.hasLeft;
      this.#lastTags.set(requester, tag);
      if (requestId !== null) this.#lastOfSession.set(requestId.session, write);
      this.#held.add(write);
    }
  }

  #costOf(request: Request): Cost {
    const indexes = this.#credits.indexes;
    const indexIds = new Set<IndexId>();
    let keys = 0;
    for (const { database, key } of namedKeys(request)) {
      const name = toByteKey(key);
      for (const index of indexes.values())
        if (database === 0 && hasIndexedPrefix(index, name)) indexIds.add(index.id);
      if (++keys === MAX_CHECKED_KEYS) break;
    }
    return { indexIds: [...indexIds], bytes: request.bytes + keys * DOCUMENT_BYTES };
  }

  #release(now: MonoMs): void {
    const blockedSessions = new Set<string>();
    for (const write of [...this.#held].sort((a, b) => a.tag - b.tag)) {
      const { routed, done, heldAt } = write;
      const session = routed.requestId?.session;
      if (session !== undefined && blockedSessions.has(session)) continue;
      const isOverdue = !isPatient(routed.requester) && now >= (heldAt + routed.deadline) / 2;
      const mayPass = this.#credits.trySpend(write, isOverdue);
      if (!mayPass && !isOverdue) {
        if (session !== undefined) blockedSessions.add(session);
        continue;
      }
      this.#held.delete(write);
      if (session !== undefined && this.#lastOfSession.get(session) === write)
        this.#lastOfSession.delete(session);
      if (!isOverdue) this.#currentTag = Math.max(this.#currentTag, write.tag);
      routed.deadline = deadlineAfter(routed, { reason: 'back-pressure', waitedMs: now - heldAt });
      if (mayPass) this.#pass(routed, write, done);
      else this.#refuse(done);
    }
  }

  #pass(routed: Routed, cost: Cost, done: HeldWrite['done']): void {
    this.#next.execute(routed, (response) => {
      this.#credits.onAnswered(cost);
      done(response);
    });
  }

  #refuse(done: HeldWrite['done']): void {
    this.#metrics.shedRequests++;
    done(BEHIND);
  }
}
