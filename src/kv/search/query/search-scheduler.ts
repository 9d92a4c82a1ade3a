/**
 * Shares a node's event loop among its queries, as a multilevel feedback queue.
 *
 * Equal shares fail under load. If sixteen queries need a second each and have five, all of them time out.
 * So queries run in turn, and the first five finish. But a strict order would make a lookup of one
 * document wait for all sixteen, and the cost of a query is not known in advance. Therefore:
 *
 * 1. Every query starts at the first level, and sinks to the next whenever it has used its level's time.
 *    A query with many matches skips the first two. A lookup that was preempted on a busy machine then
 *    sinks to a level that is still empty, and not behind a thousand broad queries.
 * 2. Each level gets one time slice per event-loop iteration. That bounds the time that searching takes
 *    from Raft and other clients, however many queries there are.
 * 3. Within a level, each user has a **lane**. The lanes take turns, and the oldest query of a lane that
 *    can run gets the slice.
 * 4. Only the first queries of a lane are **open**, and may hold views and memory. A query that sinks
 *    into a longer lane drops its work, and starts over when it has moved up.
 * 5. A lane measures how fast it moves, and refuses a query that would not be through it in time.
 * 6. Clients retry. If each retry had to sink again, a thousand of them would fill the first level, where
 *    the cheap queries are. So refusals are delayed, and a retry starts at the level that has refused it.
 *
 * A query has one **part** for each shard that it reads on this node. They wait and sink together.
 *
 * @see Arpaci-Dusseau, "Operating Systems: Three Easy Pieces", chapter 8
 */

import { LRUCache } from 'lru-cache';
import { type Clock, sleep } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { SLICE_MS } from '../../../common/steps.js';
import type { MonoMs } from '../../../common/time.js';
import { WaitQueue } from '../../../common/wait-queue.js';
import type { MemoryBudget } from '../../../memory/budget.js';
import { SearchBudget, type Turns } from './search-budget.js';

/** A query leaves each level once it has run for this long in total. */
const LEVEL_ENDS_MS = [1.5, 4, 12, 100, Infinity];
/** Where a query with many matches goes at once. */
const BROAD_LEVEL = 2;
/** Each part has this much time for free, so that a cheap query stays cheap on many shards. */
const FREE_MS_PER_PART = 0.2;
/** A longer step has probably met a garbage collection, which must not make a cheap query sink. */
const MAX_COUNTED_STEP_MS = 1;
const MAX_OPEN_PER_LANE = 32;
/** The first query of a lane is open in any case, so that no user can stop another. */
const MAX_OPEN = 256;
const MAX_QUERIES_PER_LANE = 1024;
/** A lane's pace is the moving average of about this many departures. */
const PACE_SAMPLES = 8;
/** If a departure takes more than this multiple of its level's time, the queries were waiting and not working. */
const MAX_SLOWDOWN = 20;
const REVIEW_INTERVAL_MS = 50;
const REFUSAL_DELAY_MS = { min: 100, perPending: 2 };
/** How long a refusal is remembered. */
const REFUSED_LEVEL_MS = 3000;
/** How many canceled and refused queries are remembered. */
const MAX_REMEMBERED = 4096;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  'the query did not finish in time; make it more selective, or give it a longer TIMEOUT',
);
const TOO_MANY = new RkvError(
  'OVERLOADED',
  'too many queries are ahead of this one for it to finish in time; retry later, or give it a longer TIMEOUT',
);
export const QUERY_CANCELED = new RkvError('CANCELLED', 'the query was canceled');

/** Unwinds the parts of a query that is no longer open. */
const MUST_START_OVER = new Error('the search must wait for other searches');

/** What the scheduler needs to know of one part of a query. */
export interface SearchTicket {
  /** See `IndexRead.queryId`. A part without one is a query of its own. */
  readonly queryId?: string | undefined;
  /** The queries of one group share a lane at each level. */
  readonly group: string;
  /** The same for a query and its retries. */
  readonly fingerprint?: string | undefined;
  readonly deadline: MonoMs;
}

