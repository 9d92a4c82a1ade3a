/** Holds at most one connection per node, opened on demand and redialed with backoff. */
import type { Prng } from '../common/prng.js';
import { Link, type LinkOwner } from './link.js';
import type { Pending } from './pending.js';
import type { Steering } from './steering.js';

interface Place {
  link: Link | null;
  /** Consecutive connection failures. */
  failures: number;
  /** Timeout for the next connection attempt. */
  connectMs: number;
  /** Earliest time to redial, in monotonic milliseconds. */
  retryAt: number;
  /** Number of requests that would have used this endpoint if it had been connected. */
  wanted: number;
  reason: string;
}

/** Short-lived clients rely on server-side forwarding instead of connecting to each leader. */
const WANTED_BEFORE_OPENING = 8;
const FIRST_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1000;
/** The connect timeout doubles after each expiry, to avoid worsening a reconnect storm. */
const FIRST_CONNECT_MS = 2000;
const MAX_CONNECT_MS = 16_000;

export class LinkPool {
  readonly #endpoints: readonly string[];
  readonly #steering: Steering;
  readonly #owner: LinkOwner;
  readonly #random: Prng;
  readonly #places = new Map<string, Place>();
  #ready: Link[] = [];
  #turn = 0;

  constructor(endpoints: readonly string[], steering: Steering, owner: LinkOwner, random: Prng) {
    this.#endpoints = endpoints;
    this.#steering = steering;
    this.#owner = owner;
    this.#random = random;
  }

  get anyReady(): boolean {
    return this.#ready.length > 0;
  }

  /** True if a connection attempt is in progress. */
  get anyOpening(): boolean {
    return this.#candidates().some((address) => this.#placeOf(address).link?.ready === false);
  }

  /** True if the request has had at least as many attempts as there are connected nodes. */
  isExhaustedFor(pending: Pending): boolean {
    return pending.attempts >= this.#ready.length;
  }

  /** The distinct reasons for recent connection failures. */
  get reasons(): string {
    const reasons = [...this.#places.values()].map((place) => place.reason);
    return [...new Set(reasons)].filter((reason) => reason !== '').join('; ');
  }

  #placeOf(address: string): Place {
    let place = this.#places.get(address);
    if (place === undefined) {
      const connectMs = FIRST_CONNECT_MS;
      place = { link: null, failures: 0, connectMs, retryAt: 0, wanted: 0, reason: '' };
      this.#places.set(address, place);
    }
    return place;
  }

  #candidates(): readonly string[] {
    return [...new Set([...this.#endpoints, ...this.#steering.addresses])];
  }

  /** Known node addresses, connected ones first. */
  get addresses(): readonly string[] {
    const ready = this.#ready.map((link) => link.address);
    return [...new Set([...ready, ...this.#candidates()])];
  }

  open(address: string): Link {
    const place = this.#placeOf(address);
    place.link ??= new Link(address, this.#owner, place.connectMs);
    return place.link;
  }

  /** Picks a ready connection, preferring the shard's leader. Returns null if there is none. */
  choose(pending: Pending): Link | null {
    return this.#wished(pending) ?? this.#anyReady(pending);
  }

  /**
   * Dials the disconnected endpoint whose backoff ended first.
   *
   * @returns Milliseconds until an endpoint can be dialed, or 0 if one was.
   */
  openNext(): number {
    let next: string | null = null;
    let restedAt = Number.POSITIVE_INFINITY;
    for (const address of this.#candidates()) {
      const { link, retryAt } = this.#placeOf(address);
      if (link !== null || retryAt >= restedAt) continue;
      next = address;
      restedAt = retryAt;
    }
    const wait = restedAt - this.#owner.clock.monotonic();
    if (next !== null && wait <= 0) this.open(next);
    return Math.max(0, wait);
  }

  /** Skips a leader that has just rejected the request, since the routing table may be stale. */
  #wished(pending: Pending): Link | null {
    if (pending.bucket < 0) return null;
    const address = this.#steering.leaderOf(pending.bucket);
    if (address === null || address === pending.refusedBy || avoidsLeader(pending)) return null;
    const place = this.#placeOf(address);
    if (place.link?.ready) return place.link;
    place.wanted++;
    if (
      place.link === null &&
      place.wanted >= WANTED_BEFORE_OPENING &&
      place.retryAt <= this.#owner.clock.monotonic()
    ) {
      this.open(address);
    }
    return null;
  }

  #anyReady(pending: Pending): Link | null {
    const ready = this.#ready;
    const count = ready.length;
    if (count === 0) return null;
    const leader = avoidsLeader(pending) ? this.#steering.leaderOf(pending.bucket) : null;
    for (let i = 0; i < count; i++) {
      const link = ready[++this.#turn % count] as Link;
      if (link.address !== leader && link.address !== pending.refusedBy) return link;
    }
    return ready[this.#turn % count] as Link;
  }

  onReady(link: Link): void {
    const place = this.#placeOf(link.address);
    place.failures = 0;
    place.connectMs = FIRST_CONNECT_MS;
    place.reason = '';
    this.#ready = [...this.#ready, link];
  }

  onBroken(link: Link, reason: string): void {
    this.#ready = this.#ready.filter((one) => one !== link);
    const place = this.#placeOf(link.address);
    place.link = null;
    place.wanted = 0;
    place.reason = reason;
    const cap = Math.min(FIRST_BACKOFF_MS * 2 ** place.failures, MAX_BACKOFF_MS);
    place.failures++;
    if (link.silent) place.connectMs = Math.min(2 * place.connectMs, MAX_CONNECT_MS);
    place.retryAt = this.#owner.clock.monotonic() + cap / 2 + this.#random.below(cap / 2);
  }

  closeAll(reason: string): void {
    for (const place of [...this.#places.values()]) place.link?.close(reason);
  }
}

/** Follower and stale reads prefer a replica other than the leader. */
function avoidsLeader(pending: Pending): boolean {
  return !pending.isWrite && (pending.read.kind === 'follower' || pending.read.kind === 'stale');
}
