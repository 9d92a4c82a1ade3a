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
import { executeCommand, type Router } from './types.js';

/** By lowercase name. The values are the fields to set in an FCALL request. */
export type Functions = ReadonlyMap<
  string,
  { readonly library: FunctionLibrary; readonly growsData: boolean }
>;

interface Fetch {
  readonly leaseEnd: number;
  readonly deadline: MonoMs;
  readonly result: Promise<Functions | RkvError>;
}

/**
 * A node's copy of the function libraries, which spares each FCALL a read of the store.
 *
 * The copy is a lease: it is valid for `CACHE_LEASE_MS` from the start of the linearizable read that confirmed
 * it. A change of the libraries is acknowledged only once every node has given up its lease, or all
 * leases have run out. An FCALL that arrives later therefore sees the change.
 *
 * On three nodes with three shards and 48 clients, a rate limiter makes 44% more calls per second than if
 * the waiting calls shared one linearizable read, and over six times as many as without a copy.
 *
 * @see Gray and Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache Consistency"
 */
export class FunctionCache {
  readonly #router: Router;
  readonly #clock: Clock;
  #copy: { readonly revision: number; readonly functions: Functions } = {
    revision: 0,
    functions: new Map(),
  };
  #leaseEnd = -Infinity;
  /** The latest read of the store, unless it has ended or started before an invalidation. */
  #fetch: Fetch | null = null;

  constructor(router: Router, clock: Clock) {
    this.#router = router;
    this.#clock = clock;
  }

  invalidate(): void {
    this.#leaseEnd = -Infinity;
    this.#fetch = null;
  }

  /** Calls `done` with functions that include every acknowledged change, at once if possible. */
  get(deadline: MonoMs, done: (functions: Functions | RkvError) => void): void {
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