class Lane {
  /** Oldest first. The open ones precede all others. */
  readonly queries = new Set<Query>();
  /** The average time between two departures, or 0 before the first. A lane is deleted once it is empty. */
  paceMs = 0;
  #departures = 0;
  #departedAt: number;

  constructor(now: number) {
    this.#departedAt = now;
  }

  onDeparture(now: number, maxMs: number): void {
    const weight = 1 / Math.min(++this.#departures, PACE_SAMPLES);
    this.paceMs += weight * (Math.min(now - this.#departedAt, maxMs) - this.paceMs);
    this.#departedAt = now;
  }

  /** Estimates how long a query needs to get through, behind this many others. */
  waitMs(ahead: number): number {
    return ahead === 0 ? 0 : (ahead + 1) * this.paceMs;
  }
}

interface Level {
  readonly endMs: number;
  readonly sliceMs: number;
  /** In this event-loop iteration. */
  spentMs: number;
  /** By group, in the order of their next turns. */
  readonly lanes: Map<string, Lane>;
}

interface Query {
  readonly group: string;
  readonly fingerprint: string | undefined;
  deadline: number;
  timeoutError: RkvError;
  /** Once it is set, the query is in no lane, and its parts unwind. */
  error: RkvError | null;
  levelIndex: number;
  usedMs: number;
  isOpen: boolean;
  parts: number;
  /** Resumes the parts that wait for a time slice, or for the query to open. */
  readonly waiters: (() => void)[];
}

interface Refusal {
  readonly levelIndex: number;
  readonly endsAt: number;
  /** A cheap query can sink by chance, so one refusal does not count yet. */
  readonly isRepeated: boolean;
}

const waitFor = (query: Query): Promise<void> => new Promise((wake) => query.waiters.push(wake));

function wake({ waiters }: Query): void {
  for (const resume of waiters.splice(0)) resume();
}

export class SearchScheduler {
  readonly memory: MemoryBudget;
  readonly #clock: Clock;
  readonly #levels: readonly Level[] = LEVEL_ENDS_MS.map((endMs, index) => ({
    endMs,
    sliceMs: index === 0 ? SLICE_MS.cheapSearches : SLICE_MS.search,
    spentMs: 0,
    lanes: new Map(),
  }));
  /** All queries that are in a lane. */
  readonly #queries: WaitQueue<Query>;
  readonly #byId = new Map<string, Query>();
  /** A cancellation can overtake a part that waits for its read index. */
  readonly #canceledIds = new LRUCache<string, true>({ max: MAX_REMEMBERED });
  /** By fingerprint. */
  readonly #refusals = new LRUCache<string, Refusal>({ max: MAX_REMEMBERED });
  #pendingRefusals = 0;
  #openCount = 0;
  #isIterationEndScheduled = false;

  constructor(clock: Clock, memory: MemoryBudget) {
    this.#clock = clock;
    this.memory = memory;
    this.#queries = new WaitQueue(clock, REVIEW_INTERVAL_MS, (now) => this.#review(now));
  }

