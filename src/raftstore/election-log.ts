/** Logs elections in batches, because one failure can start an election in every shard. */
import type { MonoMs } from '../common/time.js';
import type { GroupId, NodeId, Term } from '../shard/ids.js';
import type { RaftStoreOptions } from './types.js';

const MIN_INTERVAL_MS = 1_000;
/** A line lists this many elections, and counts all. */
const MAX_LISTED = 8;

export interface Election {
  readonly group: GroupId;
  readonly leader: NodeId;
  readonly term: Term;
}

export class ElectionLog {
  readonly #logEvent: RaftStoreOptions['logEvent'];
  #listed: Election[] = [];
  #count = 0;
  #loggedAt = -Infinity;

  constructor(logEvent: RaftStoreOptions['logEvent']) {
    this.#logEvent = logEvent;
  }

  add(election: Election): void {
    if (++this.#count <= MAX_LISTED) this.#listed.push(election);
  }

  onTick(now: MonoMs): void {
    if (this.#count === 0 || now - this.#loggedAt < MIN_INTERVAL_MS) return;
    this.#logEvent('leaders elected', { count: this.#count, elections: this.#listed });
    this.#listed = [];
    this.#count = 0;
    this.#loggedAt = now;
  }
}
