/** Caches the function libraries on the node that receives an FCALL. */

import { isErrorReply, replyError } from '../../api/reply.js';
import type { Clock } from '../../common/clock.js';
import { formatInteger } from '../../common/decimal.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { FETCH_FUNCTIONS, type FetchedFunctions } from '../../kv/commands/functions.js';
import type { FunctionLibrary } from '../../kv/handler/txn.js';
import { functionId, hasFlag } from '../../kv/scripting/function-store.js';
import { CACHE_LEASE_MS } from './cache-invalidation.js';
import type { Routing } from './routing-table.js';
import { executeCommand, type Router } from './types.js';

/** By lowercase name. The values are the fields to set in an FCALL request. */
export type Functions = ReadonlyMap<
  string,
  { readonly library: FunctionLibrary; readonly growsData: boolean }
>;

type Done = (functions: Functions | RkvError) => void;

interface Fetch {
  readonly leaseEnd: number;
  readonly deadline: MonoMs;
  readonly result: Promise<Functions | RkvError>;
}

/**
 * A node's copy of the function libraries, which spares each FCALL a transfer of their code.
 *
 * With `leaderLeases off`, every call waits for a linearizable read that confirms the copy's revision. The
 * calls of one event-loop iteration share that read. A lease would let a node that was frozen together
 * with its clocks run a function that has been replaced meanwhile.
 *
 * With `leaderLeases on`, the copy is a lease: it is valid for `CACHE_LEASE_MS` from the start of the linearizable read that confirmed
 * it. A change of the libraries is acknowledged only once every node has given up its lease, or all
 * leases have run out. An FCALL that arrives later therefore sees the change.
 *
 * On three nodes with three shards and 48 clients, a rate limiter makes 44% more calls per second with the lease than if
 * the waiting calls shared one linearizable read, and over six times as many as without a copy.
 *
 * @see Gray and Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache Consistency"
 */
export class FunctionCache {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #usesLeases: () => boolean;
  #copy: { readonly revision: number; readonly functions: Functions } = {
    revision: 0,
    functions: new Map(),
  };
  #leaseEnd = -Infinity;
  /** The latest read of the store, unless it has ended or started before an invalidation. */
  #fetch: Fetch | null = null;
  /** Without leases, the calls that wait for the next read to start. */
  #queued: { readonly deadline: MonoMs; readonly done: Done }[] = [];

  constructor(router: Router, { clock, usesLeases }: Pick<Routing, 'clock' | 'usesLeases'>) {
    this.#router = router;
    this.#clock = clock;
    this.#usesLeases = usesLeases;
  }

  invalidate(): void {
    this.#leaseEnd = -Infinity;
    this.#fetch = null;
  }

  /** Calls `done` with functions that include every acknowledged change, at once if possible. */
  get(deadline: MonoMs, done: Done): void {
    if (this.#usesLeases()) this.#getByLease(deadline, done);
    else if (this.#queued.push({ deadline, done }) === 1)
      this.#clock.defer(() => this.#readForQueued());
  }

  /** The read ends at the earliest deadline. If it fails, the calls with more time try again. */
  #readForQueued(): void {
    const calls = this.#queued;
    this.#queued = [];
    const earliest = calls.reduce((min, { deadline }) => Math.min(min, deadline), Infinity);
    void this.#start(this.#clock.monotonic(), earliest as MonoMs).result.then((result) => {
      // The router may give up shortly before the deadline.
      const failedAt =
        result instanceof RkvError ? Math.max(earliest, this.#clock.monotonic()) : Infinity;
      for (const { deadline, done } of calls) {
        if (deadline > failedAt) this.get(deadline, done);
        else done(result);
      }
    });
  }

  #getByLease(deadline: MonoMs, done: Done): void {
    const now = this.#clock.monotonic();
    const running = this.#fetch;
    if (now < this.#leaseEnd) {
      // Renewing early keeps steady traffic from ever waiting.
      if (running === null && this.#leaseEnd - now < CACHE_LEASE_MS / 2) this.#start(now, deadline);
      done(this.#copy.functions);
    } else if (running === null || now >= running.leaseEnd || deadline < running.deadline)
      void this.#start(now, deadline).result.then(done);
    else {
      void running.result.then((result) => {
        const mayRetry = result instanceof RkvError && this.#clock.monotonic() < deadline;
        if (mayRetry) this.get(deadline, done);
        else done(result);
      });
    }
  }

  #start(now: MonoMs, deadline: MonoMs): Fetch {
    const known = this.#copy;
    const command = { name: FETCH_FUNCTIONS, database: 0, args: [formatInteger(known.revision)] };
    const result = executeCommand(this.#router, command, deadline).then((response) => {
      const isLatest = this.#fetch === fetch;
      if (isLatest) this.#fetch = null;
      if (response instanceof RkvError) return response;
      if (isErrorReply(response)) return replyError(response);
      const [revision, libraries] = response as FetchedFunctions;
      const copy = libraries === null ? known : { revision, functions: toFunctions(libraries) };
      if (isLatest) [this.#copy, this.#leaseEnd] = [copy, fetch.leaseEnd];
      // Under load without leases, a later read has always started by now.
      else if (copy.revision > this.#copy.revision) this.#copy = copy;
      return copy.functions;
    });
    const fetch: Fetch = { leaseEnd: now + CACHE_LEASE_MS, deadline, result };
    this.#fetch = fetch;
    return fetch;
  }
}

const toFunctions = (libraries: NonNullable<FetchedFunctions[1]>): Functions =>
  new Map(
    libraries.flatMap(([sha, source, definitions]) => {
      const library = { sha, source };
      return definitions.map((each) => {
        const growsData = !hasFlag(each, 'no-writes') && !hasFlag(each, 'allow-oom');
        return [functionId(each[0]), { library, growsData }] as const;
      });
    }),
  );