  /**
   * Runs one part of a query once the node has room for it.
   *
   * @param search - May be called again, after the budget has made an earlier call throw.
   * @throws {RkvError} `OVERLOADED` if too many queries are ahead, `TIMEOUT` or `CANCELLED`.
   */
  async run<T>(ticket: SearchTicket, search: (budget: SearchBudget) => Promise<T>): Promise<T> {
    const { queryId } = ticket;
    if (queryId !== undefined && this.#canceledIds.has(queryId)) throw QUERY_CANCELED;
    const query = (queryId !== undefined && this.#byId.get(queryId)) || this.#newQuery(ticket);
    query.parts++;
    query.usedMs -= FREE_MS_PER_PART;
    try {
      const result = await this.#runPart(query, search);
      const { fingerprint = '', levelIndex } = query;
      if (levelIndex < (this.#refusals.peek(fingerprint)?.levelIndex ?? 0))
        this.#refusals.delete(fingerprint);
      return result;
    } catch (error) {
      if (error === TOO_MANY) await this.#delayRefusal(query);
      throw error;
    } finally {
      if (--query.parts === 0) {
        if (queryId !== undefined) this.#byId.delete(queryId);
        if (query.error === null) this.#leaveLane(query);
        // Stops any work that a part has left running.
        query.error ??= QUERY_CANCELED;
      }
    }
  }

  /** Ends the query's parts, including those that have yet to arrive. */
  cancel(queryId: string): void {
    this.#canceledIds.set(queryId, true);
    const query = this.#byId.get(queryId);
    if (query !== undefined) this.#fail(query, QUERY_CANCELED);
  }

  async #delayRefusal({ fingerprint, levelIndex, usedMs, deadline, parts }: Query): Promise<void> {
    const now = this.#clock.monotonic();
    // A query that has not run says nothing new about its cost.
    if (fingerprint !== undefined && usedMs > 0) {
      const earlier = this.#refusals.get(fingerprint);
      const isRepeated = earlier !== undefined && now < earlier.endsAt;
      this.#refusals.set(fingerprint, { levelIndex, endsAt: now + REFUSED_LEVEL_MS, isRepeated });
    }
    const { min, perPending } = REFUSAL_DELAY_MS;
    const delayMs = min + (perPending * this.#pendingRefusals++) / parts;
    await sleep(this.#clock, Math.min(delayMs, Math.max(0, deadline - now) / 2));
    this.#pendingRefusals--;
  }

  #newQuery({ queryId, group, fingerprint, deadline }: SearchTicket): Query {
    const query: Query = {
      group,
      fingerprint,
      deadline,
      timeoutError: TIMED_OUT,
      error: null,
      levelIndex: 0,
      usedMs: 0,
      isOpen: false,
      parts: 0,
      waiters: [],
    };
    if (queryId !== undefined) this.#byId.set(queryId, query);
    this.#enterLane(query);
    return query;
  }

  async #runPart<T>(query: Query, search: (budget: SearchBudget) => Promise<T>): Promise<T> {
    const turns: Turns = {
      mayRun: () => this.#mayRun(query),
      next: () => this.#nextTurn(query),
      charge: (ms) => this.#charge(query, ms),
      markBroad: () => {
        if (query.levelIndex < BROAD_LEVEL && query.error === null) this.#sink(query, BROAD_LEVEL);
      },
      shorten(deadline, error) {
        if (deadline < query.deadline) [query.deadline, query.timeoutError] = [deadline, error];
      },
    };
    for (;;) {
      while (query.error === null && !query.isOpen) await waitFor(query);
      if (this.#skipLevels(query)) continue;
      const budget = new SearchBudget(this.#clock, this.memory, turns);
      try {
        if (!this.#mayRun(query)) await budget.checkpoint();
        return await search(budget);
      } catch (error) {
        if (error !== MUST_START_OVER) throw error;
      } finally {
        budget.releaseMemory();
      }
    }
  }

  /** Moves a query to the level that has just refused an equal one. Returns whether it has. */
  #skipLevels(query: Query): boolean {
    if (query.fingerprint === undefined || query.error !== null) return false;
    const refusal = this.#refusals.get(query.fingerprint);
    if (!refusal?.isRepeated || refusal.endsAt <= this.#clock.monotonic()) return false;
    if (refusal.levelIndex <= query.levelIndex) return false;
    this.#sink(query, refusal.levelIndex);
    return true;
  }

  #levelOf({ levelIndex }: Query): Level {
    return this.#levels[levelIndex] as Level;
  }

  #mayRun(query: Query): boolean {
    if (this.#clock.monotonic() >= query.deadline) this.#fail(query, query.timeoutError);
    if (query.error !== null) throw query.error;
    if (!query.isOpen) throw MUST_START_OVER;
    const { spentMs, sliceMs } = this.#levelOf(query);
    return spentMs < sliceMs;
  }

  #nextTurn(query: Query): Promise<void> {
    this.#scheduleIterationEnd();
    return waitFor(query);
  }

  #charge(query: Query, ms: number): void {
    if (ms === 0) return;
    const level = this.#levelOf(query);
    level.spentMs += ms;
    this.#scheduleIterationEnd();
    query.usedMs += Math.min(ms, MAX_COUNTED_STEP_MS);
    if (query.usedMs >= level.endMs && query.error === null)
      this.#sink(query, query.levelIndex + 1);
  }

  #sink(query: Query, levelIndex: number): void {
    this.#leaveLane(query);
    query.levelIndex = levelIndex;
    this.#enterLane(query);
    // The other parts must close their views.
    if (!query.isOpen) wake(query);
  }

  #enterLane(query: Query): void {
    const now = this.#clock.monotonic();
    const { lanes } = this.#levelOf(query);
    const lane = lanes.get(query.group) ?? new Lane(now);
    const ahead = lane.queries.size;
    // The query may need the other half of its time at the lower levels.
    const isTooLate = ahead > 0 && lane.waitMs(ahead) > (query.deadline - now) / 2;
    if (isTooLate || ahead >= MAX_QUERIES_PER_LANE) query.error = TOO_MANY;
    else {
      lanes.set(query.group, lane);
      lane.queries.add(query);
      this.#queries.add(query);
      this.#openFirst(lane);
    }
  }

  #leaveLane(query: Query): void {
    const { lanes, endMs } = this.#levelOf(query);
    const lane = lanes.get(query.group) as Lane;
    if (query.error === null) lane.onDeparture(this.#clock.monotonic(), MAX_SLOWDOWN * endMs);
    if (query.isOpen) this.#openCount--;
    query.isOpen = false;
    this.#queries.delete(query);
    lane.queries.delete(query);
    if (lane.queries.size === 0) lanes.delete(query.group);
    else this.#openFirst(lane);
  }

  #openFirst({ queries }: Lane): void {
    let ahead = 0;
    for (const query of queries) {
      if (!query.isOpen) {
        if (ahead > 0 && this.#openCount >= MAX_OPEN) return;
        query.isOpen = true;
        this.#openCount++;
        if (query.waiters.length > 0) this.#scheduleIterationEnd();
      }
      if (++ahead === MAX_OPEN_PER_LANE) return;
    }
  }

  #fail(query: Query, error: RkvError): void {
    if (query.error !== null) return;
    query.error = error;
    this.#leaveLane(query);
    wake(query);
  }

