/**
 * Host name lookups for connection attempts.
 *
 * When a name server is down, `getaddrinfo` blocks a pool thread for five seconds or more, which is
 * longer than an attempt lasts. If every attempt started its own lookup, none would see a result
 * and the lookups would pile up. They are therefore shared, and their results are kept.
 */
import { lookup } from 'node:dns/promises';
import { type Clock, systemClock } from './clock.js';

/** How long to wait for a fresh result if there is an earlier one. */
const STALE_FALLBACK_MS = 500;
const MAX_CACHED_HOSTS = 1024;

type Lookup = (host: string) => Promise<readonly string[]>;

const systemLookup: Lookup = async (host) =>
  (await lookup(host, { all: true })).map(({ address }) => address);

export class HostResolver {
  readonly #lookup: Lookup;
  readonly #clock: Clock;
  readonly #pending = new Map<string, Promise<readonly string[]>>();
  readonly #lastKnown = new Map<string, readonly string[]>();

  constructor(lookupHost: Lookup = systemLookup, clock: Clock = systemClock) {
    this.#lookup = lookupHost;
    this.#clock = clock;
  }

  /**
   * Returns the IP addresses of `host`, or its last known ones if DNS is slow or unavailable.
   *
   * @throws The lookup's error if the name does not exist or has never resolved.
   * @see RFC 8767, Serving Stale Data to Improve DNS Resiliency
   */
  resolve(host: string): Promise<readonly string[]> {
    const fresh = this.#pending.get(host) ?? this.#startLookup(host);
    const stale = this.#lastKnown.get(host);
    if (stale === undefined) return fresh;
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(STALE_FALLBACK_MS, () => resolve(stale));
      fresh.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  #startLookup(host: string): Promise<readonly string[]> {
    const result = this.#lookup(host)
      .then(
        (addresses) => {
          if (this.#lastKnown.size >= MAX_CACHED_HOSTS) this.#lastKnown.clear();
          this.#lastKnown.set(host, addresses);
          return addresses;
        },
        (error: NodeJS.ErrnoException) => {
          if (error.code === 'ENOTFOUND') this.#lastKnown.delete(host);
          return this.#lastKnown.get(host) ?? Promise.reject(error);
        },
      )
      .finally(() => this.#pending.delete(host));
    this.#pending.set(host, result);
    return result;
  }
}

/** Shared by all connections of this process. */
export const hostResolver = new HostResolver();
