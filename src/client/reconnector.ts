/**
 * Keeps an idle client connected, and reports outages. Nodes push the topology over the data
 * connections, so a client without one would not learn of the nodes that replace those it knows.
 */

import { Backoff } from '../common/backoff.js';
import type { Clock, Timer } from '../common/clock.js';
import type { RkvError } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import type { ConnectionPool } from './pool.js';
import type { RoutingTable } from './routing-table.js';
import type { ConnectOptions } from './types.js';

const DIAL_BACKOFF = new Backoff(100, 1000);
/** A failover to another node takes less than this, and is not reported. */
const REPORT_AFTER_MS = 5000;

type Listeners = Pick<ConnectOptions, 'onUnreachable' | 'onReconnected'>;

const emitWarning = ({ message, code }: RkvError): void =>
  process.emitWarning(message, { type: 'RkvWarning', code });

export class Reconnector {
  readonly #clock: Clock;
  readonly #pool: ConnectionPool;
  readonly #routingTable: RoutingTable;
  readonly #listeners: Listeners;
  /** Until the first connection, `connect` does the dialing and reports failures. */
  #state: 'connecting' | 'connected' | 'disconnected' | 'reported' | 'closed' = 'connecting';
  #dialTimer: Timer | null = null;
  #reportTimer: Timer | null = null;
  /** Stops the dialing, since repeating a wrong password would delay this host's other logins. */
  #loginError: RkvError | null = null;

  constructor(
    clock: Clock,
    pool: ConnectionPool,
    routingTable: RoutingTable,
    listeners: Listeners,
  ) {
    this.#clock = clock;
    this.#pool = pool;
    this.#routingTable = routingTable;
    this.#listeners = listeners;
  }

  onReady(): void {
    if (this.#state === 'reported') this.#clock.defer(() => this.#listeners.onReconnected?.());
    this.#state = 'connected';
    this.#loginError = null;
    this.#reportTimer?.cancel();
    this.#scheduleDial(0);
  }

  onTopology(): void {
    this.#scheduleDial(0);
  }

  /** @param loginError - Set if the node has rejected the client's credentials. */
  onBroken(loginError: RkvError | null): void {
    this.#loginError ??= loginError;
    if (this.#state === 'connected' && !this.#pool.anyReady) {
      this.#state = 'disconnected';
      this.#reportTimer = this.#clock.after(REPORT_AFTER_MS, () => this.#report(), { unref: true });
    }
    this.#scheduleDial(0);
  }

  close(): void {
    this.#state = 'closed';
    this.#dialTimer?.cancel();
    this.#reportTimer?.cancel();
  }

  get #shouldDial(): boolean {
    const isActive = this.#state !== 'connecting' && this.#state !== 'closed';
    return isActive && this.#loginError === null && !this.#routingTable.isCurrent;
  }

  #scheduleDial(round: number): void {
    if (this.#dialTimer !== null || !this.#shouldDial) return;
    const dial = (): void => {
      this.#dialTimer = null;
      // One dial at a time, so that a process with nothing else to do can exit between two of them.
      if (this.#shouldDial && !this.#pool.anyOpening) this.#pool.openNext();
      this.#scheduleDial(round + 1);
    };
    const delayMs = DIAL_BACKOFF.equalJitterMs(round, systemRandom);
    this.#dialTimer = this.#clock.after(delayMs, dial, { unref: true });
  }

  #report(): void {
    this.#state = 'reported';
    const { onUnreachable = emitWarning } = this.#listeners;
    onUnreachable(this.#loginError ?? this.#pool.unreachableError());
  }
}
