/** Holds at most one connection per node, opened on demand and redialed with backoff. */

import { Backoff } from '../common/backoff.js';
import { RkvError } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import { Connection, type ConnectionOwner } from './connection.js';
import type { PendingRequest } from './pending-request.js';
import type { RoutingTable } from './routing-table.js';

/** Short-lived clients rely on server-side forwarding instead of connecting to each leader. */
const MIN_DEMAND_TO_CONNECT = 8;
const REDIAL_BACKOFF = new Backoff(50, 1000);
/** The connect timeout doubles after each expiry, to avoid worsening a reconnect storm. */
const FIRST_CONNECT_MS = 2000;
const MAX_CONNECT_MS = 16_000;

class EndpointState {
  connection: Connection | null = null;
  /** Consecutive connection failures. */
  failures = 0;
  connectTimeoutMs = FIRST_CONNECT_MS;
  /** Earliest time to redial, in monotonic milliseconds. */
  retryAt = 0;
  /** Number of requests that would have used this endpoint if it had been connected. */
  demand = 0;
  reason = '';
}

export class ConnectionPool {
  readonly #endpoints: readonly string[];
  readonly #routingTable: RoutingTable;
  readonly #owner: ConnectionOwner;
  readonly #states = new Map<string, EndpointState>();
  #ready: Connection[] = [];
  #roundRobinIndex = 0;

  constructor(endpoints: readonly string[], routingTable: RoutingTable, owner: ConnectionOwner) {
    this.#endpoints = endpoints;
    this.#routingTable = routingTable;
    this.#owner = owner;
  }

  get anyReady(): boolean {
    return this.#ready.length > 0;
  }

  get anyOpening(): boolean {
    return this.#candidates().some(
      (address) => this.#stateFor(address).connection?.ready === false,
    );
  }

  /** True if the request has had at least as many attempts as there are connected nodes. */
  isExhaustedFor(pending: PendingRequest): boolean {
    return pending.attempts >= this.#ready.length;
  }

  /** Names the known addresses, and the distinct reasons for their latest failures. */
  unreachableError(): RkvError {
    const { addresses } = this;
    const reasons = new Set(addresses.map((address) => this.#stateFor(address).reason));
    reasons.delete('');
    const details = reasons.size === 0 ? '' : ` (${[...reasons].join('; ')})`;
    return new RkvError(
      'UNREACHABLE',
      `cannot reach any node at ${addresses.join(', ')}${details}`,
    );
  }

  #stateFor(address: string): EndpointState {
    let state = this.#states.get(address);
    if (state === undefined) {
      state = new EndpointState();
      this.#states.set(address, state);
    }
    return state;
  }

  #candidates(): readonly string[] {
    return [...new Set([...this.#endpoints, ...this.#routingTable.addresses])];
  }

  /** Known node addresses, connected ones first. */
  get addresses(): readonly string[] {
    const ready = this.#ready.map((connection) => connection.address);
    return [...new Set([...ready, ...this.#candidates()])];
  }

  open(address: string): void {
    const state = this.#stateFor(address);
    state.connection ??= new Connection(address, this.#owner, state.connectTimeoutMs);
  }

  /** Picks a ready connection, preferring the shard's leader. Returns null if there is none. */
  choose(pending: PendingRequest): Connection | null {
    return this.#leaderConnection(pending) ?? this.#nextReady(pending);
  }

  /**
   * Dials the disconnected endpoint whose backoff ended first.
   *
   * @returns Milliseconds until an endpoint can be dialed: 0 if one was, or Infinity if none is left.
   */
  openNext(): number {
    let next: string | null = null;
    let earliestRetryAt = Number.POSITIVE_INFINITY;
    for (const address of this.#candidates()) {
      const { connection, retryAt } = this.#stateFor(address);
      if (connection !== null || retryAt >= earliestRetryAt) continue;
      next = address;
      earliestRetryAt = retryAt;
    }
    const waitMs = earliestRetryAt - this.#owner.clock.monotonic();
    if (next !== null && waitMs <= 0) this.open(next);
    return Math.max(0, waitMs);
  }

  /** Skips a leader that has just rejected the request, since the routing table may be stale. */
  #leaderConnection(pending: PendingRequest): Connection | null {
    if (pending.bucket < 0) return null;
    const address = this.#routingTable.leaderOf(pending.bucket);
    if (address === null || address === pending.rejectedBy || avoidsLeader(pending)) return null;
    const state = this.#stateFor(address);
    if (state.connection?.ready) return state.connection;
    state.demand++;
    if (
      state.connection === null &&
      state.demand >= MIN_DEMAND_TO_CONNECT &&
      state.retryAt <= this.#owner.clock.monotonic()
    ) {
      this.open(address);
    }
    return null;
  }

  #nextReady(pending: PendingRequest): Connection | null {
    const ready = this.#ready;
    const count = ready.length;
    if (count === 0) return null;
    const leader = avoidsLeader(pending) ? this.#routingTable.leaderOf(pending.bucket) : null;
    for (let i = 0; i < count; i++) {
      const connection = ready[++this.#roundRobinIndex % count] as Connection;
      if (connection.address !== leader && connection.address !== pending.rejectedBy)
        return connection;
    }
    return ready[this.#roundRobinIndex % count] as Connection;
  }

  onReady(connection: Connection): void {
    const state = this.#stateFor(connection.address);
    state.failures = 0;
    state.connectTimeoutMs = FIRST_CONNECT_MS;
    state.reason = '';
    this.#ready = [...this.#ready, connection];
  }

  onBroken(connection: Connection, reason: string): void {
    this.#ready = this.#ready.filter((other) => other !== connection);
    const state = this.#stateFor(connection.address);
    state.connection = null;
    state.demand = 0;
    state.reason = reason;
    const delayMs = REDIAL_BACKOFF.equalJitterMs(state.failures, systemRandom);
    state.failures++;
    if (connection.connectTimedOut)
      state.connectTimeoutMs = Math.min(2 * state.connectTimeoutMs, MAX_CONNECT_MS);
    state.retryAt = this.#owner.clock.monotonic() + delayMs;
  }

  closeAll(reason: string): void {
    for (const state of [...this.#states.values()]) state.connection?.close(reason);
  }
}

/** Follower and stale reads prefer a replica other than the leader. */
function avoidsLeader(pending: PendingRequest): boolean {
  return !pending.isWrite && (pending.read.kind === 'follower' || pending.read.kind === 'stale');
}