  /** Ends the queries whose deadline has passed, or will have by their turn. */
  #review(now: MonoMs): void {
    for (const query of this.#queries)
      if (now >= query.deadline) this.#fail(query, query.timeoutError);
    for (const lane of this.#levels.flatMap(({ lanes }) => [...lanes.values()])) {
      let ahead = 0;
      for (const query of lane.queries) {
        if (now + lane.waitMs(ahead) > query.deadline) this.#fail(query, TOO_MANY);
        else ahead++;
      }
    }
  }

  #scheduleIterationEnd(): void {
    if (this.#isIterationEndScheduled) return;
    this.#isIterationEndScheduled = true;
    this.#clock.defer(() => {
      this.#isIterationEndScheduled = false;
      for (const level of this.#levels) this.#startSlice(level);
    });
  }

  /** Resumes the query whose turn it is. Cheap queries are resumed together, since many fit in a slice. */
  #startSlice(level: Level): void {
    level.spentMs = 0;
    let hasResumed = false;
    for (const [group, lane] of [...level.lanes]) {
      for (const query of lane.queries) {
        if (!query.isOpen) break;
        if (query.waiters.length === 0) continue;
        if (!hasResumed) {
          level.lanes.delete(group);
          level.lanes.set(group, lane);
        } else if (query.levelIndex > 0) {
          this.#scheduleIterationEnd();
          return;
        }
        hasResumed = true;
        wake(query);
      }
    }
  }
}
